#include "replicator/primary/ship/moved_cells.h"

#include <algorithm>
#include <bit>

#include "replicator/base/hash.h"
#include "replicator/sqlite/btree/btree_page.h"

namespace tanist {
namespace {

// A shorter move may cost more than it saves, because it needs a step, too.
constexpr size_t kMovedBytesMin = 16;
constexpr size_t kPointerBytes = BtreePage::kPointerBytes;

// Two states of a page. Both begin with `first` equal pointers, and end with `last` equal ones.
// Only the cells between these are examined, so a plain insert costs almost nothing.
struct PageChange {
    PageChange(ByteView base, ByteView image, size_t index)
        : before(base), after(image), at(index * base.size()) {
        const size_t most = std::min(before.cells(), after.cells());
        for (const size_t count : {16, 1}) {
            while (first + count <= most && has_same_pointers(first, first, count)) first += count;
        }
        for (const size_t count : {16, 1}) {
            while (first + last + count <= most &&
                   has_same_pointers(old_end() - count, new_end() - count, count))
                last += count;
        }
    }
    size_t old_end() const { return before.cells() - last; }
    size_t new_end() const { return after.cells() - last; }
    bool has_same_pointers(size_t old_index, size_t new_index, size_t count) const {
        return std::memcmp(&before.image()[before.pointer_at(old_index)],
                           &after.image()[after.pointer_at(new_index)], count * kPointerBytes) == 0;
    }

    const BtreePage before, after;
    const size_t at;  // of the page; this and all other offsets count as those of a BlockMove
    size_t first = 0;
    size_t last = 0;
};

struct OldCell {
    ByteView bytes;
    size_t at = 0;
    size_t pointer_at = 0;
};

// Finds a cell by its bytes. It may miss one, so that no choice of rows makes a search long.
class CellTable {
  public:
    // `cells` must outlive this object.
    explicit CellTable(std::span<const OldCell> cells) : slots_(std::bit_ceil(cells.size() * 4)) {
        for (const OldCell& cell : cells) slots_[slot_of(cell.bytes)] = &cell;
    }
    const OldCell* find(ByteView bytes) const {
        const OldCell* cell = slots_[slot_of(bytes)];
        return is_other(cell, bytes) ? nullptr : cell;
    }

  private:
    static bool is_other(const OldCell* cell, ByteView bytes) {
        return cell != nullptr &&
               (cell->bytes.size() != bytes.size() ||
                std::memcmp(cell->bytes.data(), bytes.data(), bytes.size()) != 0);
    }
    size_t slot_of(ByteView bytes) const {
        const size_t mask = slots_.size() - 1;
        size_t slot = hash64(bytes) & mask;
        for (int tries = 8; tries > 0 && is_other(slots_[slot], bytes); --tries)
            slot = (slot + 1) & mask;
        return slot;
    }

    std::vector<const OldCell*> slots_;
};

BlockMove make_move(size_t from, size_t to, size_t bytes) {
    return {static_cast<uint16_t>(from), static_cast<uint16_t>(to), static_cast<uint16_t>(bytes)};
}

// If the last move is adjacent and goes as far, it grows instead.
void add_move(BlockMove move, std::vector<BlockMove>& moves) {
    if (move.from == move.to) return;
    BlockMove* last = moves.empty() ? nullptr : &moves.back();
    if (last == nullptr || last->from - last->to != move.from - move.to ||
        (last->to + last->bytes != move.to && move.to + move.bytes != last->to))
        return moves.push_back(move);
    *last = make_move(std::min(last->from, move.from), std::min(last->to, move.to),
                      last->bytes + move.bytes);
}

void add_cells(const PageChange& page, const CellTable& old_cells, std::vector<BlockMove>& moves) {
    const BtreePage& after = page.after;
    std::vector<BlockMove> cells;
    for (size_t i = page.first; i < page.new_end(); ++i) {
        const OldCell* old = old_cells.find(after.cell(i));
        if (old == nullptr) continue;
        const size_t at = page.at + after.cell_at(i);
        add_move(make_move(old->at, at, old->bytes.size()), cells);
        // A cell that keeps its offset keeps its pointer, also on another page.
        if (((old->at ^ at) & (after.image().size() - 1)) == 0)
            add_move(make_move(old->pointer_at, page.at + after.pointer_at(i), kPointerBytes),
                     moves);
    }
    add_move(make_move(page.at + page.before.pointer_at(page.old_end()),
                       page.at + after.pointer_at(page.new_end()), page.last * kPointerBytes),
             moves);
    std::ranges::sort(cells, {}, &BlockMove::to);
    for (const BlockMove& cell : cells) add_move(cell, moves);
}

// SQLite clears the free space of a page that it defragments, and with secure_delete each old cell.
void add_zeros(const PageChange& page, std::vector<BlockMove>& moves) {
    constexpr std::array<uint8_t, kMovedBytesMin> kZeros{};
    const ByteView base = page.before.image(), image = page.after.image();
    const auto is_clear = [&](ByteView bytes, size_t at) {
        return std::memcmp(&bytes[at], kZeros.data(), kZeros.size()) == 0;
    };
    for (size_t at = 0; at < image.size(); at += kZeros.size()) {
        if (!is_clear(image, at) || is_clear(base, at)) continue;
        size_t begin = at;
        while (begin > 0 && image[begin - 1] == 0) --begin;
        while (at < image.size() && is_clear(image, at)) at += kZeros.size();
        size_t end = at;
        while (end < image.size() && image[end] == 0) ++end;
        moves.push_back(make_move(page.at + begin, page.at + begin, end - begin));
    }
}

}  // namespace

Result<std::vector<BlockMove>> find_moved_cells(Bases bases, const ImageOf& image_of) {
    std::vector<OldCell> cells;
    for (uint32_t index = 0; index < bases.size(); ++index) {
        const PageChange page(bases[index], TANIST_TRY(image_of(index)), index);
        for (size_t i = page.first; i < page.old_end(); ++i) {
            const ByteView cell = page.before.cell(i);
            if (cell.empty()) break;  // it is no b-tree page
            cells.push_back(
                {cell, page.at + page.before.cell_at(i), page.at + page.before.pointer_at(i)});
        }
    }
    std::vector<BlockMove> moves;
    if (cells.empty()) return moves;
    const CellTable old_cells(cells);
    for (uint32_t index = 0; index < bases.size(); ++index) {
        const PageChange page(bases[index], TANIST_TRY(image_of(index)), index);
        add_cells(page, old_cells, moves);
        add_zeros(page, moves);
    }
    // The steps themselves can shift bytes by one pointer.
    std::erase_if(moves, [](const BlockMove& move) {
        return move.bytes < kMovedBytesMin || std::abs(move.from - move.to) == kPointerBytes;
    });
    return moves;
}

}  // namespace tanist

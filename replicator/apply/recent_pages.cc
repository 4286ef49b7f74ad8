#include "replicator/apply/recent_pages.h"

#include <algorithm>
#include <unordered_set>

#include "replicator/apply/wal_writer.h"
#include "replicator/base/hash.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr uint32_t kRecentMagic = 0x5052'4E54;  // "TNRP"
constexpr uint16_t kRecentVersion = 1;
constexpr uint64_t kRecentBytesMax = 64 + RecentPages::kPagesMax * 12;
// Without a saved file, a start reads at most this many records.
constexpr uint64_t kRecordsReadMax = 16'000;

struct SavedPages {
    LogPoint at;
    std::vector<PageHash> pages;
};

// The file is overwritten in place, so bytes may follow the checksum.
std::optional<SavedPages> read_saved_pages(const std::string& path) {
    const Result<Bytes> bytes = read_file(path, kRecentBytesMax);
    if (!bytes) return std::nullopt;
    ByteReader in(*bytes);
    if (in.u32() != kRecentMagic || in.u16() != kRecentVersion) return std::nullopt;
    SavedPages saved;
    saved.pages.resize(std::min<size_t>(in.u16(), RecentPages::kPagesMax));
    in.fields(saved.at);
    for (PageHash& page : saved.pages) in.fields(page.pgno, page.hash);
    in.checksum();
    return in.ok() ? std::optional(std::move(saved)) : std::nullopt;
}

Result<uint64_t> hash_in_file(SqliteHandle& database, uint32_t pgno, MutableBytes image) {
    TANIST_TRY(database.read_db(uint64_t{pgno - 1} * image.size(), image));
    if (pgno == 1) set_primary_page_1(image);
    return hash64(image);
}

Result<uint64_t> hash_in_log(LogReader& log, const RecordHeader& record, uint32_t index, Pgno pgno,
                             MutableBytes image) {
    TANIST_TRY(log.read_image(record, index, image));
    if (pgno.value == 1) set_primary_page_1(image);  // a fence logs its mark
    return hash64(image);
}

// Picks the first pages of a list, and ever fewer of the later ones.
class Thinning {
  public:
    bool picks() {
        if (seen_++ < next_) return false;
        next_ = seen_ + seen_ / 2;
        return true;
    }

  private:
    size_t seen_ = 0;
    size_t next_ = 0;
};

}  // namespace

// Goes from the newest commit to older ones.
class RecentPages::Loader {
  public:
    Loader(RecentPages& into, LogReader& log) : into_(into), log_(log) {}

    // `is_certain`: the database has this commit. Otherwise its pages are left out.
    Status add(const RecordHeader& record, bool is_certain) {
        const std::vector<Pgno> pages = TANIST_TRY(log_.page_list(record));
        db_pages_ = std::min(db_pages_, record.db_pages);
        image_.resize(record.page_bytes);
        for (uint32_t i = record.page_count; i-- > 0;) {
            if (!is_last_write(pages[i].value) || !is_certain || is_full()) continue;
            const uint64_t hash = TANIST_TRY(hash_in_log(log_, record, i, pages[i], image_));
            into_.add_oldest({pages[i].value, hash});
        }
        return ok_status();
    }
    void add(const SavedPages& saved) {
        for (const PageHash& page : saved.pages) {
            if (is_last_write(page.pgno) && !is_full()) into_.add_oldest(page);
        }
    }
    bool is_full() const { return into_.entries_.size() >= kPagesMax; }

  private:
    bool is_last_write(uint32_t pgno) {
        return pgno != 0 && pgno <= db_pages_ && newer_.insert(pgno).second;
    }

    RecentPages& into_;
    LogReader& log_;
    Bytes image_;
    std::unordered_set<uint32_t> newer_;
    uint32_t db_pages_ = UINT32_MAX;
};

Result<RecentPages> RecentPages::load(const std::string& path, LogReader& log, const LogPoint& at,
                                      Lsn through) {
    RecentPages recent(path);
    Loader loader(recent, log);
    for (Lsn lsn = at.position.lsn.next(); lsn <= through; lsn = lsn.next()) {
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record) break;
        if (record->kind == RecordKind::commit) TANIST_TRY(loader.add(*record, false));
    }
    const std::optional<SavedPages> saved = read_saved_pages(path);
    auto chain = at.chain;
    for (Lsn lsn = at.position.lsn; !loader.is_full(); lsn = Lsn(lsn.value - 1)) {
        if (saved && saved->at.position.lsn == lsn && saved->at.chain == chain) {
            loader.add(*saved);
            break;
        }
        const bool leads_to_saved = saved && saved->at.position.lsn < lsn;
        if (!leads_to_saved && at.position.lsn.value - lsn.value >= kRecordsReadMax) break;
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record || record->kind == RecordKind::gap) break;
        if (TANIST_TRY(log.takes_effect(*record))) TANIST_TRY(loader.add(*record, true));
        chain = record->previous;
    }
    return recent;
}

Result<bool> RecentPages::is_between(const std::string& path, LogReader& log, const LogPoint& at,
                                     Lsn through, SqliteHandle& database, uint32_t page_bytes) {
    const RecentPages first = TANIST_TRY(load(path, log, at, at.position.lsn));
    Bytes image(page_bytes);
    std::unordered_map<uint32_t, uint64_t> others;
    for (const Entry& entry : first.entries_) {
        const uint64_t hash = TANIST_TRY(hash_in_file(database, entry.page.pgno, image));
        if (hash != entry.page.hash) others[entry.page.pgno] = hash;
    }
    for (Lsn lsn = at.position.lsn.next(); lsn <= through && !others.empty(); lsn = lsn.next()) {
        const std::optional<RecordHeader> record = TANIST_TRY(log.header_if_there(lsn));
        if (!record || record->kind == RecordKind::gap) break;
        if (record->kind != RecordKind::commit || record->page_bytes != page_bytes) continue;
        std::erase_if(others, [&](const auto& page) { return page.first > record->db_pages; });
        const std::vector<Pgno> pages = TANIST_TRY(log.page_list(*record));
        for (uint32_t i = 0; i < pages.size(); ++i) {
            const auto other = others.find(pages[i].value);
            if (other == others.end()) continue;
            if (TANIST_TRY(hash_in_log(log, *record, i, pages[i], image)) == other->second)
                others.erase(other);
        }
    }
    return others.empty() && !first.entries_.empty();
}

void RecentPages::save(const LogPoint& at) const {
    if (path_.empty()) return;
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kRecentMagic, kRecentVersion, static_cast<uint16_t>(entries_.size()), at);
    for (const Entry& entry : entries_) out.fields(entry.page.pgno, entry.page.hash);
    out.checksum();
    Result<File> file = File::open(path_, File::Mode::create);
    if (file) static_cast<void>(file->write_at(0, bytes));
}

void RecentPages::save_durably(const LogPoint& at) const {
    save(at);
    if (const Status synced = path_.empty() ? ok_status() : sync_file_and_name(path_); !synced) {
        note(NoteLevel::warning,
             "the page hashes of a sync are not durable; after a power cut, run: tanist verify",
             {{"reason", synced.error().message}});
    }
}

void RecentPages::add_oldest(const PageHash& page) {
    by_pgno_[page.pgno] = entries_.insert(entries_.end(), {page});
    highest_ = std::max(highest_, page.pgno);
}

void RecentPages::record(const std::vector<PageHash>& written, uint32_t db_pages) {
    for (const PageHash& page : written) {
        const auto [found, is_new] = by_pgno_.try_emplace(page.pgno);
        if (is_new) {
            const bool is_full = entries_.size() >= kPagesMax;
            if (is_full) by_pgno_.erase(entries_.back().page.pgno);
            found->second = is_full ? std::prev(entries_.end()) : entries_.emplace(entries_.end());
            highest_ = std::max(highest_, page.pgno);
        }
        found->second->page = page;
        entries_.splice(entries_.begin(), entries_, found->second);
    }
    if (highest_ <= db_pages) return;
    entries_.remove_if([&](const Entry& entry) {
        return entry.page.pgno > db_pages && by_pgno_.erase(entry.page.pgno) != 0;
    });
    highest_ = db_pages;
}

Status RecentPages::hash_anew(SqliteHandle& database, uint32_t page_bytes) {
    if (const auto saved = entries_.empty() ? read_saved_pages(path_) : std::nullopt) {
        for (const PageHash& page : saved->pages) {
            if (page.pgno != 0 && !by_pgno_.contains(page.pgno)) add_oldest(page);
        }
    }
    const bool is_written_back = TANIST_TRY(mark_wal_pages(database));
    RecentPages anew(path_);
    Bytes image(page_bytes);
    for (const auto& [page, is_in_wal] : entries_) {
        if (is_in_wal && !is_written_back) continue;
        anew.add_oldest({page.pgno, TANIST_TRY(hash_in_file(database, page.pgno, image))});
    }
    *this = std::move(anew);
    return ok_status();
}

// Returns whether the file has all pages of the WAL. Another program may write the WAL back and
// restart it meanwhile. The marked pages are then only left out.
Result<bool> RecentPages::mark_wal_pages(SqliteHandle& database) {
    const std::optional<WalIndexHeader> header = TANIST_TRY(database.header());
    if (!header) return Error{Errc::busy, database.path() + ": the wal-index does not settle"};
    for (Entry& entry : entries_) entry.is_in_wal = false;
    volatile void* memory = nullptr;
    for (uint32_t frame = 1; frame <= header->max_frame; ++frame) {
        if (frame == 1 || region_of_frame(frame) != region_of_frame(frame - 1)) {
            memory = TANIST_TRY(database.region(region_of_frame(frame), false));
        }
        if (memory == nullptr) return Error{Errc::busy, database.path() + ": no wal-index"};
        const auto found = by_pgno_.find(frame_page(memory, frame).value);
        if (found != by_pgno_.end()) found->second->is_in_wal = true;
    }
    return TANIST_TRY(database.checkpoint_info()).backfilled == header->max_frame;
}

Result<RecentPages::Verdict> RecentPages::compare(SqliteHandle& database, uint32_t page_bytes,
                                                  Extent extent) {
    const bool is_written_back = TANIST_TRY(mark_wal_pages(database));
    Thinning inside, outside;
    Bytes image(page_bytes);
    Verdict verdict = Verdict::unknown;
    for (const auto& [page, is_in_wal] : entries_) {
        if (is_in_wal && !is_written_back) continue;
        if (extent == Extent::sample && !(is_in_wal ? inside : outside).picks()) continue;
        if (TANIST_TRY(hash_in_file(database, page.pgno, image)) != page.hash)
            return Verdict::differs;
        verdict = Verdict::equal;
    }
    return verdict;
}

}  // namespace tanist

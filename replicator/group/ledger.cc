#include "replicator/group/ledger.h"

#include <algorithm>
#include <filesystem>

#include "replicator/base/hash.h"
#include "replicator/base/limits.h"
#include "replicator/os/clock.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

constexpr uint32_t kLedgerMagic1 = 0x314C'4E54;  // "TNL1"
constexpr uint32_t kLedgerMagic2 = 0x324C'4E54;
constexpr uint32_t kLedgerMagic = 0x334C'4E54;
constexpr uint64_t kLedgerBytesMax = 1u << 30;
constexpr Nanos kSaveFilesEvery = std::chrono::seconds(30);
constexpr int kPauseAfterSave = 100;  // times its duration, because files may change in crowds
constexpr Nanos kLogAgainAfter = 600s;
constexpr Nanos kSaveProblemsEvery = std::chrono::milliseconds(500);

// The file has: magic, boot id, then each name with these fields as u64, then hash64 of all that.
template <class Known, class Visit>
void for_each_field(uint32_t magic, Known& known, Visit visit) {
    auto& place = known.place;
    auto& wal = place.wal;
    [&](auto&... fields) { (visit(fields), ...); }(
        known.tag, known.marked, known.life, place.stamp.born_ns, place.stamp.inode,
        place.stamp.bytes, place.stamp.modified_ns, place.stamp.changed_ns, place.stamp_counts,
        place.backfilled, place.backfill_attempted, wal.salt.salt1, wal.salt.salt2, wal.max_frame,
        wal.frame_checksum.a, wal.frame_checksum.b);
    if (magic != kLedgerMagic1) visit(known.change);
    if (magic == kLedgerMagic) visit(place.in_rollback_mode);
}

// `image` is from view.read(), which changes page 1 and ignores the frames that were written back.
// A recovery would bring such a frame back.
Result<bool> is_stored_in(FileView& view, uint32_t pgno, MutableBytes image) {
    if (pgno == 1 || view.frame_of(pgno) != 0) TANIST_TRY(view.read_stored(pgno, image));
    const PageOrigin origin{.pgno = pgno,
                            .frame = view.frame_of(pgno),
                            .backfilled = view.place().backfilled,
                            .file_bytes = view.place().stamp.bytes};
    return is_page_stored(origin, image,
                          [&](MutableBytes out) { return view.read_in_file(pgno, out); });
}

}  // namespace

bool is_at_rest(const std::string& path, const FilePlace& place) {
    return place.stamp_counts && !path_exists(path + "-wal") && is_unchanged(path, place);
}

bool is_unchanged(const std::string& path, const FilePlace& place) {
    if (!place.stamp_counts || place.backfilled != place.wal.max_frame) return false;
    const Result<FileStamp> stamp = stamp_of(path);
    return stamp && *stamp == place.stamp;
}

bool has_no_later_wal(const std::string& path, const FilePlace& place) {
    const Result<File> wal = File::open_unchecked(path + "-wal", File::Mode::read);
    if (!wal) return wal.error().code == Errc::not_found;
    uint8_t bytes[kWalHeaderBytes];
    const Result<size_t> got = wal->read_at(0, bytes);
    if (!got || *got == 0) return got.ok();
    const Result<WalHeader> header = decode_wal_header(bytes);
    if (!header || header->salt != place.wal.salt) return false;
    uint8_t next[kWalFrameHeaderBytes] = {};
    return wal->read_at(wal_frame_offset(place.wal.max_frame + 1, header->page_bytes), next) &&
           decode_wal_frame_header(next).salt != header->salt;
}

Status refuse_own_node(const std::string& path) {
    if (!path_exists(path + "-tanist/node") || !stat_path(path + "-tanist")) return ok_status();
    return invalid(path +
                   " is replicated by itself, so the group leaves it out; move it away, or "
                   "remove " +
                   path + "-tanist");
}

Status OldChanges::extend(Pack& pack, const PackedFile& packed) {
    const std::optional<PageList> more = TANIST_TRY(pack.changed_since(packed, to));
    if (!more) {
        *this = {.from = from};
        return ok_status();
    }
    pages.insert(pages.end(), more->begin(), more->end());
    normalize(pages, packed.pages);
    to = packed.tag;
    return ok_status();
}

Result<std::optional<PageList>> changed_in_pack(Pack& pack, const PackedFile& packed,
                                                const KnownFile& known) {
    std::optional<PageList> pages = TANIST_TRY(pack.changed_since(packed, known.tag));
    if (pages || known.old_changes.to == 0 || known.old_changes.from != known.tag) return pages;
    OldChanges old = known.old_changes;
    TANIST_TRY(old.extend(pack, packed));
    if (old.to != 0) pages = std::move(old.pages);
    return pages;
}

Result<PageList> suspect_pages(FileView& view, Pack& pack, const PackedFile& packed,
                               const KnownFile& known, uint32_t last) {
    PageList pages;
    uint32_t listed = 0;
    if (known.tag != 0) {
        auto of_file = view.changed_since(known.place);
        const auto of_pack = changed_in_pack(pack, packed, known);
        if (!of_file || !of_pack) return of_file ? of_pack.error() : of_file.error();
        if (*of_file && *of_pack) {
            pages = std::move(**of_file);
            pages.insert(pages.end(), (*of_pack)->begin(), (*of_pack)->end());
            listed = std::min(view.pages(), packed.pages);
        }
    }
    add_range(pages, listed, last);
    normalize(pages, last);
    return pages;
}

Result<bool> is_taken_back(const Layout& layout, Pack& pack, const PackedFile& packed,
                           const KnownFile& known) {
    const int64_t tag = known.tag | 1;  // see tag_of_earlier_boot()
    if (known.change == 0 || !TANIST_TRY(pack.has_dropped(packed, tag, known.change))) return false;
    const Result<bool> is_saved = is_among_names(layout.saved_tags(), std::to_string(tag));
    return !is_saved || !*is_saved;
}

bool is_same_page(uint32_t pgno, const Bytes& one, const Bytes& other) {
    if (pgno != 1) return one == other;
    Bytes masked = one;
    for (const size_t at : kChangeCountersAt) store_be32(&masked[at], load_be32(&other[at]));
    return masked == other;
}

Status keep_change_counter(MutableBytes page_1, const LastChanges::Read& target) {
    DatabaseHeader next, present{};
    std::copy_n(page_1.begin(), next.size(), next.begin());
    if (may_have_checksums(next)) return ok_status();  // they cover the counter
    TANIST_TRY(target(0, present));
    const uint32_t least = load_be32(&present[kChangeCountersAt[0]]);
    const uint32_t lack = least - std::min(least, load_be32(&page_1[kChangeCountersAt[0]]));
    for (const size_t at : kChangeCountersAt)
        store_be32(&page_1[at], load_be32(&page_1[at]) + lack);
    return ok_status();
}

Result<bool> has_lower_counter(FileView& view, Pack& pack, const PackedFile& packed) {
    Bytes of_file(packed.page_bytes), of_pack(packed.page_bytes);
    TANIST_TRY(view.read(1, of_file));
    TANIST_TRY(pack.read(packed, 1, of_pack));
    TANIST_TRY(view.check());
    return load_be32(&of_file[kChangeCountersAt[0]]) < load_be32(&of_pack[kChangeCountersAt[0]]);
}

Result<PageList> differing_pages(FileView& view, Pack& pack, const PackedFile& packed,
                                 const PageList& pages) {
    PageList differing;
    Bytes of_file(packed.page_bytes);
    Bytes of_pack(packed.page_bytes);
    for (const uint32_t pgno : pages) {
        TANIST_TRY(view.read(pgno, of_file));
        TANIST_TRY(pack.read(packed, pgno, of_pack));
        if (pgno > view.pages() || !is_same_page(pgno, of_file, of_pack) ||
            !TANIST_TRY(is_stored_in(view, pgno, of_file)))
            differing.push_back(pgno);
    }
    TANIST_TRY(view.check());
    return differing;
}

Ledger::Ledger(Layout layout) : layout_(std::move(layout)), files_saved_(boot_now()) {
    const Result<Bytes> bytes = read_file(layout_.ledger(), kLedgerBytesMax);
    if (!bytes && bytes.error().code == Errc::io) loaded_ = bytes.error();
    if (!bytes) return;
    ByteReader in(checked_content(*bytes));
    const uint32_t magic = in.u32();
    if (magic != kLedgerMagic && magic != kLedgerMagic2 && magic != kLedgerMagic1) return;
    const bool same_boot = std::ranges::equal(in.raw(16), boot_id_of(layout_.directory).bytes);
    while (in.ok() && in.left() > 0) {
        KnownFile& known = files_[in.text(limits::kNameBytesMax)];
        for_each_field(magic, known,
                       [&]<class Field>(Field& field) { field = static_cast<Field>(in.u64()); });
        if (same_boot) continue;
        known.tag = tag_of_earlier_boot(known.tag);
        known.place.stamp_counts = false;
    }
    for (const auto& [name, known] : files_)
        by_identity_.emplace(known.place.stamp.identity(), name);
}

KnownFile Ledger::get(const std::string& name) const {
    const auto found = files_.find(name);
    return found == files_.end() ? KnownFile{} : found->second;
}

void Ledger::set(const std::string& name, const KnownFile& known) {
    KnownFile& entry = files_[name];
    const int64_t identity = known.place.stamp.identity();
    const bool is_other_file =
        (entry.tag == 0) != (known.tag == 0) || entry.place.stamp.identity() != identity;
    if (is_other_file) {
        by_identity_.erase({entry.place.stamp.identity(), name});
        if (known.tag != 0) by_identity_.emplace(identity, name);
    }
    if (entry.tag != 0 || known.tag != 0)
        saves_soon_ |= is_other_file || entry.life != known.life || entry.marked != known.marked;
    files_changed_ |= saves_soon_ || entry.tag != known.tag ||
                      entry.place.stamp != known.place.stamp ||
                      entry.place.stamp_counts != known.place.stamp_counts;
    entry = known;
    if (known.tag == 0) files_.erase(name);
}

std::vector<std::string> Ledger::names_of(int64_t identity) const {
    std::vector<std::string> names;
    for (auto next = by_identity_.lower_bound({identity, ""});
         next != by_identity_.end() && next->first == identity; ++next)
        names.push_back(next->second);
    return names;
}

NameSet Ledger::names() const {
    NameSet names;
    for (const auto& [name, known] : files_) names.insert(name);
    return names;
}

void Ledger::distrust(const std::string& name) {
    KnownFile known = get(name);
    known.tag = tag_of_earlier_boot(known.tag);
    set(name, known);
}

Status Ledger::refuse_if_served(const std::string& name) const {
    const std::string path = layout_.path_of(name);
    TANIST_TRY(refuse_own_node(path));
    std::error_code absent;
    if (std::filesystem::hard_link_count(path, absent) == 1) return ok_status();
    const Result<FileStamp> stamp = stamp_of(path);
    if (!stamp || stamp->identity() == get(name).place.stamp.identity()) return ok_status();
    for (const std::string& other : names_of(stamp->identity())) {
        if (std::filesystem::equivalent(path, layout_.path_of(other), absent))
            return invalid(path + " is a second name of " + other +
                           ", so their commits may mix; replace it with a copy");
    }
    return ok_status();
}

void Ledger::set_problem(const std::string& name, const Status& outcome) {
    if (outcome) {
        problems_changed_ |= problems_.erase(name) != 0;
        return;
    }
    const std::string& sentence = outcome.error().message;
    if (std::exchange(problems_[name], sentence) == sentence) return;
    problems_changed_ = true;
    // On a full disk a problem ends and returns, takes turns with another, or changes its figures.
    if (const Instant now = boot_now(); now - logged_since_ >= kLogAgainAfter) {
        logged_.clear();
        logged_since_ = now;
    }
    std::string words = sentence;
    std::erase_if(words, [](char one) { return one >= '0' && one <= '9'; });
    if (!logged_.insert(hash64(view_of(name + '\n' + words))).second) return;
    note(NoteLevel::warning, "a database of the group is not up to date", {{"reason", sentence}});
}

NameSet Ledger::directories_in_trouble() const {
    NameSet directories;
    for (auto one = problems_.lower_bound("./");
         one != problems_.end() && one->first.starts_with("./"); ++one)
        directories.insert(one->first.substr(2));
    return directories;
}

// Not synced: a torn file fails its hash, and counts as none.
Status Ledger::save_files() const {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kLedgerMagic, boot_id_of(layout_.directory));
    for (const auto& [name, known] : files_) {
        out.text(name);
        for_each_field(kLedgerMagic, known,
                       [&](auto field) { out.u64(static_cast<uint64_t>(field)); });
    }
    out.checksum();
    File file = TANIST_TRY(File::open(layout_.ledger(), File::Mode::create));
    TANIST_TRY(file.write_at(0, bytes));
    return file.truncate(bytes.size());
}

Status Ledger::save_problems() const {
    if (problems_.empty()) return remove_path(layout_.problems());
    Bytes bytes;
    for (const auto& [name, sentence] : problems_) {
        ByteWriter(bytes).text(name);
        ByteWriter(bytes).text(sentence);
    }
    if (all_fail_) {
        ByteWriter(bytes).text(".all");
        ByteWriter(bytes).text("every database of the group has a problem");
    }
    return replace_file(layout_.problems(), bytes);
}

void Ledger::publish(ControlGroup& shown) {
    shown.databases.store(files_.size());
    shown.problems.store(problems_.size());
    const Instant now = boot_now();
    const Nanos age = now - files_saved_;
    if (age >= kSaveFilesEvery || (saves_soon_ && age >= kPauseAfterSave * save_took_)) save();
    if (now - problems_saved_ < kSaveProblemsEvery) return;
    if (!problems_changed_ && !all_fail_checks_.allows(now)) return;
    // A file that has always failed has a problem, and is not among the known files.
    const bool all_fail =
        std::ranges::any_of(problems_,
                            [](const auto& one) { return !one.first.starts_with('.'); }) &&
        std::ranges::all_of(files_, [&](const auto& one) { return problems_.contains(one.first); });
    problems_changed_ |= std::exchange(all_fail_, all_fail) != all_fail;
    if (!problems_changed_) return;
    problems_saved_ = now;
    problems_changed_ = !save_problems();
    shown.problems_unsaved.store(problems_changed_);
}

void Ledger::save() {
    files_saved_ = boot_now();
    if (!files_changed_) return;
    files_changed_ = !save_files();
    saves_soon_ = false;
    save_took_ = boot_now() - files_saved_;
}

}  // namespace tanist

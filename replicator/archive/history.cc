#include "replicator/archive/history.h"

#include <algorithm>
#include <thread>

#include "replicator/os/clock.h"
#include "replicator/os/notes.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr const char* kOriginName = "origin";
constexpr size_t kPathBytesMax = 4096;
constexpr size_t kRecentBases = 2;
// A log repeats its pages with small changes, and zstd finds them only within one block. A base
// repeats nothing, and a block that fits into the processor's cache is restored faster.
constexpr int kLogLevel = 3;
constexpr int kBaseLevel = -8;
constexpr size_t kBaseBlockBytes = 512u << 10;
constexpr int kRandomIdBits = 22;

uint64_t new_file_id() {
    const auto ms = static_cast<uint64_t>(unix_now_ns() / 1'000'000);
    return ms << kRandomIdBits | random_u64() >> (64 - kRandomIdBits);
}

}  // namespace

bool precedes(const ArchivedFile& a, const ArchivedFile& b) {
    return std::tuple(a.last.position.epoch, a.sequence, a.last.lsn(), a.id) <
           std::tuple(b.last.position.epoch, b.sequence, b.last.lsn(), b.id);
}

bool Catalog::lacks_part(const ArchivedFile& file) const {
    if (emptied.contains(file.id)) return true;
    const auto found = parts.find(file.id);
    if (found == parts.end()) return file.parts > 1;
    return found->second.size() + 1 < file.parts ||
           std::ranges::count(found->second, uint64_t{0}, &StoredObject::bytes) > 0;
}

Catalog Catalog::complete(const DamagedBases& damaged) const {
    const auto is_incomplete = [&](const ArchivedFile& file) { return lacks_part(file); };
    Catalog rest = *this;
    std::erase_if(rest.bases, is_incomplete);
    std::erase_if(rest.bases, [&](const ArchivedFile& base) { return damaged.contains(base.id); });
    std::erase_if(rest.logs, is_incomplete);
    return rest;
}

const ArchivedFile* Catalog::tip() const {
    return logs.empty() ? nullptr : &*std::ranges::max_element(logs, precedes);
}

std::vector<uint64_t> Catalog::unfinished() const {
    std::set<uint64_t> ids;
    for (const auto& [id, objects] : parts) ids.insert(id);
    for (const auto* files : {&bases, &logs, &offers, &hashes}) {
        for (const ArchivedFile& file : *files) ids.erase(file.id);
    }
    return {ids.begin(), ids.end()};
}

std::string HistoryFolder::where() const { return to_string(archive_.child(to_string(group_))); }

std::string HistoryFolder::where(const std::string& name) const {
    return to_string(archive_.child(to_string(group_)).child(name));
}

HistoryFolder HistoryFolder::sibling(GroupId group) const {
    HistoryFolder other = *this;
    other.group_ = group;
    return other;
}

HistoryFolder HistoryFolder::anew() const {
    HistoryFolder next = *this;
    next.own_store_ = store_->anew();
    if (next.own_store_) next.store_ = next.own_store_.get();
    return next;
}

Result<std::vector<HistoryFolder>> HistoryFolder::siblings() const {
    const std::vector<StoredObject> folders = TANIST_TRY(store_->list("", ""));
    std::vector<HistoryFolder> histories;
    for (const StoredObject& folder : folders) {
        if (const auto group = from_hex<GroupId>(folder.name)) histories.push_back(sibling(*group));
    }
    return histories;
}

// Objects with unknown names are not ours, and are left alone.
Status HistoryFolder::list_folder(const std::string& folder, const std::string& after,
                                  Catalog& catalog, const std::string& live_after) const {
    const std::string path = to_string(group_) + "/" + folder;
    std::vector<StoredObject> objects = TANIST_TRY(store_->list(path, after));
    if (!live_after.empty() && !archive_.bucket.empty()) {
        const std::string last = objects.empty() ? "" : objects.back().name;
        const auto more = TANIST_TRY(store_->list(path, std::max(last, live_after)));
        std::ranges::copy_if(more, std::back_inserter(objects),
                             [&](const StoredObject& object) { return object.name > last; });
    }
    for (const StoredObject& object : objects) {
        const std::string name = folder + "/" + object.name;
        catalog.stored_bytes += object.bytes;
        catalog.last_written = std::max(catalog.last_written, object.written);
        if (const std::optional<ArchivedFile> file = parse_archived_name(name)) {
            const std::array by_kind = {&catalog.bases, &catalog.logs, &catalog.hashes};
            by_kind[static_cast<size_t>(file->kind)]->push_back(*file);
            if (object.bytes == 0) catalog.emptied.insert(file->id);
        } else if (const auto id = id_of_part(object.name); id && folder == "part") {
            catalog.parts[*id].push_back(object);
        } else if (name.find(".zst.new-") != std::string::npos) {
            catalog.temporary.push_back({name, object.bytes, object.written});
        }
    }
    return ok_status();
}

// The folders are listed in the reverse order of writing. So the listing includes every object that
// a listed file needs.
Result<Catalog> HistoryFolder::list(Extent extent) const {
    Catalog catalog;
    TANIST_TRY(list_folder("base", "", catalog));
    TANIST_TRY(list_folder("hashes", "", catalog));
    for (const ArchivedFile& hashes : catalog.hashes) {
        const auto base = std::ranges::find(catalog.bases, hashes.id, &ArchivedFile::sequence);
        if (base == catalog.bases.end()) continue;
        catalog.offers.push_back(*base);
        catalog.bases.erase(base);
    }
    std::ranges::sort(catalog.bases, {}, &ArchivedFile::id);
    Position since;
    uint64_t first_id = 0;
    if (extent == Extent::recent && catalog.bases.size() >= kRecentBases) {
        const auto recent = std::span(catalog.bases).last(kRecentBases);
        since = std::ranges::min(recent, {}, &ArchivedFile::from).from.position;
        first_id = recent.front().id;
    }
    Position oldest;
    if (!catalog.bases.empty())
        oldest = std::ranges::min(catalog.bases, {}, &ArchivedFile::from).from.position;
    TANIST_TRY(
        list_folder("log", name_prefix(since), catalog, since < oldest ? name_prefix(oldest) : ""));
    uint64_t needed_id = UINT64_MAX;
    for (const ArchivedFile& file : catalog.logs) needed_id = std::min(needed_id, file.id);
    // An id begins with a time, and a replica's clock may be behind.
    for (const auto* files : {&catalog.bases, &catalog.offers, &catalog.hashes}) {
        for (const ArchivedFile& file : *files) {
            if (file.from.position >= since) needed_id = std::min(needed_id, file.id);
        }
    }
    TANIST_TRY(
        list_folder("part", part_prefix(std::min(first_id, needed_id)), catalog,
                    first_id < needed_id && oldest != Position{} ? part_prefix(needed_id) : ""));
    return catalog;
}

Result<PartReader> HistoryFolder::read_part(const std::string& name) const {
    Result<Bytes> object = store_->get(to_string(group_) + "/" + name, kPartBytesMax);
    if (!object && object.error().code == Errc::not_found) {
        return corrupt(where(name) + " is missing");
    }
    if (!object) return std::move(object).error();
    Result<PartReader> part = PartReader::open(std::move(*object), name, keys_);
    if (part) return part;
    // The key concerns the whole archive.
    const std::string what = part.error().code == Errc::refused ? to_string(archive_) : where(name);
    return Error{part.error().code, what + " " + part.error().message};
}

Status HistoryFolder::check(const ArchivedFile& file) const {
    for (uint64_t i = 0; i < file.parts; ++i) TANIST_TRY(read_part(file.part_name(i)));
    return ok_status();
}

// One bad read proves nothing.
Result<bool> HistoryFolder::is_torn(const ArchivedFile& file) const {
    for (int reads = 0; reads < 2; ++reads) {
        const Result<PartReader> part = read_part(file.name());
        if (part) return false;
        if (part.error().code != Errc::corrupt || part.error().is_bad_read) return part.error();
    }
    note(NoteLevel::warning, "a file of the archive is damaged, and another will replace it",
         {{"file", where(file.name())}});
    return true;
}

Status HistoryFolder::write_part(const std::string& name, PartBuilder& part,
                                 const Retry& retry) const {
    const LogCipher* cipher = keys_.empty() ? nullptr : keys_.front().get();
    const Bytes content = part.finish(name, cipher, random_id<SealNonce>());
    const auto put = [&] { return store_->put(to_string(group_) + "/" + name, content); };
    return retry ? retry(put) : put();
}

Result<Origin> HistoryFolder::read_origin() const {
    PartReader part = TANIST_TRY(read_part(kOriginName));
    Bytes content;
    const bool has_content = !part.at_end() && part.next(content);
    ByteReader in(content);
    Origin origin;
    origin.began = utc_time_of(in.i64());
    in.into(origin.parent.bytes);
    origin.database = in.text(kPathBytesMax);
    if (in.left() > 0) origin.parent_end = {Epoch(in.u64()), Lsn(in.u64())};
    if (in.left() > 0) origin.first_database = in.text(kPathBytesMax);
    if (in.left() > 0) origin.keep = std::chrono::milliseconds(in.i64());
    if (!has_content || !in.ok()) return corrupt(where(kOriginName) + " is damaged");
    // Earlier versions could write a history as its own parent.
    if (origin.parent == group_) return Origin{origin.began, origin.database, {}};
    return origin;
}

// Credentials may allow no removal. The object then stays, and the next check replaces it.
Status HistoryFolder::check_writable() const {
    const std::string name = to_string(group_) + "/part/writable";
    TANIST_TRY(store_->put(name, view_of("\n")));
    static_cast<void>(store_->remove(name));
    return ok_status();
}

// Never encrypted: an archive can be listed without its key.
Status HistoryFolder::write_origin(const Origin& origin) const {
    Bytes content;
    ByteWriter out(content);
    out.fields(int64_t{Nanos(origin.began.time_since_epoch()).count()}, origin.parent);
    out.text(origin.database);
    out.fields(origin.parent_end.epoch.value, origin.parent_end.lsn.value);
    out.text(origin.first_database);
    out.fields(int64_t{origin.keep.count()});
    PartBuilder part(kBaseLevel);
    TANIST_TRY(part.add(content));
    return HistoryFolder(*store_, archive_, group_, {}).write_part(kOriginName, part);
}

Status HistoryFolder::remove(const std::string& name) const {
    return store_->remove(to_string(group_) + "/" + name);
}

Status HistoryFolder::remove(const ArchivedFile& file) const {
    for (uint64_t left = file.parts; left > 0; --left) TANIST_TRY(remove(file.part_name(left - 1)));
    return ok_status();
}

FileWriter::FileWriter(const HistoryFolder& history, ArchivedFile::Kind kind,
                       HistoryFolder::Retry retry)
    : history_(history),
      retry_(std::move(retry)),
      block_bytes_(kind == ArchivedFile::Kind::base ? kBaseBlockBytes : kBlockBytesMax),
      part_(kind == ArchivedFile::Kind::base ? kBaseLevel : kLogLevel) {
    file_.kind = kind;
    file_.key = history.key();
    file_.id = new_file_id();
}

FileWriter::~FileWriter() {
    if (file_.parts != 0) return;
    while (parts_written_ > 0 && history_.remove(file_.part_name(--parts_written_))) {
    }
}

Status FileWriter::write(ByteView content) {
    file_.bytes += content.size();
    while (!content.empty()) {
        if (block_.size() == block_bytes_) TANIST_TRY(add_block());
        const size_t bytes = std::min(content.size(), block_bytes_ - block_.size());
        ByteWriter(block_).raw(content.first(bytes));
        content = content.subspan(bytes);
    }
    return ok_status();
}

Status FileWriter::add_block() {
    if (part_.is_full())
        TANIST_TRY(history_.write_part(file_.part_name(parts_written_++), part_, retry_));
    // Without yields, a writer that wakes on this processor waits for the scheduler's next tick.
    const bool yields = file_.kind == ArchivedFile::Kind::base;
    TANIST_TRY(part_.add(block_, yields ? +[] { std::this_thread::yield(); } : nullptr));
    block_.clear();
    return ok_status();
}

Result<ArchivedFile> FileWriter::finish(ArchivePoint from, ArchivePoint last, UtcTime time,
                                        uint64_t sequence) {
    TANIST_TRY(add_block());
    file_.from = from;
    file_.last = last;
    file_.time = time;
    file_.sequence = sequence;
    file_.parts = parts_written_ + 1;
    const Status written = history_.write_part(file_.name(), part_, retry_);
    if (written) return file_;
    // After other errors the name may still appear, and then needs its parts.
    if (written.error().code == Errc::no_space) static_cast<void>(history_.remove(file_));
    return written.error();
}

void FileReader::fail(const std::string& how) {
    if (status_) status_ = corrupt(history_.where(file_.name()) + " " + how);
}

ByteView FileReader::take(size_t count) {
    joined_.clear();
    while (status_ && joined_.size() < count) {
        const size_t bytes = std::min(count - joined_.size(), block_.size() - at_);
        const ByteView here = ByteView(block_).subspan(at_, bytes);
        at_ += bytes;
        if (bytes == count) return here;
        ByteWriter(joined_).raw(here);
        if (joined_.size() < count) next_block();
    }
    return status_ ? ByteView(joined_) : ByteView();
}

void FileReader::next_block() {
    while (part_.at_end()) {
        if (++index_ == file_.parts) return fail("is damaged: it ends too early");
        Result<PartReader> next = history_.read_part(file_.part_name(index_));
        if (!next) {
            status_ = std::move(next).error();
            return;
        }
        part_ = std::move(*next);
    }
    at_ = 0;
    if (const Status read = part_.next(block_); !read) fail(read.error().message);
}

}  // namespace tanist

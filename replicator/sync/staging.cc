#include "replicator/sync/staging.h"

#include <algorithm>
#include <bit>

#include "replicator/os/disk.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr uint32_t kMetaMagic = 0x4253'4E54;  // "TNSB"
constexpr uint32_t kMetaVersion = 1;
constexpr uint32_t kMetaVersionSealed = 2;  // with the key's id
constexpr size_t kMetaBytes = 32;
constexpr size_t kPageBytesAt = 8;
constexpr size_t kCopyBytes = 1u << 20;
// The disk works while more pages arrive. Otherwise it would begin only at the install's sync.
constexpr uint64_t kWriteBackEveryBytes = 16u << 20;

Bytes encode_meta(uint32_t page_bytes, const StagedForm& form) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kMetaMagic, form.sealed() ? kMetaVersionSealed : kMetaVersion, page_bytes,
               uint32_t{0});
    if (form.sealed()) out.u64(form.key_id());
    out.checksum();
    return bytes;
}

// A reader's open makes an empty file. If that lost its name, SQLite would take the WAL of the new
// file for a leftover, and delete it. The next sync finds the file, and writes through its WAL.
Status refuse_open_file(const std::string& db, uint64_t bytes) {
    const Result<File> file = File::open_unchecked(db, File::Mode::read);
    if (!file) return file.error().code == Errc::not_found ? ok_status() : file.error();
    if (!is_open_elsewhere(file->fd())) return ok_status();
    const std::string cause = "a program has opened " + db + " during its first sync";
    if (const Result<uint64_t> room = free_bytes(directory_of(db)); room && *room / 3 < bytes) {
        return Error{Errc::no_space,
                     cause + "; end that program, or make room for " + size_text(3 * bytes)};
    }
    return refused(cause + ", so the sync begins again with the pages that have come");
}

}  // namespace

Status Staging::begin(uint32_t page_bytes, uint32_t db_pages, bool for_install) {
    page_bytes_ = page_bytes;
    db_pages_ = db_pages;
    TANIST_TRY(make_directory(directory_));
    TANIST_TRY(remove_path(copy_path()));
    const Result<bool> whole = is_whole(page_bytes);
    if (!whole && for_install) return whole.error();
    if (!whole || !*whole) TANIST_TRY(start_anew());
    TANIST_TRY(make_private(pages_path()));  // an interrupted install leaves the database's mode
    pages_ = TANIST_TRY(File::open(pages_path(), File::Mode::write));
    have_ = TANIST_TRY(File::open(have_path(), File::Mode::create));
    // After a failed sync, only what the disk has is staged: see File::write_again().
    for (const File* file : {&pages_, &have_}) drop_from_cache(file->fd(), 0, 0);

    bits_.assign(size_t{db_pages} / 8 + 1, 0);
    if (const auto read = have_.read_at(0, bits_); !read)
        return for_install ? read.error() : give_up(read.error());
    bits_.back() &= static_cast<uint8_t>((1u << (db_pages % 8)) - 1);
    staged_ = 0;
    for (uint8_t byte : bits_) staged_ += static_cast<uint64_t>(std::popcount(byte));
    TANIST_TRY(have_.truncate(bits_.size()));
    TANIST_TRY(have_.write_at(0, bits_));
    const FileStat stat = TANIST_TRY(pages_.stat());
    const uint64_t bytes_max = place_of(db_pages + 1);
    if (stat.bytes > bytes_max) TANIST_TRY(pages_.truncate(bytes_max));
    file_bytes_ = std::min(stat.bytes, bytes_max);
    if (!for_install) return ok_status();
    // An install compares no hashes, and each of its staged pages was durable before its plan.
    uint32_t last = db_pages;
    while (last > 0 && !has(last)) --last;
    file_bytes_ = place_of(last + 1);
    return refuse_truncated();
}

// The lost pages would read as zeros. The next sync finds them by their hashes.
Status Staging::refuse_truncated() const {
    if (TANIST_TRY(pages_.stat()).bytes >= file_bytes_) return ok_status();
    return corrupt(pages_path() + " was truncated during its sync");
}

Result<bool> Staging::is_whole(uint32_t page_bytes) const {
    const Result<Bytes> meta = read_file(meta_path(), kMetaBytes);
    if (!meta && meta.error().code == Errc::io) return meta.error();
    if (!meta || *meta != encode_meta(page_bytes, form_)) return false;
    if (!TANIST_TRY(is_there(pages_path()))) return false;
    return is_there(have_path());
}

Status Staging::sync() {
    Status synced = pages_.sync_data();
    if (synced) synced = have_.sync_data();
    return synced ? sync_directory(directory_) : Error{Errc::io, synced.error().message};
}

Status Staging::keep_own_form() {
    Result<Bytes> meta = read_file(meta_path(), kMetaBytes);
    if (meta.ok() && meta->size() >= kPageBytesAt + sizeof(uint32_t)) {
        ByteReader in(ByteView(*meta).subspan(kPageBytesAt));
        if (*meta == encode_meta(in.u32(), form_)) return ok_status();
    }
    return remove();
}

Status Staging::start_anew() {
    TANIST_TRY(remove());
    TANIST_TRY(File::open(pages_path(), File::Mode::create_new));
    return replace_file(meta_path(), encode_meta(page_bytes_, form_));
}

Error Staging::give_up(Error cause) {
    static_cast<void>(remove());  // after a failure the next sync comes here again
    return cause;
}

bool Staging::has(uint32_t pgno) const {
    const size_t bit = pgno - 1;
    return bit / 8 < bits_.size() && (bits_[bit / 8] >> (bit % 8) & 1) != 0;
}

bool Staging::has_any(uint32_t first, uint32_t count) const {
    for (uint32_t i = 0; i < count; ++i) {
        if (has(first + i)) return true;
    }
    return false;
}

Status Staging::put(std::span<const uint32_t> pages, ByteView images) {
    for (size_t first = 0; first < pages.size();) {
        size_t count = 1;
        while (first + count < pages.size() && pages[first + count] == pages[first] + count) {
            count += 1;
        }
        TANIST_TRY(refuse_truncated());  // a write would hide that
        TANIST_TRY(
            write_run(pages[first], images.subspan(first * page_bytes_, count * page_bytes_)));
        const uint32_t last = pages[first] + static_cast<uint32_t>(count) - 1;
        file_bytes_ = std::max(file_bytes_, place_of(last + 1));
        if (last / 8 >= bits_.size()) bits_.resize(size_t{last} / 8 + 1);
        for (uint32_t bit = pages[first] - 1; bit < last; ++bit) {
            if (!has(bit + 1)) staged_ += 1;
            bits_[bit / 8] |= static_cast<uint8_t>(1u << (bit % 8));
        }
        TANIST_TRY(save_bits(pages[first], last));
        first += count;
    }
    unwritten_bytes_ += images.size();
    if (unwritten_bytes_ >= kWriteBackEveryBytes) {
        pages_.begin_write_back();
        unwritten_bytes_ = 0;
    }
    return ok_status();
}

Status Staging::save_bits(uint32_t first, uint32_t last) {
    const size_t from = (first - 1) / 8;
    const size_t bytes = (last - 1) / 8 - from + 1;
    return have_.write_at(from, ByteView(bits_).subspan(from, bytes));
}

Status Staging::write_run(uint32_t first, ByteView images) {
    if (!form_.sealed()) return pages_.write_at(place_of(first), images);
    const size_t slot_bytes = form_.slot_bytes(page_bytes_);
    const size_t count = images.size() / page_bytes_;
    Bytes slots(count * slot_bytes);
    for (size_t i = 0; i < count; ++i) {
        form_.seal(random_id<SealNonce>(), Pgno(first + static_cast<uint32_t>(i)),
                   images.subspan(i * page_bytes_, page_bytes_),
                   MutableBytes(slots).subspan(i * slot_bytes, slot_bytes));
    }
    return pages_.write_at(place_of(first), slots);
}

// Damaged pages become zeros in `images`.
Status Staging::read_pages(uint32_t first, MutableBytes images,
                           std::vector<uint32_t>& damaged) const {
    const size_t slot_bytes = form_.slot_bytes(page_bytes_);
    const size_t count = images.size() / page_bytes_;
    Bytes slots(form_.sealed() ? count * slot_bytes : 0);
    const MutableBytes stored = form_.sealed() ? MutableBytes(slots) : images;
    const size_t found = TANIST_TRY(pages_.read_at(place_of(first), stored));
    std::fill(stored.begin() + static_cast<std::ptrdiff_t>(found), stored.end(), uint8_t{0});
    if (!form_.sealed()) return ok_status();
    for (size_t i = 0; i < count; ++i) {
        const uint32_t pgno = first + static_cast<uint32_t>(i);
        const MutableBytes image = images.subspan(i * page_bytes_, page_bytes_);
        const ByteView slot = ByteView(slots).subspan(i * slot_bytes, slot_bytes);
        if (has(pgno) && form_.open(Pgno(pgno), slot, image)) continue;
        std::ranges::fill(image, uint8_t{0});
        if (has(pgno)) damaged.push_back(pgno);
    }
    return ok_status();
}

Status Staging::read(uint32_t first, MutableBytes images) const {
    std::vector<uint32_t> damaged;
    TANIST_TRY(read_pages(first, images, damaged));
    if (damaged.empty()) return refuse_truncated();
    return corrupt(pages_path() + ": the seal of page " + std::to_string(damaged.front()) +
                   " does not fit");
}

Status Staging::resume(uint32_t first, MutableBytes images) {
    std::vector<uint32_t> damaged;
    if (const Status read = read_pages(first, images, damaged); !read) return give_up(read.error());
    for (const uint32_t pgno : damaged) {
        bits_[(pgno - 1) / 8] &= static_cast<uint8_t>(~(1u << ((pgno - 1) % 8)));
        staged_ -= 1;
        TANIST_TRY(save_bits(pgno, pgno));
    }
    const size_t count = images.size() / page_bytes_;
    for (size_t begin = 0, end = 0; begin < count; begin = ++end) {
        std::vector<uint32_t> run;
        for (; end < count && has(first + static_cast<uint32_t>(end)); ++end)
            run.push_back(first + static_cast<uint32_t>(end));
        TANIST_TRY(put(run, images.subspan(begin * page_bytes_, run.size() * page_bytes_)));
    }
    return ok_status();
}

std::vector<uint32_t> Staging::list(uint32_t last) const {
    std::vector<uint32_t> pages;
    for (uint32_t pgno = 1; pgno <= last && (pgno - 1) / 8 < bits_.size(); ++pgno) {
        if (has(pgno)) pages.push_back(pgno);
    }
    return pages;
}

uint32_t Staging::count(uint32_t last) const {
    uint32_t pages = 0;
    for (uint32_t pgno = last; pgno > 0; --pgno) pages += has(pgno);
    return pages;
}

// Pages on another file system than the database cannot be renamed, so they are copied too.
Status Staging::become_database(uint32_t db_pages, bool is_first, const Announce& announce) {
    const auto check_path = [&] {
        return is_first ? refuse_open_file(db_path_, uint64_t{db_pages} * page_bytes_)
                        : ok_status();
    };
    TANIST_TRY(check_path());  // each retry would write the copy first
    const bool copies =
        form_.sealed() || !TANIST_TRY(can_rename_between(directory_, directory_of(db_path_)));
    if (copies) {
        if (Status copied = write_copy(db_pages); !copied) {
            static_cast<void>(remove_path(copy_path()));  // the copy may be what fills the disk
            return copied.error();
        }
    } else {
        TANIST_TRY(refuse_truncated());
        TANIST_TRY(pages_.truncate(uint64_t{db_pages} * page_bytes_));
        file_bytes_ = uint64_t{db_pages} * page_bytes_;
        TANIST_TRY(pages_.sync_with_times());
    }
    const std::string ready = copies ? copy_path() : pages_path();
    TANIST_TRY(give_permissions(ready));
    const FileStat file = TANIST_TRY(stat_path(ready));
    SharedLock opened = TANIST_TRY(SharedLock::open(ready));
    if (!copies && file.id() != TANIST_TRY(pages_.stat()).id())
        return corrupt(ready + " was replaced during its sync");
    TANIST_TRY(announce(file));
    // The new database must never be read together with the WAL of an older file.
    TANIST_TRY(remove_path(db_path_ + "-wal"));
    TANIST_TRY(remove_path(db_path_ + "-shm"));
    TANIST_TRY(remove_path(db_path_ + "-journal"));
    TANIST_TRY(sync_directory(directory_of(db_path_)));
    if (Status free = check_path(); !free) {
        if (copies) static_cast<void>(remove_path(ready));
        return free;
    }
    TANIST_TRY(rename_path(ready, db_path_));
    published_ = std::move(opened);
    TANIST_TRY(sync_directory(directory_of(db_path_)));
    return remove();
}

// Checks the free space first. Installs are retried, and each attempt would otherwise fill the
// disk.
Status Staging::write_copy(uint32_t db_pages) const {
    const uint64_t bytes = uint64_t{db_pages} * page_bytes_;
    const Result<uint64_t> room = free_bytes(directory_of(db_path_));
    if (room && *room < bytes) {
        return Error{Errc::no_space,
                     "installing the synced pages, which are " +
                         std::string(form_.sealed() ? "encrypted" : "on another file system") +
                         ", needs " + size_text(bytes) + " beside " + db_path_ + ", and " +
                         size_text(*room) + " are free"};
    }
    File copy = TANIST_TRY(File::open(copy_path(), File::Mode::create_new));
    return copy_pages(copy, db_pages);
}

Status Staging::copy_pages(File& copy, uint32_t db_pages) const {
    const uint32_t most = static_cast<uint32_t>(kCopyBytes / page_bytes_);
    Bytes images;
    for (uint32_t done = 0; done < db_pages;) {
        const uint32_t count = std::min(db_pages - done, most);
        images.resize(size_t{count} * page_bytes_);
        TANIST_TRY(read(done + 1, images));
        TANIST_TRY(copy.write_at(uint64_t{done} * page_bytes_, images));
        done += count;
    }
    return copy.sync_with_times();
}

// Keeps the permissions of the replaced replica, which its owner may have opened to others. A new
// replica is private, because the primary's database may be. An empty file may have been created
// since the sync began, and is no replica.
Status Staging::give_permissions(const std::string& path) const {
    const Result<FileStat> replaced = stat_path(db_path_);
    if (!replaced || replaced->bytes == 0) return make_private(path);
    return copy_permissions(db_path_, TANIST_TRY(File::open_unchecked(path, File::Mode::read)));
}

Status Staging::remove() {
    pages_ = File();
    have_ = File();
    TANIST_TRY(remove_path(copy_path()));
    TANIST_TRY(remove_path(meta_path()));
    TANIST_TRY(remove_path(have_path()));
    return remove_path(pages_path());
}

}  // namespace tanist

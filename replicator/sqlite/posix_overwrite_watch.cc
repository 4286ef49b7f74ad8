#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>

#include <algorithm>
#include "replicator/base/hash.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/overwrite_watch.h"

namespace tanist {
namespace {

constexpr off_t kHeaderCountersAt = 24;
constexpr char kPrivateMark = '!';  // a database begins with 'S'

// Returns 0 or errno. If a mapped file is empty, a direct access raises SIGBUS. The kernel's own
// access only fails with EFAULT, so the byte goes through a pipe.
int copy_byte(const void* from, void* to) {
    int ends[2];
    if (::pipe2(ends, O_CLOEXEC | O_NONBLOCK) != 0) return errno;
    const int reason = ::write(ends[1], from, 1) == 1 && ::read(ends[0], to, 1) == 1 ? 0 : errno;
    for (const int end : ends) ::close(end);
    return reason;
}

// A truncation sets the file's times last, under the inode's lock. ext4, btrfs and tmpfs take that
// lock for this seek, and xfs takes it for a read.
void await_truncation(int fd) {
    char byte;
    ::lseek(fd, 0, SEEK_DATA);
    [[maybe_unused]] const ssize_t count = ::pread(fd, &byte, 1, 0);
}

}  // namespace

TruncationWatch::TruncationWatch(int fd) {
    void* page = ::mmap(nullptr, 1, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    if (page != MAP_FAILED) first_page_.reset(page, [](void* mapped) { ::munmap(mapped, 1); });
    // A child's copy of the mapping would keep the descriptor's locks.
    if (page != MAP_FAILED) ::madvise(page, 1, MADV_DONTFORK);
    take();
}

// An empty file cannot be marked, so each call tries again.
bool TruncationWatch::take() {
    char found = kPrivateMark;
    const bool is_lost =
        is_marked_ && (copy_byte(first_page_.get(), &found) == EFAULT || found != kPrivateMark);
    if (is_lost || !is_marked_)
        is_marked_ = first_page_ && copy_byte(&kPrivateMark, first_page_.get()) == 0;
    return is_lost;
}

void OverwriteWatch::follow(const SharedLock& file) {
    *this = {};
    fd_ = file.fd();
    truncation_ = TruncationWatch(fd_);
}

void OverwriteWatch::record_page(uint32_t pgno, uint32_t page_bytes) {
    page_bytes_ = page_bytes;
    if (pgno > kPages) written_[pgno % kPages] = pgno;
}

FileSample OverwriteWatch::sample() const {
    FileSample wanted{{}, page_bytes_, {}};
    for (uint32_t i = 0; i < kPages; ++i) {
        wanted.pages.emplace_back(i + 1, 0);
        if (written_[i] != 0) wanted.pages.emplace_back(written_[i], 0);
    }
    return read_pages(wanted);
}

// Leaves out each page that cannot be read: a failed read proves nothing.
FileSample OverwriteWatch::read_pages(const FileSample& wanted) const {
    const auto read = [&](MutableBytes out, off_t at) {
        return ::pread(fd_, out.data(), out.size(), at) == static_cast<ssize_t>(out.size());
    };
    FileSample found{{}, wanted.page_bytes, {}};
    if (!read(found.counters, kHeaderCountersAt)) return found;
    Bytes page(wanted.page_bytes);
    for (const auto& [pgno, hash] : wanted.pages) {
        if (read(page, off_t{pgno - 1} * wanted.page_bytes))
            found.pages.emplace_back(pgno, hash64(page));
    }
    return found;
}

bool OverwriteWatch::differs_from(const FileSample& sample) const {
    const FileSample now = read_pages(sample);
    if (now.pages.empty()) return false;
    const auto is_other = [&](const auto& page) {
        return std::ranges::count(sample.pages, page) == 0;
    };
    return now.counters != sample.counters || std::ranges::count_if(now.pages, is_other) >= 2;
}

bool OverwriteWatch::wal_is_newer(const std::string& db, int64_t since_ns, bool if_unknown) const {
    Result<FileStat> file = stat_path(db);
    if (file && file->bytes == 0) {
        await_truncation(fd_);
        file = stat_path(db);
    }
    const Result<FileStat> wal = stat_path(db + "-wal");
    if (!file || !wal) return false;
    // `cp -p` sets the modification time back, and a later chmod moves the change time.
    const bool is_own_time = file->modified_ns >= since_ns;
    const int64_t written_ns =
        is_own_time ? std::min(file->modified_ns, file->changed_ns) : file->changed_ns;
    return wal->modified_ns == written_ns ? if_unknown : wal->modified_ns > written_ns;
}

}  // namespace tanist

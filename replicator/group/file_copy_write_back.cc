// How a FileCopy writes its WAL back, and notices another program's write at the same time.
#include <algorithm>

#include "replicator/group/file_copy.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr Nanos kWriteBackAgainAfter = std::chrono::seconds(1);
constexpr Nanos kCopyPatience = 500ms;  // SQLite's readers open a file for writing, too
constexpr uint64_t kWalKeptBytesMax = 4u << 20;

}  // namespace

// The stamp after this node's own write also covers a copy at the same time. So call this after
// that stamp was taken.
void FileCopy::check_content(uint32_t page_bytes, const LastChanges::Read& read) {
    const bool is_written_back = known_.place.backfilled == known_.place.wal.max_frame;
    const PageList lacking = known_.last_changes.find_lacking(is_written_back, page_bytes, read);
    if (is_written_back) known_.last_changes.record_write_back();
    if (!truncation_.take() && lacking.empty()) return;
    known_.place.stamp.changed_ns = 0;  // equals no file's stamp
    awaits_copy_until_ = boot_now() + kCopyPatience;
}

void FileCopy::check_open_content() {
    check_content(page_bytes_, [&](auto... page) { return handle_->read_db(page...); });
}

bool FileCopy::waits_for_readers(Nanos longest, uint64_t bytes_max) {
    return handle_ && WalWriter(*handle_, *handle_).waits_for_readers(restart_wait_, longest, [&] {
        const Instant failed_before = write_back_failed_at_;
        write_back(bytes_max);
        return write_back_failed_at_ == failed_before && is_untouched();
    });
}

uint64_t FileCopy::wal_backlog_bytes() const {
    const FilePlace& place = known_.place;
    const uint32_t frames = place.wal.max_frame - std::min(place.wal.max_frame, place.backfilled);
    return handle_ ? uint64_t{frames} * place.wal.page_bytes : 0;
}

uint64_t FileCopy::bytes_to_write_back() {
    const Result<uint32_t> frames = handle_->frames_to_write_back();
    return frames ? uint64_t{*frames} * known_.place.wal.page_bytes : 0;
}

bool FileCopy::has_long_write_back(uint64_t bytes_max) {
    return wal_backlog_bytes() > bytes_max &&
           boot_now() - write_back_failed_at_ >= kWriteBackAgainAfter &&
           bytes_to_write_back() > bytes_max;
}

// A short checkpoint goes on, because an interrupted one costs a comparison of the whole file.
void FileCopy::allow_interruption(uint64_t wal_bytes) {
    if (interrupted_ != nullptr && wal_bytes > limits::kHugeWorkBytes)
        handle_->interrupt_checkpoints_at(*interrupted_);
}

// On a full disk, the WAL still has each page that the checkpoint has written. Any other failure
// may come from another program's write, so the stamp stays, and the next update() compares the
// file.
bool FileCopy::write_back(uint64_t bytes_max) {
    FilePlace& place = known_.place;
    allow_interruption(wal_backlog_bytes());
    if (!handle_ || place.backfilled == place.wal.max_frame || !is_untouched()) return true;
    if (wal_backlog_bytes() > bytes_max) {
        // SQLite sorts the whole backlog before it finds that a reader allows nothing.
        const uint64_t bytes = bytes_to_write_back();
        if (bytes == 0 || bytes > bytes_max) return false;
    }
    const auto done = handle_->checkpoint_passive();
    if (done || done.error().code == Errc::no_space) {
        if (const Result<FileStamp> stamp = age(path_)) place.stamp = *stamp;
        if (const auto info = handle_->checkpoint_info()) place.backfilled = info->backfilled;
        check_open_content();
    }
    if (!done) {
        write_back_failed_at_ = boot_now();
        return false;
    }
    // SQLite overwrites a restarted WAL, and never shortens it.
    if (const Result<FileStat> wal = stat_path(path_ + "-wal");
        wal && wal->bytes > kWalKeptBytesMax)
        static_cast<void>(WalWriter(*handle_, *handle_).empty_wal(Nanos(0)));
    if (!record_wal()) return false;
    return place.backfilled == place.wal.max_frame;
}

void FileCopy::close() {
    if (!handle_) return;
    write_back(UINT64_MAX);
    await_thaw(path_);
    const Result<FileStamp> stamp = stamp_of(path_);
    known_.has_other_writer |= stamp && stamp->modified_ns != known_.place.stamp.modified_ns;
    check_open_content();
    handle_.reset();
    truncation_ = {};
    // SQLite leaves the WAL of a replaced file, and would play it into the new one.
    if (stamp && stamp->inode != known_.place.stamp.inode) static_cast<void>(remove_wal_of(path_));
}

}  // namespace tanist

// The part of CommitWait that sees SQLite's writes to the WAL, and finds the commit among them.
#include <bit>
#include <utility>

#include "extension/commit_wait.h"
#include "extension/database_file.h"
#include "extension/host/host.h"
#include "extension/vfs.h"
#include "extension/wrapped_file.h"
#include "replicator/shm/failed_wal_sync.h"
#include "replicator/sqlite/wal_format.h"

namespace tanist {
namespace {

constexpr int kPageFirstSince = 3055000;

constexpr std::array<uint8_t, kWalFrameHeaderBytes> kNoHeader{};

int write_real(sqlite3_file* real, ByteView bytes, int64_t offset) {
    return real->pMethods->xWrite(real, bytes.data(), static_cast<int>(bytes.size()), offset);
}

}  // namespace

// Zeros the header of the last frame that the slot describes, also on the disk. Otherwise a power
// cut could bring that commit back in the place of the next one.
bool CommitWait::take_header_back(DatabaseFile& file, const ControlPrepare& slot) {
    if (file.wal == nullptr) return false;
    const uint32_t frame = slot.last_frame.load(std::memory_order_relaxed);
    const uint32_t page_bytes = slot.page_bytes.load(std::memory_order_relaxed);
    return write_real(file.wal, kNoHeader,
                      static_cast<int64_t>(wal_frame_offset(frame, page_bytes))) == SQLITE_OK &&
           sync_frames(file, file.wal, SQLITE_SYNC_NORMAL) == SQLITE_OK;
}

int CommitWait::write(DatabaseFile& file, sqlite3_file* real, ByteView bytes, int64_t offset) {
    if (const int rc = sync_wal_if_due(file); rc != SQLITE_OK) return rc;
    synced_ = false;
    wal_sync_is_due_ = offset == 0;
    const Written before = std::exchange(last_write_, {});
    if (header_held_ && offset == header_at_ + int64_t{kWalFrameHeaderBytes}) {
        header_held_ = false;
        if (!ended_ || !withholds_) return write_frame(real, header_, bytes);
        const int rc = write_frame(real, kNoHeader, bytes);
        return rc == SQLITE_OK ? decide(file, real, static_cast<uint32_t>(bytes.size())) : rc;
    }
    if (const int rc = write_held_header(real); rc != SQLITE_OK) return rc;
    if (bytes.size() == kWalHeaderBytes && offset == 0)
        new_wal_ = WalMoment{.salt1 = load_be32(&bytes[16]), .salt2 = load_be32(&bytes[20])};
    if (bytes.size() != kWalFrameHeaderBytes) {
        // A write of any other size than a page's may contain the header of the last frame.
        const bool may_be_last = !std::has_single_bit(bytes.size()) && !(writing_ && ended_);
        int rc = may_be_last ? may_end(file) : SQLITE_OK;
        if (rc == SQLITE_OK) rc = write_real(real, bytes, offset);
        if (rc == SQLITE_OK) last_write_ = {offset, bytes.size()};
        return rc;
    }
    // The size of the database after the transaction. Only a transaction's last frame has one.
    const bool ends = load_be32(&bytes[4]) != 0;
    if (const int rc = ends ? may_end(file) : SQLITE_OK; rc != SQLITE_OK) return rc;
    // After the last frame, SQLite may correct headers without writing their pages again.
    if (!writing_ || ended_) return write_real(real, bytes, offset);
    header_held_ = !is_page_of(before, offset);
    ended_ = ends;
    copy_bytes(bytes, header_.data());
    header_at_ = offset;
    if (header_held_) return SQLITE_OK;
    const int rc = write_header(real, !ended_ || !withholds_);
    if (rc != SQLITE_OK || !ended_ || !withholds_) return rc;
    return decide(file, real, static_cast<uint32_t>(before.bytes));
}

// True if `write` was the page of the frame at `header_at`. Before 3.55, a repeated frame does not
// count: SQLite may overwrite its page, run ROLLBACK TO, and then begin that frame with the header.
bool CommitWait::is_page_of(const Written& write, int64_t header_at) const {
    return write.at == header_at + int64_t{kWalFrameHeaderBytes} &&
           (header_at > header_at_ || sqlite3_libversion_number() >= kPageFirstSince);
}

// A later SQLite may write a frame in yet another way. The commit is visible by now, so the WAL
// needs its header. If the commit was not held back, it waits as a pipelined one does.
void CommitWait::complete_unknown_writes(DatabaseFile& file) {
    if (withholds_) policy_.mode = CommitMode::pipelined;
    if (!header_held_ || file.wal == nullptr) return;
    synced_ = false;
    if (write_header(file.wal, true) != SQLITE_OK && file.control)
        record_failed_sync(file.control,
                           wal_generation(load_be32(&header_[8]), load_be32(&header_[12])));
}

// Call before the header of a transaction's last frame.
int CommitWait::may_end(DatabaseFile& file) const {
    // The gate has not run, so neither the role nor the rule was checked.
    if (!writing_) {
        file.last_error =
            "rolled back: SQLite did not take its usual locks, as in locking_mode=EXCLUSIVE; use "
            "locking_mode=NORMAL";
        return kUnreplicated;
    }
    // The lease may have run out since the transaction began.
    if (!withholds_ && !file.may_commit()) {
        file.last_error = "rolled back: this node is not, or no longer, the primary";
        return kNotConfirmed;
    }
    if (file.follows_pack()) {
        file.last_error = "rolled back: the database is behind its pack, as after a change of role";
        return kNotConfirmed;
    }
    return !ended_ && file.gate.has_lost_wal(file) ? kNotConfirmed : SQLITE_OK;
}

// A call costs more than a copy: one write for both makes a small commit a tenth faster.
int CommitWait::write_frame(sqlite3_file* real, ByteView header, ByteView page) const {
    constexpr size_t kJoinedPageBytesMax = 8192;  // on the application's stack
    if (!joins_writes_ || page.size() > kJoinedPageBytesMax) {
        const int rc = write_real(real, header, header_at_);
        return rc == SQLITE_OK ? write_real(real, page, header_at_ + kWalFrameHeaderBytes) : rc;
    }
    uint8_t frame[kWalFrameHeaderBytes + kJoinedPageBytesMax];
    uint8_t* end = copy_bytes(page, copy_bytes(header, frame));
    return write_real(real, {frame, end}, header_at_);
}

int CommitWait::write_held_header(sqlite3_file* real) {
    return header_held_ ? write_header(real, !ended_ || !withholds_) : SQLITE_OK;
}

int CommitWait::write_header(sqlite3_file* real, bool is_valid) const {
    return write_real(real, is_valid ? header_ : kNoHeader, header_at_);
}

}  // namespace tanist

// Programs that write the WAL and do not share the wal-index (sqlite/foreign_writers.h). Their
// frames lie beyond the end that the wal-index knows, or in a WAL that they began themselves. A
// write-back or restart by this wal-index would destroy those frames, so the engine does neither.
#include "replicator/os/file.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/primary/capture/engine_writes.h"
#include "replicator/primary/capture/wal_beyond.h"
#include "replicator/sqlite/foreign_writers.h"

namespace tanist {

namespace {

constexpr Nanos kForeignPollEvery = 1s;

}  // namespace

bool Capturer::has_former_index() const {
    return is_other_file(state_->handle.path() + "-shm", state_->index_inode);
}

// An unfinished first commit also leaves a WAL that the wal-index lacks. If its writer is of this
// process, as for a fence, only the WRITE lock shows that writer.
bool Capturer::has_unindexed_wal() const {
    const auto is_unindexed = [this] {
        const std::optional<WalIndexHeader> now = read_wal_index_header(state_->index);
        std::array<uint8_t, kWalHeaderBytes> bytes{};
        if (!now || now->max_frame != 0 || !state_->handle.read_wal(0, bytes)) return false;
        const Result<WalHeader> header = decode_wal_header(bytes);
        // After a restart the file keeps the old header until the next commit.
        return header && header->salt != now->salt && header->salt.salt1 + 1 != now->salt.salt1;
    };
    if (!is_unindexed()) return false;
    PoliteWriteLock write(state_->handle);
    const Result<bool> has_no_writer = write.take(state_->pin.slot());
    return has_no_writer && *has_no_writer && is_unindexed();
}

// While the WAL file is unchanged, this costs one look at its modification time.
Status Capturer::State::poll_foreign_commits(Instant now) {
    if (now < foreign_poll_not_before) return say_foreign();
    foreign_poll_not_before = now + kForeignPollEvery;
    // One poll may come before the engine has followed a database that was made anew.
    const Status shared = refuse_later_wal(handle.path(), {.wal = wal_inode, .index = index_inode});
    if (std::exchange(saw_later_wal, !shared) && !shared) foreign = shared.error().message;
    if (!shared || !caught_up) return say_foreign();
    // A commit that is just being written is not in the wal-index either. So the wal-index must
    // have been unchanged for a while.
    if (std::exchange(foreign_polled_at, raw_header()) != raw_header()) {
        foreign.clear();
        return ok_status();
    }
    if (!foreign.empty()) wal_judged_ns = 0;  // check whether that program still writes
    return judge_wal();
}

Status Capturer::State::say_foreign() const {
    if (foreign.empty()) return ok_status();
    return Error{Errc::refused, foreign};
}

Status Capturer::State::judge_wal() {
    Result<FileStat> file = stat_path(handle.path() + "-wal");
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!file || !header || file->modified_ns == wal_judged_ns) return say_foreign();
    // The frames of a writer that shares the wal-index prove nothing. They may be many, and a lock
    // could refuse that writer's next transaction.
    const auto is_written = [&] {
        return locks.is_held(kLockWrite) || read_wal_index_header(index) != header;
    };
    if (is_written()) return say_foreign();
    Result<WalBeyond> beyond = read_wal_beyond(handle, frames, *header);
    if (!beyond) return std::move(beyond).error();
    if (!beyond->nothing()) {
        if (is_written()) return say_foreign();
        EngineWrites shown(control);
        SlotLock write(handle);
        const bool locked = TANIST_TRY(write.take(kLockWrite, 1));
        if (!locked || read_wal_index_header(index) != header) return say_foreign();
        beyond = read_wal_beyond(handle, frames, *header);
        if (!beyond) return std::move(beyond).error();
    }
    wal_judged_ns = file->modified_ns;
    foreign.clear();
    if (beyond->nothing()) return ok_status();
    std::string writers = find_foreign_writers(handle.path());
    // A single commit may come from a writer that was killed before it made the commit visible. The
    // next commit overwrites it.
    const bool may_be_dead = beyond->commits == 1 && !beyond->is_other_wal;
    if (writers.empty() && may_be_dead) return ok_status();
    if (writers.empty()) writers = "a program that cannot be seen from here";
    foreign = describe_foreign_writers(handle.path(), writers);
    return say_foreign();
}

// False: another program began another WAL in the file.
Result<bool> Capturer::State::wal_file_is_known() {
    if (known.wal.frame == 0) return true;
    std::array<uint8_t, kWalHeaderBytes> bytes{};
    TANIST_TRY(handle.read_wal(0, bytes));
    const Result<WalHeader> header = decode_wal_header(bytes);
    return header.ok() && header->salt == WalSalt{known.wal.salt1, known.wal.salt2};
}

// Requires: WRITE. False: the WAL has more; poll_foreign_commits() then finds out who wrote it.
Result<bool> Capturer::State::wal_ends_here(const WalIndexHeader& now) {
    WalBeyond beyond = TANIST_TRY(read_wal_beyond(handle, frames, now));
    return beyond.nothing();
}

Status Capturer::State::refuse_unknown_frames() {
    foreign_polled_at = raw_header();
    return judge_wal();
}

// Call before truncating the WAL: a foreign writer that is idle now would later write past its end.
Status Capturer::State::refuse_cut_beside_others() {
    TANIST_TRY(refuse_unknown_frames());
    const std::string writers = find_foreign_writers(handle.path());
    if (!writers.empty()) foreign = describe_foreign_writers(handle.path(), writers);
    return say_foreign();
}

}  // namespace tanist

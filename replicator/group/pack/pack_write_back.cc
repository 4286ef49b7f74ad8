// How the pack's WAL is written back without a delay for commits.
#include "replicator/group/pack/pack.h"
#include "replicator/os/priority.h"
#include "replicator/shm/failed_wal_sync.h"

namespace tanist {
namespace {

constexpr uint32_t kWriteBackEvery = 1000;  // frames
// SQLite's own checkpoint runs only if write_back_when_due() does not keep up for seconds.
constexpr uint32_t kCheckpointFrames = 12000;

}  // namespace

// If a writer restarts the WAL while a checkpoint begins, SQLite before 3.51.3 loses commits. No
// writer can do that while we hold CHECKPOINT and some frame is not written back.
Status write_back_safely(const SqliteApi& api, SqliteHandle& owner) {
    const auto second = TANIST_TRY(SqliteHandle::open(api, owner.path(), {.busy_timeout_ms = 0}));
    second->share_exclusive_locks_of(owner);
    TANIST_TRY(owner.lock(kLockCheckpoint, 1, true));
    const auto header = owner.header();
    const Result<WalCheckpointInfo> info = owner.checkpoint_info();
    Result<SqliteHandle::Checkpointed> done = SqliteHandle::Checkpointed{};
    if (header && *header && info && info->backfilled < (*header)->max_frame)
        done = second->checkpoint_passive();
    // SQLite syncs only a complete checkpoint. That one holds commits up, and would sync these
    // pages, too.
    if (const Status synced = done && done->wal_frames != 0 ? second->sync_db() : ok_status();
        !synced) {
        static_cast<void>(second->forget_backfill());
        done = synced.error();
    }
    owner.unlock(kLockCheckpoint, 1, true);
    return done ? ok_status() : done.error();
}

uint64_t Pack::wal_generation() {
    const auto header = handle_->header();
    const WalSalt salt =
        header && *header && (*header)->max_frame != 0 ? (*header)->salt : WalSalt{};
    return tanist::wal_generation(salt.salt1, salt.salt2);
}

Status Pack::checkpoint_in_commits(bool does) {
    return handle_->run("PRAGMA wal_autocheckpoint=" +
                        std::to_string(does ? kCheckpointFrames : 0));
}

// After a failure the frames stay in the WAL, and the engine's restart reports the cause.
void Pack::write_back_when_due(const Control& control) {
    const auto header = handle_->header();
    const Result<WalCheckpointInfo> info = handle_->checkpoint_info();
    if (!header || !*header || !info) return;
    const uint32_t frames = (*header)->max_frame;
    // A backup keeps many frames in the WAL. The next commit must not write them all back.
    const bool is_long = frames >= uint64_t{info->backfilled} + kCheckpointFrames;
    if (is_long != has_long_backlog_ && checkpoint_in_commits(!is_long))
        has_long_backlog_ = is_long;
    if (is_running(write_back_)) return;
    if (frames < write_back_began_at_) write_back_began_at_ = 0;  // the WAL was restarted
    const Result<uint32_t> released = is_long ? handle_->frames_to_write_back() : 0;
    if (frames < write_back_began_at_ + kWriteBackEvery && (!released || *released == 0)) return;
    // A file that has replaced the pack must not get this WAL.
    if (const Result<FileStat> file = stat_path(handle_->path()); !file || file->id() != id_)
        return;
    write_back_began_at_ = frames;
    write_back_ =
        run_in_background([&api = api_, &control, path = handle_->path(), wal = wal_generation()] {
            name_thread("tanist-ckpt");
            give_way(kShippingGivesWay);
            // The second pass leaves only a few frames for the restart, which commits wait for.
            const auto own = SqliteHandle::open(api, path, {.busy_timeout_ms = 0});
            if (!own || (write_back_safely(api, **own) && write_back_safely(api, **own))) return;
            // If the checkpoint's sync of the WAL has failed, this descriptor learns of it, too.
            if (!(*own)->sync_wal()) record_failed_sync(control, wal);
        });
}

}  // namespace tanist

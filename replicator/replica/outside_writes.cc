#include "replicator/replica/outside_writes.h"

#include "replicator/apply/intent.h"
#include "replicator/os/disk.h"
#include "replicator/sqlite/lock_holder.h"

namespace tanist {
namespace {

bool others_checkpoint(SqliteHandle& database) {
    if (!database.lock(kLockCheckpoint, 1, true)) return true;
    database.unlock(kLockCheckpoint, 1, true);
    return false;
}

}  // namespace

// A checkpoint changes the wal-index before it writes the file, so the file is read first.
std::optional<OutsideWrites::Seen> OutsideWrites::see(SqliteHandle& database) {
    const Result<FileStat> file = stat_path(database.path());
    const auto header = database.header();
    const Result<WalCheckpointInfo> info = database.checkpoint_info();
    if (!file || !header || !*header || !info) return std::nullopt;
    const WalIndexHeader& wal = **header;
    return Seen{*file, uint64_t{wal.salt.salt1} << 32 | wal.salt.salt2, wal.max_frame,
                info->backfilled, info->backfill_attempted};
}

// If the WAL that was left is gone, a reader's last close has written it into the file. A new
// wal-index counts checkpoints from zero.
bool OutsideWrites::found_at_start(SqliteHandle& database, Lsn at) {
    ControlReplicaFile& kept = control_->replica_file;
    const int64_t modified_ns = kept.modified_ns.exchange(0);
    const std::optional<Seen> now = see(database);
    if (modified_ns == 0 || kept.lsn != at.value || !now) return false;
    const bool may_have_checkpointed = now->backfilled == now->frames ||
                                       now->backfilled > kept.backfilled ||
                                       others_checkpoint(database);
    return now->file.modified_ns != modified_ns &&
           (kept.salts == 0 || (kept.salts == now->salts && !may_have_checkpointed));
}

void OutsideWrites::follow(const SharedLock& file) {
    seen_.reset();
    overwrites_.follow(file);
}

OutsideWrites::Found OutsideWrites::found(SqliteHandle& database) {
    control_->replica_file.modified_ns.store(0);
    const std::optional<Seen> before = std::exchange(seen_, see(database));
    if (!before || !seen_ || before->file.id() != seen_->file.id()) return Found::no;
    if (before->file.modified_ns == seen_->file.modified_ns) return Found::no;
    // Another program's checkpoint may have begun before, and may end just now.
    if (others_checkpoint(database)) return Found::maybe;
    const std::optional<Seen> after = see(database);
    return after && after->checkpoint() == before->checkpoint() ? Found::yes : Found::maybe;
}

void OutsideWrites::end_turn(SqliteHandle& database, bool may_have_written, std::optional<Lsn> at) {
    const std::optional<Seen> now = see(database);
    if (!now || !seen_ || may_have_written || now->checkpoint() != seen_->checkpoint()) seen_ = now;
    if (!now || !at) return;
    ControlReplicaFile& kept = control_->replica_file;
    kept.lsn.store(at->value);
    kept.backfilled.store(now->backfilled);
    kept.salts.store(now->frames == 0 ? 0 : now->salts);
    kept.modified_ns.store(seen_->file.modified_ns);
}

std::string why_file_is_unchecked(const Layout& layout, const Control& control) {
    const ControlReplicaFile& kept = control->replica_file;
    const int64_t modified_ns = kept.modified_ns.load();
    const Result<FileStat> file = stat_path(layout.db), wal = stat_path(layout.db + "-wal");
    // The apply thread may be in the turn that finds a new file.
    const Intent intent = peek_intent(layout.intent()).value_or(Intent{});
    const bool is_there = file && wal && path_exists(layout.db + "-shm") && !intent.syncing &&
                          (intent.inode == 0 || intent.inode == file->inode);
    const bool is_between_turns = modified_ns != 0 && kept.modified_ns.load() == modified_ns;
    if (!is_there || (is_between_turns &&
                      (file->modified_ns != modified_ns || (kept.salts != 0 && wal->bytes == 0))))
        return layout.db + " or its WAL has changed, and is not checked yet";
    return "";
}

std::string why_unready_to_lead(const Layout& layout, const Control& control) {
    if (std::string why = why_file_is_unchecked(layout, control); !why.empty()) return why;
    if (is_out_of_inodes(layout.directory))
        return "the disk of " + layout.directory + " has no free inodes";
    if (layout.is_group()) return "";  // no program opens a pack
    const LockHolder locks(layout.db);
    return locks.holder(kLockWrite) != 0 ? locks.describe_writer(layout.db) : "";
}

}  // namespace tanist

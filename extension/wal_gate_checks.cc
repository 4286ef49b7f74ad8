// The half of WalGate that checks whether a connection still has the database's schema and WAL.
#include "extension/database_file.h"
#include "extension/wal_gate.h"
#include "replicator/os/file.h"
#include "replicator/shm/outdated_schemas.h"

namespace tanist {
namespace {

constexpr int64_t kIndexCheckEveryNs = 1'000'000'000;  // a stat() costs a small commit 7 %

}  // namespace

bool WalGate::has_outdated_schema(DatabaseFile& file) {
    if (first_read_.ns == 0) first_read_ = boot_now();
    if (!file.control || !is_schema_outdated(*file.control, file.id.inode, first_read_))
        return false;
    file.last_error =
        "the schema of " + file.opened_as + " went back by a restore or a failover; open it again";
    log_line(file, file.last_error);
    return true;
}

bool WalGate::has_lost_index(DatabaseFile& file) {
    const uint64_t named = inode_at(file.opened_as + "-shm");
    // After a chroot or a change of its user, a process finds neither file.
    const bool is_lost =
        index_inode_ &&
        (named == kNoInode ? inode_at(file.opened_as) == file.id.inode : named != *index_inode_);
    index_check_due_ns_ = is_lost ? 0 : coarse_now_ns() + kIndexCheckEveryNs;
    if (!is_lost) return false;
    file.last_error = file.opened_as +
                      "-shm was removed under this process, as after it has opened "
                      "the database without SQLite; close all its connections, and open them again";
    log_line(file, file.last_error);
    return true;
}

}  // namespace tanist

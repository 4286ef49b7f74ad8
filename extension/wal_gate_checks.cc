// The half of WalGate that checks whether a connection still has the database's schema and WAL.
#include "extension/database_file.h"
#include "extension/wal_gate.h"
#include "replicator/os/file.h"
#include "replicator/shm/outdated_schemas.h"

namespace tanist {
namespace {

constexpr int64_t kIndexCheckEveryNs = 1'000'000'000;  // a stat() costs a small commit 7 %

bool has_lost(DatabaseFile& file, const char* suffix, uint64_t inode) {
    const uint64_t named = inode_at(file.opened_as + suffix);
    // After a chroot or a change of its user, a process finds neither file.
    if (named == kNoInode ? inode_at(file.opened_as) != file.id.inode : named == inode)
        return false;
    file.last_error = file.opened_as + suffix +
                      " was removed under this process, as after it has opened the database "
                      "without SQLite; close all its connections, and open them again";
    log_line(file, file.last_error);
    return true;
}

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
    const bool is_lost = index_inode_ && has_lost(file, "-shm", *index_inode_);
    index_check_due_ns_ = is_lost ? 0 : coarse_now_ns() + kIndexCheckEveryNs;
    return is_lost;
}

// The engine of a single database goes on with removed files, but the next engine cannot.
bool WalGate::has_lost_wal(DatabaseFile& file) {
    if (file.in_group()) return coarse_now_ns() >= index_check_due_ns_ && has_lost_index(file);
    const Control& control = file.control;
    if (control && engine_sign(*control) == EngineSign::at_work &&
        control->wal_inode.load() == wal_inode_ && control->index_inode.load() == index_inode())
        return false;
    return has_lost_index(file) || (index_inode_ && has_lost(file, "-wal", wal_inode_));
}

}  // namespace tanist

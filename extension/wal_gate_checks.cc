// The gate's checks whether a connection still has the database's file, schema and WAL.
#include <cstdio>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "extension/wal_gate.h"
#include "replicator/config/node_file.h"
#include "replicator/config/patterns.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/shm/outdated_schemas.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

constexpr int64_t kIndexCheckEveryNs = 1'000'000'000;  // a stat() costs a small commit 7 %
constexpr int64_t kNodeCheckEveryNs = 100'000'000;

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

// After a chroot or a change of its user, a process cannot find its file. That proves nothing.
bool has_left_path(const DatabaseFile& file) {
    const Result<FileStat> found = stat_path(file.opened_as);
    const bool is_other = found ? found->id() != file.id : found.error().code == Errc::not_found;
    return is_other && root_of_process() == file.root;
}

bool has_no_node(const DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    const Result<bool> has_node = is_there(file.layout.node());
    return has_node && !*has_node;
}

}  // namespace

FileId root_of_process() {
    const Result<FileStat> found = stat_path("/");
    return found ? found->id() : FileId();
}

// The control block names the file that the engine finds at the path. The file system is asked only
// if that inode differs, or if no engine keeps it up to date.
bool DatabaseFile::is_replaced(sqlite3_file* real) const {
    if (id.inode == 0) return false;
    const uint64_t found = control ? control->database_inode.load() : kNoDatabase;
    if (found == 0 || found == id.inode) return !engine_runs() && has_left_path(*this);
    int moved = 0;
    const int rc = real->pMethods->xFileControl(real, SQLITE_FCNTL_HAS_MOVED, &moved);
    return rc == SQLITE_OK && moved != 0;
}

// The answer is cached, because a stat() would cost a small commit 7 %.
bool DatabaseFile::has_lost_name() {
    std::optional<uint32_t> changes;
    if (!in_group()) {
        changes = control ? control->file_changes.load() : 0;
        if (changes == 0u) return false;
    } else if (role() == Role::primary && engine_runs() &&
               engine_sign(*control) == EngineSign::at_work) {
        changes = control->group.name_changes.load();
    }
    // The packer may not have counted a rename yet, and an empty file has no other guard.
    if (changes && changes == in_place_at && (!in_group() || gate.region() != nullptr))
        return false;
    const Result<FileStat> found = stat_path(opened_as);
    const bool has_left = !found || found->id() != id;
    in_place_at = has_left ? std::nullopt : changes;
    return has_left;
}

bool WalGate::has_outdated_schema(DatabaseFile& file) {
    if (first_read_.ns == 0) first_read_ = boot_now();
    if (!file.control || !is_schema_outdated(*file.control, file.id.inode, first_read_))
        return false;
    file.last_error =
        "the schema of " + file.opened_as + " went back by a restore or a failover; open it again";
    log_line(file, file.last_error);
    return true;
}

ControlTurn& WalGate::turn_of(const DatabaseFile& file) {
    return file.in_group() ? turn_.in_group(file.control, file.id.inode) : file.control->turn;
}

bool WalGate::keeps_control(DatabaseFile& file) {
    return file.control &&
           (!file.control.was_removed() || file.has_lost_name() || has_outdated_schema(file));
}

std::optional<Control> WalGate::open_present_control(DatabaseFile& file) {
    const Result<NodeFile> node = read_node_file(file.layout.node());
    const Result<bool> copy = node ? is_copy(file.layout, *node) : node.error();
    why_control_is_stale_.clear();
    if (copy && *copy) return {};
    Result<Control> present =
        copy ? Control::open(file.layout.control(), !file.sees_other_boot, true) : copy.error();
    if (!present) {
        if (file.control && may_be_transient(present.error()))
            why_control_is_stale_ = present.error().message;
        return {};
    }
    // A new block has neither role nor lease until an engine has started on it.
    file.node_role = node->role;
    // A voter may lose its list together with its block. Only another cluster is a new beginning.
    const bool had_voters = file.elects || (file.control && file.control->lease_deadline_ns != 0);
    const bool is_same = std::exchange(file.cluster, node->cluster) == node->cluster;
    file.elects = (is_same && had_voters) || has_voters(file.layout);
    return std::move(*present);
}

// A removed block shows no fence and no demotion.
bool WalGate::has_stale_control(DatabaseFile& file) {
    if (why_control_is_stale_.empty() || keeps_control(file)) return false;
    file.last_error = why_control_is_stale_;
    return true;
}

// An operator may give the file to a group, or take it out of one. This connection would then miss
// the new node's rule, lease and fence. A group's patterns change only between two engines.
bool WalGate::has_lost_node(DatabaseFile& file) {
    std::optional<uint32_t> engine;
    if (file.in_group() && file.control && engine_sign(*file.control) == EngineSign::at_work)
        engine = file.control->rules_published.load();
    if (engine && engine == node_is_own_at_) return false;
    if (const int64_t now_ns = coarse_now_ns(); now_ns - node_checked_ns_ >= kNodeCheckEveryNs) {
        node_checked_ns_ = now_ns;
        const ActingAsOwner owner(file.layout.db);
        const Layout alone(file.opened_as);
        const std::optional<GroupFile> found = find_group(alone);
        const Layout& node = found ? found->group : alone;
        node_is_own_at_ = node.db == file.layout.db ? engine : std::nullopt;
        has_other_node_ = node.db != file.layout.db && path_exists(node.node());
    }
    // The first write to an attached file would found the removed node again.
    const bool was_removed = !file.active && file.node_role != Role::unknown && has_no_node(file);
    if (!has_other_node_ && !was_removed) return false;
    file.last_error =
        "the set-up of " + file.opened_as + " has changed since it was opened; open it again";
    log_with_code(SQLITE_NOTICE, file.last_error);
    return true;
}

// SQLite deletes the WAL of an empty file at the next open, so no commit may go there. The answer
// lasts, because another connection may begin a new database in the file.
bool WalGate::was_emptied(DatabaseFile& file, sqlite3_file* real) {
    // An fstat() takes 2 us, so commits that do not wait check once in a tick of the coarse clock.
    if (!checks_read_ && !file.policy().rule.waits()) {
        const int64_t now_ns = coarse_now_ns();
        if (std::exchange(size_checked_ns_, now_ns) == now_ns) return false;
    }
    sqlite3_int64 bytes = 0;
    if (!was_emptied_ && region0_ != nullptr)
        was_emptied_ = real->pMethods->xFileSize(real, &bytes) == SQLITE_OK && bytes == 0;
    checks_read_ = was_emptied_;
    if (!was_emptied_) return false;
    file.last_error = file.opened_as +
                      " was emptied while it was open; close all its connections, and open it "
                      "again to begin a new database";
    log_line(file, file.last_error);
    return true;
}

// SQLite does not list SQLITE_SHM_DIRECTORY among its options. Only the mapped file's name tells.
bool WalGate::has_own_index(DatabaseFile& file) const {
    const auto begin = reinterpret_cast<uintptr_t>(region0_);
    char link[64];
    std::snprintf(link, sizeof link, "/proc/self/map_files/%zx-%zx", begin,
                  begin + kWalIndexRegionBytes);
    const std::string name = base_name(link_target(link));
    if (!name.starts_with("sqlite-shm-") || name.ends_with("-shm")) return false;
    file.last_error =
        "this program's SQLite shares no wal-index with other programs; build it without "
        "SQLITE_SHM_DIRECTORY";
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

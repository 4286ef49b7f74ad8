// One of the two files of a move, and its group. One thread uses an object.
#pragma once

#include <atomic>
#include <functional>
#include <optional>

#include "replicator/group/directory.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

inline constexpr Nanos kWritersWaitLongest = 3s;
inline constexpr Nanos kStalledAfter = 30s;  // without progress, a wait ends after this time

struct MoveSide {
    using Chore = std::function<Status()>;  // runs between two polls

    GroupFile file;
    const std::atomic<bool>* cancelled;  // null: it is too late for that
    std::string path = file.group.path_of(file.name);
    Control control = {};
    uint64_t epoch = 0;
    std::optional<FileStamp> first = {};  // of the file, when the move first had it
    std::string ack = {};
    uint32_t replicas = 0;  // of the group, when `rule` was chosen
    AckRule rule = {};      // for the move: that of commits, but durable on replicas

    Status open();
    // refused: the file is no longer `first`.
    Status check_file() const;
    // refused: the move is cancelled, or the group's primary of `epoch` takes no writes here.
    Status check_group() const;
    Status check() const;  // both
    // refused: too few replicas stream for `rule`.
    Status has_replicas() const;
    void make_durable();
    bool archives() const { return control.archive(ArchiveKind::store).has_value(); }

    // Waits as a commit to the file would. Returns the LSN that covers the file.
    Result<Lsn> await(Nanos patience, const Chore& meanwhile = ok_status);
    // As await(), for a file that is gone. A replica that lags may bring the file back.
    Status await_removal(const SqliteApi& api);
    // Waits until the archive can restore the file. One failed attempt does not end the wait.
    Status await_archive(Nanos patience, const Chore& meanwhile = ok_status);

    void follow_rule();
};

}  // namespace tanist

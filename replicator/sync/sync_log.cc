#include "replicator/sync/sync_log.h"

#include "replicator/os/file.h"
#include "replicator/sync/install_plan.h"

namespace tanist {

Result<std::unique_ptr<Log>> SyncLogFiles::begin(GroupId group, const LogPoint& from,
                                                 const LogOptions& options) const {
    TANIST_TRY(drop());
    return Log::create(path(), group, from, options);
}

// Removes the plan first, and durably: while the plan exists, the other files are needed.
Status SyncLogFiles::drop() const {
    if (has_install_plan(base_)) TANIST_TRY(remove_install_plan(base_));
    return remove(path());
}

Result<bool> SyncLogFiles::is_moving() const { return is_there(moving()); }

// The database cannot return to the old log. So no step may depend on a file or directory that
// another program has removed. Log::was_removed() and the next start notice lost records.
Status SyncLogFiles::keep() const {
    for (const std::string& directory : {log_, base_}) TANIST_TRY(make_directory(directory));
    const std::string plan = base_ + "/install";
    const bool has_plan = TANIST_TRY(is_there(plan));
    const bool has_next = TANIST_TRY(is_there(path()));
    if (has_plan || (has_next && !TANIST_TRY(is_moving()))) {
        TANIST_TRY(remove_files_of(log_));
        TANIST_TRY(sync_directory(log_));
        if (!has_plan) TANIST_TRY(File::open(plan, File::Mode::create));
        TANIST_TRY(rename_path(plan, moving()));
        TANIST_TRY(sync_directory(base_));
    }
    if (has_next) {
        const std::vector<std::string> names = TANIST_TRY(list_directory(path()));
        for (const std::string& name : names) {
            TANIST_TRY(rename_path(path() + "/" + name, log_ + "/" + name));
        }
        TANIST_TRY(sync_directory(log_));
        TANIST_TRY(sync_directory(path()));
        TANIST_TRY(remove(path()));
    }
    TANIST_TRY(remove_path(moving()));
    return sync_directory(base_);
}

Status SyncLogFiles::remove_files_of(const std::string& directory) const {
    const std::vector<std::string> names = TANIST_TRY(list_directory(directory));
    for (const std::string& name : names) {
        const std::string path = directory + "/" + name;
        if (path == this->path()) continue;
        TANIST_TRY(remove_path(path));
    }
    return ok_status();
}

Status SyncLogFiles::remove(const std::string& directory) const {
    if (!path_exists(directory)) return ok_status();
    TANIST_TRY(remove_files_of(directory));
    TANIST_TRY(remove_path(directory));
    return sync_directory(log_);
}

}  // namespace tanist

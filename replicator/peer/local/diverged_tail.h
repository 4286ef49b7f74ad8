// Commits that a failover discarded, kept for the operator in <db>-tanist/diverged/<epoch>-<lsn>/,
// named after the last record. If that name is taken, "-2", "-3", ... is added.
//   facts     text (TOML): the fields below
//   log/      the records, in the format of the replication log; `tanist log dump` reads them. With
//             a GAP among them, or without a proved common record, some changes are in no record.
//             Then a last COMMIT has all other pages of the database.
//   context/  a log with one COMMIT: the database's context_pages() before the sync. The log is
//             empty if the database was not at a point of the tail. A group has no context.
// A directory without `facts` is incomplete and is written anew.
#pragma once

#include <optional>
#include <string>

#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/os/layout.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

// The new primary lacks the records after `common` that this node's log has.
struct Divergence {
    LogPoint common;
    // False: the two logs have no record in common. The whole database then counts as diverged.
    bool proved = false;
    Epoch primary_epoch;
    std::string primary;
    LogPoint log_end;  // at the comparison; the finding says nothing about another log
};

// What a tail's last COMMIT has of the database.
enum class SavedDatabase {
    not_needed,  // the records have all commits
    own,
    doubted,  // the file was copied or touched, or its intent was lost
    lost,     // nothing: the file was removed, emptied, damaged, or overwritten by a sync
};

struct DivergedTail : Divergence {
    explicit DivergedTail(const Divergence& found) : Divergence(found) {}
    std::string name;  // of the directory
    LogPoint end;
    uint64_t commits = 0;
    bool has_all_commits = true;  // `common` is proved, and no GAP follows it
    SavedDatabase database = SavedDatabase::not_needed;  // set only by the call that saves it
    uint64_t bytes = 0;
    int64_t saved_unix_ns = 0;
};

// Copies the records of `log` after `found.common`. Requires: nothing writes to the database.
// Durable on return. A tail that was saved before is left unchanged.
Result<DivergedTail> save_diverged_tail(const SqliteApi& api, const Layout& layout,
                                        const Settings& settings, Log& log,
                                        const Divergence& found);
// If the database lacks commits of `log`, writes a copy with all of them to `path`, and returns
// true. If the database is in doubt, that copy may be damaged. It is not synced. Requires: as
// save_diverged_tail().
Result<bool> copy_at_log_end(const SqliteApi& api, const Layout& layout, Log& log,
                             const std::string& path);
// Closes `log`, and makes it end at `common`. If the database is before `common`, the log keeps the
// records that lead there, so the replica needs no sync. Requires: the tail is saved.
Status drop_diverged_tail(const Layout& layout, std::unique_ptr<Log> log, const LogPoint& common);
// Whether the whole database was saved when its log ended at `end`.
bool is_database_saved(const Layout& layout, const LogPoint& end);
// Returns the database's last known point if that is after the log's `end`, and the records between
// the two are not saved. Errors: those of read_intent().
Result<std::optional<LogPoint>> database_beyond_log(const Layout& layout, const LogPoint& end);
// Whether `common` was proved to be a primary's last record of this log, and the rest was saved.
bool is_saved_after(const Layout& layout, const LogPoint& common);

}  // namespace tanist

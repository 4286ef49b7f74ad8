// The intent file records the LSN of the replica's database. Format: docs/log-format.md, section
// "intent". The file has four checksummed slots; the valid slot written last counts.
//
// Before a local commit takes the database from `done` to `target`, {done, target} is written.
// After a crash the database is at one of the two points. The next commit covers everything from
// `done` to at least `target` in one transaction, so no reader sees an older state again.
//
// This needs no fsync while the machine keeps running. After a power failure (`boot` is from
// another boot) the end of the database's WAL may be missing, and so may the newest slots. The
// database is then somewhere between `durable` and the log's end, because only durable records are
// applied. Everything from `durable` to the log's end is then applied in one transaction. Writes
// without fsync never overwrite slots written with fsync, so a torn write cannot destroy the last
// durable point.
//
// A replica that lags on purpose must not apply the whole log because of a power failure. While
// bounded() is set, each target is therefore durable before its commit begins, and the database is
// never beyond it.
//
// A database at rest has `durable` and its own time of modification in an extended attribute. If
// only the intent and the log are restored, that mark shows their age. The pages may not show it.
#pragma once

#include <optional>
#include <string>

#include "replicator/log/log.h"
#include "replicator/os/file.h"

namespace tanist {

struct Intent {
    LogPoint done = {};
    LogPoint target = {};   // equal to `done` if no commit is in progress
    LogPoint durable = {};  // the database is synced up to this point
    // The database is at no known point; only a delta sync can continue. Before its install,
    // `done` is the last point that was known. Its install sets `target`, and clears `done`.
    bool syncing = false;
    // No later commit began without a durable intent. Set by IntentFile::write.
    bool bounded = false;
    // An fsync of the database or its WAL has failed in this boot. The kernel then takes pages for
    // written that only its cache has, and a later fsync succeeds without them. The applier writes
    // those pages again. With `syncing`, the sync replaces the file. Set by IntentFile::write.
    bool fsync_failed = false;
    uint64_t inode = 0;  // of the file that the WAL belongs to; set by write(); 0: unknown
    BootId boot = {};    // set by IntentFile::write
    bool operator==(const Intent&) const = default;
    // A sync may have written to the database.
    bool is_installing() const { return syncing && target != LogPoint{}; }
    // A commit has begun and not ended. A start completes it, even under a hold.
    bool is_open() const { return !syncing && target != done; }
    // No commit is in progress.
    static Intent at(const LogPoint& done, const LogPoint& durable) {
        return {done, done, durable};
    }
};

class IntentFile {
  public:
    IntentFile() = default;  // not open
    // Creates the file if it is absent. Syncs the content that it finds.
    static Result<IntentFile> open(const std::string& path);
    // Nothing: never written. A slot that cannot be read is an error: it may be the newest one.
    Result<std::optional<Intent>> read() const;
    // Applies to later writes. The present value comes from the file.
    bool bounded() const { return bounded_; }
    void set_bounded(bool bounded) { bounded_ = bounded; }
    // The same, but set_fsync_failed() also writes the last intent again, without fsync.
    bool fsync_failed() const { return fsync_failed_; }
    Status set_fsync_failed(bool fsync_failed);
    // Later writes record the inode of the file that is at `db_path` now; 0 if there is none.
    void set_database(const std::string& db_path);
    // The same, but they record `inode`.
    void set_database(const std::string& db_path, uint64_t inode);
    uint64_t inode() const { return inode_; }
    const BootId& boot() const { return boot_; }  // the present one: see boot_id_of()
    Status write(const Intent& intent, bool durable);
    // Like write(), for a database that is no longer written. Waits some milliseconds, until the
    // file clock has passed the database's last change. The intent is then newer than that change:
    // see sync/own_database.h.
    Status write_at_rest(const Intent& intent, bool durable);

  private:
    explicit IntentFile(File file) : file_(std::move(file)) {}
    File file_;
    BootId boot_;
    std::string db_path_;
    uint64_t inode_ = 0;
    bool bounded_ = false;
    bool fsync_failed_ = false;
    uint64_t generation_ = 0;
    uint64_t writes_[2] = {0, 0};  // without and with fsync; select the next slot of each pair
};

// The LSN of the database's mark. Zero: it has none, or the file was written since.
Result<Lsn> read_durable_mark(const std::string& db_path);
// True only if the mark names this point of this history, and the file was not written since.
Result<bool> has_durable_mark(const std::string& db_path, const LogPoint& durable);
// IntentFile::open() and read().
Result<std::optional<Intent>> read_intent(const std::string& path);
// Creates and syncs nothing, so a power cut may take this intent back. Nothing: also after an
// error.
std::optional<Intent> peek_intent(const std::string& path);

}  // namespace tanist

// Notices that another program has written the replica's database file, as a restore does.
//
// SQLite writes that file only in a checkpoint, which the wal-index shows. So a file that changes
// without a checkpoint was written from outside. Unlike a comparison with the log
// (sync/own_database.h), this does not depend on which pages differ. A wrong suspicion costs a
// delta sync, and until then the replica cannot be promoted.
//
// The apply thread works in turns. Between two turns the control block has the file's time, so the
// next daemon of this boot can check it, too. One thread at a time.
#pragma once

#include <optional>
#include <tuple>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/overwrite_watch.h"
#include "replicator/sqlite/sqlite_handle.h"

namespace tanist {

class OutsideWrites {
  public:
    // `control` must outlive this object.
    explicit OutsideWrites(Control& control) : control_(control) {}

    // True if the file was written since the last daemon ended at `at`. False also if that is not
    // known. Call it before the first turn.
    bool found_at_start(SqliteHandle& database, Lsn at);
    // Begins with the file as it is. `file` must stay open until the next call.
    void follow(const SharedLock& file);
    // Begins a turn. Was the file written from outside since the last one began?
    enum class Found { no, yes, maybe };  // maybe: another program's checkpoint has written it
    Found found(SqliteHandle& database);
    // Ends a turn. `may_have_written`: a checkpoint has failed, which the wal-index may not show.
    // `at`: the database's position; nothing if the next daemon must not rely on it.
    void end_turn(SqliteHandle& database, bool may_have_written, std::optional<Lsn> at);
    // True if the file was truncated since the last call. This shows a `cp` beside a checkpoint.
    bool take_truncation() { return overwrites_.take_truncation(); }

  private:
    struct Seen {
        FileStat file;
        uint64_t salts = 0;
        uint32_t frames = 0, backfilled = 0, attempted = 0;
        auto checkpoint() const { return std::tie(salts, backfilled, attempted); }
    };
    static std::optional<Seen> see(SqliteHandle& database);

    Control& control_;
    OverwriteWatch overwrites_;
    std::optional<Seen> seen_;
};

// Returns why a promotion might fail now, or "". Any thread of the replica's daemon may call.
// Another process would take the daemon's locks for a program's.
std::string why_unready_to_lead(const Layout& layout, const Control& control);
// The same, but a program's WRITE lock does not count.
std::string why_file_is_unchecked(const Layout& layout, const Control& control);

}  // namespace tanist

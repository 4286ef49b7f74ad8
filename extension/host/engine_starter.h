// Starts the engine of a database: a detached daemon, or a thread of this process.
#pragma once

#include <cstdint>
#include <string>

#include "replicator/base/result.h"
#include "replicator/config/settings.h"
#include "replicator/os/layout.h"

namespace tanist {

// A daemon that was started, and that others may not see yet.
class StartingDaemon {
  public:
    StartingDaemon() = default;
    StartingDaemon(const StartingDaemon&) = delete;
    StartingDaemon& operator=(const StartingDaemon&) = delete;
    ~StartingDaemon();

    // Does not wait for the daemon. Requires: no earlier start is open. Errors: as start_engine().
    Status start(const Layout& layout, const std::string& own_archive);
    // Waits until the daemon is in line for the database, or has ended. False: neither happened
    // within a second. Without a start it returns at once.
    bool wait();
    bool is_open() const { return output_ >= 0; }  // between start() and wait()

  private:
    int output_ = -1;
};

// `ship` selects daemon or thread. The daemon is no child of this process: its end sends no SIGCHLD
// here and leaves nothing to wait for. Returns within about a second. Requires: the caller found no
// living engine. unreachable: none could be started; the message says why.
// `own_archive`: see DatabaseFile.
Status start_engine(const Layout& layout, ShipHost ship, const std::string& own_archive);

// Lets tanistd capture and remove the WAL (primary/last_close.h), and waits for at most `patience`.
// False: it could not be started.
bool run_last_close(const Layout& layout, Nanos patience);

// True in a child of fork() whose parent's engine thread had a database open then.
bool has_inherited_engine();

// Lets tanistd restore a missing database (archive/restore.h), and waits for that however long it
// takes. So this process loads neither libcurl nor zstd.
// False: `by_path`, and the archive has only databases of other paths.
Result<bool> run_restore(const Layout& layout, const Settings& settings,
                         const std::string& own_archive, bool by_path);

// Appends a line for the operator to the engine's log, because the application has no place for it.
// Errors are ignored.
void write_engine_log(const Layout& layout, const std::string& sentence);

int own_process();

// Has a resolution of milliseconds and costs a few nanoseconds. Counts from boot, without suspend.
int64_t coarse_now_ns();

}  // namespace tanist

// This folder has a node's own files, for both roles. It may use what peer may use.
//
// The flock on <db>-tanist/ship.lock. Only the process that holds it serves the database, as engine
// or replica. The kernel releases the lock when that process dies. The file contains the process's
// pid, for display.
//
// If somebody removes the file, its holder ends within a second. The holder also locks the
// directory, so that the holder of a new file waits for that end.
#pragma once

#include <optional>
#include <string>

#include "replicator/os/clock.h"
#include "replicator/os/file.h"

namespace tanist {

class ShipLock {
  public:
    // Also removes the directory's unfinished files from earlier boots.
    // refused: another process serves this database; its pid is in the message.
    static Result<ShipLock> take(const std::string& path);
    ShipLock() = default;
    ShipLock(ShipLock&&) noexcept = default;
    ShipLock& operator=(ShipLock&&) noexcept = default;
    ~ShipLock() { release(); }
    void release();
    // False: the lock's directory was moved, replaced or deleted. The files at the path now do not
    // belong to this process.
    bool is_in_place() const { return file_.is_in_place(); }
    // The current path of the lock file; "" if it was deleted.
    std::string present_path() const;

  private:
    File file_;
    File directory_;
};

// The right to wait for ship.lock. If several engines start while another one dies or drains, only
// one needs to wait. This is an open file description lock on the file's first byte, independent of
// the flock. A forked child keeps it. Returns nothing if another process holds the lock.
Result<std::optional<File>> take_place_in_line(const std::string& path);

// Tells an engine that is no service when to make way. Only a service stays in line; another
// application's engine leaves the line at once. One thread asks regularly.
class LineWatch {
  public:
    bool service_waits(const std::string& path);

  private:
    Instant since_{0};  // 0: nobody is in line
};

// True if the descriptor became readable within the time.
bool wait_readable(int fd, Nanos timeout);

}  // namespace tanist

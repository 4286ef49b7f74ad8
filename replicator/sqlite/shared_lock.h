// Uses SQLite's SHARED lock on a database file from outside SQLite. It tells whether other
// processes have the database open. It can also take a lock that makes SQLite keep the WAL at the
// last close.
//
// A connection in WAL mode holds a read lock on 510 bytes of the file from its first read to its
// close. If the last connection to close finds no other lock there, it checkpoints the WAL and
// deletes it (os_unix.c, wal.c).
//
// When a process closes any descriptor of a file, the kernel drops all its POSIX locks on that
// file, including SQLite's. So descriptors are kept for the next SharedLock on the same file, and
// are closed only after the file was deleted. Thread rule: one thread at a time.
// A child of fork() has none of the descriptors, and must not use its parent's objects.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "replicator/os/file.h"

namespace tanist {

// True if another process uses the wal-index of the database at `path`, or if that is not known.
bool is_index_used_by_others(const std::string& path);

// A tool such as restic allocates a whole file first, and closes it between its writes. True if the
// database has allocated pages that nobody has written, and has changed within the last 10 s.
bool may_be_half_restored(int fd);

// True if the file at `path` is a mount point or has hard links.
bool may_have_other_name(const std::string& path);
// The same, and an engine serves it. That engine may use another name, and so another WAL.
// Requires: this process has the file open.
bool is_served_by_another_name(const std::string& path);

class SharedLock {
  public:
    // Errors: not_found, io.
    static Result<SharedLock> open(const std::string& path);
    // Frees the space of kept files that were deleted since. Call it regularly. Any thread.
    static void close_deleted();
    SharedLock() = default;
    SharedLock(SharedLock&& other) noexcept;
    SharedLock& operator=(SharedLock&& other) noexcept;
    ~SharedLock();

    bool is_open() const { return fd_ >= 0; }
    int fd() const { return fd_; }  // read-only; the caller must not close it
    FileId id() const { return id_; }
    // True if another process has a connection that has read the database.
    bool others() const;
    bool is_used() const;  // the same, but this process counts, too
    // If others() have the database open by another name than `path`: the pid of one of them, or 0.
    // They then do not use the wal-index of `path`. Nor does a program that is just opening the
    // database, but that counts only if the file may have another name for it.
    std::optional<int> user_by_another_name(const std::string& path) const;
    // Shows is_served_by_another_name() that an engine serves the file, until this object ends.
    void show_engine();
    bool is_in_wal_mode() const;  // by the file's header
    // While the lock is taken, SQLite does not treat a closing connection as the last one.
    Status take();
    void release();
    // Releases the lock and runs `work` while no connection exists or can be opened. False: a
    // connection exists.
    Result<bool> while_alone(const std::string& path, const std::function<Status()>& work);

  private:
    int fd_ = -1;
    FileId id_;
};

}  // namespace tanist

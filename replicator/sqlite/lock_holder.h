// Finds the process that holds a wal-index lock slot exclusively. It takes no lock, so it never
// blocks another process.
#pragma once

#include <functional>
#include <string>

namespace tanist {

// The first descriptor of `path` in this process that `accepts` returns true for, or -1. It is only
// borrowed, so `accepts` may ask about locks, but must change nothing.
int find_descriptor(const std::string& path, const std::function<bool(int)>& accepts);

class LockHolder {
  public:
    // Finds a holder only while a connection of this process has the wal-index of `db` mapped. The
    // query uses SQLite's own descriptor. Closing another descriptor of the same file would drop
    // this process's locks.
    explicit LockHolder(const std::string& db);
    // `fd` is open on the -shm file, and outlives this object. -1: no holder is found.
    explicit LockHolder(int fd) : fd_(fd) {}
    // Returns a process id; -1: in another PID namespace. 0: the slot is free, this process holds
    // it, or the holder cannot be determined.
    int holder(int slot) const;
    // Like holder() != 0, but a connection of this process counts, too.
    bool is_held(int slot) const;
    // Returns "app.db: process 12 keeps the write lock", with the remedy.
    std::string describe_writer(const std::string& db) const;

  private:
    int fd_ = -1;
};

}  // namespace tanist

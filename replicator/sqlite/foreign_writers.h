// Finds programs that write a database's WAL without sharing its wal-index with SQLite. Examples:
// access through a FUSE mount, another SQLite implementation (WebAssembly, Turso), or EXCLUSIVE
// locking mode. A program that opens the file by another name has even a WAL of its own. Neither
// side sees the other's commits or locks. So a checkpoint by one side destroys the other side's
// commits.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "replicator/base/result.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Checks every descriptor of every process that this user may inspect, in about 10 us each. Returns
// "" or a text such as "process 123 (bindfs)". Programs on other machines, or that this user may
// not inspect, are not found.
// `other_names`: also programs that write by another name.
std::string find_foreign_writers(const std::string& db, bool other_names = false);
// The same for many databases in one pass. Only those with such a program have an entry.
using ForeignWriters = std::map<std::string, std::string>;
ForeignWriters find_foreign_writers_of(const std::vector<std::string>& dbs, bool other_names);

// refused: there is such a program; the message has cause and remedy. Call this before SQLite opens
// the database: the first connection creates a new wal-index, and the last one deletes the WAL.
Status refuse_foreign_writers(const std::string& db, bool other_names = false);
// The same, but it waits for a last close of the extension, which uses EXCLUSIVE locking mode.
// busy: that close takes too long.
Status refuse_foreign_writers_at_start(const Layout& layout);

// True if `path` names a file, and not the known one. False also if either is unknown.
bool is_other_file(const std::string& path, uint64_t inode);
struct KnownWal {  // inodes
    uint64_t wal = 0;
    uint64_t index = 0;
};
// refused: one of these files was removed, and later programs use another one.
Status refuse_later_wal(const std::string& db, KnownWal ours);
Error removed_under_program(const std::string& suffix);  // that refusal

// The other processes that have a database open with a removed WAL. Their close may write that WAL
// over the file, and delete the present one.
class UsersOfRemovedWals {
  public:
    static UsersOfRemovedWals find();            // with the cost and limits of the searches above
    Status refuse(const std::string& db) const;  // busy: names such a process

  private:
    std::map<FileId, std::string> by_database_;
};

struct WalUser {
    std::string name;  // "process 123 (gitea)"
    Instant started;   // rounded up to the kernel's tick
    bool operator==(const WalUser&) const = default;
};
// The paths of the databases of interest that have this base name.
using PathsByName = std::function<std::vector<std::string>(const std::string&)>;
// The processes that have such a database open for writing, have read it, and lack a descriptor of
// `control`. With the cost and limits of the searches above.
Result<std::vector<WalUser>> find_wal_users(const std::string& control, const PathsByName& paths);

// Returns "process 123 (bindfs) writes app.db without ...", with the remedy.
std::string describe_foreign_writers(const std::string& db, const std::string& writers);

}  // namespace tanist

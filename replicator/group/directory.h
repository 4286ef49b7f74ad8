// This folder keeps a group and its pack equal. It may use sqlite, shm, config, apply, sync.
//
// A group's calls to the operating system: the stamps and locks of files, and the changes in
// its directories.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "replicator/config/patterns.h"
#include "replicator/os/file.h"

namespace tanist {

struct FileStamp {
    uint64_t inode = 0;
    uint64_t bytes = 0;
    int64_t modified_ns = 0;
    int64_t changed_ns = 0;
    int64_t born_ns = 0;  // 0: the file system does not say
    // Survives a rename and a boot. With `born_ns`, no later file has the same.
    int64_t identity() const {
        return born_ns ^ static_cast<int64_t>(inode * 0x9E37'79B9'7F4A'7C15);
    }
    bool operator==(const FileStamp&) const = default;
};

// As list_directory(), without subdirectories: they are no databases, even if a pattern matches.
Result<std::vector<std::string>> list_without_directories(const std::string& path);
// invalid: it is a link, or no regular file.
Result<FileStamp> stamp_of(const std::string& path);
// The same for a path below `directory`, which spares the kernel the walk to it.
Result<FileStamp> stamp_in(const File& directory, const std::string& name);
// FileStamp::identity() alone. Since Linux 6.13, a query of a file's times makes the next write
// change its inode. This call asks for none of those times.
Result<int64_t> identity_of(const File& file);
// A write in the same tick of the kernel's clock would leave this stamp as it is. `clock_ns`:
// file_clock_ns() before the stamp was taken.
bool is_recent(const FileStamp& stamp, int64_t clock_ns);
// For a file that this process has just written: sets its time back, so that it is not recent.
Result<FileStamp> age(const std::string& path);

struct ByteRange {
    int64_t first;
    int64_t count;
};
// SQLite's PENDING, RESERVED and SHARED locks on a database (os_unix.c).
inline constexpr ByteRange kDatabaseLocks{0x40000000, 512};
enum class LockKind { none, shared, exclusive };
// One of the locks on the range, except those of `file` itself.
LockKind lock_on(const File& file, ByteRange range);
bool is_locked_by_other_process(const File& file, ByteRange range);
// The lock belongs to the descriptor. False: somebody else has one.
bool try_lock(const File& file, ByteRange range, LockKind kind);
void unlock(const File& file, ByteRange range);

// Returns when the file system of `path` is not frozen, as for a snapshot. Call this before SQLite
// opens or closes a database. It changes the -shm under a mutex, which all connections need.
void await_thaw(const std::string& path);
Status remove_wal_of(const std::string& path);
// Whether a process has the file open for writing. Requires: this one has no connection to it.
bool is_being_written(const std::string& path);
// The same, but for reading, too. An idle connection with a rollback journal holds no lock.
bool is_open_by_program(const std::string& path);
bool is_hot(const std::string& path);  // a WAL or journal that SQLite would play into its database
bool is_write_protected(const std::string& path);  // by its mode, or by chattr +i
Status sync_file_system(const std::string& path);
// Raises the limit of open files as far as the system allows, and returns it.
uint64_t allow_many_descriptors();
// Creates the directories in which `name` lies. Errors: as the next two functions.
Status make_parents(const std::string& root, const std::string& name);
// invalid: a directory in which `name` lies is a group itself. The extension obeys the inner group.
Status refuse_inner_group(const std::string& root, const std::string& name);
// refused: a link, or as check_trusted_directory(). The directory may be absent.
Status check_group_directory(const std::string& directory);

struct DirectoryId {
    std::string birth;   // see birth_of(); "": the directory is absent
    std::string volume;  // see volume_of()
};
// The lines of Layout::directories() for the subdirectories that are there now, and mounted.
Result<NameSet> identify_directories(const Layout& layout, const Patterns& patterns);

// The directories of a group, with one inotify instance. One thread at a time.
class DirectoryWatch {
  public:
    struct Change {
        std::string name;
        bool is_of_name;       // the database was deleted or renamed
        bool bypasses_sqlite;  // it was written or touched while it had neither WAL nor journal
        bool is_write;         // not only a change of its attributes
    };

    // A routine scan lists directories for this long in each round.
    static constexpr Nanos kListingLongest = std::chrono::milliseconds(2);

    // `commits`: also reports each write to a database or to its WAL.
    DirectoryWatch(std::string root, Patterns patterns, bool commits);
    DirectoryWatch(const DirectoryWatch&) = delete;
    ~DirectoryWatch();

    const Patterns& patterns() const { return patterns_; }
    int fd() const { return fd_; }
    // Watches the directory from now on. Adds each matching name for which a file name + `suffix`
    // exists.
    Status list(const std::string& directory, const std::string& suffix,
                std::vector<std::string>& names);
    // False: changes were lost, so list the directories again.
    bool take(std::vector<Change>& changes);
    // False: a parent of a listed directory was replaced, which no event reports. List them again.
    bool is_in_place() const;
    // The directory that list() has found under this name. Zeros: that call has failed.
    FileId listed_id(const std::string& directory) const {
        const auto found = listed_.find(directory);
        return found == listed_.end() ? FileId() : found->second;
    }
    // Asks the file system only if listing and events do not exclude it. If the answer is false and
    // out of date, a later take() has this name, or fails.
    bool has_wal(const std::string& name) const;

  private:
    const std::string root_;
    const Patterns patterns_;
    const bool commits_;
    int fd_;
    std::map<int, std::string> watched_;
    NameSet journals_;                      // the WALs and journals that existed at the last event
    std::map<std::string, FileId> listed_;  // the directories whose last list() has succeeded
};

}  // namespace tanist

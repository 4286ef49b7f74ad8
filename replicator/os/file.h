// This folder has files, clocks, wake-ups, users and randomness. It may use base.
//
// Files and directories. posix_file.cc is the implementation. Only the posix_*.cc files include OS
// headers.
//
// Errors: no_space for ENOSPC and EDQUOT, not_found for ENOENT, io for the rest. The message
// contains the path and the system's reason. A File has one owner; several threads may read from it
// at once.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/result.h"

namespace tanist {

// Closes its descriptor, unless that is negative.
class OwnedFd {
  public:
    explicit OwnedFd(int fd = -1) : fd_(fd) {}
    OwnedFd(OwnedFd&& other) noexcept
        : fd_(std::exchange(other.fd_, -1)), locked_by_(other.locked_by_) {}
    OwnedFd& operator=(OwnedFd other) noexcept {
        std::swap(fd_, other.fd_);
        std::swap(locked_by_, other.locked_by_);
        return *this;
    }
    ~OwnedFd() { close(); }
    int get() const { return fd_; }
    explicit operator bool() const { return fd_ >= 0; }
    void close();

  private:
    friend class File;
    int fd_;
    int locked_by_ = 0;  // the process that has taken a lock with File::try_lock()
};

// Returns `fd`, or a copy above 2 in its place; -1 with errno. A program may have closed its
// standard streams, and still print.
int above_standard_streams(int fd);
// As openat(2), but it never waits for a FIFO. `waits`: up to 2 s for another process's lease, as
// of a file server. The result is -1 with EWOULDBLOCK if that lease lasts.
int open_after_lease(int directory, const char* name, int flags, bool waits);

// Tells files apart while they are open. The inode alone does not, because a snapshot keeps it. A
// boot or a mount may change the device, so never store this.
struct FileId {
    uint64_t device = 0;
    uint64_t inode = 0;
    auto operator<=>(const FileId&) const = default;
};

// Zero stands for an unknown time. But reproducible archives and images give files that time.
constexpr int64_t known_time(int64_t unix_ns) { return unix_ns == 0 ? 1 : unix_ns; }

struct FileStat {
    FileId id() const { return {device, inode}; }
    uint64_t bytes = 0;
    uint64_t device = 0;
    uint64_t inode = 0;
    int64_t modified_ns = 0;
    int64_t changed_ns = 0;  // ctime: cannot be set by a program
    uint32_t mode = 0;
    uint32_t owner = 0;
    uint32_t group = 0;
    bool operator==(const FileStat&) const = default;
};

// One sync of much data would delay all other syncs on its disk, and may end a lease. So a long
// write calls File::begin_write_back() whenever this is true for its next `bytes`.
constexpr bool ends_write_back_step(uint64_t bytes_before, uint64_t bytes) {
    constexpr uint64_t kStepBytes = 8u << 20;
    return bytes_before % kStepBytes + bytes >= kStepBytes;
}

class File {
  public:
    // New files have mode 0600. Only reading modes follow a symbolic link at the end of the path.
    enum class Mode {
        read,
        read_noatime,  // if this user owns the file, reads leave its time of access as it is
        write,
        write_noatime,
        create,      // opens the file or creates it
        create_new,  // fails if the name exists, so no other user can have prepared the file
        append,      // as `create`; every write goes to the end
    };
    // Opens one of Tanist's own files. The directory must pass check_trusted(), and so must the
    // file, which is opened through the directory's descriptor. `create_new` checks nothing.
    // `append` checks only the directory, because no decision reads a message log.
    static Result<File> open_trusted(const std::string& path, Mode mode);
    // The same, but an untrusted file gives `io`, as one without permission does.
    static Result<File> open(const std::string& path, Mode mode);
    // Opens without these checks: SQLite's files, the kernel's, and those that the caller checks.
    static Result<File> open_unchecked(const std::string& path, Mode mode);
    // A descriptor for stat() and check_trusted(). refused: the path ends in another user's link.
    static Result<File> open_directory(const std::string& path);
    File() = default;

    bool is_open() const { return fd() >= 0; }
    const std::string& path() const { return path_; }
    // The number of bytes read; less than requested only at the end of the file.
    Result<size_t> read_at(uint64_t offset, MutableBytes out) const;
    Status read_exactly_at(uint64_t offset, MutableBytes out) const;  // corrupt when too short
    Status write_at(uint64_t offset, ByteView bytes);
    // When this returns, these bytes and the metadata to find them are durable. Other writes may
    // not be.
    Status write_at_durably(uint64_t offset, ByteView bytes);
    Status truncate(uint64_t bytes);
    Status allocate(uint64_t bytes);  // reserves blocks; the range reads as zeros
    Status sync_data();               // fdatasync
    Status sync_with_times();         // fsync
    // After a failed sync, makes the next one cover the first `bytes` again. For a moment, a reader
    // finds what the disk has. Nobody else may write meanwhile. It ends this process's POSIX locks
    // on the file.
    Status write_again(uint64_t bytes);
    // Asks the kernel to begin writing the file to the disk, so that the next sync is short. It
    // promises nothing, and leaves a write error for that sync to report.
    void begin_write_back();
    Result<FileStat> stat() const;
    // Accepts only a regular file or directory that belongs to root or to our user (os/owner.h),
    // and that nobody else can write. refused: the message has the remedy.
    Status check_trusted() const;
    // False if the path of an open file is known to lead to no file, or to another one.
    bool is_in_place() const;
    Result<File> duplicate() const;  // another descriptor of the same open file
    // flock(2). False: another open file description holds the lock. This process's close ends the
    // lock, also if another thread has forked a child that keeps the descriptor.
    Result<bool> try_lock(bool exclusive);
    void unlock();
    int fd() const { return fd_.get(); }
    void close() { fd_.close(); }

  private:
    File(int fd, const std::string& path) : fd_(fd), path_(path) {}
    static Result<File> open_at(int directory, const std::string& name, int flags,
                                const std::string& path, bool waits = true);

    OwnedFd fd_;
    std::string path_;
};

Result<FileStat> stat_path(const std::string& path);
constexpr uint64_t kNoInode = UINT64_MAX;
uint64_t inode_at(const std::string& path);               // kNoInode: stat_path() fails
Result<FileStat> stat_if_there(const std::string& path);  // an absent file has inode 0
// The identity that the kernel chose when it created this file, directory or link: no copy has it,
// and no archive can set it. "": the file is absent, or a call has failed.
std::string birth_of(const std::string& path);
// The clock of file timestamps; it advances with the kernel's tick.
int64_t file_clock_ns();
constexpr int64_t kFileClockLagNs = 20'000'000;  // behind the wall clock, at most
// True also if stat() fails. If "true" lets the caller drop or overwrite data, use is_there().
bool path_exists(const std::string& path);
Result<bool> is_there(const std::string& path);
// True if an open() has failed with EMFILE or ENFILE, which says nothing about the file.
bool lacks_descriptors(const Error& error);
// Also true for EIO and ENOMEM. The file may be there and valid, and the next call may work.
bool may_be_transient(const Error& error);
Status make_directory(const std::string& path);  // mode 0700, name durable; may exist already
Status sync_directory(const std::string& path);
// Syncs what a killed process may have left unsynced: the file's content and its name. The file may
// be absent.
Status sync_file_and_name(const std::string& path);
std::string directory_of(const std::string& path);  // "." if the path names none
std::string base_name(const std::string& path);     // what follows the last slash
std::string link_target(const std::string& path);   // "": it is no symbolic link
Result<std::vector<std::string>> list_directory(const std::string& path);
std::vector<std::string> process_directories();  // "/proc/123" for each process that is visible
// As for SQLite, one byte counts as empty: `echo > FILE` leaves it.
inline bool is_empty(const FileStat& file) { return file.bytes <= 1; }
// False if that is not known. If "false" lets the caller go on, use stat_if_there().
bool is_missing_or_empty(const std::string& path);
Status rename_path(const std::string& from, const std::string& to);
// The same, but never replaces a file. refused: `to` exists.
Status rename_to_new(const std::string& from, const std::string& to);
Status remove_path(const std::string& path);   // may be absent
Status make_private(const std::string& path);  // mode 0600
Result<uint64_t> free_bytes(const std::string& path);
Result<Bytes> read_file(const std::string& path, uint64_t bytes_max);  // by open_trusted()
// The same, but an absent file has no bytes. A file that cannot be read never counts as absent.
Result<Bytes> read_if_there(const std::string& path, uint64_t bytes_max);
Result<Bytes> read_unchecked_file(const std::string& path, uint64_t bytes_max);
Result<std::vector<std::string>> read_lines(const std::string& path);  // of a file in /proc
Result<Bytes> read_all(const File& file, uint64_t bytes_max);

// The absence of a node's state file is a fact, such as "not held" or "has not voted". But its
// directory may be away for a moment, during a rename or a mount. The next three functions then
// fail with io.
//
// Call this after a lookup of `path` has failed. Returns T() only if the directory lacks that file.
template <typename T>
Result<T> empty_if_absent(const std::string& path, const Error& failure) {
    if (failure.code != Errc::not_found) return failure;
    if (TANIST_TRY(is_there(directory_of(path)))) return T();
    return Error{Errc::io, directory_of(path) + " is not there; put it back, or mount its disk"};
}

inline Result<bool> has_state_file(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    return found ? true : empty_if_absent<bool>(path, found.error());
}

// An absent file has no bytes. Further errors: those of read_file().
inline Result<Bytes> read_state_file(const std::string& path, uint64_t bytes_max) {
    Result<Bytes> bytes = read_file(path, bytes_max);
    return bytes ? bytes : empty_if_absent<Bytes>(path, bytes.error());
}

// Readers see either the old content or the new one, also after a power failure.
// unknown_outcome: they see the new one, but it may not be durable.
Status replace_file(const std::string& path, ByteView content);
// The absolute path, symbolic links resolved. For an absent file only those of its directory are
// resolved.
std::string real_path(const std::string& path);
// From /proc/sys/kernel/random/boot_id. It may be zero unless check_boot_id() has succeeded in this
// process; Control::open() calls that.
Status check_boot_id();
BootId boot_id();

}  // namespace tanist

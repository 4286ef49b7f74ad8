// Properties of a disk, beyond the files of file.h.
#pragma once

#include <cstdint>
#include <string>

#include "replicator/base/result.h"
#include "replicator/os/file.h"

namespace tanist {

// Whether rename() can move a file from one directory to the other. It cannot between two file
// systems or mounts, and not across some quotas. Tries with an empty file.
Result<bool> can_rename_between(const std::string& from, const std::string& to);
// Both are false if the file system cannot tell.
bool is_out_of_inodes(const std::string& directory);
bool is_mounted_read_only(const std::string& directory);
// STATX_ATTR_MOUNT_ROOT of Linux 5.8, which older headers lack.
inline constexpr uint64_t kStatxMountRoot = 0x2000;
// False if the directory is absent. Before Linux 5.8, also for a bind mount within one file system.
Result<bool> is_mount_point(const std::string& directory);
// Looks below an open directory, also if that was renamed or lazily unmounted.
Result<bool> is_below(const File& directory, const std::string& name);
inline constexpr const char* kMountAgain = "look for disk errors in dmesg, and mount it read-write";
// The end of a sentence about a failed write; "" if this process has no limit of file sizes. An
// engine keeps the hard limit of the job that has started it.
std::string file_size_advice();
// no_space: the disk of `folder` has fewer free bytes than `work` needs. A disk that reports no
// size passes.
Status check_room(const std::string& work, uint64_t bytes, const std::string& folder);
std::string size_text(uint64_t bytes);  // for people: "16.8 MB"
// "@257" for a directory in that subvolume of btrfs, else "". A snapshot has the birth_of() of its
// original, and another subvolume. The number survives a boot. An error may be transient.
Result<std::string> subvolume_of(const std::string& directory);
// The same, or "@" and the id of the file system for the root of an ext4. All those roots have one
// inode, and their birth is in whole seconds. So disks from one script have the same birth_of().
Result<std::string> volume_of(const std::string& directory);
// On btrfs a store into a mapping needs a new block, and raises SIGBUS if the disk is full. This
// makes an empty file reuse its blocks, unless a snapshot shares them.
void overwrite_in_place(const File& empty);
// Extended attributes, xattr(7). If the file system keeps none, "" is read. False: nothing was set.
bool set_attribute(int fd, const char* name, const std::string& value);
// The same without a descriptor, whose close would drop SQLite's locks.
void set_attribute(const std::string& path, const char* name, const std::string& value);
Result<std::string> read_attribute(const std::string& path, const char* name);

// True if the file's mode gives its owner no right to write. Root ignores that.
bool is_read_only_by_mode(const std::string& path);
void let_owner_write(const std::string& path);
// SQLite gives a new -wal and -shm the database's mode. A read-only connection cannot remove them,
// so they would refuse writes even after a chmod of the database.
void let_owner_write_wal(const std::string& db);
// If `to` cannot get the Unix group of `from`, its own group gets only the rights of all others.
Status copy_permissions(const std::string& from, const File& to);

// True if any process, including this one, has the file open for writing. False also if the file
// system cannot tell.
bool is_open_for_writing(int read_only_fd);
bool is_open_elsewhere(int fd);  // the same, but for reading, too
// True only if the file system proves that nobody has the file open, and it has no second name.
bool is_unused(const std::string& path);
// Makes way for a restore. Does nothing if the database is missing or has content.
// refused: a program keeps the empty file open, and would delete the WAL of its successor.
Status remove_empty_database(const std::string& path);

// Reads without waiting for the data, by RWF_NOWAIT of preadv2(2). `out` is complete only with
// `yes`. unknown: the file system cannot tell, as tmpfs and FUSE. The kernel may begin a readahead,
// which may wait for the file's block map.
enum class Cached { yes, no, unknown };
Cached read_cached(const File& file, uint64_t offset, MutableBytes out);
// Writes a range back, and removes it from the page cache unless a process has it mapped. Zero
// `bytes`: up to the end. The next sync of `fd` may miss an error of that write.
void drop_from_cache(int fd, uint64_t offset, uint64_t bytes);

// Writes large ranges of a new file with O_DIRECT, which saves a copy and evicts nothing. If the
// file system refuses that, or a range is not aligned, the write goes through the cache. One thread
// uses an object; several objects may write different ranges of one file.
class DirectWriter {
  public:
    DirectWriter(File& file, size_t buffer_bytes);
    ~DirectWriter();
    DirectWriter(const DirectWriter&) = delete;
    DirectWriter& operator=(const DirectWriter&) = delete;

    uint8_t* buffer() const { return buffer_; }
    // Writes the first `bytes` of the buffer. The file still needs a sync. Errors: as File.
    Status write_at(uint64_t offset, size_t bytes);

  private:
    File& file_;
    uint8_t* const buffer_;
    const OwnedFd direct_;  // negative: not supported
};

// Returns "" if the file system is safe for a WAL, else one sentence.
std::string why_file_system_is_unsafe(const std::string& path);
// Returns the name of the unsafe file system with this statfs magic, or "" if it is safe.
std::string unsafe_file_system(uint32_t magic);

}  // namespace tanist

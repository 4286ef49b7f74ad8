#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "replicator/config/trust.h"
#include "replicator/group/directory.h"
#include "replicator/group/mounts.h"
#include "replicator/os/disk.h"
#include "replicator/os/layout.h"
#include "replicator/os/running_sync.h"

namespace tanist {
namespace {

constexpr int64_t kSecondNs = 1'000'000'000;
constexpr int64_t kLongestTickNs = 20'000'000;

Error system_error(const std::string& path) {
    const int reason = errno;
    return {reason == ENOENT ? Errc::not_found : Errc::io, path + ": " + std::strerror(reason)};
}

// Returns the type that the kernel answers, or -1.
int control_lock(const File& file, int command, short type, ByteRange range) {
    struct flock lock {};
    lock.l_type = type;
    lock.l_whence = SEEK_SET;
    lock.l_start = range.first;
    lock.l_len = range.count;
    return ::fcntl(file.fd(), command, &lock) == 0 ? lock.l_type : -1;
}

FileStamp to_stamp(const struct statx& found) {
    const auto ns = [](statx_timestamp time) { return time.tv_sec * kSecondNs + time.tv_nsec; };
    return FileStamp{found.stx_ino, found.stx_size, known_time(ns(found.stx_mtime)),
                     ns(found.stx_ctime),
                     (found.stx_mask & STATX_BTIME) != 0 ? ns(found.stx_btime) : 0};
}

Result<FileStamp> stamp_at(int directory, const std::string& path) {
    struct statx found {};
    if (::statx(directory, path.c_str(), AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS | STATX_BTIME,
                &found) != 0)
        return system_error(path);
    if (!S_ISREG(found.stx_mode))
        return invalid(path +
                       " is a link or no regular file; remove it, or move the real file there");
    return to_stamp(found);
}

bool is_journal(const std::string& name) {
    return name.ends_with("-wal") || name.ends_with("-journal");
}

}  // namespace

Result<std::vector<std::string>> list_without_directories(const std::string& path) {
    std::vector<std::string> names;
    std::error_code failed, gone;
    // Most file systems give the type with the name, so no file costs a system call.
    for (std::filesystem::directory_iterator entry(path, failed), end; !failed && entry != end;
         entry.increment(failed)) {
        if (entry->is_symlink(gone) || !entry->is_directory(gone))
            names.push_back(entry->path().filename());
    }
    if (failed) return list_directory(path);  // for its error
    std::ranges::sort(names);
    return names;
}

Result<FileStamp> stamp_of(const std::string& path) { return stamp_at(AT_FDCWD, path); }

Result<FileStamp> stamp_in(const File& directory, const std::string& name) {
    return stamp_at(directory.fd(), name);
}

Result<int64_t> identity_of(const File& file) {
    struct statx found {};
    if (::statx(file.fd(), "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &found) != 0)
        return system_error(file.path());
    return to_stamp(found).identity();
}

bool is_recent(const FileStamp& stamp, int64_t clock_ns) {
    // Some file systems keep only whole seconds.
    if (stamp.changed_ns % kSecondNs == 0) clock_ns -= clock_ns % kSecondNs;
    return stamp.modified_ns >= clock_ns && stamp.modified_ns < file_clock_ns() + kLongestTickNs;
}

Result<FileStamp> age(const std::string& path) {
    const int64_t then = file_clock_ns() - kSecondNs;
    const timespec times[] = {{0, UTIME_OMIT}, {then / kSecondNs, then % kSecondNs}};
    if (::utimensat(AT_FDCWD, path.c_str(), times, AT_SYMLINK_NOFOLLOW) != 0)
        return system_error(path);
    return stamp_of(path);
}

LockKind lock_on(const File& file, ByteRange range) {
    const int type = control_lock(file, F_OFD_GETLK, F_WRLCK, range);
    if (type == F_UNLCK) return LockKind::none;
    return type == F_RDLCK ? LockKind::shared : LockKind::exclusive;
}

bool is_locked_by_other_process(const File& file, ByteRange range) {
    return control_lock(file, F_GETLK, F_WRLCK, range) != F_UNLCK;
}

bool try_lock(const File& file, ByteRange range, LockKind kind) {
    return control_lock(file, F_OFD_SETLK, kind == LockKind::shared ? F_RDLCK : F_WRLCK, range) >=
           0;
}

void unlock(const File& file, ByteRange range) { control_lock(file, F_OFD_SETLK, F_UNLCK, range); }

// This rename always fails. Linux waits for write access before it looks at the name.
void await_thaw(const std::string& path) {
    ::renameat2(AT_FDCWD, path.c_str(), AT_FDCWD, path.c_str(), RENAME_NOREPLACE);
}

Status remove_wal_of(const std::string& path) {
    for (const char* suffix : {"-wal", "-shm", "-journal"}) TANIST_TRY(remove_path(path + suffix));
    return ok_status();
}

bool is_being_written(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file && is_open_for_writing(file->fd());
}

bool is_open_by_program(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    return file && is_open_elsewhere(file->fd());
}

bool is_write_protected(const std::string& path) {
    const Result<FileStat> found = stat_path(path);
    if (found && (found->mode & 0222) == 0 && ::geteuid() != 0) return true;
    // EPERM: it is immutable. A read-only mount does not count, because others may lack it.
    // A connection that was open before can still commit to its WAL.
    return ::faccessat(AT_FDCWD, path.c_str(), W_OK, AT_EACCESS) != 0 && errno == EPERM &&
           !path_exists(path + "-wal");
}

Status sync_file_system(const std::string& path) {
    const RunningSync running(path);
    const File file = TANIST_TRY(File::open_unchecked(path, File::Mode::read));
    return ::syncfs(file.fd()) == 0 ? ok_status() : system_error(path);
}

uint64_t allow_many_descriptors() {
    // Hooks inherit the limit, and some programs close every possible descriptor.
    constexpr rlim_t kEnough = 65536;
    rlimit limit{};
    ::getrlimit(RLIMIT_NOFILE, &limit);
    const rlimit raised{std::max(limit.rlim_cur, std::min(limit.rlim_max, kEnough)),
                        limit.rlim_max};
    return ::setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
}

bool is_hot(const std::string& path) {
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    if (!file) return file.error().code != Errc::not_found;
    uint8_t first[1] = {};
    return !file->read_at(0, first) || first[0] != 0;
}

Status check_group_directory(const std::string& directory) {
    // The extension finds a group by a file's real path.
    if (real_path(directory) != directory)
        return refused(
            directory +
            " is a link, which a group does not follow; mount the directory there instead");
    return check_trusted_directory(directory);
}

Status make_parents(const std::string& root, const std::string& name) {
    TANIST_TRY(check_group_directory(real_path(root)));
    TANIST_TRY(refuse_inner_group(root, name));
    for (size_t end = name.find('/'); end != std::string::npos; end = name.find('/', end + 1)) {
        const std::string directory = root + "/" + name.substr(0, end);
        TANIST_TRY(make_directory(directory));
        TANIST_TRY(check_group_directory(directory));
    }
    return ok_status();
}

Status refuse_inner_group(const std::string& root, const std::string& name) {
    for (size_t end = name.find('/'); end != std::string::npos; end = name.find('/', end + 1)) {
        const std::string directory = root + "/" + name.substr(0, end);
        const std::string state = directory + Layout::kPack + "-tanist";
        if (path_exists(state + "/node") && stat_path(state))
            return invalid(directory + " is another group; leave it out of the patterns");
    }
    return ok_status();
}

Result<NameSet> identify_directories(const Layout& layout, const Patterns& patterns) {
    NameSet lines;
    for (const std::string& directory : patterns.directories()) {
        const std::string path = layout.path_of(directory);
        const std::string birth = directory.empty() ? "" : birth_of(path);
        if (birth.empty() || !check_mounts(layout, directory)) continue;
        lines.insert(directory + birth + TANIST_TRY(volume_of(path)));
    }
    return lines;
}

DirectoryWatch::DirectoryWatch(std::string root, Patterns patterns, bool commits)
    : root_(std::move(root)),
      patterns_(std::move(patterns)),
      commits_(commits),
      fd_(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {}

DirectoryWatch::~DirectoryWatch() {
    if (fd_ >= 0) ::close(fd_);
}

Status DirectoryWatch::list(const std::string& directory, const std::string& suffix,
                            std::vector<std::string>& names) {
    std::string path = root_ + "/" + directory;
    path.pop_back();
    listed_.erase(directory);
    TANIST_TRY(check_group_directory(path));
    const FileStat listed = TANIST_TRY(stat_if_there(path));
    if (fd_ < 0) fd_ = ::inotify_init1(IN_NONBLOCK | IN_CLOEXEC);
    const uint32_t events = IN_CREATE | IN_DELETE | IN_MOVE | IN_CLOSE_WRITE | IN_ATTRIB |
                            IN_MOVE_SELF | (commits_ ? IN_MODIFY : 0);
    const int watch = ::inotify_add_watch(fd_, path.c_str(), events);
    // A watch follows its directory to another name. Its events would pass for those of this path.
    if (const auto known = watched_.find(watch);
        known == watched_.end() || known->second != directory) {
        std::erase_if(watched_, [&](const auto& one) {
            if (one.second == directory) ::inotify_rm_watch(fd_, one.first);
            return one.second == directory;
        });
    }
    if (watch >= 0) watched_[watch] = directory;
    const std::vector<std::string> found = TANIST_TRY(list_without_directories(path));
    for (const std::string& file : found) {
        if (is_journal(file)) journals_.insert(directory + file);
        if (!file.ends_with(suffix)) continue;
        std::string name = directory + file.substr(0, file.size() - suffix.size());
        if (patterns_.match(name)) names.push_back(std::move(name));
    }
    if (watch >= 0) {
        listed_[directory] = listed.id();
        return ok_status();
    }
    return Error{Errc::io, path +
                               " cannot be watched, so changes are found once a second; raise "
                               "fs.inotify.max_user_instances and max_user_watches with sysctl"};
}

bool DirectoryWatch::take(std::vector<Change>& changes) {
    bool complete = true;
    alignas(inotify_event) char buffer[16384];
    for (ssize_t bytes; (bytes = ::read(fd_, buffer, sizeof buffer)) > 0;) {
        for (const char* at = buffer; at < buffer + bytes;) {
            const auto& event = *reinterpret_cast<const inotify_event*>(at);
            at += sizeof event + event.len;
            if ((event.mask & (IN_Q_OVERFLOW | IN_IGNORED | IN_MOVE_SELF)) != 0) complete = false;
            if (event.len == 0 || event.name[0] == '.' || !watched_.contains(event.wd)) continue;
            // A directory that leaves may make way for a database.
            if ((event.mask & (IN_ISDIR | IN_DELETE | IN_MOVED_FROM)) == IN_ISDIR) continue;
            std::string name = watched_[event.wd] + event.name;
            if (is_journal(name) && (event.mask & (IN_CREATE | IN_MOVED_TO)) != 0)
                journals_.insert(name);
            if ((event.mask & (IN_DELETE | IN_MOVED_FROM)) != 0) journals_.erase(name);
            // SQLite cuts the wal-index before it recovers a WAL.
            const bool is_beside = name.ends_with(commits_ ? "-wal" : "-journal") ||
                                   (name.ends_with("-shm") && event.mask == IN_MODIFY);
            if (is_beside) name.resize(name.rfind('-'));
            if (!patterns_.match(name)) continue;
            const uint32_t own = is_beside ? 0 : event.mask;
            const bool bypasses = complete && (own & (IN_MODIFY | IN_ATTRIB)) != 0 &&
                                  !journals_.contains(name + "-wal") &&
                                  !journals_.contains(name + "-journal");
            changes.push_back({std::move(name), (own & (IN_MOVE | IN_DELETE)) != 0, bypasses,
                               (own & IN_MODIFY) != 0});
        }
    }
    if (!complete)
        std::erase_if(journals_, [&](const auto& one) { return !path_exists(root_ + "/" + one); });
    return complete;
}

bool DirectoryWatch::is_in_place() const {
    return std::ranges::all_of(listed_, [&](const auto& one) {
        if (std::ranges::count(one.first, '/') < 2) return true;  // its own move is reported
        const Result<FileStat> found = stat_path(root_ + "/" + one.first);
        return found && found->id() == one.second;
    });
}

bool DirectoryWatch::has_wal(const std::string& name) const {
    const std::string wal = name + "-wal";
    if (listed_.contains(directory_part(name)) && !journals_.contains(wal)) return false;
    return path_exists(root_ + "/" + wal);
}

}  // namespace tanist

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "replicator/peer/local/ship_lock.h"
#include "replicator/process/signals.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

constexpr Nanos kFormerHolderEnds = std::chrono::seconds(3);

// A directory takes only shared locks, so this takes one and then looks for others. A file system
// without such locks leaves the flock as the only guard.
Status await_sole_use(const File& directory) {
    struct flock lock = {};
    lock.l_type = F_RDLCK;
    if (::fcntl(directory.fd(), F_OFD_SETLK, &lock) != 0) return ok_status();
    for (const Instant give_up = boot_now() + kFormerHolderEnds; boot_now() < give_up;
         ::poll(nullptr, 0, 5)) {
        lock = {};
        lock.l_type = F_WRLCK;
        if (::fcntl(directory.fd(), F_OFD_GETLK, &lock) != 0 || lock.l_type == F_UNLCK)
            return ok_status();
    }
    return refused(
        "another process still serves this database, although its ship.lock was removed; stop it "
        "first");
}

// A crash inside replace_file() leaves NAME.new-TID, which may hold a key. Commands replace files
// without this lock, so only a file from an earlier boot certainly has no writer.
void remove_unfinished_files(const std::string& directory) {
    const int64_t booted_ns = unix_now_ns() - boot_now().ns;
    const Result<std::vector<std::string>> names = list_directory(directory);
    for (const std::string& name : names ? *names : std::vector<std::string>()) {
        if (!name.substr(0, name.find_last_not_of("0123456789") + 1).ends_with(".new-")) continue;
        const std::string path = directory + "/" + name;
        const Result<FileStat> found = stat_path(path);
        if (found && found->modified_ns < booted_ns) static_cast<void>(remove_path(path));
    }
}

}  // namespace

Result<ShipLock> ShipLock::take(const std::string& path) {
    ShipLock lock;
    lock.file_ = TANIST_TRY(File::open(path, File::Mode::create));
    // engine_lives() holds a shared lock for an instant, so retry for 200 ms.
    auto got = lock.file_.try_lock(true);
    for (int i = 0; i < 40 && got && !*got; ++i) {
        ::poll(nullptr, 0, 5);
        got = lock.file_.try_lock(true);
    }
    if (!got) return std::move(got).error();
    const bool is_served = !*got && engine_lives(path);
    if (!*got && !is_served && !TANIST_TRY(lock.file_.try_lock(true))) {
        return Error{Errc::busy,
                     path + " is locked by a program that may be stopped; `fuser` names it"};
    }
    if (is_served) {
        std::string holder = "unknown";
        if (auto text = read_file(path, 32)) holder.assign(text->begin(), text->end());
        while (!holder.empty() && holder.back() == '\n') holder.pop_back();
        return Error{Errc::refused,
                     "another process (pid " + holder +
                         ") serves this database already; stop it first, or let it work"};
    }
    close_in_forked_child(lock.file_.fd());
    lock.directory_ = TANIST_TRY(File::open(directory_of(path) + "/.", File::Mode::read));
    close_in_forked_child(lock.directory_.fd());
    TANIST_TRY(await_sole_use(lock.directory_));
    remove_unfinished_files(directory_of(path));
    TANIST_TRY(lock.file_.truncate(0));
    TANIST_TRY(lock.file_.write_at(0, view_of(std::to_string(::getpid()) + "\n")));
    return lock;
}

std::string ShipLock::present_path() const {
    struct stat found {};
    const bool exists = ::fstat(file_.fd(), &found) == 0 && found.st_nlink > 0;
    return exists ? link_target("/proc/self/fd/" + std::to_string(file_.fd())) : "";
}

void ShipLock::release() {
    for (File* file : {&directory_, &file_}) {
        if (file->is_open()) keep_in_forked_child(file->fd());
        file->close();
    }
}

Result<std::optional<File>> take_place_in_line(const std::string& path) {
    auto file = TANIST_TRY(File::open(path, File::Mode::create));
    struct flock lock = {};
    lock.l_type = F_WRLCK;
    lock.l_whence = SEEK_SET;
    lock.l_len = 1;
    if (::fcntl(file.fd(), F_OFD_SETLK, &lock) == 0) return std::optional(std::move(file));
    if (errno == EAGAIN || errno == EACCES) return std::optional<File>();
    return Error{Errc::io, path + ": cannot be locked: " + std::strerror(errno)};
}

bool LineWatch::service_waits(const std::string& path) {
    constexpr Nanos kServiceStays = 300ms;
    const Instant now = boot_now();
    if (!engine_is_in_line(path)) {
        since_ = Instant{0};
    } else if (since_.ns == 0) {
        since_ = now;
    }
    return since_.ns != 0 && now - since_ >= kServiceStays;
}

bool wait_readable(int fd, Nanos timeout) {
    pollfd item{.fd = fd, .events = POLLIN, .revents = 0};
    auto ms = std::chrono::duration_cast<std::chrono::milliseconds>(timeout).count();
    return ::poll(&item, 1, static_cast<int>(ms)) > 0;
}

}  // namespace tanist

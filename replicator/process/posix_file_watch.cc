#include <sys/inotify.h>
#include <unistd.h>

#include <array>

#include "replicator/process/file_watch.h"

namespace tanist {

namespace {

constexpr uint32_t kAccessEvents =
    IN_OPEN | IN_CLOSE | IN_MODIFY | IN_ATTRIB | IN_MOVE_SELF | IN_DELETE_SELF;
constexpr size_t kHistoryMax = 8;

}  // namespace

FileWatch::FileWatch() : fd_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)) {}

bool FileWatch::arm(const std::string& path) {
    if (!works()) return false;
    if (inotify_add_watch(fd(), path.c_str(), IN_MODIFY | IN_ONESHOT) >= 0) return true;
    std::string directory = path.substr(0, path.rfind('/') + 1);
    inotify_add_watch(fd(), directory.c_str(), IN_CREATE | IN_MOVED_TO | IN_ONESHOT);
    return false;
}

void FileWatch::arm_for_any_access(const std::string& path) {
    if (works()) inotify_add_watch(fd(), path.c_str(), kAccessEvents | IN_ONESHOT);
}

void FileWatch::record(const std::string& path) {
    drain();
    const std::lock_guard lock(mutex_);
    history_.clear();
    if (works()) recorded_ = inotify_add_watch(fd(), path.c_str(), kAccessEvents);
}

std::string FileWatch::history() {
    drain();
    const std::lock_guard lock(mutex_);
    return history_;
}

std::string FileWatch::why_none() {
    return "this user has no inotify instance left: raise the limit with sysctl "
           "fs.inotify.max_user_instances=1024 and start the engine again";
}

bool FileWatch::drain() {
    const std::lock_guard lock(mutex_);
    alignas(inotify_event) std::array<char, 4096> buffer;
    bool something = false;
    for (ssize_t got; works() && (got = ::read(fd(), buffer.data(), buffer.size())) > 0;
         something = true) {
        for (ssize_t at = 0; at < got;) {
            const auto& event = *reinterpret_cast<const inotify_event*>(&buffer[at]);
            at += sizeof event + event.len;
            const char kind = event.mask & IN_CLOSE_WRITE ? 'C'
                              : event.mask & IN_MODIFY    ? 'W'
                              : event.mask & IN_ATTRIB    ? 'A'
                                                          : 0;
            const bool is_new =
                kind != 0 && !history_.ends_with(kind) && history_.size() < kHistoryMax;
            if (event.wd == recorded_ && is_new) history_ += kind;
        }
    }
    return something;
}

}  // namespace tanist

// Preloaded into a test and its processes, it shows whether the test depends on timing.
//   $TANIST_DELAY_MS: the longest random delay around a signal, and before some starts of a
//   process. $TANIST_STALL_MS: in every five seconds, all syncs of a disk wait for this long.
#include <dlfcn.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <random>
#include <thread>

namespace {

using namespace std::chrono_literals;

constexpr auto kStallEvery = 5s;
// Tests poll with short processes, so a delay of each start would take hours.
constexpr uint32_t kStartsPerDelay = 8;

uint32_t milliseconds_in(const char* variable) {
    const char* text = std::getenv(variable);
    return text == nullptr ? 0 : static_cast<uint32_t>(std::strtoul(text, nullptr, 10));
}

void delay_one_in(uint32_t calls) {
    std::random_device random;
    if (random() % calls != 0) return;
    std::this_thread::sleep_for(1ms * (random() % (milliseconds_in("TANIST_DELAY_MS") + 1)));
}

void stall(int fd) {
    if (struct statfs disk{}; ::fstatfs(fd, &disk) == 0 && disk.f_type == TMPFS_MAGIC) return;
    const auto elapsed = std::chrono::steady_clock::now().time_since_epoch() % kStallEvery;
    std::this_thread::sleep_for(1ms * milliseconds_in("TANIST_STALL_MS") - elapsed);
}

template <class Function>
Function* real(Function*, const char* name) {
    return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

[[gnu::constructor]] void delay_start() { delay_one_in(kStartsPerDelay); }

}  // namespace

#pragma GCC visibility push(default)

extern "C" int kill(pid_t process, int signal) noexcept {
    if (signal != 0) delay_one_in(3);
    const int result = real(kill, "kill")(process, signal);
    if (signal != 0 && result == 0) delay_one_in(3);
    return result;
}

extern "C" int fsync(int fd) {
    stall(fd);
    return real(fsync, "fsync")(fd);
}

extern "C" int fdatasync(int fd) {
    stall(fd);
    return real(fdatasync, "fdatasync")(fd);
}

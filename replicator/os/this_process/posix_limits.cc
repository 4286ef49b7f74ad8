#include <ifaddrs.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <thread>
#include <vector>

#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/this_process/limits.h"

namespace tanist {

Status try_thread(const std::function<void()>& start) {
    try {
        start();
        return ok_status();
    } catch (const std::system_error&) {
        return Error{Errc::io, kNoThread};
    }
}

Status check_room_for_descriptors(size_t count) {
    std::vector<OwnedFd> taken;
    while (taken.size() < count) {
        if (taken.emplace_back(::eventfd(0, EFD_CLOEXEC))) continue;
        return Error{
            Errc::io,
            "this process has too many open files; raise its limit (LimitNOFILE, ulimit -n)"};
    }
    return ok_status();
}

// A kernel without that list says EINVAL or EOPNOTSUPP, and callers get along with that.
Status check_interface_list() {
    TANIST_TRY(check_room_for_descriptors(1));
    ifaddrs* list = nullptr;
    if (::getifaddrs(&list) == 0) {
        ::freeifaddrs(list);
    } else if (errno != EINVAL && errno != EOPNOTSUPP) {
        return Error{Errc::io,
                     "this process cannot list the network interfaces; allow it AF_NETLINK "
                     "(RestrictAddressFamilies)"};
    }
    return ok_status();
}

bool has_system_call_filter() { return ::prctl(PR_GET_SECCOMP) > 0; }

// The null pointer keeps the call from changing anything: the kernel itself says EINVAL.
Status check_scheduling() {
    if (::syscall(SYS_sched_setscheduler, 0, SCHED_OTHER, nullptr) == 0 || errno == EINVAL)
        return ok_status();
    return Error{Errc::io,
                 "this process may not set the priority of its threads; allow it @resources "
                 "(SystemCallFilter), or run tanistd as a service of its own"};
}

Status check_room_for_threads(size_t count) {
    if (count == 0) return ok_status();
    Status rest = ok_status();
    long id = 0;
    TANIST_TRY(try_thread([&] {
        std::thread([&] {
            id = ::syscall(SYS_gettid);
            rest = check_room_for_threads(count - 1);
        }).join();
    }));
    // The kernel counts a thread until a moment after its join. Signal 0 only looks for it.
    for (int polls = 0; polls < 1000 && ::syscall(SYS_tgkill, ::getpid(), id, 0) == 0; ++polls)
        pause_for(std::chrono::microseconds(20));
    return rest;
}

}  // namespace tanist

#include <sched.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>

#include "replicator/os/priority.h"

namespace tanist {
namespace {

// The kernel's struct sched_attr, first version, which glibc does not declare.
struct SchedAttr {
    uint32_t size = sizeof(SchedAttr);
    uint32_t policy = SCHED_OTHER;
    uint64_t flags = 0;
    int32_t nice = 0;
    uint32_t priority = 0;
    uint64_t runtime_ns = 0;  // for SCHED_OTHER the requested slice
    uint64_t deadline_ns = 0;
    uint64_t period_ns = 0;
};
static_assert(sizeof(SchedAttr) == 48);

constexpr uint64_t kShortestSliceNs = 100'000;

}  // namespace

// On Linux, process 0 in these calls is the calling thread alone.
void name_thread(const char* name) { ::prctl(PR_SET_NAME, name); }

void give_way(int steps) {
    constexpr int kLowest = 19;
    errno = 0;
    const int now = ::getpriority(PRIO_PROCESS, 0);
    if (errno != 0) return;
    ::setpriority(PRIO_PROCESS, 0, std::min(kLowest, now + steps));
}

void run_soon_after_waking() {
    errno = 0;
    SchedAttr attributes;
    attributes.nice = ::getpriority(PRIO_PROCESS, 0);
    attributes.runtime_ns = kShortestSliceNs;
    if (errno == 0) ::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

void pin_to_processor(unsigned turn) {
    cpu_set_t allowed;
    if (::sched_getaffinity(0, sizeof allowed, &allowed) != 0) return;
    turn %= CPU_COUNT(&allowed);
    for (unsigned processor = 0, seen = 0; processor < CPU_SETSIZE; ++processor) {
        if (CPU_ISSET(processor, &allowed) && seen++ != turn) CPU_CLR(processor, &allowed);
    }
    ::sched_setaffinity(0, sizeof allowed, &allowed);
}

}  // namespace tanist

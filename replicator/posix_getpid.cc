// The daemon's own getpid(), which asks the kernel only once in each process.
//
// libzmq calls getpid() at each signal between its threads, to notice a fork. Those calls are more
// than a quarter of all system calls for a commit that waits. Only tanistd links this file: the
// extension and the engine's module must not replace a function of their application.
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>

namespace tanist {
namespace {

// A child of fork() finds this word zero. Null: the kernel cannot promise that.
pid_t* map_process_word() {
    void* page =
        ::mmap(nullptr, sizeof(pid_t), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (page == MAP_FAILED || ::madvise(page, sizeof(pid_t), MADV_WIPEONFORK) != 0) return nullptr;
    return static_cast<pid_t*>(page);
}

// Also null while the shared libraries start.
pid_t* const kKnownProcess = map_process_word();

pid_t ask_kernel() { return static_cast<pid_t>(::syscall(SYS_getpid)); }

}  // namespace
}  // namespace tanist

extern "C" [[gnu::visibility("default")]] pid_t getpid() noexcept {
    if (tanist::kKnownProcess == nullptr) return tanist::ask_kernel();
    const std::atomic_ref known(*tanist::kKnownProcess);
    if (known.load(std::memory_order_relaxed) == 0)
        known.store(tanist::ask_kernel(), std::memory_order_relaxed);
    return known.load(std::memory_order_relaxed);
}

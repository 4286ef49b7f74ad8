// The control block's file: open, create, map and lock it.
#include <fcntl.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "replicator/os/disk.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/random.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

// Processes that create the block exclude each other by an open-file-description lock on the first
// byte. This lock is independent of the flock that shows presence, and ends with its holder. The
// limit keeps a process from waiting forever for a stopped one.
constexpr int kMakerTries = 1000;
constexpr unsigned kMakerTryMicros = 1000;

class MakerLock {
  public:
    static Result<MakerLock> take(const File& file) {
        struct flock lock = {};
        lock.l_type = F_WRLCK;
        lock.l_whence = SEEK_SET;
        lock.l_len = 1;
        for (int i = 0; i < kMakerTries; ++i) {
            if (::fcntl(file.fd(), F_OFD_SETLK, &lock) == 0) return MakerLock(file.fd());
            if (errno != EAGAIN && errno != EACCES && errno != EINTR) {
                return Error{Errc::io, file.path() + ": cannot be locked: " + std::strerror(errno)};
            }
            ::usleep(kMakerTryMicros);
        }
        return Error{Errc::busy, file.path() +
                                     " is being made by another process that does not "
                                     "go on; try again"};
    }
    MakerLock(MakerLock&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
    MakerLock& operator=(MakerLock&&) = delete;
    ~MakerLock() {
        if (fd_ < 0) return;
        struct flock lock = {};
        lock.l_type = F_UNLCK;
        lock.l_whence = SEEK_SET;
        lock.l_len = 1;
        ::fcntl(fd_, F_OFD_SETLK, &lock);
    }

  private:
    explicit MakerLock(int fd) : fd_(fd) {}
    int fd_;
};

Result<ControlBlock*> map(const File& file) {
    void* at = ::mmap(nullptr, kControlBytes, PROT_READ | PROT_WRITE, MAP_SHARED, file.fd(), 0);
    if (at == MAP_FAILED) {
        return Error{Errc::io, file.path() + ": cannot be mapped: " + std::strerror(errno)};
    }
    return static_cast<ControlBlock*>(at);
}

// A running daemon has a shared lock on this byte. No lock outlasts a boot.
struct flock user_lock(short type) {
    return {.l_type = type, .l_whence = SEEK_SET, .l_start = 1, .l_len = 1, .l_pid = 0};
}

bool has_other_users(const File& file) {
    struct flock lock = user_lock(F_WRLCK);
    return ::fcntl(file.fd(), F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

enum class Fitness { fits, other_version, other_boot, unmade };

Fitness fitness(const ControlBlock& block, const Id128<struct BootTag>& boot) {
    if (block.magic.load(std::memory_order_acquire) != kControlMagic) return Fitness::unmade;
    for (size_t i = 0; i < boot.bytes.size(); ++i) {
        if (block.boot[i].load(std::memory_order_relaxed) != boot.bytes[i])
            return Fitness::other_boot;
    }
    return block.version.load(std::memory_order_relaxed) == kControlVersion
               ? Fitness::fits
               : Fitness::other_version;
}

// A container may have a boot id of its own.
Error two_boot_ids(const File& file) {
    return refused(file.path() +
                   " is in use by a process that sees another boot id; run both in one container, "
                   "and there without ProtectProc, ProtectKernelTunables and ProtectControlGroups");
}

// Requires: MakerLock. The magic is cleared first and set last. If this process is killed in
// between, the next one creates the block again. Only the data at risk is kept from an earlier
// boot.
void make_block(Control& control, const Id128<struct BootTag>& boot) {
    ControlBlock& block = *control;
    const bool is_of_this_version =
        block.magic.load() == kControlMagic && block.version.load() == kControlVersion;
    std::vector<std::pair<std::atomic<uint64_t>*, uint64_t>> kept;
    const auto keep = [&](auto&... words) { (kept.emplace_back(&words, words.load()), ...); };
    if (is_of_this_version) keep(block.safe_lsn, block.unsafe_bytes);
    const bool has_uncaptured = is_of_this_version && control.counts_uncaptured();
    if (has_uncaptured)
        keep(block.uncaptured.commits, block.uncaptured.bytes, block.uncaptured_gap_lsn);
    block.magic.store(0, std::memory_order_release);
    auto* bytes = reinterpret_cast<std::atomic<uint8_t>*>(&block);
    for (size_t i = sizeof(block.magic); i < sizeof(block); ++i) {
        bytes[i].store(0, std::memory_order_relaxed);
    }
    for (size_t i = 0; i < boot.bytes.size(); ++i) {
        block.boot[i].store(boot.bytes[i], std::memory_order_relaxed);
    }
    // The packer's FIFO may still hold requests with the tickets of an earlier block.
    block.group.tickets.store(static_cast<uint32_t>(random_u64()), std::memory_order_relaxed);
    for (const auto& [word, value] : kept) word->store(value, std::memory_order_relaxed);
    if (has_uncaptured) block.uncaptured.since_ns.store(boot_now().ns, std::memory_order_relaxed);
    block.version.store(kControlVersion, std::memory_order_relaxed);
    block.magic.store(kControlMagic, std::memory_order_release);
}

// The block of an earlier mount is that of another boot. If it is in use, its users could not tell
// the mounts apart. Unless an engine is among them, the next engine must still do a boot's work.
Status follow_mount(Control& control, const File& file, bool make) {
    const std::string directory = directory_of(file.path());
    const Result<Mount> found = find_mount(directory);
    if (!found && (!make || has_other_users(file))) return ok_status();  // a user has checked
    const Mount mount = TANIST_TRY(found);
    if (make && mount == Mount::unrecorded) record_mount(directory);
    if (mount != Mount::repeated) return ok_status();
    // Without the lock, two callers of nobody_present() would take each other for users.
    const MakerLock lock = TANIST_TRY(MakerLock::take(file));
    if (TANIST_TRY(find_mount(directory)) != Mount::repeated) return ok_status();
    if (!has_other_users(file)) {
        if (!make) return Error{Errc::not_found, file.path() + " is of an earlier mount"};
        if (control.nobody_present()) make_block(control, boot_id());
        control->role.store(static_cast<uint32_t>(Role::unknown));
    }
    if (make) record_mount(directory);
    return ok_status();
}

}  // namespace

Result<Control> Control::open(const std::string& path, bool make, bool presence) {
    Control control;
    control.file_ = TANIST_TRY(File::open(path, make ? File::Mode::create : File::Mode::write));
    TANIST_TRY(check_boot_id());  // or a block in use would pass for that of another boot
    const auto boot = boot_id();
    const FileStat found = TANIST_TRY(control.file_.stat());
    if (found.bytes < kControlBytes) {
        if (!make) return Error{Errc::not_found, path + " has not been made yet"};
        // Reserve blocks before mapping: on a full disk a store into a hole would kill the
        // application.
        TANIST_TRY(control.check_size_limit(kControlBytes));
        overwrite_in_place(control.file_);
        TANIST_TRY(control.file_.allocate(kControlBytes));
    }
    control.block_ = TANIST_TRY(map(control.file_));

    if (fitness(*control.block_, boot) != Fitness::fits) {
        // The lock is tested first: its holder may have made the block a moment ago.
        if (has_other_users(control.file_) && fitness(*control.block_, boot) == Fitness::other_boot)
            return two_boot_ids(control.file_);
        if (!make) return Error{Errc::not_found, path + " is of another boot or version"};
        const MakerLock lock = TANIST_TRY(MakerLock::take(control.file_));
        const Fitness now = fitness(*control.block_, boot);
        if (now == Fitness::other_boot && !control.nobody_present())
            return two_boot_ids(control.file_);
        if (now == Fitness::other_version && !control.nobody_present()) {
            return Error{Errc::version,
                         path +
                             " is in use by another version of Tanist; restart every program "
                             "that has this database open"};
        }
        if (now != Fitness::fits) make_block(control, boot);
    }
    TANIST_TRY(follow_mount(control, control.file_, make));
    if (presence) {
        control.came_first_ = control.nobody_present();
        auto taken = control.file_.try_lock(false);
        // nobody_present() takes the exclusive lock for an instant, so try again for a moment.
        for (int i = 0; taken.ok() && !*taken && i < 100; ++i) {
            ::usleep(1000);
            taken = control.file_.try_lock(false);
        }
        if (!taken.ok()) return std::move(taken).error();
        if (!*taken) return Error{Errc::busy, path + " is locked by another program"};
    }
    return control;
}

Control::Control(Control&& other) noexcept
    : block_(std::exchange(other.block_, nullptr)),
      file_(std::move(other.file_)),
      came_first_(other.came_first_),
      sync_owner_(other.sync_owner_) {}

Control& Control::operator=(Control&& other) noexcept {
    if (this != &other) {
        unmap();
        block_ = std::exchange(other.block_, nullptr);
        file_ = std::move(other.file_);
        came_first_ = other.came_first_;
        sync_owner_ = other.sync_owner_;
    }
    return *this;
}

Control::~Control() { unmap(); }

void Control::unmap() {
    if (block_ != nullptr) ::munmap(block_, kControlBytes);
    block_ = nullptr;
}

// Beyond the limit, the kernel would end the application with SIGXFSZ.
Status Control::check_size_limit(uint64_t bytes) const {
    rlimit limit{};
    if (::getrlimit(RLIMIT_FSIZE, &limit) != 0 || bytes <= limit.rlim_cur) return ok_status();
    return Error{Errc::no_space,
                 file_.path() + " exceeds the limit of file sizes; raise ulimit -f"};
}

// A failure only takes the check from other processes.
void Control::show_use() {
    struct flock lock = user_lock(F_RDLCK);
    ::fcntl(file_.fd(), F_OFD_SETLK, &lock);
}

// Several threads ask, and File::try_lock() would write a field.
bool Control::nobody_present() {
    const bool is_alone = ::flock(file_.fd(), LOCK_EX | LOCK_NB) == 0;
    if (is_alone) file_.unlock();
    return is_alone;
}

Result<bool> is_ship_lock_held(const std::string& ship_lock_path) {
    auto file = File::open(ship_lock_path, File::Mode::read);
    if (!file && file.error().code != Errc::not_found) return file.error();
    return file && !TANIST_TRY(file->try_lock(false));
}

bool engine_lives(const std::string& ship_lock_path) {
    const Result<bool> held = is_ship_lock_held(ship_lock_path);
    return held && *held;
}

// No engine can start while this process has the shared lock.
void forget_absent_engine(ControlBlock& block, const std::string& ship_lock_path) {
    auto file = File::open(ship_lock_path, File::Mode::read);
    if (!file.ok()) return;
    if (auto free = file->try_lock(false); !free.ok() || !*free) return;
    block.engine_state.store(static_cast<uint32_t>(EngineState::none));
    if (block.lease_deadline_ns.load() > boot_now().ns)
        block.lease_deadline_ns.store(boot_now().ns);
}

bool engine_is_in_line(const std::string& ship_lock_path) {
    auto file = File::open(ship_lock_path, File::Mode::read);
    if (!file.ok()) return false;
    struct flock place = {};
    place.l_type = F_WRLCK;
    place.l_whence = SEEK_SET;
    place.l_len = 1;
    return ::fcntl(file->fd(), F_OFD_GETLK, &place) == 0 && place.l_type != F_UNLCK;
}

}  // namespace tanist

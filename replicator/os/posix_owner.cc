#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <sys/auxv.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "replicator/base/text/printable.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr uid_t kAsk = static_cast<uid_t>(-1);  // setfsuid and setfsgid ignore this value
constexpr uint32_t kNobody = 65534;             // the kernel's overflow user and group
constexpr int kLinksMax = 40;                   // the kernel's own limit

uint32_t& real_user_at_start() {
    static uint32_t user = ::getuid();
    return user;
}

Error cannot_become(const std::string& db, uint32_t user) {
    return refused(db + " belongs to user " + std::to_string(user) +
                   ", and root may not become that user here: " + std::strerror(errno) +
                   "; run this as that user");
}

struct Login {
    std::string name;  // "": the machine does not know the user
    gid_t group = kNobody;
};

// The file's group would be wrong: it stays root's if root gave the file away.
Login login_of(uid_t user) {
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, 4096> room;
    if (::getpwuid_r(user, &entry, room.data(), room.size(), &found) != 0 || found == nullptr) {
        return {};
    }
    return {entry.pw_name, entry.pw_gid};
}

bool take_groups(uid_t user) {
    const Login login = login_of(user);
    const bool taken = login.name.empty() ? ::setgroups(1, &login.group) == 0
                                          : ::initgroups(login.name.c_str(), login.group) == 0;
    return taken && ::setresgid(login.group, login.group, login.group) == 0;
}

// Cached, because the application may call this for each commit.
gid_t login_group_of(uid_t user) {
    thread_local std::pair<uid_t, gid_t> last{0, 0};
    if (last.first != user) last = {user, login_of(user).group};
    return last.second;
}

// Returns the first symbolic link on the way to `path` that neither root nor `owner` made. Such a
// link lets a third user choose the file that root works on. "": there is none.
std::string untrusted_link(const std::string& path, uid_t owner, int links_left) {
    for (size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
        const std::string part = path.substr(0, end);
        struct stat found {};
        if (::lstat(part.c_str(), &found) == 0 && S_ISLNK(found.st_mode)) {
            if (found.st_uid != 0 && found.st_uid != owner) return part;
            std::string target = link_target(part);
            if (target.empty() || links_left == 0) return part;
            if (target[0] != '/') target = directory_of(part) + "/" + target;
            if (std::string strange = untrusted_link(target, owner, links_left - 1);
                !strange.empty())
                return strange;
        }
        if (end == std::string::npos) return "";
    }
}

// The owner of a directory can replace each name in it by a link, at any time after a check. In a
// user namespace, the machine's root appears as another user: the owner of "/".
Status refuse_users_directory(const std::string& db) {
    const Result<FileStat> top = stat_path("/");
    for (std::string path = db; path != directory_of(path); path = directory_of(path)) {
        const Result<FileStat> above = stat_path(directory_of(path));
        if (!above || above->owner == 0 || (top && above->owner == top->owner)) continue;
        const std::string user = std::to_string(above->owner);
        return refused(path + " belongs to root and its directory to user " + user +
                       ", who could make root write anywhere; move it to a directory "
                       "of root, or run: chown -hR " +
                       user + " " + shell_word(path) + (path == db ? "*" : ""));
    }
    return ok_status();
}

// A set-user-ID program may have started this process. Its caller must keep no right to signal or
// trace it.
Status leave_real_user() {
    const uid_t user = ::geteuid();
    const gid_t group = ::getegid();
    // Usually there is nothing to change. A sandbox may forbid even these calls.
    if (::getuid() == user && ::getgid() == group) return ok_status();
    if (::setresgid(group, group, group) == 0 && ::setresuid(user, user, user) == 0)
        return ok_status();
    return Error{Errc::io, std::string("cannot leave the caller's user: ") + std::strerror(errno)};
}

// Groups of the calling thread alone: glibc's functions change the whole process.
bool set_groups_of_thread(const std::vector<gid_t>& groups) {
    return ::syscall(SYS_setgroups, groups.size(), groups.data()) == 0;
}

std::vector<gid_t> groups_now() {
    std::vector<gid_t> groups(static_cast<size_t>(std::max(::getgroups(0, nullptr), 0)));
    const int count = ::getgroups(static_cast<int>(groups.size()), groups.data());
    groups.resize(static_cast<size_t>(std::max(count, 0)));
    return groups;
}

}  // namespace

Result<uint32_t> owner_of(const std::string& db) {
    struct stat target {};
    const std::string real = real_path(db);
    if (::stat(real.c_str(), &target) != 0) {
        if (errno != ENOENT) {
            return Error{Errc::io, "cannot examine " + db + ": " + std::strerror(errno)};
        }
        const std::string directory = directory_of(real);
        if (::stat(directory.c_str(), &target) != 0) {
            const Errc code = errno == ENOENT ? Errc::not_found : Errc::io;
            return Error{code, "cannot examine " + directory + ": " + std::strerror(errno)};
        }
    }
    if (const std::string link = untrusted_link(db, target.st_uid, kLinksMax); !link.empty()) {
        return refused(db + " leads through " + link +
                       ", a link that another user made; name the file itself: " + real);
    }
    if (target.st_uid == 0) TANIST_TRY(refuse_users_directory(real));
    return target.st_uid;
}

Status become_owner_of(const std::string& db) {
    real_user_at_start();
    TANIST_TRY(leave_real_user());
    if (::geteuid() != 0) return ok_status();
    Result<uint32_t> owner = owner_of(db);
    if (!owner && owner.error().code == Errc::not_found) return ok_status();
    if (!owner) return std::move(owner).error();
    if (*owner == 0) return ok_status();
    if (!take_groups(*owner) || ::setresuid(*owner, *owner, *owner) != 0) {
        return cannot_become(db, *owner);
    }
    return ok_status();
}

uint32_t started_by() { return real_user_at_start(); }

bool has_left_root() { return started_by() == 0 && acting_user() != 0; }

std::vector<char*> environment_for_daemon() {
    std::vector<char*> kept;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        if (!has_left_root() || text.starts_with("TANIST_") || text.starts_with("PATH="))
            kept.push_back(*entry);
    }
    kept.push_back(nullptr);
    return kept;
}

ActingAsOwner::Capabilities ActingAsOwner::capabilities_now() {
    static_assert(sizeof(Capabilities) ==
                  sizeof(__user_cap_data_struct) * _LINUX_CAPABILITY_U32S_3);
    __user_cap_header_struct this_thread{_LINUX_CAPABILITY_VERSION_3, 0};
    Capabilities sets{};
    ::syscall(SYS_capget, &this_thread, sets.data());
    return sets;
}

// If the owner is unknown, the thread acts as the user nobody, not as root.
ActingAsOwner::ActingAsOwner(const std::string& db) {
    if (::geteuid() != 0) return;
    const Result<uint32_t> found = owner_of(db);
    const uint32_t owner = found ? *found : kNobody;
    if (owner == 0) return;
    const gid_t group = login_group_of(owner);
    groups_before_ = groups_now();
    capabilities_before_ = capabilities_now();
    ::prctl(PR_GET_PDEATHSIG, &death_signal_before_);
    // If a container forbids this, the process has no harmful group anyway.
    static_cast<void>(set_groups_of_thread({group}));
    group_before_ = static_cast<uint32_t>(::setfsgid(group));
    user_before_ = static_cast<uint32_t>(::setfsuid(owner));
    changed_ = true;
}

ActingAsOwner::~ActingAsOwner() {
    if (!changed_) return;
    ::setfsuid(user_before_);
    ::setfsgid(group_before_);
    static_cast<void>(set_groups_of_thread(groups_before_));
    // The kernel has cleared that signal, and raised capabilities that the program may have
    // dropped.
    if (death_signal_before_ != 0) ::prctl(PR_SET_PDEATHSIG, death_signal_before_);
    __user_cap_header_struct this_thread{_LINUX_CAPABILITY_VERSION_3, 0};
    if (capabilities_now() != capabilities_before_)
        ::syscall(SYS_capset, &this_thread, capabilities_before_.data());
}

bool exceeds_caller() { return ::getauxval(AT_SECURE) != 0; }

std::optional<std::string> from_environment(const std::string& name) {
    const char* value = ::secure_getenv(name.c_str());
    if (value == nullptr || *value == 0) return std::nullopt;
    return value;
}

// Only root can act as another user, and a sandbox may forbid the call for other users.
uint32_t acting_user() {
    const uid_t effective = ::geteuid();
    if (effective != 0) return effective;
    const int acting = ::setfsuid(kAsk);
    return acting < 0 ? 0 : static_cast<uint32_t>(acting);
}

bool is_trusted_user(uint32_t user) { return user == 0 || user == acting_user(); }

}  // namespace tanist

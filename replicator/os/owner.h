// Root serves a user's database as that user. Files that root creates beside the database then
// belong to its owner. Files and links that the owner placed there give root no more rights than
// the owner has.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "replicator/base/result.h"

namespace tanist {

// The owner of the database, or of its directory if the database does not exist yet. refused: the
// path leads through a symbolic link that a third user made, or to a file of root below a user's
// directory.
Result<uint32_t> owner_of(const std::string& db);
// If this process runs as root, changes it permanently to the owner of the database. If its real
// user differs from its effective user, the real user becomes the effective one. Call this before
// the first access to <db>-tanist and before the first thread starts. If the path's directory is
// missing, nothing changes.
Status become_owner_of(const std::string& db);
// The real user that started this process.
uint32_t started_by();
// True if root started this process, and this thread works as another user. The environment may
// then hold root's secrets, while that user controls the settings.
bool has_left_root();
// The environment for a tanistd that this process starts; it ends with null. If has_left_root(),
// the user can read it, so it has only Tanist's settings and PATH.
std::vector<char*> environment_for_daemon();

// Makes the calling thread open and create files as the owner of the database while this object
// lives. For code inside an application, whose process must keep its user. Does nothing unless the
// process runs as root. Afterwards the kernel makes no core dumps of that process.
class ActingAsOwner {
  public:
    explicit ActingAsOwner(const std::string& db);
    ~ActingAsOwner();
    ActingAsOwner(const ActingAsOwner&) = delete;
    ActingAsOwner& operator=(const ActingAsOwner&) = delete;

  private:
    using Capabilities = std::array<uint32_t, 6>;  // as capget(2) writes them
    static Capabilities capabilities_now();

    bool changed_ = false;
    Capabilities capabilities_before_{};
    int death_signal_before_ = 0;
    uint32_t user_before_ = 0;
    uint32_t group_before_ = 0;
    std::vector<uint32_t> groups_before_;
};

// Whether this program has more rights than the user who started it (set-user-ID, file
// capabilities). Such a program must not trust the caller's environment.
bool exceeds_caller();
// The value of the environment variable `name`. Nothing if it is absent or empty, or if
// exceeds_caller().
std::optional<std::string> from_environment(const std::string& name);

// The user whose rights apply when this thread opens files.
uint32_t acting_user();
// Whether this thread trusts the files, directories and socket peers of `user`. Only root and our
// own user are trusted.
bool is_trusted_user(uint32_t user);

}  // namespace tanist

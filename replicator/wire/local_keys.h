// Announces the CURVE keys of local processes and finds the user behind a key. This protects
// loopback TCP endpoints without configuration: every local user can connect to a loopback port,
// and can bind the port while its daemon is down.
//
// A process announces a key by listening on an abstract unix-domain socket named "tanist/KEY/PORT".
// Other processes find the name in /proc/net/unix. The kernel tells them which user's process
// listens there (unix(7), SO_PEERCRED). Such names belong to a network namespace, as loopback ports
// do. Two daemons may have one port at different addresses, so a server also announces
// "tanist/KEY/PORT@HOST".
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "replicator/base/keys.h"
#include "replicator/os/file.h"

namespace tanist {

// The users whose local processes are trusted like our own: root and our user.
std::array<uint32_t, 2> trusted_users();

// Announces a key for as long as the object lives.
class KeyAnnouncement {
  public:
    // `port`: the port that the key's holder serves. 0: the holder only connects.
    static Result<KeyAnnouncement> make(const CurveKey& key, uint16_t port,
                                        const std::string& host = "");
    // Readable after another process looked up the key. Such a connection needs no answer, but
    // fills the kernel's queue until clear_queue().
    int fd() const { return fd_.get(); }
    void clear_queue() const;

  private:
    explicit KeyAnnouncement(int fd) : fd_(fd) {}
    OwnedFd fd_;
};

// Returns the user whose process announces `key` as its client key, if any.
std::optional<uint32_t> user_of_key(const CurveKey& key);

struct PortHolder {
    std::optional<CurveKey> key;   // of a process of our user or root
    std::optional<uint32_t> user;  // otherwise: the user whose process announces a key for the port
};
// Finds only the announcements that were made with the same `host`.
PortHolder holder_of_port(uint16_t port, const std::string& host = "");

}  // namespace tanist

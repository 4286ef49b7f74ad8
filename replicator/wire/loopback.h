// Keys for the loopback TCP endpoints of a Link. Each link has its own CURVE pair, which other
// processes of our user find (wire/local_keys.h). LoopbackSearch finds the key behind a port.
//
// Thread rule: the thread that owns the link.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replicator/os/clock.h"
#include "replicator/wire/local_keys.h"

namespace tanist {

// The port of tcp://HOST:PORT; 0: none.
uint16_t loopback_port(const std::string& endpoint);

class Loopback {
  public:
    // `fresh` creates the pair on first use.
    explicit Loopback(CurvePair (*fresh)()) : fresh_(fresh) {}
    // Creates the pair if there is none, and announces it as a client key.
    Status begin();
    const CurvePair& pair() const { return pair_; }
    // Announces the key for this endpoint's port. Requires: begin().
    Status serve(const std::string& endpoint);
    const std::vector<KeyAnnouncement>& announcements() const { return announcements_; }

  private:
    CurvePair (*fresh_)();
    CurvePair pair_;
    std::vector<KeyAnnouncement> announcements_;
    std::set<std::pair<uint16_t, std::string>> served_;  // their ports and hosts
};

// Finds the server's key for a connection that is not established yet.
class LoopbackSearch {
  public:
    LoopbackSearch(std::string endpoint, Instant now)
        : endpoint_(std::move(endpoint)), begun_(now) {}
    // Returns the server's key if a new socket must be opened now. Nothing: keep the current
    // socket.
    std::optional<CurveKey> poll(Instant now);
    Instant next_poll() const { return next_poll_; }
    // Returns which other program serves the port, with the remedy; "": none was found yet.
    const std::string& obstacle() const { return obstacle_; }

  private:
    void find_obstacle(const PortHolder& holder);

    std::string endpoint_;
    Instant begun_;
    Instant next_poll_{0};
    Instant opened_{0};  // when the last socket was opened
    CurveKey key_;
    std::string obstacle_;
};

}  // namespace tanist

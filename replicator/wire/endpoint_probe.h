// Tests whether a process listens at an endpoint, without sending a message.
#pragma once

#include <string>

#include "replicator/os/file.h"

namespace tanist {

// A connection attempt in the background. Destroying the object ends the attempt. The server of a
// Link sends the first byte, so `greeted` comes after one round trip. Host names are not looked up:
// for them poll() always returns `nothing`.
class EndpointProbe {
  public:
    enum class Seen {
        nothing,  // no answer so far
        refused,  // the machine answered that no process listens there
        greeted,  // the first byte has arrived
        dropped,  // accepted, then closed without a byte: a dying process, or a ConnectionLimiter
                  // bars us
    };
    explicit EndpointProbe(const std::string& endpoint);

    // Readable when poll() may return something new. -1: the result is final.
    int fd() const { return fd_.get(); }
    Seen poll();

  private:
    OwnedFd fd_;
    Seen seen_ = Seen::nothing;
};

// True if it is certain that no process listens at the endpoint. False also if no answer arrives
// within 20 ms. An accepted connection is closed at once.
bool refuses_connections(const std::string& endpoint);

}  // namespace tanist

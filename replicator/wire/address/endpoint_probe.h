// Tests whether a process listens at an endpoint, without sending a message.
#pragma once

#include <string>

#include "replicator/os/file.h"

namespace tanist {

// A connection attempt in the background. Destroying the object ends the attempt. A secured
// endpoint accepts no silent connection, so the probe sends the first byte of ZeroMQ's greeting.
// `greeted` comes after two round trips. If resolve() knows no address of a host name yet,
// poll() always returns `nothing`.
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
    // True: fd() will not become readable before a later poll() has sent that byte.
    bool is_connecting() const { return fd_ && !has_sent_; }
    // True: the machine has accepted the connection, so a process listens. It may be stopped.
    bool is_accepted() const { return seen_ == Seen::greeted || (fd_ && has_sent_); }
    Seen poll();

  private:
    OwnedFd fd_;
    bool has_sent_ = false;
    Seen seen_ = Seen::nothing;
};

// True if it is certain that no process listens at the endpoint. False also if no answer arrives
// within 20 ms. An accepted connection is closed at once.
bool refuses_connections(const std::string& endpoint);

}  // namespace tanist

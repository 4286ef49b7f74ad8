// This folder bounds the connections and the memory of strangers. It may use base and os.
//
// The listening TCP socket of a secured endpoint. It limits connections so that strangers cannot
// use up the process's descriptors: libzmq accepts every connection, and spins when no descriptor
// is left. A connection that sends nothing is accepted only some seconds later (TCP_DEFER_ACCEPT).
//
// The kernel enforces two limits and drops new connections before they cost anything. Existing
// connections are not touched.
// - A network that holds more than a quarter of the allowed connections is barred until it holds
//   fewer. Other networks can still connect.
// - If half of the process's descriptors are in use, no new connection is accepted until old ones
//   have closed.
// Connections that were already in the backlog, or arrived before this thread woke, still get in.
//
// Thread rule: one thread. The socket itself is shared with libzmq's threads.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/wire/limits/connection_count.h"

namespace tanist {

class ConnectionLimiter {
  public:
    // Null: `reason` has an errno, or 0 if the host is not a numeric address. libzmq may still know
    // such a host (the name of an interface).
    static std::unique_ptr<ConnectionLimiter> open(const std::string& endpoint, int& reason);

    int fd() const { return fd_.get(); }  // readable: a new connection waits
    // Returns a duplicate for ZMQ_USE_FD, which libzmq closes. -1: no descriptor is left.
    int share() const;
    enum class State { open, barred, shut };
    // Adjusts the limits to the descriptors in use, and notes a change of state. Unless `open`,
    // call again soon: while `shut`, fd() reports no new connections.
    State maintain(Instant now);

  private:
    ConnectionLimiter(OwnedFd fd, std::string endpoint, uint16_t port, int most)
        : fd_(std::move(fd)), endpoint_(std::move(endpoint)), port_(port), most_(most) {}
    std::vector<PeerNetwork> connections() const;
    bool drop_all_new(bool drop);
    void report(State state, Instant now);
    void bar(const std::vector<PeerNetwork>& networks);
    OwnedFd fd_;
    std::string endpoint_;
    uint16_t port_;
    int most_;  // descriptors in use beyond which the state is `shut`
    bool shut_ = false;
    std::vector<PeerNetwork> barred_;
    Instant counted_{0};
    int counted_at_ = 0;  // descriptors in use at `counted_`
    State reported_ = State::open;
    Instant reported_at_{0};
};

}  // namespace tanist

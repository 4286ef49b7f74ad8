// Transport of messages. A Link owns sockets on one thread and moves frames; it knows nothing of
// the protocol. zmq_link.cc implements it.
//
// ZeroMQ is never trusted for delivery, order or liveness: this project has its own sessions, LSNs,
// credit and heartbeats. Socket options and their reasons: docs/wire-protocol.md, "Sockets".
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/keys.h"
#include "replicator/base/result.h"
#include "replicator/os/clock.h"

namespace tanist {

// Identifies a connection of this process: an outgoing socket, or a peer of a bound socket. Never
// reused.
using LinkId = uint64_t;

// The first answer on a new connection needs six round trips. Two more allow for jitter.
constexpr Nanos first_answer_within(Nanos round_trip) { return 8 * round_trip; }
// For a node at an unknown distance. A link by satellite has a round trip of about 600 ms.
constexpr Nanos kRoundTripLongest = 1s;
constexpr Nanos kFirstAnswerPatience = first_answer_within(kRoundTripLongest);

// Received bytes in the buffer that ZeroMQ filled. Copies share the buffer. The bytes never change
// and live as long as any copy.
class Frame {
  public:
    Frame() = default;
    Frame(std::shared_ptr<const void> owner, ByteView bytes)
        : owner_(std::move(owner)), bytes_(bytes) {}
    ByteView bytes() const { return bytes_; }
    // Implicit, so that readers can use a Frame as bytes.
    // NOLINTNEXTLINE(google-explicit-constructor)
    operator ByteView() const { return bytes_; }
    ByteView operator*() const { return bytes_; }
    explicit operator bool() const { return owner_ != nullptr; }

  private:
    std::shared_ptr<const void> owner_;
    ByteView bytes_;
};

// The sender of a message, as ZeroMQ authenticated it, never as the message claims.
//   local     over an endpoint without a key list, which only this machine reaches
//   stranger  over CURVE with a key that is not on the list; only while strangers are admitted
//   member    over CURVE with a key on the current list; or the server of an outgoing secured
//             connection, without rights: the opener of the link knows what the server may say
struct Caller {
    enum class Kind { local, stranger, member };
    Kind kind = Kind::local;
    NodeKey node;    // of a member that connected to a bound endpoint; see connect_to_either()
    CurveKey curve;  // stranger and member
    Rights rights;
    bool other_user = false;  // local: the process belongs neither to our user nor to root
    bool operator==(const Caller&) const = default;
};

// The keys that may connect to secured endpoints.
struct Admission {
    std::vector<AllowedKey> keys;
    // Unknown keys may connect too, as `stranger`: an invitation is open, or the status is public.
    bool strangers = false;
};

struct Incoming {
    LinkId from = 0;
    Caller caller;
    Frame envelope;  // kEnvelopeBytes
    Frame body;      // second frame; empty and false if absent
};

class Link {
  public:
    static Result<std::unique_ptr<Link>> create();
    virtual ~Link() = default;
    // Binds a ROUTER socket. Returns the endpoint as bound ("tcp://127.0.0.1:*" gets a port). busy:
    // in use. io: the address or port is not ours. invalid: not an endpoint. refused: a file is in
    // the way. The message has the remedy.
    virtual Result<std::string> bind(const std::string& endpoint) = 0;
    // Opens a new DEALER socket. It connects in the background.
    virtual Result<LinkId> connect(const std::string& endpoint) = 0;

    // Sets the key pair of secured endpoints and connections, and the keys that may connect. If the
    // pair changed or a key was removed, bound endpoints are bound again. This closes all their
    // connections; admitted peers can reconnect. After this call no message of a removed key is
    // delivered.
    virtual Status secure(const CurvePair& own, const Admission& admission) = 0;
    // A removed key closes no connection before `until`, which the link asks again in each wait().
    // The delay is five seconds at most. The key's messages are dropped meanwhile.
    virtual void delay_closing(std::function<Instant()> until) = 0;
    // Like bind(), with CURVE, for admitted keys only. Requires: secure(). invalid: secure() was
    // not called, and nothing is bound.
    virtual Result<std::string> bind_secured(const std::string& endpoint) = 0;
    // Like connect(), with CURVE, and only to the holder of `server`. Requires: secure(). A server
    // that does not admit this node never answers, and this link does not ask again. Close the link
    // and connect anew after a pause.
    virtual Result<LinkId> connect_secured(const std::string& endpoint, const CurveKey& server) = 0;
    // The same, for a server that holds one of two keys. Both are tried at once, and messages take
    // the first connection that is established. Caller::node of an answer says which.
    virtual Result<LinkId> connect_to_either(const std::string& endpoint, const AllowedKey& one,
                                             const AllowedKey& other) = 0;

    virtual void close(LinkId link) = 0;
    // Never waits. An outgoing socket that is not connected yet queues a few messages and sends
    // them once connected. The caller must notice a silent peer. False: the connection is gone or
    // the queue is full. Nothing was sent, and this link sends nothing more.
    virtual bool send(LinkId to, ByteView envelope, Bytes body) = 0;
    // True while messages wait for this outgoing connection to be established.
    virtual bool holds(LinkId link) const = 0;
    // True if this outgoing connection was established, and is gone.
    virtual bool is_lost(LinkId link) = 0;
    // Returns why this outgoing connection cannot be established, with the remedy; "": unknown.
    virtual std::string obstacle(LinkId link) const = 0;
    // Waits until a message arrives, one of `wake` is readable, or the timeout ends. Zero: only
    // polls. May return early. Bit i of the result: wake[i] is readable. At most 64 descriptors.
    virtual uint64_t wait(const std::vector<int>& wake, Nanos timeout) = 0;
    // Returns the next received message, or nothing. Messages that arrive after wait() returned may
    // be included. Frames that break the size limits are dropped and counted.
    virtual std::optional<Incoming> receive() = 0;
    virtual uint64_t dropped() const = 0;
};

}  // namespace tanist

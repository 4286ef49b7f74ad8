// Decides which keys may connect: the ZAP handler (ZeroMQ RFC 27) of one context. The thread that
// owns the link answers the requests, so a changed list takes effect at once. libzmq asks once for
// each handshake. Without an answer no peer can connect (ZMQ_ZAP_ENFORCE_DOMAIN).
//
// The answer's User-Id is attached to every later message of the connection:
//   key on the list      hex of the node key
//   admitted stranger    '?' and hex of the CURVE key
//   loopback             kOurUser or kOtherUser
#pragma once

#include <string>
#include <unordered_map>
#include <vector>
#include <zmq.hpp>

#include "replicator/base/bytes.h"
#include "replicator/wire/link.h"
#include "replicator/wire/local_keys.h"

namespace tanist {

constexpr const char* kZapEndpoint = "inproc://zeromq.zap.01";
constexpr const char* kZapDomain = "tanist";
constexpr const char* kLoopbackDomain = "tanist loopback";  // peers are identified by local_keys.h

constexpr const char* kOurUser = "our user";
constexpr const char* kOtherUser = "another user";

// The Admission, indexed for lookups.
class AllowedKeys {
  public:
    AllowedKeys() = default;
    explicit AllowedKeys(const Admission& admission);
    // Returns the User-Id for a CURVE key, or "" if the key is not admitted.
    std::string user_id(ByteView curve_key) const;
    // The caller behind a User-Id by the current list; null: not admitted (any more). Valid until
    // the next call.
    const Caller* caller(const std::string& user_id);
    // True if this list contains every key of `before`.
    bool keeps_all_of(const AllowedKeys& before) const;

  private:
    std::unordered_map<std::string, std::string> by_curve_;  // raw key -> User-Id
    std::unordered_map<std::string, Caller> by_user_id_;
    Caller stranger_;
    bool strangers_ = false;
};

// The answer to a ZAP request.
struct ZapAnswer {
    std::string status;  // "200", "400" (refused), "500" (unknown kind of request)
    std::string text;
    std::string user_id;
};
// `frames`: those after the envelope: version, request id, domain, address, identity, mechanism,
// key.
ZapAnswer answer_zap(const std::vector<std::string>& frames, const AllowedKeys& list,
                     std::optional<uint32_t> (*user_of)(const CurveKey&) = user_of_key);

class ZapHandler {
  public:
    // Throws zmq::error_t if the context already has a handler.
    explicit ZapHandler(zmq::context_t& context);
    zmq::socket_t& socket() { return socket_; }  // to wait for requests
    // Answers the waiting requests, at most a fixed number per call.
    void serve(const AllowedKeys& list);

  private:
    zmq::socket_t socket_;
};

// Set these options before a socket binds or connects. They throw zmq::error_t.
void set_curve_server(zmq::socket_t& socket, const CurvePair& own, const char* domain);
void set_curve_client(zmq::socket_t& socket, const CurvePair& own, const CurveKey& server);

}  // namespace tanist

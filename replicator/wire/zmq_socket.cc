#include "replicator/wire/zmq_socket.h"

#include <cerrno>

#include "replicator/base/limits.h"
#include "replicator/wire/local_keys.h"

namespace tanist {
namespace {

// CURVE adds this many bytes to a frame.
constexpr int64_t kCurveBytes = 33;

}  // namespace

void set_common(zmq::socket_t& socket) {
    socket.set(zmq::sockopt::sndhwm, 0);
    socket.set(zmq::sockopt::rcvhwm, 0);
    socket.set(zmq::sockopt::linger, 0);
    socket.set(zmq::sockopt::maxmsgsize,
               static_cast<int64_t>(limits::kFrameBytesMax) + kCurveBytes);
    socket.set(zmq::sockopt::handshake_ivl, 5000);
    socket.set(zmq::sockopt::tcp_maxrt, 5000);
    socket.set(zmq::sockopt::tcp_keepalive, 1);
    socket.set(zmq::sockopt::tcp_keepalive_idle, 10);
    socket.set(zmq::sockopt::tcp_keepalive_intvl, 5);
    socket.set(zmq::sockopt::tcp_keepalive_cnt, 3);
}

void allow_address_of(zmq::socket_t& socket, const std::string& endpoint) {
    socket.set(zmq::sockopt::ipv6, endpoint.starts_with("tcp://["));
}

zmq::socket_t make_connector(zmq::context_t& context, const std::string& endpoint) {
    zmq::socket_t socket(context, zmq::socket_type::dealer);
    set_common(socket);
    allow_address_of(socket, endpoint);
    socket.set(zmq::sockopt::immediate, 1);
    socket.set(zmq::sockopt::reconnect_ivl, 100);
    socket.set(zmq::sockopt::reconnect_ivl_max, 5000);
    return socket;
}

bool put_frame(zmq::socket_t& socket, zmq::message_t& part, bool more) {
    try {
        auto flags =
            more ? zmq::send_flags::dontwait | zmq::send_flags::sndmore : zmq::send_flags::dontwait;
        return socket.send(part, flags).has_value();
    } catch (const zmq::error_t&) {
        return false;  // EHOSTUNREACH and the like: the peer is gone
    }
}

bool take(zmq::socket_t& socket, zmq::message_t& part) {
    try {
        return socket.recv(part, zmq::recv_flags::dontwait).has_value();
    } catch (const zmq::error_t&) {
        return false;
    }
}

Error not_an_endpoint(const std::string& endpoint) {
    return invalid(endpoint + " is not an endpoint; write tcp://HOST:PORT or ipc://PATH");
}

Error bind_error(const std::string& endpoint, int number, const char* text) {
    switch (number) {
        case EADDRINUSE:
            return {Errc::busy, endpoint +
                                    " is in use by another program; stop that one or choose "
                                    "another endpoint"};
        case ENODEV:  // libzmq looks up no host name here
            return {Errc::io, endpoint +
                                  " has no IP address or interface of this machine; listen on "
                                  "0.0.0.0, and put a host name into `advertise`"};
        case EADDRNOTAVAIL:
            return {Errc::io, endpoint +
                                  " is not an address of this machine; listen on one that is, or "
                                  "on 0.0.0.0"};
        case EACCES:
            return {Errc::io, endpoint +
                                  " needs a right this program does not have; choose a port above "
                                  "1023 or another path"};
        case EINVAL:
        case EPROTONOSUPPORT:
            return not_an_endpoint(endpoint);
        default:
            return {Errc::io, "cannot listen on " + endpoint + ": " + text};
    }
}

Error connect_error(const std::string& endpoint, const zmq::error_t& error) {
    if (error.num() == EINVAL || error.num() == EPROTONOSUPPORT) {
        return not_an_endpoint(endpoint);
    }
    return {Errc::io, "cannot connect to " + endpoint + ": " + error.what(), error.num()};
}

void let_in_our_user(zmq::socket_t& socket) {
    for (const uint32_t user : trusted_users()) {
        if (zmq_setsockopt(socket.handle(), ZMQ_IPC_FILTER_UID, &user, sizeof user) != 0) {
            throw zmq::error_t();
        }
    }
}

CurvePair fresh_curve_pair() {
    char open[41];
    char secret[41];
    CurvePair pair;
    if (zmq_curve_keypair(open, secret) != 0 ||
        zmq_z85_decode(pair.open.bytes.data(), open) == nullptr ||
        zmq_z85_decode(pair.secret.data(), secret) == nullptr) {
        throw zmq::error_t();
    }
    return pair;
}

}  // namespace tanist

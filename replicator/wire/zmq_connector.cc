#include "replicator/wire/zmq_connector.h"

#include <algorithm>

#include "replicator/wire/address/resolver.h"
#include "replicator/wire/zmq_socket.h"
#include "replicator/wire/zmq_zap.h"

namespace tanist {
namespace {

constexpr size_t kPendingMessagesMax = 64;
constexpr size_t kPendingBytesMax = 1u << 20;
constexpr Nanos kNamePollLeast = 1ms;
constexpr Nanos kNamePollMost = 250ms;
// The remembered failure may be over: a new lookup gets this time.
constexpr Nanos kNameFailsAfter = 1s;

bool dial(Connector& connector, zmq::context_t& context, const std::string& endpoint,
          const CurvePair& own, const CurveKey& server) {
    connector.news = {};
    try {
        connector.socket = make_connector(context, endpoint);
        set_curve_client(connector.socket, own, server);
        connector.socket.connect(endpoint);
        return true;
    } catch (const zmq::error_t&) {
        return false;
    }
}

}  // namespace

bool is_established(Connector& connector) {
    connector.news.taken = true;
    try {
        return (connector.socket.get(zmq::sockopt::events) & ZMQ_POLLOUT) != 0;
    } catch (const zmq::error_t&) {
        return connector.connected;  // EINTR
    }
}

void choose_established(Connector& connector) {
    if (!connector.rival) return;
    if (!connector.connected && !is_established(connector)) {
        if (!is_established(*connector.rival)) return;
        connector.socket = std::move(connector.rival->socket);
        connector.server = connector.rival->server;
    }
    connector.connected = true;
    connector.rival.reset();
}

bool send_now(zmq::socket_t& socket, Outgoing& message) {
    bool has_body = message.body.size() != 0;
    if (!put_frame(socket, message.envelope, has_body)) return false;
    return !has_body || put_frame(socket, message.body, false);
}

bool send_or_hold(Connector& connector, Outgoing message) {
    connector.news.taken = true;
    if (!flush(connector)) return false;
    if (connector.pending.empty() && send_now(connector.socket, message)) {
        connector.connected = true;
        return true;
    }
    if (connector.connected || connector.pending.size() >= kPendingMessagesMax ||
        connector.pending_bytes + message.bytes() > kPendingBytesMax) {
        return false;
    }
    connector.pending_bytes += message.bytes();
    connector.pending.push_back(std::move(message));
    return true;
}

bool flush(Connector& connector) {
    while (!connector.pending.empty()) {
        connector.news.taken = true;
        size_t bytes = connector.pending.front().bytes();
        if (!send_now(connector.socket, connector.pending.front())) {
            return !connector.connected;
        }
        connector.connected = true;
        connector.pending_bytes -= bytes;
        connector.pending.pop_front();
    }
    return true;
}

Nanos follow_port(Connector& connector, zmq::context_t& context, const CurvePair& own) {
    const Instant now = boot_now();
    // After a failure, a later poll returns the key again.
    if (const std::optional<CurveKey> server = connector.search->poll(now))
        dial(connector, context, connector.endpoint, own, *server);
    return std::max(connector.search->next_poll() - now, Nanos(0));
}

Nanos follow_name(Connector& connector, zmq::context_t& context, const CurvePair& own) {
    NameSearch& name = *connector.name;
    const Instant now = boot_now();
    if (now < name.next_poll) return name.next_poll - now;
    name.next_poll = now + std::clamp<Nanos>((now - name.begun) / 4, kNamePollLeast, kNamePollMost);
    const Resolved found = resolve(connector.endpoint);
    if (now - name.begun >= kNameFailsAfter) name.failure = found.failure;
    // A new order of the same addresses must not end a handshake.
    if (!found.endpoints.empty() && std::ranges::count(found.endpoints, name.dialled) == 0) {
        const std::string& best = found.endpoints.front();
        name.dialled = dial(connector, context, best, own, connector.server.curve) ? best : "";
    }
    return name.next_poll - now;
}

}  // namespace tanist

// One outgoing connection of a link, and the messages that wait until it is established.
//
// Thread rule: the thread that owns the link.
#pragma once

#include <deque>
#include <zmq.hpp>

#include "replicator/wire/link.h"
#include "replicator/wire/loopback.h"
#include "replicator/wire/zmq_unread.h"

namespace tanist {

// Cached readiness of a socket. The descriptor of a ZeroMQ socket signals that its events changed
// since they were last queried. Any operation on the socket may consume that signal
// (zmq_getsockopt(3), ZMQ_FD). After such an operation the events are queried before the next wait.
// A read that finds no message counts as a query. A query costs two system calls; a needless
// zmq_poll() costs four.
struct News {
    bool may_hold = true;  // there may be a message to read
    bool taken = true;     // a send or bind may have consumed the signal
};

struct NameSearch {
    Instant begun = boot_now();
    Instant next_poll{0};
    std::string dialled;  // the endpoint that the socket has; "": none yet
    std::string failure;  // see Resolved
};

struct Connector {
    zmq::socket_t socket;
    Caller server;
    std::string endpoint;
    std::optional<LoopbackSearch> search;  // loopback endpoints only, until connected
    std::optional<NameSearch> name;        // endpoints with a host name only, until connected
    UnreadBytes unread = nothing_unread();
    std::deque<Outgoing> pending;
    size_t pending_bytes = 0;
    // True after the socket took a message. If it then takes none, the connection is lost: without
    // high-water marks there is no other reason.
    bool connected = false;
    News news;
    std::unique_ptr<Connector> rival;  // to the server's other key, until one is established
};

bool is_established(Connector& connector);
// If the connector or its rival is established, only that one stays.
void choose_established(Connector& connector);

// False: the socket takes nothing.
bool send_now(zmq::socket_t& socket, Outgoing& message);
// As Link::send().
bool send_or_hold(Connector& connector, Outgoing message);
// Sends the messages that wait. False: the connection is lost with them.
bool flush(Connector& connector);

// Until a socket has taken a message, its port may get another server, or its name another address.
// These functions then replace the socket. They return the time until their next call.
Nanos follow_port(Connector& connector, zmq::context_t& context, const CurvePair& own);
Nanos follow_name(Connector& connector, zmq::context_t& context, const CurvePair& own);

}  // namespace tanist

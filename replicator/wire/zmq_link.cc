// The Link over ZeroMQ. The reason for each socket option: docs/wire-protocol.md, "Sockets".
//
// High-water marks are off: they count messages instead of bytes, and they drop or block. libzmq
// also fails when its receive path stops. Credit bounds the bytes in flight between correct peers.
// This file counts the bytes that a peer does not read, and ends the connection above a limit.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <zmq.hpp>

#include "replicator/base/limits.h"
#include "replicator/base/rate_limit.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/wire/address/resolver.h"
#include "replicator/wire/limits/connection_limiter.h"
#include "replicator/wire/limits/heap_guard.h"
#include "replicator/wire/link.h"
#include "replicator/wire/loopback.h"
#include "replicator/wire/message.h"
#include "replicator/wire/unix_socket.h"
#include "replicator/wire/zmq_connector.h"
#include "replicator/wire/zmq_peers.h"
#include "replicator/wire/zmq_socket.h"
#include "replicator/wire/zmq_unread.h"
#include "replicator/wire/zmq_zap.h"

namespace tanist {

namespace {

constexpr Nanos kBindAgain = std::chrono::milliseconds(5);
constexpr Nanos kLimiterPollEvery = std::chrono::milliseconds(50);
constexpr Nanos kClosingDelayMax = 5s;
constexpr Nanos kClosingPoll = 50ms;
// After this many messages receive() returns nothing until the next wait(). So a peer that floods
// this node delays its other work by some milliseconds at most.
constexpr int kReceivedAtOnce = 512;

// The peers that can reach an endpoint.
enum class Guard {
    path,      // ipc: our user and root, if the directory's permissions allow it
    loopback,  // TCP on this machine: all local users, identified by announced keys
    keys,      // admitted keys
};

// A bound socket. When a socket is bound again, the replaced socket may still hold the port for a
// moment. wait() then retries.
struct Binder {
    zmq::socket_t socket;
    std::string endpoint;  // as bound
    Guard guard = Guard::path;
    std::unique_ptr<ConnectionLimiter>
        limiter;  // secured TCP endpoints only; libzmq uses its socket
    bool bound = true;
    bool is_outdated = false;  // its renewal has failed, so it may have a former key of this node
    int tries = 0;             // attempts to bind again
    News news;
};

ByteView view_of(const zmq::message_t& message) {
    return {static_cast<const uint8_t*>(message.data()), message.size()};
}

struct Received {  // both frames of a message share one owner
    zmq::message_t envelope;
    zmq::message_t body;
};

// Reads the payload frame: after a poll the routing id's frame has no metadata in libzmq 4.3.4.
std::string user_id_of(zmq::message_t& envelope) {
    const char* text = zmq_msg_gets(envelope.handle(), "User-Id");
    return text == nullptr ? "" : text;
}

class ZmqLink final : public Link {
  public:
    ZmqLink() {
        context_.set(zmq::ctxopt::blocky, false);
        zmq::socket_t(context_, zmq::socket_type::pair).close();  // starts libzmq's two threads
    }

    Result<std::string> bind(const std::string& endpoint) override {
        if (!endpoint.starts_with("tcp://")) {
            TANIST_TRY(refuse_public_path(endpoint));
            return bind(endpoint, Guard::path);
        }
        TANIST_TRY(find_loopback_keys());
        Result<std::string> bound = bind(endpoint, Guard::loopback);
        if (bound) TANIST_TRY(loopback_.serve(*bound));
        return bound;
    }

    Result<std::string> bind(const std::string& endpoint, Guard guard) {
        // libzmq unlinks the path before it binds. That would take the endpoint from a running
        // daemon.
        if (endpoint.starts_with("ipc://") && !endpoint.starts_with("ipc://@") &&
            user_serving(endpoint.substr(6))) {
            return bind_error(endpoint, EADDRINUSE, "");
        }
        if (endpoint.starts_with("ipc://") && unix_path_is_taken(endpoint.substr(6))) {
            return refused(endpoint.substr(6) +
                           " is there and is no socket, so it is left alone; "
                           "choose another path to listen on");
        }
        Binder binder;
        binder.endpoint = endpoint;
        binder.guard = guard;
        int reason = 0;
        if (guard == Guard::keys) binder.limiter = ConnectionLimiter::open(endpoint, reason);
        if (reason != 0) return bind_error(endpoint, reason, std::strerror(reason));
        try {
            binder.socket = make_binder(binder);
            TANIST_TRY(check_before_bind(binder));
            binder.socket.bind(endpoint);
            binder.endpoint = binder.socket.get(zmq::sockopt::last_endpoint);
            binders_.push_back(std::move(binder));
            return binders_.back().endpoint;
        } catch (const zmq::error_t& error) {
            return bind_error(endpoint, error.num(), error.what());
        }
    }

    Result<std::string> bind_secured(const std::string& endpoint) override {
        if (own_.open.is_zero()) return invalid(endpoint + " cannot be secured without keys");
        return bind(endpoint, Guard::keys);
    }

    Status secure(const CurvePair& own, const Admission& admission) override {
        TANIST_TRY(begin_to_check_keys());
        AllowedKeys list(admission);
        if (!list.keeps_all_of(allowed_keys_) && !closes_by_)
            closes_by_ = boot_now() + kClosingDelayMax;
        if (own.open != own_.open) closes_by_ = Instant{0};
        own_ = own;
        allowed_keys_ = std::move(list);
        close_when_due();
        return ok_status();
    }

    void delay_closing(std::function<Instant()> until) override {
        stays_open_until_ = std::move(until);
    }

    Result<LinkId> connect(const std::string& endpoint) override {
        if (!endpoint.starts_with("tcp://")) {
            TANIST_TRY(refuse_public_path(endpoint));
            return connect_as(endpoint, nullptr);
        }
        if (loopback_port(endpoint) == 0) return not_an_endpoint(endpoint);
        TANIST_TRY(find_loopback_keys());
        try {
            Connector connector;
            connector.endpoint = endpoint;
            connector.search.emplace(endpoint, boot_now());
            connector.socket = make_connector(context_, connector.endpoint);
            find_server(connector);
            connectors_.emplace(++last_id_, std::move(connector));
            return last_id_;
        } catch (const zmq::error_t& error) {
            return connect_error(endpoint, error);
        }
    }

    Result<LinkId> connect_secured(const std::string& endpoint, const CurveKey& server) override {
        if (own_.open.is_zero()) return invalid(endpoint + " cannot be reached without keys");
        return connect_as(endpoint, &server);
    }

    Result<LinkId> connect_to_either(const std::string& endpoint, const AllowedKey& one,
                                     const AllowedKey& other) override {
        auto rival = connectors_.extract(TANIST_TRY(connect_secured(endpoint, other.curve)));
        rival.mapped().server.node = other.node;
        const LinkId link = TANIST_TRY(connect_secured(endpoint, one.curve));
        connectors_.at(link).server.node = one.node;
        connectors_.at(link).rival = std::make_unique<Connector>(std::move(rival.mapped()));
        return link;
    }

    void close(LinkId link) override {
        if (connectors_.erase(link) == 0) peers_.forget(link);
    }

    bool send(LinkId to, ByteView envelope, Bytes body) override {
        if (auto found = connectors_.find(to); found != connectors_.end()) {
            Connector& connector = found->second;
            if (reads_too_little(connector.unread)) return false;
            return send_or_hold(connector,
                                count_unread(envelope, std::move(body), connector.unread));
        }
        Peer* peer = peers_.find(to);
        if (peer == nullptr || reads_too_little(peer->unread)) return false;
        Outgoing message = count_unread(envelope, std::move(body), peer->unread);
        peers_.mark_active(*peer);
        zmq::message_t id(peer->routing_id);
        zmq::socket_t& socket = binders_[peer->binder].socket;
        binders_[peer->binder].news.taken = true;
        if (put_frame(socket, id, true) && send_now(socket, message)) return true;
        peers_.forget(to);
        return false;
    }

    bool holds(LinkId link) const override {
        auto found = connectors_.find(link);
        return found != connectors_.end() && !found->second.pending.empty();
    }

    bool is_lost(LinkId link) override {
        auto found = connectors_.find(link);
        return found != connectors_.end() && found->second.connected &&
               !is_established(found->second);
    }

    std::string obstacle(LinkId link) const override {
        auto found = connectors_.find(link);
        if (found == connectors_.end()) return "";
        const Connector& connector = found->second;
        if (connector.search) return connector.search->obstacle();
        return connector.name ? connector.name->failure : "";
    }

    uint64_t wait(const std::vector<int>& wake, Nanos timeout) override {
        if (heap_.is_exceeded(boot_now())) drop_connections();
        polled_.clear();
        news_.clear();
        received_ = 0;
        Nanos longest = watch_binders(std::clamp(timeout, Nanos(0), close_when_due()));
        if (zap_) watch(zap_->socket(), zap_news_, longest);
        const size_t first_announcement = polled_.size();
        for (const KeyAnnouncement& key : loopback_.announcements()) {
            polled_.push_back({key.fd()});
            news_.push_back(nullptr);
        }
        for (auto& [id, connector] : connectors_) {
            longest = std::min(longest, find_server(connector));
            flush(connector);
            watch(connector.socket, connector.news, longest, !connector.pending.empty());
            if (!connector.rival) continue;
            longest = std::min(longest, find_server(*connector.rival));
            watch(connector.rival->socket, connector.rival->news, longest, true);
        }
        const size_t first_wake = polled_.size();
        for (int fd : wake) polled_.push_back({fd});
        wait_readable(polled_, longest);
        for (size_t i = 0; i < first_wake; ++i) {
            if (polled_[i].is && news_[i] != nullptr) news_[i]->may_hold = true;
        }
        for (size_t i = 0; i < loopback_.announcements().size(); ++i) {
            if (polled_[first_announcement + i].is) loopback_.announcements()[i].clear_queue();
        }
        if (zap_ && zap_news_.may_hold) zap_->serve(allowed_keys_);
        for (auto& [id, connector] : connectors_) {
            choose_established(connector);
            flush(connector);
        }
        uint64_t readable = 0;
        for (size_t i = 0; i < wake.size(); ++i) {
            readable |= uint64_t{polled_[first_wake + i].is} << i;
        }
        return readable;
    }

    // Connections and binders take turns, and libzmq lets the peers of a binder take turns.
    std::optional<Incoming> receive() override {
        const bool binders_first = received_ % 2 == 0;
        auto incoming = binders_first ? receive_from_binders() : receive_from_connectors();
        if (incoming) return incoming;
        return binders_first ? receive_from_connectors() : receive_from_binders();
    }

    uint64_t dropped() const override { return dropped_; }

  private:
    std::optional<Incoming> receive_from_binders() {
        for (size_t i = 0; i < binders_.size(); ++i) {
            if (auto incoming = receive_from(binders_[i].news, [&] { return read_binder(i); }))
                return incoming;
        }
        return std::nullopt;
    }

    std::optional<Incoming> receive_from_connectors() {
        for (size_t i = 0; i < connectors_.size(); ++i) {
            auto next = connectors_.upper_bound(last_turn_);
            if (next == connectors_.end()) next = connectors_.begin();
            const LinkId id = next->first;
            Connector& connector = next->second;
            last_turn_ = id;
            if (auto incoming =
                    receive_from(connector.news, [&] { return read_connector(id, connector); }))
                return incoming;
        }
        return std::nullopt;
    }

    // Skips dropped messages, whose `from` is 0.
    template <class Read>
    std::optional<Incoming> receive_from(News& news, Read read) {
        while (news.may_hold && received_ < kReceivedAtOnce) {
            ++received_;
            auto outcome = read();
            if (!outcome) news = {.may_hold = false, .taken = false};
            if (outcome && outcome->from != 0) return outcome;
        }
        return std::nullopt;
    }

    Status begin_to_check_keys() {
        try {
            if (!zap_) zap_ = std::make_unique<ZapHandler>(context_);
            return ok_status();
        } catch (const zmq::error_t& error) {
            return Error{Errc::io, std::string("cannot check keys: ") + error.what()};
        }
    }

    Status find_loopback_keys() {
        TANIST_TRY(begin_to_check_keys());
        try {
            return loopback_.begin();
        } catch (const zmq::error_t& error) {
            return Error{Errc::io, std::string("cannot make a key: ") + error.what()};
        }
    }

    // Returns the time until the next lookup.
    Nanos find_server(Connector& connector) {
        if (connector.connected) return Nanos::max();
        if (connector.search) return follow_port(connector, context_, loopback_.pair());
        return connector.name ? follow_name(connector, context_, own_) : Nanos::max();
    }

    // Returns how long wait() may block.
    Nanos watch_binders(Nanos longest) {
        const bool checks_paths = path_checks_.allows(boot_now());
        for (Binder& binder : binders_) {
            if (checks_paths && binder.is_outdated) renew(&binder - binders_.data());
            if (checks_paths && binder.bound) restore_path(binder);
            if (!binder.bound && !try_bind(binder)) longest = std::min(longest, kBindAgain);
            watch(binder.socket, binder.news, longest);
            if (!binder.limiter) continue;
            // A new connection wakes this thread to count. In state `shut` only the timeout does.
            const ConnectionLimiter::State state = binder.limiter->maintain(boot_now());
            if (state != ConnectionLimiter::State::open)
                longest = std::min(longest, kLimiterPollEvery);
            if (state == ConnectionLimiter::State::shut) continue;
            polled_.push_back({binder.limiter->fd()});
            news_.push_back(nullptr);
        }
        return longest;
    }

    // Sets `longest` to 0 if the socket has a message to read or can send queued messages.
    void watch(zmq::socket_t& socket, News& news, Nanos& longest, bool sends = false) {
        int fd = -1;
        try {
            fd = socket.get(zmq::sockopt::fd);
            if (news.taken || news.may_hold) {
                const int events = socket.get(zmq::sockopt::events);
                news = {.may_hold = (events & ZMQ_POLLIN) != 0, .taken = false};
                if (sends && (events & ZMQ_POLLOUT) != 0) longest = Nanos(0);
            }
        } catch (const zmq::error_t&) {
            news.may_hold = true;  // EINTR: the next read finds out
        }
        if (news.may_hold) longest = Nanos(0);
        polled_.push_back({fd});
        news_.push_back(&news);
    }

    zmq::socket_t make_binder(const Binder& binder) {
        zmq::socket_t socket(context_, zmq::socket_type::router);
        set_common(socket);
        allow_address_of(socket, binder.endpoint);
        if (binder.guard == Guard::path) let_in_our_user(socket);
        if (binder.guard == Guard::loopback) {
            set_curve_server(socket, loopback_.pair(), kLoopbackDomain);
        }
        if (binder.guard == Guard::keys) set_curve_server(socket, own_, kZapDomain);
        if (binder.limiter) {
            const int fd = binder.limiter->share();
            if (fd < 0) throw zmq::error_t();
            socket.set(zmq::sockopt::use_fd, fd);
        }
        socket.set(zmq::sockopt::router_mandatory, 1);
        socket.set(zmq::sockopt::router_handover, 0);
        return socket;
    }

    Result<LinkId> connect_as(const std::string& endpoint, const CurveKey* server) {
        try {
            Connector connector;
            connector.socket = make_connector(context_, endpoint);
            if (server != nullptr) {
                set_curve_client(connector.socket, own_, *server);
                connector.server.kind = Caller::Kind::member;
                connector.server.curve = *server;
            }
            if (resolve(endpoint).is_final) {
                connector.socket.connect(endpoint);
            } else {
                connector.endpoint = endpoint;
                connector.name.emplace();
                find_server(connector);
            }
            connectors_.emplace(++last_id_, std::move(connector));
            return last_id_;
        } catch (const zmq::error_t& error) {
            return connect_error(endpoint, error);
        }
    }

    // Returns how long wait() may block.
    Nanos close_when_due() {
        if (!closes_by_) return Nanos::max();
        if (stays_open_until_ && boot_now() < std::min(*closes_by_, stays_open_until_()))
            return kClosingPoll;
        closes_by_.reset();
        for (size_t i = 0; i < binders_.size(); ++i) {
            if (binders_[i].guard == Guard::keys) renew(i);
        }
        return Nanos::max();
    }

    // Replaces the socket of an endpoint. All connections of the old socket are closed.
    void renew(size_t index) {
        Binder& binder = binders_[index];
        // The repetitions must not end the sessions that the old socket has got since.
        if (!std::exchange(binder.is_outdated, true)) peers_.forget_all_of(index);
        binder.news = {};
        try {
            binder.socket = make_binder(binder);  // closes the old one
        } catch (const zmq::error_t&) {
            return;  // the old socket stays; each message's key is checked anyway
        }
        peers_.forget_all_of(index);
        binder.is_outdated = binder.bound = false;
        binder.tries = 0;
        try_bind(binder);
    }

    // A connector's owner learns of the loss at its next send().
    void drop_connections() {
        for (size_t i = 0; i < binders_.size(); ++i) renew(i);
        for (auto& [id, connector] : connectors_) {
            try {
                connector.socket = make_connector(context_, connector.endpoint);
            } catch (const zmq::error_t&) {  // no descriptor is left; the old socket stays
            }
            connector.connected = true;
        }
    }

    // libzmq closes a replaced socket in the background and removes its ipc path last. It must not
    // remove the path of the new socket.
    static bool path_in_the_way(const Binder& binder) {
        constexpr int kTriesForThePath = 40;
        if (!binder.endpoint.starts_with("ipc://")) return false;
        const std::string path = binder.endpoint.substr(6);
        return unix_socket_exists(path) &&
               (binder.tries < kTriesForThePath || user_serving(path) || unix_path_is_taken(path));
    }

    // A cleaner of temporary files may remove the path. The socket keeps its connections.
    static void restore_path(Binder& binder) {
        const std::string& endpoint = binder.endpoint;
        if (endpoint.starts_with("ipc:///") && !unix_socket_exists(endpoint.substr(6)) &&
            refuse_public_path(endpoint))
            try_bind(binder);
    }

    // libzmq looks a host up among the interfaces, and aborts if it cannot list them.
    static Status check_before_bind(const Binder& binder) {
        const bool looks_up = !binder.limiter && binder.endpoint.starts_with("tcp://") &&
                              !binder.endpoint.starts_with("tcp://*");
        return looks_up ? check_interface_list() : check_room_for_descriptors(1);
    }

    static bool try_bind(Binder& binder) {
        ++binder.tries;
        binder.news.taken = true;
        if (path_in_the_way(binder) || !check_before_bind(binder)) return false;
        try {
            binder.socket.bind(binder.endpoint);
            binder.bound = true;
        } catch (const zmq::error_t&) {
        }
        return binder.bound;
    }

    // Reads the frames after `first`. If `from` is 0 in the result, the message was dropped.
    Incoming take_frames(zmq::socket_t& socket, LinkId from, zmq::message_t first) {
        auto received = std::make_shared<Received>();
        received->envelope = std::move(first);
        const bool has_body = received->envelope.more() && take(socket, received->body);
        const bool has_more = has_body && received->body.more();
        zmq::message_t extra;
        for (bool more = has_more; more;) more = take(socket, extra) && extra.more();
        if (has_more || received->envelope.size() != kEnvelopeBytes ||
            received->body.size() > limits::kFrameBytesMax) {
            ++dropped_;
            return {};
        }
        user_id_ = user_id_of(received->envelope);
        Incoming incoming;
        incoming.from = from;
        incoming.envelope = Frame(received, view_of(received->envelope));
        if (has_body) incoming.body = Frame(received, view_of(received->body));
        return incoming;
    }

    std::optional<Incoming> read_binder(size_t index) {
        zmq::socket_t& socket = binders_[index].socket;
        zmq::message_t id;
        if (!take(socket, id)) return std::nullopt;
        if (!id.more()) {
            ++dropped_;
            return Incoming{};
        }
        const LinkId from = peers_.number_of(index, id.to_string(), last_id_ + 1);
        last_id_ = std::max(last_id_, from);
        zmq::message_t first;
        take(socket, first);  // a missing frame is empty, so the message is dropped
        Incoming incoming = take_frames(socket, from, std::move(first));
        if (binders_[index].guard == Guard::loopback) {
            incoming.caller.other_user = user_id_ != kOurUser;
        }
        if (binders_[index].guard != Guard::keys || incoming.from == 0) return incoming;
        const Caller* caller = allowed_keys_.caller(user_id_);
        if (caller == nullptr) {
            ++dropped_;
            peers_.forget(from);
            return Incoming{};
        }
        incoming.caller = *caller;
        return incoming;
    }

    std::optional<Incoming> read_connector(LinkId id, Connector& connector) {
        zmq::message_t first;
        if (!take(connector.socket, first)) return std::nullopt;
        Incoming incoming = take_frames(connector.socket, id, std::move(first));
        incoming.caller = connector.server;
        return incoming;
    }

    zmq::context_t context_;  // first: outlives the sockets
    std::unique_ptr<ZapHandler> zap_;
    News zap_news_;
    CurvePair own_;
    Loopback loopback_{fresh_curve_pair};
    AllowedKeys allowed_keys_;
    std::optional<Instant> closes_by_;  // set while a removed key may still have connections
    std::function<Instant()> stays_open_until_;
    std::string user_id_;  // of the last message that take_frames() read
    std::vector<Binder> binders_;
    std::map<LinkId, Connector> connectors_;
    LinkId last_turn_ = 0;  // the connector that was read last
    int received_ = 0;      // messages since the last wait()
    HeapGuard heap_;
    RateLimit path_checks_{1s};
    Peers peers_;
    LinkId last_id_ = 0;
    uint64_t dropped_ = 0;
    std::vector<Readable> polled_;  // used in wait()
    std::vector<News*> news_;  // for each of `polled_` before `wake`; null: not a ZeroMQ socket
};

}  // namespace

Result<std::unique_ptr<Link>> Link::create() {
    // libzmq aborts the process if its threads cannot start, get descriptors or set their policy.
    TANIST_TRY(check_scheduling());
    TANIST_TRY(check_room_for_descriptors(8));
    TANIST_TRY(check_room_for_threads(2));
    try {
        return std::unique_ptr<Link>(std::make_unique<ZmqLink>());
    } catch (const zmq::error_t& error) {
        return Error{Errc::io, std::string("cannot start ZeroMQ: ") + error.what()};
    }
}

}  // namespace tanist

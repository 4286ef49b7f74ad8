#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>
#include <vector>

#include "replicator/base/text/host_port.h"
#include "replicator/config/settings.h"
#include "replicator/http/http_server.h"
#include "replicator/http/request.h"
#include "replicator/os/clock.h"

namespace tanist {

namespace {

constexpr size_t kConnectionsMost = 64;
constexpr Nanos kTimeForOne = std::chrono::seconds(2);
constexpr Nanos kSampleEvery = std::chrono::seconds(1);
constexpr int kWaiting = 64;
constexpr Nanos kNoDescriptorPause = std::chrono::milliseconds(50);

Error cannot_listen(const std::string& address) {
    return {Errc::busy, "cannot listen for HTTP on " + address +
                            ": another program has it, or it is no address of this machine; "
                            "choose another --http HOST:PORT"};
}

Error no_address(const std::string& address) {
    return invalid("\"" + address + "\" is not HOST:PORT, as in 127.0.0.1:7480");
}

Result<OwnedFd> listen_on(const std::string& address) {
    const HostPort parts(address);
    if (parts.host.empty() || !is_port(parts.port) || address.starts_with("tcp://"))
        return no_address(address);
    const std::string port = parts.port == "*" ? "0" : parts.port;
    addrinfo hints{};
    hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const int wrong = ::getaddrinfo(parts.bare_host().c_str(), port.c_str(), &hints, &found);
    if (wrong == EAI_NONAME) return no_address(address);
    if (wrong != 0) return cannot_listen(address);
    OwnedFd socket(::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    const int yes = 1;
    ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    const bool listens = ::bind(socket.get(), found->ai_addr, found->ai_addrlen) == 0 &&
                         ::listen(socket.get(), kWaiting) == 0;
    ::freeaddrinfo(found);
    if (!listens) return cannot_listen(address);
    return socket;
}

int port_of(const OwnedFd& socket) {
    sockaddr_storage bound{};
    socklen_t size = sizeof bound;
    if (::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&bound), &size) != 0) return 0;
    return ntohs(bound.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6&>(bound).sin6_port
                                             : reinterpret_cast<sockaddr_in&>(bound).sin_port);
}

}  // namespace

Status check_http(const Settings& settings) {
    if (settings.http.empty()) return ok_status();
    if (!is_local_endpoint("tcp://" + settings.http) && settings.status_open != true) {
        return refused("--http " + settings.http +
                       " would show the status to everybody who reaches this machine; use "
                       "127.0.0.1, or add --status-open true");
    }
    TANIST_TRY(listen_on(settings.http));
    return ok_status();
}

HttpServer::~HttpServer() {
    stopping_.store(true);
    stop_.signal();
    if (thread_.joinable()) thread_.join();
}

Result<std::unique_ptr<HttpServer>> HttpServer::start(const std::string& address,
                                                      StatusSource status) {
    auto server = std::make_unique<HttpServer>();
    server->listener_ = TANIST_TRY(listen_on(address));
    server->status_ = std::move(status);
    server->address_ = HostPort(address).host + ":" + std::to_string(port_of(server->listener_));
    server->thread_ = std::thread(&HttpServer::run, server.get());
    return server;
}

void HttpServer::run() {
    while (!stopping_.load()) {
        if (wait()) accept_all();
        const Instant now = boot_now();
        if (now >= next_sample_) {
            history_.add(status_({}), now);
            next_sample_ = now + kSampleEvery;
        }
        for (auto it = connections_.begin(); it != connections_.end();) {
            const bool goes_on = now - it->since < kTimeForOne && serve(*it);
            it = goes_on ? std::next(it) : connections_.erase(it);
        }
    }
}

// Waits for an event, for the next sample, or until the oldest connection times out. True: a
// new connection waits.
bool HttpServer::wait() {
    std::vector<pollfd> polled = {{stop_.fd(), POLLIN, 0}, {listener_.get(), POLLIN, 0}};
    for (const HttpConnection& connection : connections_) {
        const short wanted = connection.answered ? POLLOUT : POLLIN;
        polled.push_back({connection.socket.get(), wanted, 0});
    }
    Instant until = next_sample_;
    if (!connections_.empty()) until = std::min(until, connections_.front().since + kTimeForOne);
    const Nanos left = until - boot_now();
    const int millis = static_cast<int>(std::max<int64_t>(left.count() / 1'000'000, 0)) + 1;
    ::poll(polled.data(), polled.size(), millis);
    return polled[1].revents != 0;
}

void HttpServer::accept_all() {
    for (;;) {
        OwnedFd socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
        if (!socket && errno == EMFILE && !connections_.empty()) {
            connections_.pop_front();
            continue;
        }
        // Without a free descriptor the listener stays readable, and poll() would not wait.
        if (!socket && errno == EMFILE) pause_for(kNoDescriptorPause);
        if (!socket) return;
        if (connections_.size() >= kConnectionsMost) connections_.pop_front();
        connections_.push_back({std::move(socket), boot_now(), "", "", false});
    }
}

// False: close the connection.
bool HttpServer::serve(HttpConnection& connection) {
    const int fd = connection.socket.get();
    char block[2048];
    while (!connection.answered) {
        const ssize_t got = ::recv(fd, block, sizeof block, 0);
        if (got < 0 && (errno == EAGAIN || errno == EINTR)) return true;
        if (got <= 0) return false;
        connection.received.append(block, static_cast<size_t>(got));
        const bool too_long = connection.received.size() > kRequestBytesMax;
        if (!too_long && !is_whole_request(connection.received)) continue;
        connection.answer = answer(connection.received);
        connection.answered = true;
    }
    while (!connection.answer.empty()) {
        const ssize_t sent =
            ::send(fd, connection.answer.data(), connection.answer.size(), MSG_NOSIGNAL);
        if (sent < 0 && (errno == EAGAIN || errno == EINTR)) return true;
        if (sent <= 0) return false;
        connection.answer.erase(0, static_cast<size_t>(sent));
    }
    ::shutdown(fd, SHUT_WR);
    // Closing a socket with unread data would discard the answer.
    for (size_t had = 0; had < kRequestBytesMax; had += sizeof block) {
        if (::recv(fd, block, sizeof block, 0) <= 0) break;
    }
    return false;
}

std::string HttpServer::answer(const std::string& received) const {
    if (received.size() > kRequestBytesMax) {
        return response_text({431, "text/plain", "the request is too long\n"}, false);
    }
    const std::optional<HttpRequest> request = parse_request(received);
    if (!request) return response_text({400, "text/plain", "no HTTP request\n"}, false);
    const bool head_only = request->method != "GET";
    if (head_only && request->method != "HEAD" && request->method != "OPTIONS") {
        return response_text({405, "text/plain", "only GET, HEAD and OPTIONS\n"}, false);
    }
    if (is_local_endpoint("tcp://" + address_) && names_foreign_host(*request)) {
        return response_text({403, "text/plain",
                              "this server answers only to localhost or an IP address; "
                              "let a proxy send Host: localhost\n"},
                             head_only);
    }
    const std::string document = status_(request->database);
    return response_text(request->path == "/overview"
                             ? answer_overview(document, history_, boot_now())
                             : answer_http(request->path, request->lag, document),
                         head_only);
}

}  // namespace tanist

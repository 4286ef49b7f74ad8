#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "replicator/base/bytes.h"
#include "replicator/base/text/host_port.h"
#include "replicator/base/text/number.h"
#include "replicator/os/notes.h"
#include "replicator/wire/limits/connection_limiter.h"

namespace tanist {
namespace {

constexpr int kBacklog = 128;
constexpr int kSilentSeconds = 3;
constexpr int kDescriptorsMost = 4096;
// One network may hold 1/kShare of the allowed connections.
constexpr int kShare = 4;
// Counting queries every descriptor. Count at most once in this time, unless kCountAfter
// descriptors were added.
constexpr Nanos kCountEvery = std::chrono::milliseconds(100);
// Limits the notes that a peer can cause by repeatedly filling and leaving an endpoint.
constexpr Nanos kReportEvery = std::chrono::seconds(10);
constexpr int kCountAfter = 32;

struct Address {
    sockaddr_storage storage{};
    socklen_t bytes = sizeof storage;
};

// "tcp://127.0.0.1:7400", "tcp://[::1]:*", "tcp://*:7400".
bool parse(const std::string& endpoint, Address& out) {
    if (!endpoint.starts_with("tcp://")) return false;
    const HostPort parts(endpoint);
    const std::optional<uint16_t> port = parts.port == "*" ? 0 : parse_number<uint16_t>(parts.port);
    if (!port) return false;
    const std::string host = parts.host == "*" ? "0.0.0.0" : parts.bare_host();
    if (parts.is_ipv6()) {
        auto* v6 = reinterpret_cast<sockaddr_in6*>(&out.storage);
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(*port);
        out.bytes = sizeof *v6;
        const size_t zone = host.find('%');  // as in fe80::1%eth0
        if (zone != std::string::npos) {
            const std::string name = host.substr(zone + 1);
            v6->sin6_scope_id =
                parse_number<uint32_t>(name).value_or(::if_nametoindex(name.c_str()));
        }
        return ::inet_pton(AF_INET6, host.substr(0, zone).c_str(), &v6->sin6_addr) == 1;
    }
    auto* v4 = reinterpret_cast<sockaddr_in*>(&out.storage);
    v4->sin_family = AF_INET;
    v4->sin_port = htons(*port);
    out.bytes = sizeof *v4;
    return ::inet_pton(AF_INET, host.c_str(), &v4->sin_addr) == 1;
}

// Returns 0 or an errno.
int listen_on(int fd, Address& address) {
    const int on = 1;
    const int defer = kSilentSeconds;
    if (::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        ::setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &defer, sizeof defer) != 0 ||
        ::bind(fd, reinterpret_cast<sockaddr*>(&address.storage), address.bytes) != 0 ||
        ::listen(fd, kBacklog) != 0 ||
        ::getsockname(fd, reinterpret_cast<sockaddr*>(&address.storage), &address.bytes) != 0) {
        return errno;
    }
    return 0;
}

uint16_t port_of(const Address& address) {
    if (address.storage.ss_family == AF_INET6) {
        return ntohs(reinterpret_cast<const sockaddr_in6*>(&address.storage)->sin6_port);
    }
    return ntohs(reinterpret_cast<const sockaddr_in*>(&address.storage)->sin_port);
}

PeerNetwork network_of(const sockaddr_storage& address) {
    PeerNetwork network;
    if (address.ss_family == AF_INET) {
        const auto& v4 = reinterpret_cast<const sockaddr_in&>(address).sin_addr;
        std::memcpy(network.bytes.data(), &v4, sizeof v4);
        return network;
    }
    const auto& v6 = reinterpret_cast<const sockaddr_in6&>(address).sin6_addr;
    if (IN6_IS_ADDR_V4MAPPED(&v6)) {
        std::memcpy(network.bytes.data(), v6.s6_addr + 12, 4);
        return network;
    }
    network.v6 = true;
    std::memcpy(network.bytes.data(), v6.s6_addr, network.bytes.size());
    return network;
}

uint32_t word(const PeerNetwork& network, size_t at) { return load_be32(&network.bytes[at]); }

using Filter = std::vector<sock_filter>;

sock_filter step(int code, uint32_t value, size_t if_true = 0, size_t if_false = 0) {
    return {static_cast<uint16_t>(code), static_cast<uint8_t>(if_true),
            static_cast<uint8_t>(if_false), value};
}

constexpr uint32_t kIpHeader = static_cast<uint32_t>(SKF_NET_OFF);
constexpr uint32_t kVersion = kIpHeader;
constexpr uint32_t kSource4 = kIpHeader + 12;
constexpr uint32_t kSource6 = kIpHeader + 8;
constexpr uint32_t kWhole = 0xffff'ffff;

// A BPF program that drops packets from these networks at the listening socket.
Filter filter_of(const std::vector<PeerNetwork>& networks) {
    Filter v4 = {step(BPF_LD | BPF_W | BPF_ABS, kSource4)};
    Filter v6;
    for (const PeerNetwork& network : networks) {
        if (!network.v6) {
            v4.push_back(step(BPF_JMP | BPF_JEQ | BPF_K, word(network, 0), 0, 1));
            v4.push_back(step(BPF_RET | BPF_K, 0));
            continue;
        }
        v6.push_back(step(BPF_LD | BPF_W | BPF_ABS, kSource6));
        v6.push_back(step(BPF_JMP | BPF_JEQ | BPF_K, word(network, 0), 0, 3));
        v6.push_back(step(BPF_LD | BPF_W | BPF_ABS, kSource6 + 4));
        v6.push_back(step(BPF_JMP | BPF_JEQ | BPF_K, word(network, 4), 0, 1));
        v6.push_back(step(BPF_RET | BPF_K, 0));
    }
    v4.push_back(step(BPF_RET | BPF_K, kWhole));
    v6.push_back(step(BPF_RET | BPF_K, kWhole));
    Filter whole = {step(BPF_LD | BPF_B | BPF_ABS, kVersion), step(BPF_ALU | BPF_RSH | BPF_K, 4),
                    step(BPF_JMP | BPF_JEQ | BPF_K, 6, v4.size(), 0)};
    whole.insert(whole.end(), v4.begin(), v4.end());
    whole.insert(whole.end(), v6.begin(), v6.end());
    return whole;
}
// BPF jump offsets are one byte.
static_assert(2 * kBarredMax + 2 < 256);

bool attach(int fd, Filter filter) {
    sock_fprog program{static_cast<unsigned short>(filter.size()), filter.data()};
    return ::setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

bool drop_from(int fd, const std::vector<PeerNetwork>& networks) {
    if (!networks.empty()) return attach(fd, filter_of(networks));
    const int unused = 0;
    return ::setsockopt(fd, SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused) == 0;
}

int descriptors_most() {
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 2 * kDescriptorsMost;
    return static_cast<int>(std::min<rlim_t>(limit.rlim_cur, 2 * kDescriptorsMost));
}

}  // namespace

std::unique_ptr<ConnectionLimiter> ConnectionLimiter::open(const std::string& endpoint,
                                                           int& reason) {
    Address address;
    reason = 0;
    if (!parse(endpoint, address)) return nullptr;
    OwnedFd fd(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    reason = fd ? listen_on(fd.get(), address) : errno;
    if (reason != 0) return nullptr;
    std::string bound = "tcp://" + HostPort(endpoint).host + ":" + std::to_string(port_of(address));
    return std::unique_ptr<ConnectionLimiter>(new ConnectionLimiter(
        std::move(fd), std::move(bound), port_of(address), descriptors_most() / 2));
}

int ConnectionLimiter::share() const { return ::fcntl(fd(), F_DUPFD_CLOEXEC, 0); }

// Returns the origins of the connections that came in through this port. libzmq owns their
// descriptors; this function only queries them.
std::vector<PeerNetwork> ConnectionLimiter::connections() const {
    std::vector<PeerNetwork> found;
    const int end = descriptors_most();
    for (int fd = 0; fd < end; ++fd) {
        Address peer;
        auto* at = reinterpret_cast<sockaddr*>(&peer.storage);
        if (::getpeername(fd, at, &peer.bytes) != 0) continue;
        if (peer.storage.ss_family != AF_INET && peer.storage.ss_family != AF_INET6) continue;
        Address own;
        if (::getsockname(fd, reinterpret_cast<sockaddr*>(&own.storage), &own.bytes) != 0) continue;
        if (port_of(own) == port_) found.push_back(network_of(peer.storage));
    }
    return found;
}

bool ConnectionLimiter::drop_all_new(bool drop) {
    return drop ? attach(fd(), {step(BPF_RET | BPF_K, 0)}) : drop_from(fd(), barred_);
}

void ConnectionLimiter::bar(const std::vector<PeerNetwork>& networks) {
    if (networks != barred_ && (shut_ || drop_from(fd(), networks))) barred_ = networks;
}

// The kernel hands out the lowest free number. At least so many descriptors are in use.
ConnectionLimiter::State ConnectionLimiter::maintain(Instant now) {
    const int lowest = OwnedFd(share()).get();
    const bool many = lowest < 0 || lowest > most_ / kShare;
    const bool due = now - counted_ >= kCountEvery || lowest > counted_at_ + kCountAfter;
    if ((many || !barred_.empty()) && due) {
        counted_ = now;
        counted_at_ = lowest;
        bar(networks_over_limit(connections(), static_cast<size_t>(most_ / kShare)));
    }
    const bool is_full = lowest < 0 || lowest > (shut_ ? most_ * 3 / 4 : most_);
    if (is_full != shut_ && drop_all_new(is_full)) shut_ = is_full;
    const State state = shut_ ? State::shut : barred_.empty() ? State::open : State::barred;
    report(state, now);
    return state;
}

void ConnectionLimiter::report(State state, Instant now) {
    if (state == reported_) return;
    if (reported_at_.ns != 0 && now - reported_at_ < kReportEvery) return;
    reported_ = state;
    reported_at_ = now;
    const char* event = "new connections are accepted from every address again";
    if (state == State::barred) {
        event = "addresses that hold too many connections are barred";
    } else if (state == State::shut) {
        event = "too many connections: no new one is accepted for a moment";
    }
    note(state == State::open ? NoteLevel::info : NoteLevel::warning, event,
         {{"endpoint", endpoint_}});
}

}  // namespace tanist

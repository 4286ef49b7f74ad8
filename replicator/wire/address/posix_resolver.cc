#include <arpa/inet.h>
#include <netdb.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include "replicator/base/text/host_port.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

constexpr Nanos kLookupPause = 500ms;
constexpr Nanos kLongPatience = 6s;  // glibc asks its second name server after 5 s
constexpr Nanos kShortPatience = 250ms;

struct HostName {
    std::vector<std::string> addresses;  // as in an endpoint
    int error = 0;                       // of the last getaddrinfo()
    bool is_looked_up = false;
    Instant began, ended;  // of the last lookup; zero: none
};

struct HostNames {
    const pid_t process = ::getpid();
    std::mutex mutex;
    std::condition_variable lookup_ended;
    std::map<std::string, HostName> by_name;  // never erased
};

// Never destroyed: a lookup may end while the process exits. A forked child has none of the
// threads, so it begins anew.
HostNames& host_names() {
    static std::atomic<HostNames*> all{nullptr};
    HostNames* known = all.load();
    if (known != nullptr && known->process == ::getpid()) return *known;
    auto fresh = std::make_unique<HostNames>();
    return all.compare_exchange_strong(known, fresh.get()) ? *fresh.release() : *known;
}

bool has_host_name(const std::string& endpoint) {
    const HostPort parts(endpoint);
    in_addr address;
    return endpoint.starts_with("tcp://") && !parts.is_ipv6() && !parts.port.empty() &&
           ::inet_pton(AF_INET, parts.host.c_str(), &address) != 1;
}

struct Lookup {
    int error = 0;  // of getaddrinfo()
    std::vector<std::string> addresses;
    bool has_route = false;  // to one of them
};

// Sends nothing. If the kernel cannot be asked, there may be a route.
bool has_route_to(const addrinfo& to) {
    const OwnedFd socket(::socket(to.ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    return !socket || ::connect(socket.get(), to.ai_addr, to.ai_addrlen) == 0 ||
           errno != ENETUNREACH;
}

Lookup find_addresses(const std::string& host, int family) noexcept {
    addrinfo hints{};
    hints.ai_family = family;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    Lookup lookup;
    lookup.error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
    if (lookup.error != 0) return lookup;
    try {
        for (const addrinfo* one = found; one != nullptr && lookup.error == 0; one = one->ai_next) {
            char text[NI_MAXHOST] = {};
            lookup.error = ::getnameinfo(one->ai_addr, one->ai_addrlen, text, sizeof text, nullptr,
                                         0, NI_NUMERICHOST);
            lookup.addresses.push_back(family == AF_INET6 ? std::string("[").append(text) + "]"
                                                          : text);
            lookup.has_route = lookup.has_route || has_route_to(*one);
        }
    } catch (const std::bad_alloc&) {
        lookup.error = EAI_MEMORY;
    }
    ::freeaddrinfo(found);
    return lookup;
}

// A peer on 0.0.0.0 refuses IPv6, and would pass for a dead one. So IPv6 counts only if IPv4 leads
// nowhere, and a silent name server takes no IPv4 address away.
Lookup choose_family(const std::string& host, bool had_ipv4) noexcept {
    Lookup v4 = find_addresses(host, AF_INET);
    const bool has_none =
        v4.error == EAI_NONAME || v4.error == EAI_NODATA || v4.error == EAI_ADDRFAMILY;
    if (v4.error == 0 ? v4.has_route : had_ipv4 && !has_none) return v4;
    Lookup v6 = find_addresses(host, AF_INET6);
    if (v6.error == 0 && (v6.has_route || v4.error != 0)) return v6;
    return v4;
}

void look_up(HostNames& names, const std::string& host, HostName& name, bool had_ipv4) noexcept {
    Lookup found = choose_family(host, had_ipv4);
    const std::lock_guard lock(names.mutex);
    name.error = found.error;
    name.is_looked_up = false;
    name.ended = boot_now();
    names.lookup_ended.notify_all();
    if (found.error == 0) name.addresses = std::move(found.addresses);
}

// Requires: names.mutex.
const HostName& refresh(HostNames& names, const std::string& host) {
    HostName& name = names.by_name[host];
    const Instant now = boot_now();
    if (name.is_looked_up || (name.ended.ns != 0 && now - name.ended < kLookupPause)) return name;
    try {
        const bool had_ipv4 = !name.addresses.empty() && !name.addresses[0].starts_with('[');
        std::thread(look_up, std::ref(names), host, std::ref(name), had_ipv4).detach();
        name.is_looked_up = true;
        name.began = now;
    } catch (const std::system_error&) {
        name.error = EAI_SYSTEM;
        name.ended = now;
    }
    return name;
}

void await(const std::vector<std::string>& endpoints, bool (*is_worth_waiting)(const HostName&)) {
    HostNames& names = host_names();
    std::unique_lock lock(names.mutex);
    std::vector<const HostName*> awaited;
    for (const std::string& endpoint : endpoints) {
        if (has_host_name(endpoint)) awaited.push_back(&refresh(names, HostPort(endpoint).host));
    }
    for (const HostName* name : awaited) {
        const Nanos patience = is_worth_waiting(*name) ? kLongPatience : kShortPatience;
        names.lookup_ended.wait_for(lock, name->began + patience - boot_now(),
                                    [name] { return !name->is_looked_up; });
    }
}

}  // namespace

Resolved resolve(const std::string& endpoint) {
    if (!has_host_name(endpoint)) return {{endpoint}, "", true};
    const HostPort parts(endpoint);
    HostNames& names = host_names();
    const std::lock_guard lock(names.mutex);
    const HostName& name = refresh(names, parts.host);
    Resolved resolved;
    for (const std::string& address : name.addresses)
        resolved.endpoints.push_back("tcp://" + address + ":" + parts.port);
    if (name.addresses.empty() && name.error != 0) {
        resolved.failure = "no address was found for " + parts.host + " (" +
                           ::gai_strerror(name.error) + "); check the name and the name server";
    }
    return resolved;
}

std::string advise_on_family(const std::string& endpoint) {
    const std::vector<std::string> found = resolve(endpoint).endpoints;
    if (found.empty() || !HostPort(found[0]).is_ipv6()) return "";
    return "; that address is of IPv6, so its node must listen on [::], not on 0.0.0.0";
}

void await_lookups(const std::vector<std::string>& endpoints) {
    await(endpoints, [](const HostName& name) { return name.ended.ns == 0; });
}

void await_slow_lookups(const std::vector<std::string>& endpoints) {
    await(endpoints, [](const HostName& name) { return name.error == 0; });
}

}  // namespace tanist

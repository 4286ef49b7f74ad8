#include <arpa/inet.h>
#include <netdb.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include "replicator/base/text/host_port.h"
#include "replicator/os/clock.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

constexpr Nanos kLookupPause = 500ms;
constexpr Nanos kLongPatience = 6s;  // glibc asks its second name server after 5 s
constexpr Nanos kShortPatience = 250ms;

struct HostName {
    std::vector<in_addr> addresses;
    int error = 0;  // of the last getaddrinfo()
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

void look_up(HostNames& names, const std::string& host, HostName& name) noexcept {
    addrinfo hints{};
    hints.ai_family = AF_INET;
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const int error = ::getaddrinfo(host.c_str(), nullptr, &hints, &found);
    const std::lock_guard lock(names.mutex);
    name.error = error;
    name.is_looked_up = false;
    name.ended = boot_now();
    names.lookup_ended.notify_all();
    if (error != 0) return;
    name.addresses.clear();
    try {
        for (const addrinfo* one = found; one != nullptr; one = one->ai_next)
            name.addresses.push_back(reinterpret_cast<const sockaddr_in*>(one->ai_addr)->sin_addr);
    } catch (const std::bad_alloc&) {
        name.error = EAI_MEMORY;
    }
    ::freeaddrinfo(found);
}

// Requires: names.mutex.
const HostName& refresh(HostNames& names, const std::string& host) {
    HostName& name = names.by_name[host];
    const Instant now = boot_now();
    if (name.is_looked_up || (name.ended.ns != 0 && now - name.ended < kLookupPause)) return name;
    try {
        std::thread(look_up, std::ref(names), host, std::ref(name)).detach();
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
    for (const in_addr& address : name.addresses) {
        char text[INET_ADDRSTRLEN] = {};
        ::inet_ntop(AF_INET, &address, text, sizeof text);
        resolved.endpoints.push_back(std::string("tcp://") + text + ":" + parts.port);
    }
    if (name.addresses.empty() && name.error != 0) {
        resolved.failure =
            "no IPv4 address was found for " + parts.host + " (" + ::gai_strerror(name.error) +
            "); check the name and the name server, or write an IPv6 address in brackets";
    }
    return resolved;
}

void await_lookups(const std::vector<std::string>& endpoints) {
    await(endpoints, [](const HostName& name) { return name.ended.ns == 0; });
}

void await_slow_lookups(const std::vector<std::string>& endpoints) {
    await(endpoints, [](const HostName& name) { return name.error == 0; });
}

}  // namespace tanist

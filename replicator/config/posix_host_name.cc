#include <unistd.h>

#include <array>

#include "replicator/base/text/host_port.h"
#include "replicator/config/host_name.h"

namespace tanist {

std::string host_name() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0 || name[0] == 0) return "HOST";
    return name.data();
}

bool is_wildcard(const std::string& endpoint) {
    const std::string host = endpoint.starts_with("tcp://") ? HostPort(endpoint).host : "";
    return host == "0.0.0.0" || host == "[::]" || host == "*";
}

std::string reachable(const std::string& endpoint) {
    if (!is_wildcard(endpoint)) return endpoint;
    return "tcp://" + host_name() + ":" + HostPort(endpoint).port;
}

}  // namespace tanist

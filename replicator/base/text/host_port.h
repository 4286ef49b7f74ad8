// Splits "HOST:PORT", with or without "tcp://" before it. Pure.
#pragma once

#include <string>
#include <string_view>

namespace tanist {

struct HostPort {
    // Without a colon, all of `address` is the host.
    explicit HostPort(std::string_view address) {
        if (address.starts_with("tcp://")) address.remove_prefix(6);
        const size_t colon = address.rfind(':');
        host = address.substr(0, colon);
        if (colon != address.npos) port = address.substr(colon + 1);
    }
    bool is_ipv6() const { return host.starts_with('[') && host.ends_with(']'); }
    std::string bare_host() const { return is_ipv6() ? host.substr(1, host.size() - 2) : host; }

    std::string host;  // an IPv6 address has its brackets
    std::string port;  // not checked
};

}  // namespace tanist

#include "replicator/authority/address.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr size_t kAddressBytesMax = 1000;

bool is_made_of(const std::string& word, std::string_view signs) {
    return !word.empty() && std::ranges::all_of(word, [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || signs.find(c) != signs.npos;
    });
}

// `known`: each name, and how its value must begin.
Status take_parameters(std::string query, const std::map<std::string, std::string>& known,
                       AuthorityAddress& address) {
    while (!query.empty()) {
        std::string value = take_until(query, '&');
        const std::string name = take_until(value, '=');
        if (!known.contains(name) || value.empty() || !value.starts_with(known.at(name))) {
            std::string forms;
            for (const auto& [key, start] : known)
                forms += " " + key + "=" + start + (key == "tls" ? "" : "...");
            return invalid("the parameter \"" + name + "\" is wrong; write one of" + forms);
        }
        address.parameters[name] = value;
    }
    return ok_status();
}

Status take_s3(const std::string& text, AuthorityAddress& address) {
    address.bucket = TANIST_TRY(parse_location(text));
    address.name = address.bucket.path;
    if (address.name.empty()) return invalid("it names no object; write s3://BUCKET/KEY");
    return ok_status();
}

Status take_lease(std::string path, const std::string& query, AuthorityAddress& address) {
    address.kind = AuthorityAddress::Kind::kubernetes;
    const bool has_space = path.find('/') != std::string::npos;
    if (has_space) address.space = take_until(path, '/');
    address.name = path;
    if (!is_made_of(path, "-.") || (has_space && !is_made_of(address.space, "-"))) {
        return invalid(
            "it names no Lease; write kubernetes://NAME or kubernetes://NAMESPACE/NAME, in lower "
            "case");
    }
    return take_parameters(query, {{"server", "https://"}, {"account", "/"}}, address);
}

Status take_etcd(std::string path, const std::string& query, AuthorityAddress& address) {
    address.kind = AuthorityAddress::Kind::etcd;
    TANIST_TRY(take_parameters(query,
                               {{"ca", "/"},
                                {"cert", "/"},
                                {"key", "/"},
                                {"user", ""},
                                {"password_file", "/"},
                                {"tls", "off"}},
                               address));
    const auto has = [&](const char* name) { return address.parameters.contains(name); };
    if (has("user") != has("password_file") || has("cert") != has("key")) {
        return invalid("a parameter is missing; user goes with password_file, and cert with key");
    }
    if (has("tls") && (has("ca") || has("cert"))) {
        return invalid("tls=off would ignore the certificates; remove it or them");
    }
    std::string hosts = take_until(path, '/');
    address.name = "/" + path;
    do {
        const std::string host = take_until(hosts, ',');
        if (path.empty() || !is_made_of(host, "-._:[]") || host.find(':') == std::string::npos) {
            return invalid("a server or the key is wrong; write etcd://host:PORT,host:PORT/KEY");
        }
        address.servers.push_back((has("tls") ? "http://" : "https://") + host);
    } while (!hosts.empty());
    return ok_status();
}

}  // namespace

std::string AuthorityAddress::parameter(const std::string& key,
                                        const std::string& otherwise) const {
    const auto found = parameters.find(key);
    return found == parameters.end() ? otherwise : found->second;
}

Result<AuthorityAddress> parse_authority_address(const std::string& text) {
    if (text.size() > kAddressBytesMax) return invalid("an address has at most 1000 bytes");
    AuthorityAddress address;
    std::string query = text;
    address.place = take_until(query, '?');
    const auto path = [&] { return address.place.substr(address.place.find("://") + 3); };
    if (text.starts_with("s3://")) {
        TANIST_TRY(take_s3(text, address));
    } else if (text.starts_with("kubernetes://")) {
        TANIST_TRY(take_lease(path(), query, address));
    } else if (text.starts_with("etcd://")) {
        TANIST_TRY(take_etcd(path(), query, address));
    } else {
        return invalid("it is of no known kind; begin with s3://, kubernetes:// or etcd://");
    }
    return address;
}

}  // namespace tanist

// The value of the setting `authority`. Pure. It names files with secrets, and never holds one.
//
//   s3://BUCKET/KEY?endpoint=URL&region=NAME
//   kubernetes://[NAMESPACE/]LEASE?server=URL&account=DIR
//   etcd://HOST:PORT,HOST:PORT/KEY?ca=FILE&cert=FILE&key=FILE&user=NAME&password_file=FILE&tls=off
#pragma once

#include <map>
#include <string>
#include <vector>

#include "replicator/config/location.h"

namespace tanist {

struct AuthorityAddress {
    enum class Kind { s3, kubernetes, etcd };
    Kind kind = Kind::s3;
    // The address without parameters. It must be the same on all nodes; the parameters need not.
    std::string place;
    std::string name;                               // of the object, Lease or key
    Location bucket;                                // s3
    std::string space;                              // kubernetes; "": the pod's namespace
    std::vector<std::string> servers;               // etcd: URLs
    std::map<std::string, std::string> parameters;  // kubernetes, etcd

    std::string parameter(const std::string& key, const std::string& otherwise = "") const;
};

Result<AuthorityAddress> parse_authority_address(const std::string& text);

}  // namespace tanist

// This folder connects a voter to its authority: an S3 bucket, a Kubernetes Lease, or etcd. It may
// use config, store and failover/core, and holds no rule of the elections.
//
// A Register is all that an authority must offer: one text that changes by compare-and-swap. No
// call is repeated. After an error a change may have happened, or may still happen. One thread uses
// a Register.
#pragma once

#include <memory>
#include <optional>

#include "replicator/authority/address.h"
#include "replicator/store/http_client.h"

namespace tanist {

class Register {
  public:
    struct Content {
        std::string text;
        // Derived from the text, because a restored server reuses its revision numbers.
        std::string version;
    };

    virtual ~Register() = default;
    virtual Result<std::optional<Content>> read() = 0;  // nothing: absent
    // Writes if the register has the version `expected`; "": if it is absent. Returns the new
    // version, or nothing if the condition is false.
    virtual Result<std::optional<std::string>> swap(const std::string& expected,
                                                    const std::string& text) = 0;
    virtual Status remove() = 0;
};

constexpr size_t kRegisterReplyBytesMax = 256u << 10;

// These do no I/O. `http` must outlive the register.
std::unique_ptr<Register> open_register(const AuthorityAddress& address, HttpClient& http);
std::unique_ptr<Register> open_etcd_register(const AuthorityAddress& address, HttpClient& http);
std::unique_ptr<Register> open_lease_register(const AuthorityAddress& address, HttpClient& http);

}  // namespace tanist

#include "replicator/authority/register.h"

#include "replicator/store/s3_store.h"

namespace tanist {
namespace {

// One object. Source: Amazon S3 User Guide, "How to prevent object overwrites with conditional
// writes".
class S3Register final : public Register {
  public:
    S3Register(const AuthorityAddress& address, HttpClient& http)
        : bucket_(address.bucket), target_(s3_target(address.name)), http_(http) {}

    Result<std::optional<Content>> read() override {
        ClientReply reply = TANIST_TRY(send("GET", {}, ""));
        if (reply.status == 200) {
            return std::optional(Content{{reply.body.begin(), reply.body.end()}, reply.etag});
        }
        if (s3_error(reply).code == Errc::not_found) return std::optional<Content>();
        return s3_error(reply);
    }

    // 409: another conditional write was under way.
    Result<std::optional<std::string>> swap(const std::string& expected,
                                            const std::string& text) override {
        ClientReply reply = TANIST_TRY(
            send("PUT", {expected.empty() ? "if-none-match: *" : "if-match: " + expected}, text));
        if (reply.status == 200) return std::optional(reply.etag);
        const Error error = s3_error(reply);
        if (reply.status != 412 && reply.status != 409 && error.code != Errc::not_found) {
            return error;
        }
        return std::optional<std::string>();
    }

    Status remove() override {
        const ClientReply reply = TANIST_TRY(send("DELETE", {}, ""));
        return reply.status / 100 == 2 ? ok_status() : s3_error(reply);
    }

  private:
    Result<ClientReply> send(const char* method, std::vector<std::string> headers,
                             const std::string& body) {
        return send_to_s3(
            http_, bucket_,
            {method, target_, std::move(headers), view_of(body), kRegisterReplyBytesMax});
    }

    const Location bucket_;
    const std::string target_;
    HttpClient& http_;
};

}  // namespace

std::unique_ptr<Register> open_register(const AuthorityAddress& address, HttpClient& http) {
    using Kind = AuthorityAddress::Kind;
    if (address.kind == Kind::etcd) return open_etcd_register(address, http);
    if (address.kind == Kind::kubernetes) return open_lease_register(address, http);
    return std::make_unique<S3Register>(address, http);
}

}  // namespace tanist

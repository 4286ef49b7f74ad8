// The two authorities that speak JSON. Both compare the text itself, so it is its own version.
// Credentials are read at each use, because they may be replaced while a daemon runs.
#include "replicator/authority/register.h"
#include "replicator/base/text/json_text.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/trust.h"
#include "replicator/os/owner.h"
#include "replicator/store/encodings.h"

namespace tanist {
namespace {

using Swapped = std::optional<std::string>;
constexpr uint64_t kCredentialBytesMax = 1u << 20;
constexpr Nanos kLoginPatience = std::chrono::seconds(3);  // etcd hashes a password slowly
constexpr size_t kSaidBytesMax = 300;

struct JsonReply {
    long status = 0;
    Json body;

    // Null if the reply has another shape.
    Json at(const std::string& pointer) const {
        const Json::json_pointer path(pointer);
        return body.contains(path) ? body[path] : Json();
    }
    std::string text(const std::string& pointer) const {
        const Json value = at(pointer);
        return value.is_string() ? value.get<std::string>() : "";
    }
    Error error() const {
        const std::string said = printable(text("/message").substr(0, kSaidBytesMax));
        const bool passing = status >= 500 || status == 408 || status == 429;
        return {passing ? Errc::unreachable : Errc::invalid,
                "the server answers " + std::to_string(status) + " (" + said + ")" +
                    (passing ? "" : "; check the address, the credentials and their rights")};
    }
};

Result<JsonReply> send_json(HttpClient& http, ClientRequest request, const TlsFiles& tls,
                            const Json& body) {
    const std::string sent = json_line(body);
    if (!body.is_null()) request.body = view_of(sent);
    const ClientReply reply = TANIST_TRY(http.send(request, tls, nullptr));
    const std::string got(reply.body.begin(), reply.body.end());
    Json parsed = parse_json(got);
    if (!parsed.is_object()) parsed = {{"message", got.substr(0, got.find('\n'))}};
    return JsonReply{reply.status, std::move(parsed)};
}

std::string first_line(std::string text) { return text.substr(0, text.find_first_of("\r\n")); }
std::string first_line(const Bytes& bytes) {
    return first_line(std::string(bytes.begin(), bytes.end()));
}

// One key. Source: etcd's "Why gRPC gateway", and its API reference for 3.4.
class EtcdRegister final : public Register {
  public:
    EtcdRegister(const AuthorityAddress& address, HttpClient& http)
        : address_(address), key_(to_base64(address.name)), http_(http) {}

    Result<std::optional<Content>> read() override {
        const JsonReply reply = TANIST_TRY(call("kv/range", {{"key", key_}}));
        if (reply.at("/kvs/0").is_null()) return std::optional<Content>();
        const std::string text = from_base64(reply.text("/kvs/0/value"));
        return std::optional(Content{text, text});
    }

    Result<Swapped> swap(const std::string& expected, const std::string& text) override {
        Json txn;
        txn["compare"][0] =
            expected.empty()
                ? Json{{"key", key_}, {"target", "CREATE"}, {"create_revision", "0"}}
                : Json{{"key", key_}, {"target", "VALUE"}, {"value", to_base64(expected)}};
        txn["success"][0]["request_put"] = {{"key", key_}, {"value", to_base64(text)}};
        const JsonReply reply = TANIST_TRY(call("kv/txn", txn));
        return reply.at("/succeeded") == true ? Swapped(text) : Swapped();
    }

    Status remove() override {
        TANIST_TRY(call("kv/deleterange", {{"key", key_}}));
        return ok_status();
    }

  private:
    // A token expires, and a server restart invalidates it. A request with an invalid token has no
    // effect, so it can be repeated.
    Result<JsonReply> call(const char* method, const Json& body) {
        const std::string user = address_.parameter("user");
        if (user.empty() || !token_.empty()) {
            Result<JsonReply> reply = post(method, body);
            if (reply || user.empty() || reply.error().code != Errc::invalid) return reply;
        }
        token_.clear();
        const Bytes password =
            TANIST_TRY(read_secret_file(address_.parameter("password_file"), kCredentialBytesMax));
        const JsonReply login =
            TANIST_TRY(post("auth/authenticate",
                            {{"name", user}, {"password", first_line(password)}}, kLoginPatience));
        token_ = first_line(login.text("/token"));
        return post(method, body);
    }

    // With the `hasleader` header, a server without a leader refuses at once. After any error the
    // next request goes to another server, because one of them may be set up wrongly.
    Result<JsonReply> post(const char* method, const Json& body, Nanos more_patience = {}) {
        ClientRequest request{"POST",
                              address_.servers[server_] + "/v3/" + method,
                              {"grpc-metadata-hasleader: true"},
                              {},
                              kRegisterReplyBytesMax,
                              more_patience};
        if (!token_.empty()) request.headers.push_back("authorization: " + token_);
        const TlsFiles tls{address_.parameter("ca"), address_.parameter("cert"),
                           address_.parameter("key")};
        Result<JsonReply> reply = send_json(http_, std::move(request), tls, body);
        if (reply && reply->status == 200 && reply->at("/header").is_object()) return reply;
        Error error = reply ? reply->error() : reply.error();
        if (reply && address_.servers.size() > 1)
            error = std::move(error).in(address_.servers[server_]);
        server_ = (server_ + 1) % address_.servers.size();
        // A restored etcd does not refuse a token from after its backup. It lets the request wait.
        if (server_ == 0) token_.clear();
        return error;
    }

    const AuthorityAddress address_;
    const std::string key_;
    HttpClient& http_;
    size_t server_ = 0;
    std::string token_;
};

// The holderIdentity of one Lease. A JSON Patch (RFC 6902) tests and replaces it in one step.
// Source: "Kubernetes API Concepts", and the reference of coordination.k8s.io/v1.
class LeaseRegister final : public Register {
  public:
    LeaseRegister(const AuthorityAddress& address, HttpClient& http)
        : address_(address), http_(http) {}

    Result<std::optional<Content>> read() override {
        const JsonReply reply = TANIST_TRY(call("GET", "/" + address_.name, {}));
        if (is_absent(reply)) return std::optional<Content>();
        if (reply.text("/kind") != "Lease") return reply.error();
        return std::optional(Content{reply.text(kHolder), reply.text(kHolder)});
    }

    // 409: the Lease exists already. 422: the patch's test failed.
    Result<Swapped> swap(const std::string& expected, const std::string& text) override {
        const JsonReply reply = TANIST_TRY(
            expected.empty() ? call("POST", "",
                                    {{"apiVersion", "coordination.k8s.io/v1"},
                                     {"kind", "Lease"},
                                     {"metadata", {{"name", address_.name}}},
                                     {"spec", {{"holderIdentity", text}}}})
                             : call("PATCH", "/" + address_.name,
                                    {{{"op", "test"}, {"path", kHolder}, {"value", expected}},
                                     {{"op", "replace"}, {"path", kHolder}, {"value", text}}}));
        if (reply.status / 100 == 2 && reply.text(kHolder) == text) return Swapped(text);
        if (reply.status == (expected.empty() ? 409 : 422) || is_absent(reply)) return Swapped();
        return reply.error();
    }

    Status remove() override {
        const JsonReply reply = TANIST_TRY(call("DELETE", "/" + address_.name, {}));
        return reply.status == 200 || is_absent(reply) ? ok_status() : reply.error();
    }

  private:
    static constexpr const char* kHolder = "/spec/holderIdentity";

    // Any other 404 means a wrong namespace or server.
    static bool is_absent(const JsonReply& reply) {
        return reply.status == 404 && reply.text("/details/kind") == "leases";
    }

    static std::string server_of_pod() {
        const std::string host =
            from_environment("KUBERNETES_SERVICE_HOST").value_or("kubernetes.default.svc");
        return "https://" + (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" +
               from_environment("KUBERNETES_SERVICE_PORT").value_or("443");
    }

    // The kubelet lets the whole pod read the token, so read_secret_file() would refuse it.
    Result<JsonReply> call(const char* method, const std::string& target, const Json& body) {
        const std::string account =
            address_.parameter("account", "/var/run/secrets/kubernetes.io/serviceaccount");
        const Bytes token = TANIST_TRY(read_trusted_file(account + "/token", kCredentialBytesMax));
        std::string space = address_.space;
        if (space.empty()) {
            const Bytes own =
                TANIST_TRY(read_trusted_file(account + "/namespace", kCredentialBytesMax));
            space = first_line(own);
        }
        const std::string url = address_.parameter("server", server_of_pod()) +
                                "/apis/coordination.k8s.io/v1/namespaces/" + space + "/leases" +
                                target;
        const std::vector<std::string> headers = {"authorization: Bearer " + first_line(token),
                                                  body.is_array()
                                                      ? "content-type: application/json-patch+json"
                                                      : "content-type: application/json"};
        return send_json(http_, {method, url, headers, {}, kRegisterReplyBytesMax},
                         {account + "/ca.crt", "", ""}, body);
    }

    const AuthorityAddress address_;
    HttpClient& http_;
};

}  // namespace

std::unique_ptr<Register> open_etcd_register(const AuthorityAddress& address, HttpClient& http) {
    return std::make_unique<EtcdRegister>(address, http);
}

std::unique_ptr<Register> open_lease_register(const AuthorityAddress& address, HttpClient& http) {
    return std::make_unique<LeaseRegister>(address, http);
}

}  // namespace tanist

// The subset of HTTP/1.1 (RFC 9112) for probes and scrapers: one request without a body per
// connection. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "replicator/http/answers.h"

namespace tanist {

// Maximum size of request line and headers; longer requests get 431.
constexpr size_t kRequestBytesMax = 8u << 10;

struct HttpRequest {
    std::string method;
    std::string path;
    std::optional<std::string> lag;       // query parameter
    std::optional<std::string> host;      // header, in lower case and without the port
    std::optional<std::string> database;  // query parameter
};

// True if `received` has the end of the headers.
bool is_whole_request(std::string_view received);
// Nothing: there is no valid request line.
std::optional<HttpRequest> parse_request(std::string_view received);
// True if the request names the server by a name that DNS resolves. A web site can point its own
// name at 127.0.0.1 (DNS rebinding), and a browser then lets it read the answers.
bool names_foreign_host(const HttpRequest& request);
// `head_only`: leave out the body.
std::string response_text(const HttpAnswer& answer, bool head_only);

}  // namespace tanist

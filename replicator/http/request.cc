#include "replicator/http/request.h"

#include <cctype>
#include <charconv>
#include <map>

namespace tanist {
namespace {

const char* reason_of(int code) {
    static const std::map<int, const char*> kReasons = {
        {200, "OK"},        {400, "Bad Request"},        {403, "Forbidden"},
        {404, "Not Found"}, {405, "Method Not Allowed"}, {431, "Request Header Fields Too Large"}};
    return kReasons.contains(code) ? kReasons.at(code) : "Service Unavailable";
}

std::string decode_percent(std::string_view text) {
    std::string out;
    for (size_t i = 0; i < text.size(); ++i) {
        unsigned byte = 0;
        const char* at = text.data() + i;
        if (text[i] == '%' && i + 2 < text.size() &&
            std::from_chars(at + 1, at + 3, byte, 16).ptr == at + 3) {
            out.push_back(static_cast<char>(byte));
            i += 2;
        } else {
            out.push_back(text[i] == '+' ? ' ' : text[i]);
        }
    }
    return out;
}

std::optional<std::string> parameter(std::string_view query, std::string_view name) {
    while (!query.empty()) {
        const size_t end = std::min(query.find('&'), query.size());
        const std::string_view pair = query.substr(0, end);
        const size_t equals = pair.find('=');
        if (pair.substr(0, equals) == name) {
            return equals == pair.npos ? "" : decode_percent(pair.substr(equals + 1));
        }
        query.remove_prefix(std::min(end + 1, query.size()));
    }
    return std::nullopt;
}

std::optional<std::string> host_of(std::string_view received) {
    constexpr std::string_view kField = "\nhost:";
    std::string head(received);
    for (char& c : head) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    const size_t field = head.find(kField);
    if (field == head.npos) return std::nullopt;
    head.erase(0, head.find_first_not_of(" \t", field + kField.size()));
    const size_t address_end = head.starts_with('[') ? head.find_first_of("]\r\n") : 0;
    return head.substr(0, head.find_first_of(": \t\r\n", address_end));
}

}  // namespace

bool is_whole_request(std::string_view received) {
    return received.find("\r\n\r\n") != received.npos || received.find("\n\n") != received.npos;
}

std::optional<HttpRequest> parse_request(std::string_view received) {
    const std::string_view line = received.substr(0, received.find_first_of("\r\n"));
    const size_t first = line.find(' ');
    const size_t second = line.find(' ', first + 1);
    if (first == line.npos || second == line.npos) return std::nullopt;
    if (!line.substr(second + 1).starts_with("HTTP/1.")) return std::nullopt;
    const std::string_view target = line.substr(first + 1, second - first - 1);
    const size_t query = std::min(target.find('?'), target.size());
    HttpRequest request;
    request.method = line.substr(0, first);
    request.path = decode_percent(target.substr(0, query));
    const std::string_view parameters = target.substr(std::min(query + 1, target.size()));
    request.lag = parameter(parameters, "lag");
    request.database = parameter(parameters, "database");
    request.host = host_of(received);
    return request;
}

bool names_foreign_host(const HttpRequest& request) {
    if (!request.host) return false;  // a probe: every browser sends the header
    const std::string& host = *request.host;
    const bool is_address =
        host.starts_with('[') || host.find_first_not_of("0123456789.") == host.npos;
    return !is_address && host != "localhost";
}

std::string response_text(const HttpAnswer& answer, bool head_only) {
    std::string text = "HTTP/1.1 " + std::to_string(answer.code) + " " + reason_of(answer.code) +
                       "\r\nContent-Type: " + answer.type +
                       "\r\nContent-Length: " + std::to_string(answer.body.size()) +
                       "\r\nX-Content-Type-Options: nosniff"
                       "\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n";
    if (!head_only) text += answer.body;
    return text;
}

}  // namespace tanist

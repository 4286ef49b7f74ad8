#include "replicator/config/location.h"

#include <algorithm>

namespace tanist {
namespace {

constexpr std::string_view kS3Scheme = "s3://";

std::string without_end_slashes(std::string text) {
    while (text.size() > 1 && text.back() == '/') text.pop_back();
    return text;
}

bool is_s3_name(const std::string& name) {
    return !name.empty() && std::ranges::all_of(name, [](unsigned char c) {
        return std::isalnum(c) != 0 || c == '-' || c == '.' || c == '_';
    });
}

Status set_parameter(Location& location, const std::string& name, const std::string& value) {
    if (name == "endpoint" && !value.empty()) {
        const bool has_scheme = value.starts_with("http://") || value.starts_with("https://");
        location.endpoint = without_end_slashes(has_scheme ? value : "https://" + value);
    } else if (name == "region" && is_s3_name(value)) {
        location.region = value;
    } else {
        return invalid("the parameter \"" + name +
                       "\" is wrong; write endpoint=URL or region=NAME");
    }
    return ok_status();
}

}  // namespace

std::string take_until(std::string& text, char separator) {
    std::string front = text.substr(0, text.find(separator));
    text.erase(0, front.size() + 1);
    return front;
}

Location Location::child(const std::string& name) const {
    Location below = *this;
    below.path += (path.empty() ? "" : "/") + name;
    return below;
}

Result<Location> parse_location(const std::string& text) {
    Location location;
    if (!text.empty() && text.find(":/") == std::string::npos) {
        location.path = without_end_slashes(text);
        return location;
    }
    if (text.find('@') != std::string::npos) {
        return invalid(
            "an address takes no password; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    }
    std::string parameters = text.starts_with(kS3Scheme) ? text.substr(kS3Scheme.size()) : "";
    std::string prefix = take_until(parameters, '?');
    location.bucket = take_until(prefix, '/');
    if (!is_s3_name(location.bucket)) {
        return invalid("\"" + text + "\" is neither a directory nor s3://BUCKET/PREFIX");
    }
    while (!prefix.empty()) {
        const std::string name = take_until(prefix, '/');
        if (name == "." || name == "..") return invalid("a prefix in a bucket has no " + name);
        if (!name.empty()) location = location.child(name);
    }
    while (!parameters.empty()) {
        std::string value = take_until(parameters, '&');
        const std::string name = take_until(value, '=');
        TANIST_TRY(set_parameter(location, name, value));
    }
    return location;
}

std::string to_string(const Location& location) {
    if (location.bucket.empty()) return location.path;
    std::string parameters;
    if (!location.endpoint.empty()) parameters += "&endpoint=" + location.endpoint;
    if (!location.region.empty()) parameters += "&region=" + location.region;
    if (!parameters.empty()) parameters[0] = '?';
    return std::string(kS3Scheme) + location.bucket + "/" + location.path + parameters;
}

}  // namespace tanist

// JSON that may come from another version or from a stranger. Pure.
#pragma once

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>

namespace tanist {

using Json = nlohmann::ordered_json;

// Tanist's own messages have at most five levels.
constexpr int kJsonDepthMax = 32;

// Whether arrays and objects nest deeper than `depth_max`. The text need not be valid JSON.
bool nests_deeper(std::string_view text, int depth_max);

// Returns a discarded value if the text is not JSON or nests too deeply. nlohmann copies and writes
// values by recursion, so a deeply nested value would overflow the stack.
inline Json parse_json(std::string_view text) {
    if (nests_deeper(text, kJsonDepthMax)) return Json(Json::value_t::discarded);
    return Json::parse(text, nullptr, false);
}

// One line. A path may have bytes that are not UTF-8; they are replaced.
inline std::string json_line(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

// A field that is absent or of another type reads as null, "", zero, false or nothing.
inline const Json& at(const Json& json, const char* name) {
    static const Json kNull;
    const auto found = json.find(name);
    return found == json.end() ? kNull : *found;
}
// Line breaks become spaces, so that a value cannot forge a line of the output.
inline std::string text(const Json& json, const char* name) {
    std::string value = at(json, name).is_string() ? at(json, name).get<std::string>() : "";
    std::ranges::replace(value, '\n', ' ');
    return value;
}
inline uint64_t number(const Json& json, const char* name) {
    return at(json, name).is_number_unsigned() ? at(json, name).get<uint64_t>() : 0;
}
inline bool flag(const Json& json, const char* name) { return at(json, name) == true; }
inline std::optional<double> real(const Json& json, const char* name) {
    return at(json, name).is_number() ? std::optional(at(json, name).get<double>()) : std::nullopt;
}

}  // namespace tanist

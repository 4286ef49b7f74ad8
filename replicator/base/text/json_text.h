// Parses JSON from outside this process. nlohmann copies and writes values by recursion, so a
// deeply nested value would overflow the stack. Such text is refused before it is parsed.
#pragma once

#include <nlohmann/json.hpp>
#include <string_view>

namespace tanist {

// Tanist's own messages have at most five levels.
constexpr int kJsonDepthMax = 32;

// Whether arrays and objects nest deeper than `depth_max`. The text need not be valid JSON.
bool nests_deeper(std::string_view text, int depth_max);

// Returns a discarded value if the text is not JSON or nests too deeply.
template <class Json>
Json parse_outside_json(std::string_view text) {
    if (nests_deeper(text, kJsonDepthMax)) return Json(Json::value_t::discarded);
    return Json::parse(text, nullptr, false);
}

}  // namespace tanist

#include "replicator/base/text/json_text.h"

#include <doctest/doctest.h>

#include <string>

using namespace tanist;

TEST_CASE("json: what nests too deeply is refused before it is parsed") {
    const std::string deep = std::string(200'000, '[') + std::string(200'000, ']');
    CHECK(parse_json(R"({"log":)" + deep + "}").is_discarded());
    CHECK(parse_json(R"({"a":[{"b":[1]}]})").is_object());
}

TEST_CASE("json: brackets within a text nest nothing") {
    const std::string brackets(1000, '[');
    CHECK(parse_json("[\"\\\"" + brackets + "\"]").is_array());
}

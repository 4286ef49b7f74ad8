// The way on that `tanist status` names.
#pragma once

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "tests/support/eventually.h"

namespace tanist::testing {

// The arguments of the command that the status of `db` names, once they contain `part`.
template <class Group>
std::string advice(const Group& group, const std::string& db, const std::string& part) {
    std::string command;
    const bool named = eventually([&] {
        const auto way = nlohmann::json::parse(group.run("status --json " + db).text)["way_on"];
        command = way.is_object() ? way.value("command", "") : "";
        return command.find(part) != std::string::npos;
    });
    REQUIRE_MESSAGE(named, group.run("status " + db).text);
    return command.substr(std::string("tanist ").size());
}

}  // namespace tanist::testing

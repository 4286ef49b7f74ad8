#include "replicator/members/short_name.h"

#include <doctest/doctest.h>

namespace tanist {

TEST_CASE("short name: the port, the domain and the directory may be left out") {
    const std::vector<std::string> names = {"db2.example.org:7400", "10.0.0.2:7400", "/run/b.sock"};
    CHECK(*expand_short_name(names, "db2") == names[0]);
    CHECK(*expand_short_name(names, "db2.example.org") == names[0]);
    CHECK(*expand_short_name(names, "10.0.0.2") == names[1]);
    CHECK(*expand_short_name(names, "b") == names[2]);
}

TEST_CASE("short name: a mere beginning stands for nothing") {
    for (const char* typed : {"db1", "10", ""}) {
        CHECK(*expand_short_name({"db10:7400", "10.0.0.2:7400", ".x"}, typed) == typed);
    }
}

TEST_CASE("short name: one that fits two members is refused, unless it is a whole name") {
    CHECK_FALSE(expand_short_name({"b:7400", "b:7401"}, "b"));
    CHECK(*expand_short_name({"b:7400", "b:7401", "b"}, "b") == "b");
}

}  // namespace tanist

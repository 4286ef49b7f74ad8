#include "replicator/base/text/shorten.h"

#include <doctest/doctest.h>

using tanist::shorten;

TEST_CASE("shorten: paths lose their directories before a sentence loses its remedy") {
    const std::string whole = "/var/lib/a/x.db is old; remove '/var/lib/a/x.db-tanist/'";
    CHECK(shorten(whole, whole.size()) == whole);
    CHECK(shorten(whole, 55) == ".../a/x.db is old; remove '/var/lib/a/x.db-tanist/'");
    CHECK(shorten(whole, 50) == ".../a/x.db is old; remove '.../a/x.db-tanist/'");
}

TEST_CASE("shorten: no limit leaves the start of a name") {
    const std::string whole = "/ // /a /a/ remove /var/lib/a/x.db-tanist";
    for (size_t bytes = 4; bytes <= whole.size(); ++bytes) {
        const std::string shown = shorten(whole, bytes);
        CHECK(shown.size() <= bytes);
        CHECK((shown.ends_with("/x.db-tanist") || shown.find("x.") == std::string::npos));
    }
}

TEST_CASE("shorten: a remedy never ends at a space within its path") {
    CHECK(shorten("it is old; remove '/srv/app data/x.db-tanist'", 40) == "it is old; ...");
}

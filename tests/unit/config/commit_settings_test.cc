#include "replicator/config/commit_settings.h"

#include <doctest/doctest.h>

#include "replicator/os/file.h"
#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

struct Database {
    Database() { REQUIRE(make_directory(layout.directory).ok()); }
    TempDir dir;
    Layout layout{dir.path("app.db")};
};

Settings told(const std::string& name, const std::string& value) {
    Settings settings;
    REQUIRE(apply_setting(settings, name, value).ok());
    return settings;
}

}  // namespace

TEST_CASE("commit settings: what a service was told is read by those who start without it") {
    const Database db;
    for (const auto& [name, value] : {std::pair{"ack", "durable:2"},
                                      {"commit_mode", "pipelined"},
                                      {"ack_timeout", "250ms"},
                                      {"on_timeout", "wait"},
                                      {"max_lag", "7 commits"}}) {
        REQUIRE(keep_rule(db.layout, told(name, value)).ok());
        const auto read = read_settings_with_rule(db.layout);
        REQUIRE(read.ok());
        CHECK(setting_text(*read, name) == value);
    }
}

TEST_CASE("commit settings: a service that says what tanist.toml says leaves nothing behind") {
    const Database db;
    REQUIRE(keep_rule(db.layout, told("ack", "durable:1")).ok());
    REQUIRE(keep_rule(db.layout, Settings{}).ok());
    CHECK(!path_exists(db.layout.rule()));
}

TEST_CASE("rule: a service that has read an older tanist.toml does not store that as its own") {
    Database db;
    const Settings at_start = read_settings(db.layout.settings()).value();
    REQUIRE(replace_file(db.layout.settings(), view_of("ack = 'durable:1'")).ok());
    REQUIRE(keep_rule(db.layout, at_start).ok());
    CHECK(read_settings_with_rule(db.layout)->commit.rule.waits());
}

// Who votes, as it is founded, stored and sent.
#include "replicator/election/voter_list.h"

#include <doctest/doctest.h>

#include <sys/resource.h>
#include <csignal>
#include "failover/core/list_change.h"
#include "failover/core/values/epoch_parts.h"
#include "replicator/election/promise_file.h"
#include "tests/support/temp_dir.h"

using namespace tanist;
using failover::Config;

namespace {

NodeKey key(uint8_t first) {
    NodeKey made;
    made.bytes[0] = first;
    return made;
}

Member voter(uint8_t first, bool witness = false) {
    const std::string name(1, static_cast<char>('a' + first));
    return {.name = name,
            .endpoint = "ipc:///run/" + name + ".sock",
            .key = key(first),
            .plain = true,
            .witness = witness};
}

Result<Config> found(const Settings& settings, std::vector<Member> voters) {
    MemberList list;
    list.nodes = std::move(voters);
    return found_voters(list, {}, Epoch(0), settings);
}

Settings waits_for(const std::string& ack) {
    Settings settings;
    REQUIRE(apply_setting(settings, "ack", ack).ok());
    return settings;
}

}  // namespace

TEST_CASE("voter list: a voter that has a new key is the same in everything else") {
    const Config before =
        found(waits_for("durable:1"), {voter(3), voter(1), voter(2, true)}).value();
    for (const failover::Member& old : before.members) {
        failover::Member fresh = old;
        fresh.node.bytes[0] ^= 0xff;  // sorted elsewhere
        const Config after = with_voter(before, old.node, fresh);
        CHECK(failover::why_invalid(after).empty());
        CHECK_FALSE(after.votes(old.node));
        CHECK(with_voter(after, fresh.node, old) == before);
    }
}

TEST_CASE("voter list: a voter is found by its key, and a removed one keeps its last address") {
    MemberList list;
    list.nodes = {voter(1), voter(2), voter(3)};
    const VoterList old = voters_of(found(waits_for("durable:1"), list.nodes).value(), list);
    list.nodes = {{.name = "moved", .endpoint = "ipc:///new", .key = key(9), .old_key = key(1)}};
    CHECK(voters_of(old.config, list, old).find(key(1))->endpoint == "ipc:///new");
    CHECK(*voters_of(old.config, list, old).find(key(2)) == *old.find(key(2)));
    CHECK(voters_of(old.config, list).find(key(2))->endpoint == "");
}

TEST_CASE("voter list: the confirmations that elections count on are those of `ack`") {
    const std::vector<Member> three = {voter(1), voter(2), voter(3)};
    CHECK(found(waits_for("durable:2"), three)->sync_k == 2);
    CHECK(found(waits_for("durable:majority"), three)->sync_k == 1);
    CHECK(found(waits_for("async"), three)->sync_k == 0);
    CHECK_FALSE(found(waits_for("received:1"), three).ok());
    // A witness confirms nothing.
    CHECK_FALSE(found(waits_for("durable:2"), {voter(1), voter(2), voter(3, true)}).ok());
}

TEST_CASE("voter list: only an asynchronous group may lose commits in an election") {
    const std::vector<Member> three = {voter(1), voter(2), voter(3)};
    CHECK(found(waits_for("async"), three)->lag_max_on_failover == kLagOnFailover);
    CHECK(found(waits_for("durable:1"), three)->lag_max_on_failover == 0);
    Settings off = waits_for("async");
    REQUIRE(apply_setting(off, "max_lag_on_failover", "off").ok());
    CHECK(found(off, three)->lag_max_on_failover == 0);
}

TEST_CASE("voter list: a primary that was told of no rule takes the one of its group") {
    const Config list = found(waits_for("durable:1"), {voter(1), voter(2), voter(3)}).value();
    CHECK(to_string(commit_policy_of(list, {}).rule) == "durable:1");
    CHECK(to_string(commit_policy_of(list, waits_for("durable:2").commit).rule) == "durable:2");
    CHECK(to_string(commit_policy_of(list, waits_for("received:1").commit).rule) == "durable:1");
}

// With less than it was founded with, the group elects nobody by itself.
TEST_CASE("voter list: k that a force lowered rises to the primary's ack, as the members allow") {
    const AckRule two = waits_for("durable:2").commit.rule;
    Config list = found(waits_for("durable:2"), {voter(1), voter(2), voter(3)}).value();
    list.sync_k = 0;
    CHECK_FALSE(with_k_again(list, two).has_value());  // nobody forced that
    list.id.epoch = *failover::forced_epoch(Epoch(7), 5);
    CHECK(with_k_again(list, two)->sync_k == 2);
    CHECK_FALSE(with_k_again(list, waits_for("async").commit.rule).has_value());
    list.members.back().witness = true;
    const auto raised = with_k_again(list, two);
    CHECK(raised->sync_k == 1);
    CHECK_FALSE(with_k_again(*raised, two).has_value());
}

TEST_CASE("voter list: a manual election meets every confirmed commit, and is a majority") {
    const auto needed = [](uint8_t nodes, const char* ack, bool primary_listens = true) {
        MemberList list;
        list.author = key(nodes);
        for (uint8_t i = 1; i <= nodes; ++i)
            list.nodes.push_back({.endpoint = i < nodes || primary_listens ? "ipc://x" : "",
                                  .key = key(i),
                                  .plain = true});
        const failover::Config config = manual_voters(list, {}, key(1), waits_for(ack)).config;
        return config.members.size() - config.sync_k;
    };
    CHECK(needed(1, "async") == 1);
    CHECK(needed(2, "durable:1") == 2);
    CHECK(needed(3, "durable:2") == 2);
    CHECK(needed(5, "async") == 4);
    CHECK(needed(5, "durable:majority") == 4);  // the primary may have lowered its rule
    CHECK(needed(2, "durable:1", false) == 1);
    CHECK(needed(4, "durable:1", false) == 3);
}

TEST_CASE("promise: an older one does not outlive a failed write") {
    TempDir dir;
    auto file = PromiseFile::open(dir.path("promise"));
    REQUIRE(file->write({}).ok());
    const rlimit none{0, RLIM_INFINITY}, any{RLIM_INFINITY, RLIM_INFINITY};
    std::signal(SIGXFSZ, SIG_IGN);
    ::setrlimit(RLIMIT_FSIZE, &none);
    const bool failed = !file->write({});
    ::setrlimit(RLIMIT_FSIZE, &any);
    CHECK((failed && file->drop_stale()));
    CHECK_FALSE(file->read());
}

TEST_CASE("promise file: what is noted is read again in this boot") {
    TempDir dir;
    auto file = PromiseFile::open(dir.path("promise"));
    REQUIRE(file.ok());
    CHECK_FALSE(file->read().has_value());
    const failover::Promise promise{key(7), Epoch(9), Instant{12345}};
    REQUIRE(file->write(promise).ok());
    CHECK(PromiseFile::open(dir.path("promise"))->read() == promise);
}

namespace {

Config four() {
    return found(waits_for("durable:1"), {voter(2), voter(3), voter(4), voter(6, true)}).value();
}

}  // namespace

// -- changes of two leaders that do not know of each other

namespace {

// Every list that differs from `voters` (a set of bits) by one of `all` voters.
std::vector<uint32_t> neighbours_of(uint32_t voters, int all) {
    std::vector<uint32_t> lists;
    for (int i = 0; i < all; ++i) {
        if (const uint32_t changed = voters ^ (1u << i); changed != 0) lists.push_back(changed);
    }
    return lists;
}

bool is_majority_of(uint32_t voters, uint32_t some) {
    return 2 * __builtin_popcount(voters & some) > __builtin_popcount(voters);
}

// Whether two majorities of the two lists have nobody in common.
bool majorities_may_miss(uint32_t one, uint32_t other, int all) {
    for (uint32_t some = 0; some < 1u << all; ++some) {
        if (is_majority_of(one, some) && is_majority_of(other, ~some)) return true;
    }
    return false;
}

}  // namespace

TEST_CASE("voter list: a holder makes the list of another one anew before it changes it") {
    const Config now = four();
    Config wanted = with_voter(now, key(4), {key(5)});
    const failover::ConfigId own = now.id;
    failover::NodeView view;
    view.token.emplace().terms.epoch = Epoch(7);
    const Config mine = step_towards(wanted, view, now, own);
    CHECK(mine.members == wanted.members);
    CHECK(mine.id == failover::ConfigId{Epoch(7), own.version + 1});
    const Config others = step_towards(wanted, view, now, {Epoch(3), 9});
    CHECK(others.members == now.members);
    CHECK(others.id == mine.id);
    CHECK(step_towards(wanted, view, others, others.id).members == wanted.members);
}

// Why: over every group of up to six voters, and every pair of changes that two leaders make of it.
TEST_CASE("voter list: only a majority that holds the newer list keeps two changes apart") {
    constexpr int kAll = 7;
    bool missed = false;
    for (uint32_t voters = 1; voters < 1u << (kAll - 1); ++voters) {
        for (const uint32_t first : neighbours_of(voters, kAll)) {
            // Who holds `voters` made anew elects nobody under `first`, which is older.
            CHECK_FALSE(majorities_may_miss(voters, first, kAll));
            for (const uint32_t second : neighbours_of(voters, kAll)) {
                missed = missed || majorities_may_miss(first, second, kAll);
            }
        }
    }
    CHECK(missed);
}

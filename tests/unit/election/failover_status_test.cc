#include "replicator/election/failover_status.h"

#include <doctest/doctest.h>

#include "replicator/shm/control_layout.h"

namespace tanist {
namespace {

// The status of an open leader that hears none of the other voters.
std::string status_with_most_voters(const std::string& name) {
    VoterList list;
    list.config.sync_k = 1;
    NodeKey key;
    while (key.bytes[0]++ < failover::kMembersMax) {
        list.config.members.emplace_back().node = key;
        list.addresses.push_back({.name = name, .endpoint = std::string(127, 'e'), .key = key});
    }
    failover::NodeView view;
    view.leader = failover::LeaderPhase::open;
    view.token.emplace().terms.candidate = key = list.addresses[0].key;
    const VoteLink link(Layout("x.db"), Settings{});
    return failover_status({list, link, view, key, {}, "", false, {}, "", {}});
}

TEST_CASE("failover_status: the most voters with the longest names fit the control block") {
    const std::string status = status_with_most_voters(std::string(120, 'n'));
    CHECK(status.size() < kFailoverTextBytes);
    CHECK(status.find("it needs nnn") != status.npos);
    CHECK(status.find("\"name\":\"(see") == status.npos);
    CHECK(status_with_most_voters(std::string(120, '"')).size() < kFailoverTextBytes);
}

}  // namespace
}  // namespace tanist

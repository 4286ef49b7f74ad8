// The state of one replica as the primary sees it. The ship thread sets it; the control block shows
// it.
#pragma once

#include <cstdint>
#include <string>

namespace tanist {

// Stored as a number in the control block: never renumber.
enum class PeerState : uint32_t {
    none = 0,
    connecting = 1,
    refused = 2,
    syncing = 3,
    streaming = 4
};
const char* to_string(PeerState state);

// The state of a replica as it sees itself. Stored as numbers, too: never renumber.
struct alignas(2) ReplicaCondition {
    // unknown: no daemon of this version has set it.
    enum class Link : uint8_t { unknown, waiting, connected, at_rest, elected };
    // damaged: its log cannot be applied, and its operator must ask for the sync.
    enum class Data : uint8_t { whole, empty, syncing, damaged };
    Link link = Link::unknown;
    Data data = Data::whole;
};
// For programs: "link" and "data" in the status.
const char* to_string(ReplicaCondition::Link link);
const char* to_string(ReplicaCondition::Data data);
// For people: "state" in the status.
std::string describe(ReplicaCondition condition);

}  // namespace tanist

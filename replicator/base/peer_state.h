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

// The state of a replica as it sees itself. Its name is the value of "state" in the status.
struct ReplicaCondition {
    enum class Link { waiting, connected, at_rest };
    enum class Data { whole, empty, syncing };
    Link link = Link::waiting;
    Data data = Data::whole;
};
std::string to_string(ReplicaCondition condition);
// Any other name, such as an elected node's state, gives the default.
ReplicaCondition parse_replica_condition(const std::string& name);

}  // namespace tanist

#include "replicator/base/peer_state.h"

#include "replicator/base/choice.h"

namespace tanist {

const char* to_string(PeerState state) {
    constexpr const char* kNames[] = {"none", "connecting", "refused", "syncing", "streaming"};
    return name_in(kNames, state);
}

std::string to_string(ReplicaCondition condition) {
    constexpr const char* kLinks[] = {"waiting for its primary", "connected",
                                      "at rest, as its primary is"};
    constexpr const char* kData[] = {"", ", empty", ", delta sync"};
    return std::string(kLinks[static_cast<int>(condition.link)]) +
           kData[static_cast<int>(condition.data)];
}

ReplicaCondition parse_replica_condition(const std::string& name) {
    using enum ReplicaCondition::Link;
    using enum ReplicaCondition::Data;
    for (const auto link : {waiting, connected, at_rest})
        for (const auto data : {whole, empty, syncing})
            if (to_string(ReplicaCondition{link, data}) == name) return {link, data};
    return {};
}

}  // namespace tanist

#include "replicator/base/peer_state.h"

#include "replicator/base/choice.h"

namespace tanist {

const char* to_string(PeerState state) {
    constexpr const char* kNames[] = {"none", "connecting", "refused", "syncing", "streaming"};
    return name_in(kNames, state);
}

const char* to_string(ReplicaCondition::Link link) {
    constexpr const char* kNames[] = {"unknown", "waiting", "connected", "at_rest", "elected"};
    return name_in(kNames, link);
}

const char* to_string(ReplicaCondition::Data data) {
    constexpr const char* kNames[] = {"whole", "empty", "syncing", "damaged"};
    return name_in(kNames, data);
}

std::string describe(ReplicaCondition condition) {
    constexpr const char* kLinks[] = {"unknown", "waiting for its primary", "connected",
                                      "at rest, as its primary is", "elected"};
    constexpr const char* kData[] = {"", ", empty", ", delta sync", ", damaged log or database"};
    return std::string(name_in(kLinks, condition.link)) + name_in(kData, condition.data);
}

}  // namespace tanist

#include "replicator/wire/limits/connection_count.h"

#include <algorithm>

namespace tanist {

std::vector<PeerNetwork> networks_over_limit(std::vector<PeerNetwork> connections, size_t most) {
    std::ranges::sort(connections);
    struct ConnectionCount {
        PeerNetwork network;
        size_t count = 0;
    };
    std::vector<ConnectionCount> found;
    for (auto at = connections.begin(); at != connections.end();) {
        const auto end = std::upper_bound(at, connections.end(), *at);
        const auto count = static_cast<size_t>(end - at);
        if (count > most) found.push_back({*at, count});
        at = end;
    }
    std::ranges::stable_sort(found, std::greater(), &ConnectionCount::count);
    if (found.size() > kBarredMax) found.resize(kBarredMax);
    std::vector<PeerNetwork> networks;
    for (const ConnectionCount& one : found) networks.push_back(one.network);
    return networks;
}

}  // namespace tanist

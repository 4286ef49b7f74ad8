// Finds out which members a replica or a witness reaches. Only an election needs those links, so a
// closed port or a wrong address would first show after a change of the primary.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "replicator/base/text/json_text.h"
#include "replicator/os/clock.h"
#include "replicator/os/layout.h"
#include "replicator/wire/address/endpoint_probe.h"

namespace tanist {

class MemberProbes {
  public:
    // Never waits for the network. One thread calls these two, about twice a second.
    // `listens`: the endpoints of this node.
    void maintain(const Layout& layout, const std::vector<std::string>& listens);
    void forget();

    // For each probed endpoint, whether a process answers there. Any thread.
    Json results();

  private:
    struct Target {
        std::optional<EndpointProbe> probe;
        Instant due{0};  // with a probe: its end; else the next one's start
    };
    void follow_list(const Layout& layout);
    std::optional<bool> step(const std::string& endpoint, Target& target);

    std::pair<uint64_t, int64_t> list_stamp_;  // inode and ctime of the member list
    std::map<std::string, Target> targets_;    // by endpoint
    std::mutex mutex_;                         // guards results_
    std::map<std::string, bool> results_;
};

}  // namespace tanist

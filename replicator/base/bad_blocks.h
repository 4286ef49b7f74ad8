// Tells a bad block from a read error that passes, as on a network disk. Only time can do that: a
// loop uses up any number of tries in a moment. Pure; one thread.
#pragma once

#include <map>
#include <string>

#include "replicator/base/instant.h"

namespace tanist {

class BadBlocks {
  public:
    static constexpr Nanos kLastsAfter = std::chrono::seconds(10);

    // Notes a failed read of `what`. True: no read of it has worked for kLastsAfter.
    bool lasts(const std::string& what, Instant now) {
        return now - failing_since_.try_emplace(what, now).first->second >= kLastsAfter;
    }
    bool is_failing(const std::string& what) const { return failing_since_.contains(what); }
    void was_read(const std::string& what) { failing_since_.erase(what); }

  private:
    std::map<std::string, Instant> failing_since_;
};

}  // namespace tanist

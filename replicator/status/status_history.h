// The last minutes of a node, made from a series of its status texts: numbers to plot, and a
// sentence for each change. The web page and `tanist status --watch` show them. Pure.
//
// A change that begins and ends between two status texts is not seen.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>

#include "replicator/base/instant.h"

namespace tanist {

class StatusHistory {
  public:
    static constexpr Nanos kSpan = std::chrono::minutes(10);
    static constexpr size_t kChangesMax = 100;

    // An unknown value is absent, so that it does not look healthy.
    struct Sample {
        Instant when;
        std::optional<double> commits_per_second;  // on a replica: those that it applied
        std::optional<double> commits_at_risk;
        std::map<std::string, double> lag_seconds;  // by endpoint; "": this node
    };
    struct Change {
        Instant when;
        std::string sentence;
    };

    // `status` may be any text. If it is no status, the node counts as not answering.
    void add(const std::string& status, Instant now);

    // Oldest first.
    const std::deque<Sample>& samples() const { return samples_; }
    const std::deque<Change>& changes() const { return changes_; }

  private:
    std::deque<Sample> samples_;
    std::deque<Change> changes_;
    // Of the last status:
    std::map<std::string, std::string> facts_;  // sentences by subject
    std::optional<double> commits_;
};

}  // namespace tanist

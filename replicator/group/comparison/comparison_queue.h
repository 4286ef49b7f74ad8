// This folder has what packer and unpacker share when they compare their files with the pack.
//
// The files that are still to compare. A file that cannot be compared now steps back, and is tried
// again until that works. If that takes long, a notice names the file. One thread at a time.
#pragma once

#include <map>
#include <set>
#include <string>

#include "replicator/shm/control_block.h"

namespace tanist {

class ComparisonQueue {
  public:
    struct Turn {
        std::string name;
        uint32_t pages = 0;  // that are compared
        int failures = 0;    // in a row
        Nanos pause{0};      // after the last of them
    };
    static constexpr int kFailuresUnreported = 30;  // they take about 5 s

    // `control` must outlive this object.
    explicit ComparisonQueue(Control& control) : control_(control) {}
    ComparisonQueue(const ComparisonQueue&) = delete;
    ~ComparisonQueue() { end_notice(); }

    // A file that waits already keeps its turn, so frequent verifications leave none out.
    void add(const std::string& name);
    Instant due() const;  // of the first turn; INT64_MAX: there is none
    void end_notice();    // until the next failure; for a caller that stops trying

    // The next four are about the first turn. Requires: there is one.
    const Turn& turn() const { return turns_.begin()->second; }
    void advance(uint32_t pages);
    void finish();
    void postpone(const Error& why);

  private:
    void show();

    Control& control_;
    std::multimap<Instant, Turn> turns_;
    std::set<std::string> names_;                  // of `turns_`
    std::map<std::string, std::string> reported_;  // name and reason
};

}  // namespace tanist

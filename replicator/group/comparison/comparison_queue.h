// This folder has what packer and unpacker share when they compare their files with the pack.
//
// The files that are still to compare. A file that cannot be compared now steps back, and is tried
// again until that works. If that takes long, a notice names the file. One thread at a time.
//
// The files that have had no step yet wait in the order of their names, which wraps around. So two
// names describe them all. Layout::comparing() keeps the queue for the next daemon, in any role:
//   magic; the first and the last of those names, or "" twice;
//   each other file's name and its compared pages as u32; hash64 of all that.
// That file exists only while the queue has a turn. With any other content, all files wait.
#pragma once

#include <map>
#include <string>

#include "replicator/config/patterns.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class ComparisonQueue {
  public:
    struct Turn {
        std::string name;
        uint32_t pages = 0;  // that are compared
        int failures = 0;    // in a row
        Nanos pause{0};      // after the last of them
        bool has_begun = false;
        bool repeats = false;  // a request came after the first pages
    };
    static constexpr int kFailuresUnreported = 30;  // they take about 5 s

    // Both arguments must outlive this object.
    ComparisonQueue(const Layout& layout, Control& control) : layout_(layout), control_(control) {}
    ComparisonQueue(const ComparisonQueue&) = delete;
    ~ComparisonQueue();

    // Continues the queue of the last daemon, for those of its files that are among `names`.
    void resume(NameSet names);
    // A file that waits already keeps its turn, so frequent verifications leave none out.
    void add(NameSet names);
    // Puts the files of Layout::compare_first() at the front, and removes that list. A file keeps
    // its progress, so frequent requests do not keep its comparison from ending. That
    // comparison is then repeated, because the request may concern the pages that it has passed.
    void take_requests();
    // Both write Layout::comparing() if the queue has changed. The second one does that seldom.
    // A notice reports a failure.
    // Requires: Layout::differing() has each difference so far, or a restart would lose it.
    void keep();
    void keep_when_due();
    Instant due() const;  // of the first turn; INT64_MAX: there is none
    void end_notice();    // until the next failure; for a caller that stops trying

    // The next four are about the first turn. Requires: there is one.
    const Turn& turn() const { return turns_.begin()->second; }
    void advance(uint32_t pages);
    void finish();
    void postpone(const Error& why);

  private:
    void add_from(const std::string& first, const NameSet& names);
    Status write() const;
    void show();

    const Layout& layout_;
    Control& control_;
    std::multimap<Instant, Turn> turns_;
    std::map<std::string, std::string> reported_;  // name and reason
    bool is_kept_ = true;
    std::string why_not_kept_;  // "": the last write has worked
    Instant keep_due_;
};

}  // namespace tanist

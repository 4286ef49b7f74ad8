// Finds the last record that this replica's log and a primary's log have in common. Asks for the
// primary's chain at one LSN after the other. Equal chains mean equal history up to that LSN, so
// this is a binary search: about log2(records) questions, or one if nothing diverged. Pure.
#pragma once

#include <optional>

#include "replicator/log/log.h"
#include "replicator/wire/message.h"

namespace tanist {

// The primary's log, as this replica knows it when a sync begins.
struct PrimaryLog {
    Epoch epoch;  // in which the primary leads
    Lsn base;     // it cannot answer for earlier records
    Lsn end;      // its history reaches at least this far
};

class HistorySearch {
  public:
    // `led`: see config/state/led.h. Requires: base.position.lsn <= end.position.lsn.
    HistorySearch(const LogPoint& base, const LogPoint& end, const PrimaryLog& primary,
                  Epoch led = {});
    // The LSN to ask for; nothing if the search is over. It stays the same until answer() is
    // called.
    std::optional<Lsn> next() const;
    // `ours`: the point at that LSN in this replica's log; nothing if it cannot be read. Answers to
    // other questions are ignored.
    void answer(const History& theirs, const std::optional<LogPoint>& ours);
    // After the search: the last common point. If it is not proved, it is the base of this log, and
    // the histories may have diverged before it.
    const LogPoint& common() const { return common_; }
    bool proved() const { return proved_; }
    bool nothing_diverged() const { return proved_ && common_ == end_; }

  private:
    // `their_base`: the primary's log begins after the end of this one.
    enum class Step { end, their_base, between, over };
    void is_common(const LogPoint& point);

    LogPoint common_;
    LogPoint end_;
    PrimaryLog primary_;
    Epoch led_;
    Step step_ = Step::end;
    Lsn open_;       // lowest LSN that is still in question
    Lsn different_;  // lowest LSN known not to be common
    bool proved_ = false;
};

}  // namespace tanist

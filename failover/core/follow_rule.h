// A replica's rules for the records that it receives (rules A1 to A4). Pure; knows no transport.
//
//   A1  A replica refuses an epoch below its promise. It adopts the token of a higher epoch first.
//   A2  Records continue the log at a point where (epoch, lsn, chain) agree. Conflicting records
//       behind that point are saved as a diverged tail, durably, then cut. Records at or below the
//       watermark are never cut.
//   A3  An ack leaves only while promised == epoch, checked when it leaves (Voter::may_ack).
//   A4  received: in the log. durable: synced. applied: readable. Only records at or below the
//       watermark are applied.
#pragma once

#include <optional>
#include <span>

#include "replicator/base/ids.h"

namespace tanist::failover {

// Read access to the replica's log.
class LogIndex {
  public:
    virtual ~LogIndex() = default;
    virtual LogPoint end() const = 0;
    // The point at that LSN. LSN 0: the zero point. Nothing: the log does not have that LSN.
    virtual std::optional<LogPoint> at(Lsn lsn) const = 0;
};

struct FollowDecision {
    enum class Kind {
        take,      // append records[skip...]; if `keep` is set, first cut the log behind it
        gap,       // the log ends before `previous`: ask for the records after `ask_after`
        conflict,  // the log differs at `previous`: ask for the records after `ask_after`
        unsafe,    // a committed record would be cut: stop and raise an alarm (S8)
    };
    Kind kind = Kind::take;
    size_t skip = 0;          // this many records are in the log already
    std::optional<Lsn> keep;  // take: save the records behind this LSN as diverged, then cut them
    Lsn ask_after;
    Lsn matched;  // take: up to here both histories are equal, once `records` are appended
};

// The last LSN that must not be cut. The watermark came from the leader of `watermark.epoch`. It no
// longer applies if a later epoch accepted a loss.
inline Lsn binding(Position watermark, Epoch loss_epoch) {
    return watermark.epoch < loss_epoch ? Lsn(0) : watermark.lsn;
}

// `previous`: the point before the first of `records`. `committed`: the result of binding().
// Requires: Voter::admit accepted the sender's epoch.
FollowDecision follow(const LogPoint& previous, std::span<const LogPoint> records,
                      const LogIndex& log, Lsn committed);

}  // namespace tanist::failover

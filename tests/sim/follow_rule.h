// The simulator's rules for the records that a replica receives (rules A1 to A4). The daemon has
// them in replicator/replica.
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
inline FollowDecision follow(const LogPoint& previous, std::span<const LogPoint> records,
                             const LogIndex& log, Lsn committed) {
    FollowDecision decision;
    const LogPoint end = log.end();
    if (previous.position.lsn > end.position.lsn) {
        decision.kind = FollowDecision::Kind::gap;
        decision.ask_after = end.position.lsn;
        return decision;
    }
    const std::optional<LogPoint> here = log.at(previous.position.lsn);
    if (here != previous) {
        // Every later leader has the committed records (S7), so the sender can continue behind
        // them.
        const bool lost_commit = here && previous.position.lsn <= committed;
        decision.kind = lost_commit ? FollowDecision::Kind::unsafe : FollowDecision::Kind::conflict;
        decision.ask_after = committed;
        return decision;
    }
    decision.matched = previous.position.lsn;
    while (decision.skip < records.size()) {
        const LogPoint& record = records[decision.skip];
        if (record.position.lsn > end.position.lsn) break;
        if (log.at(record.position.lsn) != record) {
            decision.keep = Lsn(record.position.lsn.value - 1);
            // S8: a committed record is never taken back.
            if (*decision.keep < committed) decision.kind = FollowDecision::Kind::unsafe;
            break;
        }
        ++decision.skip;
        decision.matched = record.position.lsn;
    }
    if (!records.empty()) decision.matched = records.back().position.lsn;
    return decision;
}

}  // namespace tanist::failover

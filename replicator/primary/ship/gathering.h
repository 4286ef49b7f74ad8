// Decides when commits that wait for replicas are shipped, if many wait at the same time
// (pipelined). If each commit were shipped alone, every thread between the nodes would wake up for
// it and take processor time from the writers. So while some commits are on their way, others are
// gathered: until they are as many, or until the first ones are confirmed. A lone commit leaves at
// once, and batches grow with the number of writers. (Nagle's algorithm, RFC 896, with commits in
// the place of bytes.)
//
// That rule splits a few writers into batches whose syncs wait for each other. So after a
// confirmation the next batch waits for all those writers, for one round trip and 1 ms at most.
// Writers that work between their commits do not come back in time. Each such miss makes the wait
// half as frequent. Pure.
//
// Counts are of commits that have ever waited (ControlGather), modulo 2^32.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

#include "replicator/base/ids.h"
#include "replicator/os/clock.h"

namespace tanist {

class Gathering {
  public:
    explicit Gathering(uint32_t commits = 0) : shipped_(commits), confirmed_(commits) {}

    // `commits`: counted before the log was brought up to date. The log has them up to `through`.
    void shipped(uint32_t commits, Lsn through, Instant now);
    // `commits`: counted before the writers heard of this confirmation.
    void confirmed(Lsn through, uint32_t commits, Instant now);
    // Call at deadline(), or later.
    void tick(Instant now);
    // Until then the next batch waits for all writers. Nothing: it does not.
    std::optional<Instant> deadline() const { return deadline_; }
    // The count of commits at which the next batch is complete.
    uint32_t complete_at() const;

  private:
    struct Batch {
        Lsn through;
        uint32_t commits;
        Instant shipped_at;
    };
    std::optional<Instant> forget_confirmed();

    std::deque<Batch> on_their_way_;
    uint32_t shipped_;
    uint32_t confirmed_;
    Lsn confirmed_through_;
    std::optional<Instant> deadline_;
    uint32_t writers_ = 0;  // while there is a deadline
    uint32_t backoff_ = 0;  // confirmations without a wait, after the next miss
    uint32_t skips_ = 0;    // such confirmations that are still to come
};

}  // namespace tanist

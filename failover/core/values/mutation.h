// Faults that the simulator plants in this code, to show that its checks notice them. In the
// product mutant() is the constant `false`, and the compiler removes it. Only the second build of
// the library, which tests/sim links (TANIST_MUTATIONS), can switch a fault on.
#pragma once

#include <cstdint>

namespace tanist::failover {

// Names and meaning as in docs/failover.md, "What the simulator must notice".
enum class Mutation : uint8_t {
    none,
    no_log_check,          // a voter grants without comparing logs
    lsn_only,              // a voter compares LSNs without their epochs
    majority_only,         // a token needs no data grants
    ack_late,              // an ack leaves after a higher promise
    vote_amnesia,          // a restart forgets promise and vote
    reuse_lsn,             // the primary takes back a shipped record and uses its LSN again
    solo_degrade,          // a weaker policy is used before a majority stored it
    received_not_suspect,  // a voter that lost acknowledged records does not become suspect
    no_barrier,            // records of older epochs commit by counting acks, without a barrier
    strengthen_early,      // a stronger policy is stored before it was proved
    inherit_policy,        // a degrade of an earlier epoch is used without storing it again
    no_margin,             // a voter's promise is as long as the lease
    forget_promise,        // a restarted voter grants at once
    response_time,         // the lease counts from the answer
    handover_no_release,   // a switchover certificate leaves before the leader stopped
    same_generation,       // a manual election takes an epoch that the old leader can count up to
    epoch_outlives_boot,   // a manual leader goes on in its epoch after a reboot
    epoch_before_config,   // voters that a forced promotion left out learn its epoch
    shared_epochs,         // two candidates may ask an authority for the same epoch
    series_no_wait,        // a node takes the authority's vote without waiting a promise
    series_gap,            // a series of writes goes on after a gap
    write_unconfirmed,     // a write to the authority counts before the next one succeeded
    list_unannounced,      // a leader makes a list of voters without an announcement
    rival_opens,           // a leader takes writes under a list that may have a rival
    rival_changes,         // it changes the voters of such a list
    rival_forgotten,       // its policy replaces the announcement of that rival
};

#ifdef TANIST_MUTATIONS
inline thread_local Mutation planted = Mutation::none;
inline void plant(Mutation mutation) { planted = mutation; }  // for this thread
inline bool mutant(Mutation mutation) { return planted == mutation; }
#else
constexpr bool mutant(Mutation) { return false; }
#endif

}  // namespace tanist::failover

// The simulated authority: one record with compare-and-swap, and the faults of
// docs/decisions/0017-the-authority-is-a-witness.md.
#pragma once

#include <functional>
#include <map>

#include "failover/core/authority_voter.h"

namespace tanist::sim {

class World;

class SimAuthority {
  public:
    using Record = std::optional<failover::AuthorityRecord>;
    using Answered = std::function<void(const failover::AuthorityAnswer&)>;

    explicit SimAuthority(World& world) : world_(world) {}
    // Reads, or swaps `expected` for `write`. Calls `answered` once, after a lease at the latest.
    void ask(int node, const Record& expected, const Record& write, const Answered& answered);
    void fault();
    // `node` gets no answer until then. Then the present record is restored, if the swarm allows
    // it.
    void cut_and_restore(int node, int64_t until);
    void heal();
    std::string damage_link_of(int node);        // for good; returns the name of the fault
    bool has_served_other_than(int node) const;  // within a promise
    const Record& record() const { return history_.back(); }

  private:
    enum class Lie { none, reads_old, drops_write, accepts_stale };
    enum class Link { sound, cut, loses_write_answers, slow, loses_half };
    failover::AuthorityAnswer serve(int node, const Record& expected, const Record& write);
    void replace_by(Record record);
    bool tells(Lie lie, uint64_t permille);
    Record some_old_record();
    int64_t delay();

    World& world_;
    std::vector<Record> history_{Record()};
    std::map<int, int64_t> cut_until_;  // by node
    std::map<int, int64_t> wrote_at_;   // by node
    std::map<int, Link> links_;         // by node
    int64_t slow_until_ = 0;
    Lie lie_ = Lie::none;       // told at one of the next occasions
    int64_t honest_until_ = 0;  // keeps two faults of memory apart
};

}  // namespace tanist::sim

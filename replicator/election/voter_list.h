// The voters of a group, their rules, and each voter's address: the member list as the elections
// see it. Of two lists, the voters with the higher config id count. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "failover/core/values/config.h"
#include "replicator/config/settings.h"
#include "replicator/members/member_list.h"

namespace tanist {

struct VoterList {
    failover::Config config;
    std::vector<Member> addresses;  // one for each member of the config, in the same order
    const Member* find(const NodeKey& node) const;
    const Member* at(const std::string& endpoint) const;
    std::string name_of(const NodeKey& node) const;  // its key, if it is no voter
    bool operator==(const VoterList&) const = default;
};

// Finds the addresses of `config` in `list`. A removed member votes until the next change of the
// voters; its address comes from `older`, or is empty.
VoterList voters_of(const failover::Config& config, const MemberList& list,
                    const VoterList& older = {});

// With manual failover, `self` and every data member that listens vote.
VoterList manual_voters(const MemberList& list, const GroupId& group, const NodeKey& self,
                        const Settings& settings);

// The vote that `member` gets.
failover::Member voter_of(const Member& member, const MemberList& list);
// Returns `config` with `voter` in the place of `replaced`. A zero key on either side means nobody.
failover::Config with_voter(failover::Config config, const NodeKey& replaced,
                            const failover::Member& voter);

// A forced promotion lowers k, the number of confirmations per commit, to what its voters can give.
// Returns `now` with k raised again to the leader's setting `ack`, as far as its data members can
// confirm. If `ack` is a majority, k follows the number of members. Nothing: k stays.
std::optional<failover::Config> with_k_again(const failover::Config& now, const AckRule& ack);

// Returns the commit policy for connections on the primary. Elections rely on the group's k. So if
// the primary's own settings `own` ask for less, the group's rule applies.
CommitPolicy commit_policy_of(const failover::Config& config, CommitPolicy own);
// Returns how many replicas this node's own settings need for a commit, once it is elected.
uint32_t replicas_after_election(const failover::Config& config, const Settings& settings);
// The name of a setting that asks for other rules than the voters have; "": none. A default asks
// for nothing, because only the founder needs these settings.
std::string setting_not_in_force(const failover::Config& config, const Settings& settings);

// True if the last primary does not listen, so it is no voter of a manual group.
bool is_primary_outside(const MemberList& list, const NodeKey& self);

// Returns the first list of a group, whose founder leads `epoch`. refused: the message has the
// reason.
Result<failover::Config> found_voters(const MemberList& list, const GroupId& group, Epoch epoch,
                                      const Settings& settings);

}  // namespace tanist

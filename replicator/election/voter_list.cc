#include "replicator/election/voter_list.h"

#include <algorithm>

#include "failover/core/values/epoch_parts.h"

namespace tanist {
namespace {

failover::Timing timing_of(const Settings& settings) {
    using enum failover::TimingProfile;
    const FailoverSettings::Profile profile = settings.failover.profile;
    if (profile == FailoverSettings::Profile::lan) return failover::timing_of(lan);
    return failover::timing_of(profile == FailoverSettings::Profile::wan ? wan : standard);
}

// Sets the number of the confirmations, and what happens if they do not come.
Status take_commit_rule(const CommitPolicy& commit, uint32_t replicas, failover::Config& config) {
    if (commit.rule.level == AckLevel::received) {
        return refused("failover = \"automatic\" with ack = \"" + to_string(commit.rule) +
                       "\" is not supported: a replica's power cut could undo what it said; "
                       "use durable:K");
    }
    config.sync_k = 0;
    if (!commit.rule.waits()) return ok_status();
    if (std::string why = why_impossible(commit.rule, replicas); !why.empty()) {
        return refused(why);
    }
    config.sync_k = static_cast<uint8_t>(replicas_needed(commit.rule, replicas));
    if (commit.on_timeout == OnTimeout::degrade) {
        config.on_unavailable = failover::OnUnavailable::degrade;
        config.timing.degrade_after = Nanos(commit.timeout);
    }
    return ok_status();
}

// A rule above k still falls back to k.
bool degrades_in_vain(const failover::Config& config, const CommitPolicy& commit) {
    if (commit.rule.majority || commit.rule.replicas > config.sync_k) return false;
    return commit.on_timeout == OnTimeout::degrade && config.sync_k > 0 &&
           config.on_unavailable != failover::OnUnavailable::degrade;
}

}  // namespace

const Member* VoterList::find(const NodeKey& node) const {
    const auto found = std::ranges::find(addresses, node, &Member::key);
    return found == addresses.end() ? nullptr : &*found;
}

const Member* VoterList::at(const std::string& endpoint) const {
    const auto found = std::ranges::find(addresses, endpoint, &Member::endpoint);
    return found == addresses.end() ? nullptr : &*found;
}

std::string VoterList::name_of(const NodeKey& node) const {
    return find(node) != nullptr ? find(node)->name : to_string(node);
}

VoterList voters_of(const failover::Config& config, const MemberList& list,
                    const VoterList& older) {
    VoterList voters{config, {}};
    for (const failover::Member& voter : config.members) {
        Member address{.name = to_string(voter.node), .key = voter.node, .plain = true};
        if (failover::is_authority(voter.node)) address.name = "the authority";
        if (const Member* known = older.find(voter.node)) address = *known;
        if (const Member* member = list.node_of(voter.node))
            address = {member->name, member->endpoint, voter.node, {}, {}, member->plain};
        voters.addresses.push_back(std::move(address));
    }
    return voters;
}

bool is_primary_outside(const MemberList& list, const NodeKey& self) {
    const Member* primary = list.node_of(list.author);
    return primary != nullptr && primary->endpoint.empty() && !primary->holds(self);
}

VoterList manual_voters(const MemberList& list, const GroupId& group, const NodeKey& self,
                        const Settings& settings) {
    failover::Config config;
    config.cluster = list.cluster;
    config.group = group;
    config.lease_mode = failover::LeaseMode::none;
    // Safety does not depend on these times. They only limit how long a command waits.
    const bool far = settings.failover.profile == FailoverSettings::Profile::wan;
    config.timing =
        failover::timing_of(far ? failover::TimingProfile::wan : failover::TimingProfile::standard);
    config.timing.round = failover::timing_of(failover::TimingProfile::wan).round;
    config.timing.drain = std::max<Nanos>(config.timing.drain, std::chrono::seconds(2));
    for (const Member& member : list.nodes) {
        if (member.witness || (member.endpoint.empty() && !member.holds(self))) continue;
        NodeKey key = member.holds(self) ? self : member.key;
        if (key.is_zero()) key.bytes = digest(view_of(member.name));  // it counts, and cannot vote
        config = with_voter(config, {},
                            {.node = key, .nofailover = list.binds(self) && !list.may_lead(key)});
    }
    // This node cannot know the primary's last rule, so a commit may be on one replica only. If the
    // primary is no voter, only that voter has it. Two voters have no majority without each other.
    config.sync_k = !is_primary_outside(list, self) && config.members.size() > 2 ? 1 : 0;
    return voters_of(config, list);
}

failover::Member voter_of(const Member& member, const MemberList& list) {
    return {member.key, member.priority, member.witness,
            member.nofailover || !list.may_lead(member.key)};
}

failover::Config with_voter(failover::Config config, const NodeKey& replaced,
                            const failover::Member& voter) {
    std::erase_if(config.members, [&](const auto& member) { return member.node == replaced; });
    if (!voter.node.is_zero()) config.members.push_back(voter);
    std::ranges::sort(config.members, {}, &failover::Member::node);
    return config;
}

std::optional<failover::Config> with_k_again(const failover::Config& now, const AckRule& ack) {
    const uint32_t most = failover::k_max(now);
    const bool was_forced = failover::parts_of(now.id.epoch).generation > 0;
    const bool asynchronous = now.lag_max_on_failover > 0;
    if (asynchronous || ack.level < AckLevel::durable) return std::nullopt;
    failover::Config next = now;
    next.sync_k = static_cast<uint8_t>(std::min(replicas_needed(ack, most), most));
    const bool changes =
        ack.majority ? next.sync_k != now.sync_k : was_forced && next.sync_k > now.sync_k;
    return changes ? std::optional(next) : std::nullopt;
}

CommitPolicy commit_policy_of(const failover::Config& config, CommitPolicy own) {
    if (degrades_in_vain(config, own)) own.on_timeout = OnTimeout::fail;
    if (own.rule.majority || config.sync_k == 0) return own;
    const bool waited = own.rule.waits();
    own.rule.level = std::max(own.rule.level, AckLevel::durable);
    own.rule.replicas = std::max<uint16_t>(own.rule.replicas, config.sync_k);
    if (!waited && config.on_unavailable == failover::OnUnavailable::degrade) {
        own.on_timeout = OnTimeout::degrade;
        own.timeout =
            std::chrono::duration_cast<std::chrono::milliseconds>(config.timing.degrade_after);
    }
    return own;
}

uint32_t replicas_after_election(const failover::Config& config, const Settings& settings) {
    const CommitPolicy policy = commit_policy_of(config, settings.commit);
    const bool may_fail = policy.rule.waits() && policy.on_timeout != OnTimeout::degrade;
    const uint32_t for_max_lag = settings.max_lag.unit != LagBound::Unit::none;
    return std::max(for_max_lag,
                    may_fail ? replicas_needed(policy.rule, failover::k_max(config)) : 0);
}

std::string setting_not_in_force(const failover::Config& config, const Settings& settings) {
    const FailoverSettings& own = settings.failover;
    if (own.lag_commits_max && *own.lag_commits_max != config.lag_max_on_failover)
        return "max_lag_on_failover";
    if (own.says_manual) return "failover";
    if (degrades_in_vain(config, settings.commit)) return "on_timeout";
    if (own.profile != FailoverSettings::Profile::standard &&
        timing_of(settings).lease != config.timing.lease)
        return "failover_profile";
    if (own.release_on_app_exit && config.on_app_exit != failover::OnAppExit::release)
        return "on_app_exit";
    return own.writes_only && config.lease_mode != failover::LeaseMode::writes_only ? "lease_mode"
                                                                                    : "";
}

Result<failover::Config> found_voters(const MemberList& list, const GroupId& group, Epoch epoch,
                                      const Settings& settings) {
    failover::Config config;
    config.cluster = list.cluster;
    config.group = group;
    config.id = {epoch, 1};  // above every list that `forget-voters` has left on an absent node
    config.timing = timing_of(settings);
    for (const Member& member : list.others({}))
        config = with_voter(config, {}, voter_of(member, list));
    TANIST_TRY(take_commit_rule(settings.commit, failover::k_max(config), config));
    config.lease_mode = settings.failover.writes_only ? failover::LeaseMode::writes_only
                                                      : failover::LeaseMode::full;
    config.on_app_exit = settings.failover.release_on_app_exit ? failover::OnAppExit::release
                                                               : failover::OnAppExit::keep;
    config.lag_max_on_failover =
        settings.failover.lag_commits_max.value_or(config.sync_k == 0 ? kLagOnFailover : 0);
    TANIST_TRY(failover::check(config));
    return config;
}

}  // namespace tanist

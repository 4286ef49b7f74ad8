#include "replicator/election/failover_status.h"

#include <algorithm>

#include "replicator/base/text/json_text.h"
#include "replicator/base/text/shorten.h"
#include "replicator/shm/control_layout.h"

namespace tanist {
namespace {

constexpr size_t kShortProblemBytes = 400;

const char* to_string(failover::GateState state) {
    return name_in(std::array{"closed", "waiting", "open"}, state);
}

// Returns one sentence, or "" if this node may be elected when needed.
std::string why_not_eligible(const FailoverFacts& facts) {
    const failover::Member* me = facts.list.config.find(facts.self);
    if (me == nullptr) return "it is no voter";
    if (me->witness) return "a witness holds no data";
    if (me->nofailover || facts.nofailover) return "nofailover is set, or its key may not lead";
    if (facts.view.lost_hard_state) return "its ballot is lost; it asks the other voters";
    if (facts.view.suspect) return "its log may lack what it had acknowledged";
    if (!facts.log.whole)
        return "its database is behind its log: a sync runs, or an operator holds it";
    if (!facts.log.writable) return "its disk fails, or it was elected and could not begin";
    if (facts.view.policy.paused) return "failover is paused; `tanist resume` ends that";
    return "";
}

// Returns why the configuration prevents an automatic failover, or "".
std::string why_config_prevents_failover(const failover::Config& config) {
    const auto data = std::ranges::count_if(config.members, &failover::Member::syncs);
    const auto electable = std::ranges::count_if(config.members, &failover::Member::may_lead);
    if (config.members.size() < 3) {
        return "manual promotion only: fewer than three voters have no majority when one is gone; "
               "add a replica, a witness or an authority";
    }
    if (electable < 2) {
        return "nobody can take over: only " + std::to_string(electable) +
               " member may be the primary; add a replica without apply_delay and nofailover, or "
               "for a member that lacks the right: tanist members allow-lead DATABASE NAME";
    }
    if (failover::protects_unlogged_commits(config)) {
        return "commits are asynchronous and max_lag_on_failover is off: an election needs all " +
               std::to_string(data) + " data members, or an operator";
    }
    return "";
}

// The number of data members needed for a loss-free election and for the new primary's barrier.
size_t data_needed(const FailoverFacts& facts) {
    const failover::Config& config = facts.list.config;
    if (config.sync_k == 0) return 1;
    const bool stored = facts.view.policy.id != failover::PolicyId{};
    const size_t data = failover::k_max(config) + 1u;
    const size_t k = std::min<size_t>(stored ? facts.view.policy.k : config.sync_k, data - 1);
    const bool degrades = config.on_unavailable == failover::OnUnavailable::degrade;
    return std::max<size_t>(data - k, degrades ? 1 : config.sync_k + 1u);
}

bool is_removed(const FailoverFacts& facts, const NodeKey& voter) {
    const MemberList& list = facts.link.members();
    return list.version != 0 && !failover::is_authority(voter) && list.node_of(voter) == nullptr;
}

// Returns why the voters that this node reaches could not replace the leader, or "".
std::string why_irreplaceable(const FailoverFacts& facts) {
    const failover::Config& config = facts.list.config;
    std::vector<NodeKey> others = facts.following;
    std::erase(others, facts.view.token->leader());
    size_t data = 0;
    bool electable = false;
    std::string missing, removed;
    for (const failover::Member& member : config.members) {
        if (member.node == facts.view.token->leader()) continue;
        if (std::ranges::count(others, member.node) == 0) {
            const Member& address = *facts.list.find(member.node);
            if (is_removed(facts, member.node)) removed = address.name;
            missing += (missing.empty() ? "" : ", ") + address.name + " at " + address.endpoint;
        } else if (!member.witness) {
            ++data;
            const bool declines =
                member.nofailover || (member.node == facts.self && facts.nofailover);
            electable =
                electable || (!declines && std::ranges::count(facts.held, member.node) == 0);
        }
    }
    const size_t needed = std::max(data_needed(facts), facts.replicas_in_use + 1);
    if (failover::is_majority(config, others) && electable && data >= needed) return "";
    if (!removed.empty())
        return removed + " was removed, and keeps its vote until you add a replica";
    if (!missing.empty()) {
        return "it needs " + missing +
               "; unless it is catching up: start it, let both nodes reach each other, or add it "
               "anew if it "
               "lost its directory";
    }
    if (!electable && !facts.held.empty())
        return "every replica that may lead is held; run `tanist hold --release` on one";
    const failover::Policy& policy = facts.view.policy;
    if (policy.id != failover::PolicyId{} && policy.k < config.sync_k)
        return "commits are degraded";
    if (electable && data >= data_needed(facts) && facts.view.token->leader() != facts.self) {
        return "by this node's own ack or max_lag, too few replicas would be left to confirm its "
               "commits; add one, or relax that setting";
    }
    return "too few replicas would be left to confirm commits; add one";
}

bool names_authority(const FailoverFacts& facts) {
    return !facts.authority.empty() && facts.authority != "off";
}

// Returns why the authority would not vote for this node or its successor, or "".
std::string authority_problem(const FailoverFacts& facts) {
    const std::optional<failover::AuthorityView>& view = facts.view.authority;
    std::string why = facts.authority_report.problem;
    const Instant now = boot_now();
    const bool knows_leader = facts.view.withholds_until <= now && now < facts.view.promise_until;
    if (!view && names_authority(facts)) {
        why = "it has no vote yet; see the notice on the primary, or run `tanist doctor`";
    } else if (view && why.empty() && view->lost) {
        why =
            "its record is gone or too old; if that lasts, check that the primary writes to the "
            "same server";
    } else if (view && why.empty() && knows_leader && view->record &&
               view->record->promised > facts.view.promised) {
        why =
            "its record has a later epoch than this cluster, so it gives no vote; if these nodes "
            "were restored, remove the record and restart each tanistd; if they are copies, "
            "give them another authority";
    } else if (view && view->serves_another && facts.view.promise_until < now) {
        why = "it votes for a node that this one does not hear; check the network between them";
    }
    const std::string place = facts.authority.substr(0, facts.authority.find('?'));
    return why.empty() ? ""
                       : "the authority" + (names_authority(facts) ? " " + place : "") + ": " + why;
}

Json authority_json(const FailoverFacts& facts) {
    const std::optional<failover::AuthorityView>& view = facts.view.authority;
    if (!view && !names_authority(facts)) return Json();
    const AuthorityReport& report = facts.authority_report;
    Json record;
    if (view && view->record) {
        record = {{"epoch", view->record->promised.value},
                  {"holder", facts.list.name_of(view->record->holder)},
                  {"base", to_string(view->record->base)}};
    }
    return {{"address", facts.authority},
            {"votes", view.has_value()},
            {"would_elect", view && view->would_elect},
            {"fails", !report.problem.empty()},
            {"answer", report.answer},
            {"answer_seconds", std::chrono::duration<double>(report.took).count()},
            {"lease_ms", facts.list.config.timing.lease / std::chrono::milliseconds(1)},
            {"heard_ns", report.heard.ns},
            {"requests", report.requests},
            {"record", record}};
}

// True if this node can neither be elected nor vote for another one, until its disk works.
bool blocks_election(const FailoverFacts& facts) {
    return failover::protects_unlogged_commits(facts.list.config) && facts.log.lacks_commits &&
           !facts.log.writable;
}

// Returns why this node lets no other one take over although one should, or "".
std::string why_withheld(const FailoverFacts& facts) {
    std::string cause;
    if (facts.view.withholds_release || (facts.leaderless && blocks_election(facts))) {
        cause = "its disk is full, fails or hangs; make room or repair the disk";
    } else if (facts.view.leader == failover::LeaderPhase::open && !facts.unshipped.empty()) {
        cause = "its application is gone, and " + facts.unshipped +
                "; remove that cause or start the application";
    }
    if (cause.empty()) return "";
    return "this node lets no replica take over, because that may lose commits and "
           "max_lag_on_failover is off: " +
           cause + "; to accept the loss, stop its tanistd and run `tanist promote` on a replica";
}

// A voter sends its list on this node's connection, and its votes and answers on its own.
std::string why_unheard(const FailoverFacts& facts) {
    constexpr Nanos kListArrivesWithin = 3s;
    const Member* self = facts.list.find(facts.self);
    const Instant now = boot_now();
    if (!facts.leaderless || now < facts.view.lease_until || self == nullptr) return "";
    if (facts.view.is_new_leader) return "";
    for (const NodeKey& voter : facts.view.unanswering_voters) {
        const Instant heard = facts.link.heard_at(voter);
        if (heard.ns == 0 || now - heard > kListArrivesWithin) continue;
        return facts.list.name_of(voter) +
               " runs, but its answers do not arrive: check its status, and that it can connect "
               "to " +
               self->endpoint;
    }
    return "";
}

// A renewal needs no disk, so a voter whose disk hangs still supports the lease.
std::string why_unstored(const FailoverFacts& facts) {
    if (facts.view.voters_not_storing.empty() || boot_now() >= facts.view.lease_until) return "";
    std::string names;
    for (const NodeKey& voter : facts.view.voters_not_storing)
        names += (names.empty() ? "" : ", ") + facts.list.name_of(voter);
    return "a change such as a degrade waits until a majority of the voters has stored it; check "
           "the daemons and disks of " +
           names;
}

// Returns why the loss of the primary would stop writes now, or "".
std::string problem_of(const FailoverFacts& facts) {
    if (std::string withheld = why_withheld(facts); !withheld.empty()) return withheld;
    if (facts.disk_fails) {
        return "the disk of this node is full, fails or hangs, so the node cannot lead and may be "
               "unable to vote; make room or repair the disk";
    }
    std::string why = authority_problem(facts);
    if (facts.leaderless && facts.view.authority &&
        facts.view.role == failover::NodeRole::primary) {
        why += (why.empty() ? "" : "; ") + std::string(
                                               "if a replica runs and reaches the authority, stop "
                                               "this tanistd, so that the replica is elected");
    }
    if (why.empty()) why = why_unheard(facts);
    if (why.empty()) why = why_unstored(facts);
    if (facts.leaderless)
        return "no primary is known to take writes; `tanist status` on this machine names the way "
               "on" +
               (why.empty() ? "" : "; " + why);
    if (why.empty()) why = why_config_prevents_failover(facts.list.config);
    if (why.empty() && facts.view.policy.paused) why = "it is paused; `tanist resume` ends that";
    const bool follows = facts.view.role == failover::NodeRole::replica && facts.view.token;
    // While a data member is away, the others do not learn of this node's `nofailover`.
    const failover::Member* me = facts.list.config.find(facts.self);
    const bool is_counted_on = facts.nofailover && me != nullptr && me->may_lead();
    const bool judges = follows ? is_counted_on || why_not_eligible(facts).empty()
                                : facts.view.leader == failover::LeaderPhase::open;
    if (why.empty() && judges) why = why_irreplaceable(facts);
    if (why.empty() && facts.unprotected && facts.list.config.lag_max_on_failover > 0) {
        return "an election may lose confirmed commits, because the voters were founded without "
               "`ack`; put it into the settings, stop all daemons, and run `tanist members "
               "forget-voters` on each node";
    }
    if (why.empty() && facts.unprotected) {
        return "an election may lose confirmed commits, because a connection waits only for " +
               to_string(*facts.unprotected) + "; let it use the node's `ack`";
    }
    if (why.empty() && !facts.unused_setting.empty()) {
        return facts.unused_setting +
               " is not in force, because the voters have another value; remove the setting, or "
               "stop all daemons and run `tanist members forget-voters` on each node";
    }
    return why.empty() ? "" : "no automatic failover: " + why;
}

// How far a change of the voters has come, as this node knows it.
const char* change_of(const FailoverFacts& facts) {
    const failover::NodeView& view = facts.view;
    const failover::ConfigId list = facts.list.config.id;
    if (view.may_have_rival ||
        (view.policy.id.announces_list() && view.policy.id.epoch > list.epoch))
        return "announced";
    return view.token && view.token->terms.config < list ? "listed" : "none";
}

Json voters_json(const FailoverFacts& facts) {
    Json voters = Json::array();
    for (const failover::Member& member : facts.list.config.members) {
        if (failover::is_authority(member.node)) continue;
        const Member* address = facts.list.find(member.node);
        voters.push_back({{"name", address->name},
                          {"endpoint", address->endpoint},
                          {"key", to_string(member.node)},
                          {"self", member.node == facts.self},
                          {"witness", member.witness},
                          {"priority", member.priority},
                          {"nofailover", member.nofailover},
                          {"heard_ns", facts.link.heard_at(member.node).ns}});
    }
    return voters;
}

Json leader_json(const FailoverFacts& facts) {
    if (!facts.view.token) return Json();
    const NodeKey leader = facts.view.token->leader();
    const Member* address = facts.list.find(leader);
    return {{"name", address != nullptr ? address->name : ""},
            {"endpoint", address != nullptr ? address->endpoint : ""},
            {"key", to_string(leader)},
            {"self", leader == facts.self}};
}

}  // namespace

std::string failover_status(const FailoverFacts& facts) {
    const failover::NodeView& view = facts.view;
    const failover::Config& config = facts.list.config;
    const std::string why_not = why_not_eligible(facts);
    std::string note = why_config_prevents_failover(config);
    const bool possible = note.empty();
    if (view.leader == failover::LeaderPhase::starting) {
        note = "elected, and opens when " + std::to_string(view.policy.k) +
               " replicas have confirmed its first record";
    } else if (view.may_have_rival) {
        note = "elected, and lists the voters again, because a change of them was interrupted";
    }
    Json refusals = Json::array();
    for (const auto& [node, reason] : view.refusals) {
        if (view.candidate == failover::CandidatePhase::idle) break;  // that campaign is over
        refusals.push_back(
            {{"name", facts.list.name_of(node)}, {"reason", failover::to_string(reason)}});
    }
    Json json{
        {"mode", "automatic"},
        {"role", failover::to_string(view.role)},
        {"promised", view.promised.value},
        {"epoch", view.token ? view.token->epoch().value : 0},
        {"holder", leader_json(facts)},
        {"gate", to_string(view.gate.state)},
        {"phase", failover::to_string(view.leader)},
        {"candidate", failover::to_string(view.candidate)},
        {"lease_until_ns", view.lease_until.ns},
        {"promise_until_ns", view.promise_until.ns},
        {"withholds_until_ns", view.withholds_until.ns},
        {"policy",
         {{"k", view.policy.k},
          {"configured_k", config.sync_k},
          {"epoch", view.policy.id.epoch.value},
          {"step", view.policy.id.step},
          {"level", "durable"},  // found_voters() makes no other
          {"paused", view.policy.paused}}},
        {"watermark", to_string(view.watermark)},
        {"suspect", view.suspect},
        {"lost_ballot", view.lost_hard_state},
        {"eligible", why_not.empty()},
        {"why_not", why_not},
        {"automatic_possible", possible},
        {"note", note},
        {"problem", problem_of(facts)},
        {"leaderless", facts.leaderless},
        {"blocks_election", view.withholds_release || blocks_election(facts)},
        {"data_needed", data_needed(facts)},
        {"endpoint", facts.endpoint},
        {"config", std::to_string(config.id.epoch.value) + "." + std::to_string(config.id.version)},
        {"change", change_of(facts)},
        {"list_is_inherited", facts.list_is_inherited},
        {"voters", voters_json(facts)},
        {"authority", authority_json(facts)},
        {"refusals", refusals}};
    if (std::string whole = json_line(json); whole.size() < kFailoverTextBytes) return whole;
    // A cut text would be no JSON. Only people read these parts.
    for (Json& voter : json["voters"]) voter["endpoint"] = "(see the members)";
    json["refusals"].clear();
    // The problem may name each voter.
    json["problem"] = shorten(json["problem"], kShortProblemBytes);
    // Commands find a voter by its name, so names go last.
    for (Json& voter : json["voters"]) {
        if (json_line(json).size() < kFailoverTextBytes) break;
        voter["name"] = voter["endpoint"];
    }
    return json_line(json);
}

}  // namespace tanist

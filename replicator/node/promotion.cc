// Promotion of a replica to primary: the plan and the change.
//
// The plan asks every member. It refuses if one of them is a running primary, if one has more of
// the history, or if too few answer. The plan only informs the operator: the votes make the change
// safe.
#include "failover/core/values/epoch_parts.h"
#include "replicator/config/primary_synced.h"
#include "replicator/members/removal.h"
#include "replicator/node/handover.h"
#include "replicator/node/role/set_back.h"
#include "replicator/os/random.h"
#include "replicator/replica/outside_writes.h"
#include "replicator/status/advice.h"
#include "replicator/status/differences.h"
#include "replicator/status/status.h"

namespace tanist {

struct PromotionPlan {
    Json json;                        // for the operator
    std::string impossible;           // why it cannot be done at all; "": it can
    std::vector<std::string> unsafe;  // reasons against it that only an operator can override
    bool behind = false;              // an answering node has more; `unsafe` begins with that
    bool can_open = false;            // the answering members can elect it and confirm its barrier
    bool has_asked_primary = false;   // the last primary has answered under its own key
    std::vector<Member> answering;
    std::vector<Member> promising;  // those whose promise to another node has not run out
    bool promises_itself = false;   // the same for this node
    size_t needed = 0;              // data members that must answer, this node included
    size_t replicas = 0;  // other data members that answer and have a vote, so they can confirm
    size_t trusted = 0;   // those of them, and this node, that are not suspect
    Epoch next;
};

namespace {

constexpr Nanos kElectionSlack = 3s;
constexpr Nanos kHeartbeatPoll = 50ms;
constexpr Nanos kCaptureSlack = 3s;

constexpr const char* kMayNotLead =
    "this node's key may not lead its cluster, so nobody would follow it; on the primary: tanist "
    "members allow-lead DATABASE NODE";

constexpr const char* kAuthorityServesAnother =
    "another node writes to the authority, so it lives; stop its daemon first";

constexpr const char* kMayBeRemoved =
    "this node has not heard its primary since its start, so it may have been removed, or lack "
    "commits; start that primary, or see `tanist members list` there";

Json member_json(const Member& member, const PolledStatus& answer) {
    Json json{{"name", member.name}, {"endpoint", member.endpoint}, {"reached", answer.reached}};
    if (!answer.reached) return json;
    json["role"] = answer.role;
    json["epoch"] = answer.epoch.value;
    json["end"] = to_string(answer.log_end);
    json["durable"] = answer.durable.value;
    json["applied"] = answer.applied.value;
    json["suspect"] = answer.suspect;
    json["lost_ballot"] = answer.lost_hard_state;
    return json;
}

// A plain member that has lost its disk answers with a new key.
bool has_listed_key(const Member& member, const PolledStatus& answer) {
    return answer.key.empty() || answer.key == to_string(member.key) ||
           answer.key == to_string(member.old_key);
}

// A node that has taken its new key never uses the old one again.
Member with_usable_keys(Member member, const PolledStatus& answer) {
    if (answer.key == to_string(member.key)) member.old_key = {};
    return member;
}

// A witness may have a later list of voters, which no node takes from it.
bool may_grant(const failover::Config& config, const Member& member, const PolledStatus& answer) {
    if (config.manual()) return true;
    const bool is_ahead =
        answer.voters > std::pair<Epoch, uint64_t>(config.id.epoch, config.id.version);
    return has_vote(config, member) && !(member.witness && is_ahead);
}

bool is_trusted(const PolledStatus& answer) { return !answer.suspect && !answer.lost_hard_state; }

// `all` and `reached` include this node.
void count_votes(PromotionPlan& plan, const failover::Config& config, size_t all, size_t reached,
                 size_t suspects) {
    plan.needed = config.manual() ? std::min(all, all - config.sync_k + suspects) : all / 2 + 1;
    plan.json["reached"] = reached;
    plan.json["voters"] = all;
    plan.json["needed"] = plan.needed;
    plan.can_open = reached * 2 > all;
    if (reached >= plan.needed) return;
    plan.unsafe.push_back("only " + std::to_string(reached) + " of " + std::to_string(all) +
                          (config.manual() ? " data members" : " voters") +
                          " can be asked, which is " + (plan.can_open ? "too few" : "no majority") +
                          ": the primary may live, and others may have more of the history");
}

// No voter hears a candidate that its list lacks.
void check_own_vote(PromotionPlan& plan, const failover::Config& config, const NodeKey& self) {
    if (config.votes(self)) return;
    plan.can_open = false;
    plan.unsafe.push_back("the list of voters lacks this node's key");
}

// Witnesses make a majority, but they confirm nothing.
void count_replicas(PromotionPlan& plan, const failover::Config& config) {
    const bool degrades = config.on_unavailable == failover::OnUnavailable::degrade;
    if (!plan.can_open || degrades || plan.replicas >= config.sync_k) return;
    plan.can_open = false;
    plan.unsafe.push_back("too few replicas answer to confirm its commits");
}

// As failover::meets_every_ack_set().
void count_trusted_logs(PromotionPlan& plan, const failover::Config& config) {
    const size_t all = std::ranges::count_if(config.members, &failover::Member::syncs);
    if (config.sync_k == 0 || !plan.can_open || plan.trusted + config.sync_k >= all) return;
    plan.unsafe.push_back("only " + std::to_string(plan.trusted) + " of " + std::to_string(all) +
                          " data members answer and are not suspect, so the others may have the "
                          "only copies of confirmed commits");
}

// As failover::has_quorum(). A witness may not have heard of the degraded commits themselves.
void weigh_degrade(PromotionPlan& plan, const failover::Config& config, Position end,
                   std::span<const PolledStatus> answers) {
    const PolledStatus& newest = *std::ranges::max_element(
        answers, {}, [](const auto& one) { return std::pair(one.reached, one.policy); });
    const Epoch degraded_in = newest.policy.first;
    if (newest.policy_k >= config.sync_k || degraded_in == Epoch(0) || degraded_in < end.epoch)
        return;
    if (plan.replicas + newest.policy_k >= failover::k_max(config)) return;
    plan.unsafe.push_back(
        "the primary has degraded, so members that do not answer may have the only copies of its "
        "last commits");
}

void add_warning(PromotionPlan& plan, const std::string& warning) {
    const std::string earlier = text(plan.json, "warning");
    plan.json["warning"] = earlier + (earlier.empty() ? "" : "; also, ") + warning;
}

void weigh_own(PromotionPlan& plan, const PolledStatus& own) {
    plan.trusted = is_trusted(own);
    if (own.is_set_back)
        plan.unsafe.push_back(
            "this node has lost commits that a replica may have, as after a restore");
    if (own.late_database.empty()) return;
    add_warning(plan, "a database shows old rows and takes no writes until this ends: " +
                          own.late_database);
}

// A fence is also incomplete if its file was replaced. This replica would follow that file when the
// programs end, so the promotion must come first.
void warn_of_incomplete_fence(PromotionPlan& plan, const PolledStatus& answer) {
    if (!answer.fence_lacks_mark) return;
    add_warning(plan,
                "the fence of " + answer.endpoint +
                    " is incomplete, so programs without the extension may still commit there; "
                    "after the promotion, end them, and see `tanist diverged list` there");
}

// Force lowers k, and only the primary's own `ack` raises it again: see with_k_again().
void warn_of_lost_rule(PromotionPlan& plan, const failover::Config& config, const AckRule& own) {
    const bool keeps_rule =
        own.level >= AckLevel::durable && (own.majority || own.replicas >= config.sync_k);
    if (plan.can_open || plan.replicas >= config.sync_k || keeps_rule) return;
    add_warning(plan, "force ends the voters' ack=durable:" + std::to_string(config.sync_k) +
                          ", even if the replicas return; to keep it, give every data node that "
                          "setting and restart it");
}

// `counts_alone`: a confirmed commit may be on this member only.
void weigh_log(PromotionPlan& plan, const PolledStatus& answer, Position end, bool may_lead,
               bool counts_alone) {
    if (answer.log_end > end) {
        plan.behind = true;
        const char* remedy = !answer.whole ? ", and needs a sync itself"
                             : may_lead    ? "; promote that one"
                                           : ", and may not lead";
        plan.unsafe.insert(plan.unsafe.begin(), answer.endpoint +
                                                    " has more of the history, up to " +
                                                    to_string(answer.log_end) + remedy);
    } else if (answer.log_end == end && answer.has_unpacked_commits) {
        plan.unsafe.push_back(answer.endpoint +
                              " may have commits that are not packed yet; see tanist status there");
    } else if (answer.log_end == end && (answer.lacks_commits || answer.blocks_election)) {
        plan.unsafe.push_back(answer.endpoint +
                              " may have commits that it cannot log; see tanist status there");
    } else if (answer.watermark > end) {
        plan.unsafe.push_back(answer.endpoint + " has heard of commits up to " +
                              to_string(answer.watermark) + "; they would be lost");
    } else if (answer.suspect && counts_alone) {
        plan.unsafe.push_back(answer.endpoint + " has lost records that it may have confirmed");
    }
}

// True if the member has records that this replica lacks, although its log is not longer. Records
// of an earlier epoch may have been given up on purpose.
Result<bool> has_other_history(const RunningRole& role, Position end, const PolledStatus& said) {
    if (has_lost_before_boot(role.file(), end.epoch, said)) return true;
    if (said.last.position.epoch != end.epoch || said.last.position.lsn == Lsn(0)) return false;
    const Result<LogPoint> own = role.replica()->point_at(said.last.position.lsn);
    if (!own && own.error().code == Errc::not_found) return false;
    return has_forked(TANIST_TRY(own), said);
}

// For manual failover. If the histories of the last primary and a replica differ, the primary has
// lost records. If that replica may lead, the primary marks itself as set back, so that its longer
// log blocks no other candidate. `answers[i]` is from `members[i]`.
void weigh_histories(PromotionPlan& plan, const Site& site, const RunningRole& role,
                     const MemberList& list, const NodeKey& self, Position end,
                     std::span<const Member> members, std::span<const PolledStatus> answers) {
    const Member* primary = list.node_of(list.author);
    const bool has_led = primary != nullptr && primary->holds(self);
    for (size_t i = 0; i < answers.size(); ++i) {
        const PolledStatus& said = answers[i];
        if (!said.reached || (primary != nullptr && said.endpoint == primary->endpoint)) continue;
        const Result<bool> differs = has_other_history(role, end, said);
        if (!differs) plan.unsafe.push_back(differs.error().message);
        if (!differs || !*differs) continue;
        const bool gives_way = has_led && list.may_lead(members[i].key);
        const Status kept = gives_way ? keep_set_back(site, end.epoch) : ok_status();
        if (!kept) add_warning(plan, kept.error().message);
        plan.unsafe.push_back(
            said.endpoint + " has commits that this node lacks, as after a restore of the primary" +
            (gives_way ? "; promote that one" : ""));
    }
}

// For a member with more of the history. True: it grants no vote, and cannot be promoted instead.
bool weigh_ineligible(PromotionPlan& plan, const failover::Config& config, const MemberList& list,
                      const Member& member, const PolledStatus& answer) {
    if (!answer.whole || !list.may_lead(member.key)) {
        plan.unsafe.push_back(answer.endpoint +
                              " has more of the history, and cannot lead; it loses its vote if "
                              "the others are no majority");
        return true;
    }
    if (has_vote(config, member)) return false;
    plan.unsafe.push_back(answer.endpoint +
                          " has more of the history, and no vote yet; see its status");
    return true;
}

// A healthy primary reports `lacks_commits`, too, during each look at its WAL or files.
void await_logged(const Site& site, const Member& member, Position end, PolledStatus& answer) {
    const Instant give_up = boot_now() + kCaptureSlack;
    while (answer.lacks_commits && !answer.open && answer.log_end == end && boot_now() < give_up) {
        pause_for(kHeartbeatPoll);
        PolledStatus again = poll_status(site.layout, site.settings, {member}, kPollPatience)[0];
        if (again.reached) answer = std::move(again);
    }
}

std::string refusal_beside(const PolledStatus& answer) {
    if (answer.role == "fenced") {
        return answer.endpoint +
               " is fenced, but stays the elected primary; run tanist switchover there, or stop "
               "its daemon";
    }
    return answer.endpoint + " is a living primary; " +
           (answer.votes ? "run tanist switchover there" : "fence it there first (tanist fence)") +
           ", or stop its daemon and its applications";
}

// A member that was not asked may know a living primary.
void weigh_unasked(PromotionPlan& plan, std::span<const PolledStatus> answers) {
    if (const Status asked = check_asked(answers); !asked) plan.impossible = asked.error().message;
}

// A primary that lost its majority keeps its epoch and may write no more. It can be promoted.
bool may_write(const failover::NodeView& view) {
    return view.leader == failover::LeaderPhase::open && boot_now() < view.gate.until;
}

// Returns what keeps this replica from writing its database, or "" as soon as nothing does. Its
// election would end the old primary's epoch, and then fail.
std::string await_writable(const Site& site, const OperatorCommand& asked) {
    for (const Instant give_up = boot_now() + kElectionSlack;; pause_for(kHeartbeatPoll)) {
        std::string why =
            (asked.force ? why_file_is_unchecked : why_unready_to_lead)(site.layout, site.control);
        // Zero: the apply thread may be finding a change just now, or it waits for a sync.
        const bool has_checked = site.control->replica_file.modified_ns.load() != 0;
        if ((why.empty() && has_checked) || boot_now() >= give_up) return why;
    }
}

// Such a node may have been filled from an archive.
std::string never_had_primary(const Layout& layout) {
    const std::string why = layout.db + " has never had a primary, so there is nothing to promote";
    if (is_missing_or_empty(layout.db)) return why;
    return why + "; to begin a new cluster with its data, stop its tanistd, move " +
           layout.directory + " away, and run: tanist init " + layout.argument();
}

// Returns why the plan is not carried out, or "". With `automatic` failover nobody can force a
// promotion over a member that has more of the history.
std::string why_refused(const PromotionPlan& plan, const OperatorCommand& asked, bool automatic) {
    if (!plan.impossible.empty() || plan.unsafe.empty()) return plan.impossible;
    if (automatic && plan.behind) return plan.unsafe.front();
    if (!asked.force || !asked.accept_loss) {
        return plan.unsafe.front() +
               "; to promote all the same: --force --accept-loss --assert-fenced NODE";
    }
    if (!asked.asserted.empty()) return "";
    return "a forced promotion needs your word that the old primary is dead: --assert-fenced NODE";
}

}  // namespace

std::vector<PolledStatus> Handover::survey(const std::vector<Member>& members, Position end,
                                           Json& plan) {
    uint64_t heard = site_.control->primary_lsn.load();
    // A replica notes this position in a file, so it outlasts a boot.
    const auto hear_of = [&](Position synced) {
        if (synced.epoch >= role_.file().epoch) heard = std::max(heard, synced.lsn.value);
    };
    if (const Result<Position> own = read_primary_synced(site_.layout)) hear_of(*own);
    plan = {{"node", site_.layout.named()},
            {"end", to_string(end)},
            {"applied", site_.control->applied_lsn.load()},
            {"members", Json::array()}};
    auto answers = poll_status(site_.layout, site_.settings, members, kPollPatience);
    for (size_t i = 0; i < answers.size(); ++i) {
        await_logged(site_, members[i], end, answers[i]);
        plan["members"].push_back(member_json(members[i], answers[i]));
        answers[i].reached &= answers[i].cluster == to_string(role_.file().cluster) &&
                              answers[i].group == to_string(role_.file().group);
        if (!answers[i].reached) continue;
        // A boot may have cleared this node's `needed` and `heard`.
        auto& needed = site_.control->needed_at_primary;
        needed = std::max(needed.load(), answers[i].needed);
        if (!answers[i].whole && answers[i].epoch >= role_.file().epoch)
            heard = std::max(heard, answers[i].primary_end.value);
        hear_of(answers[i].primary_synced);
    }
    plan["primary_end_last_heard"] = heard;
    plan["lost_commits_at_least"] = heard - std::min(heard, end.lsn.value);
    return answers;
}

// Asks the members and adds the reasons for and against a promotion to the plan. Returns the
// highest known epoch.
Epoch Handover::ask_members(PromotionPlan& plan) {
    const FailoverHost* host = elections_.host();
    std::vector<Member> members = elections_.other_members();
    std::erase_if(members, [&](const Member& member) {
        return (host->manual() && member.witness) || member.endpoint == site_.host.own_endpoint();
    });
    const Position end = site_.control.captured().position;
    std::vector<PolledStatus> answers = survey(members, end, plan.json);
    weigh_unasked(plan, answers);
    const failover::Config& config = host->list().config;
    Epoch highest = std::max(role_.file().epoch, host->view().promised);
    size_t granting = 1;
    PolledStatus own;
    read_status(status_json(site_.layout), Epoch{}, own);
    weigh_own(plan, own);
    if (config.manual() && role_.replica())
        weigh_histories(plan, site_, role_, elections_.list(), elections_.self(), end, members,
                        answers);
    const auto follows_another = [&](const PolledStatus& said) {
        return said.promise_seconds > 0 && said.holder != own.key;
    };
    plan.promises_itself = follows_another(own);
    for (size_t i = 0; i < answers.size(); ++i) {
        const PolledStatus& answer = answers[i];
        if (answer.is_incomplete)
            plan.unsafe.push_back(answer.endpoint +
                                  " runs, and cannot read its state; see its status");
        if (!answer.reached) continue;
        warn_of_incomplete_fence(plan, answer);
        plan.has_asked_primary |= answer.key == to_string(elections_.list().author);
        if (follows_another(answer)) plan.promising.push_back(members[i]);
        highest = std::max(highest, answer.epoch);
        if (!config.manual() && answer.log_end > end && !answer.leads &&
            weigh_ineligible(plan, config, elections_.list(), members[i], answer))
            continue;
        if (config.manual() && answer.key.empty()) {
            plan.json["members"][i]["role"] =
                answer.role + " of an earlier version, without a vote";
        } else if (config.manual() || has_listed_key(members[i], answer)) {
            plan.answering.push_back(with_usable_keys(members[i], answer));
            const bool grants = may_grant(config, plan.answering.back(), answer);
            granting += grants;
            plan.replicas += grants && !members[i].witness;
            plan.trusted += grants && !members[i].witness && is_trusted(answer);
        }
        if (config.manual() && answer.list > own.list && answer.members != own.members) {
            plan.unsafe.push_back(
                answer.endpoint +
                " knows a later change of the members, which this node would undo");
        }
        // With automatic failover a node may have the primary's role and hold no epoch, for example
        // after a pause.
        if (answer.votes ? answer.leads : answer.open) plan.impossible = refusal_beside(answer);
        weigh_log(plan, answer, end, elections_.list().may_lead(members[i].key),
                  config.manual() && is_primary_outside(elections_.list(), elections_.self()));
    }
    const std::optional<failover::AuthorityView> authority = host->view().authority;
    if (authority && authority->serves_another) plan.impossible = kAuthorityServesAnother;
    const size_t all = config.manual() ? members.size() + 1 : config.members.size();
    count_votes(
        plan, config, all, granting + (authority && authority->would_elect),
        std::ranges::count_if(answers, &PolledStatus::suspect) + (config.manual() && own.suspect));
    own.reached = true;
    answers.push_back(own);
    weigh_degrade(plan, config, end, answers);
    if (config.manual() && may_all_be_removed(elections_.list(), answers))
        plan.unsafe.push_back(kMayBeRemoved);
    return highest;
}

// A forced list takes its voters away from their leader, so their promises protect nobody. A
// promise that is still renewed proves that this leader lives.
void Handover::look_for_renewals(PromotionPlan& plan) {
    if (plan.can_open || !plan.impossible.empty()) return;
    if (plan.promising.empty() && !plan.promises_itself) return;
    const failover::Timing& timing = elections_.host()->list().config.timing;
    const Nanos watched = timing.heartbeat * 2;
    pause_for(watched);
    const auto judge = [&](const std::string& voter, std::chrono::duration<double> promise_left) {
        if (promise_left > timing.promise - watched)
            plan.impossible =
                voter + " still hears a primary, so that one lives; stop its daemon first";
    };
    if (plan.promises_itself)
        judge("this node", elections_.host()->view().promise_until - boot_now());
    const auto answers = poll_status(site_.layout, site_.settings, plan.promising, kPollPatience);
    weigh_unasked(plan, answers);
    for (const PolledStatus& said : answers) {
        judge(said.endpoint, std::chrono::duration<double>(said.promise_seconds));
    }
}

// A primary may live although it cannot be asked, because its address is missing or wrong. An early
// heartbeat may have been on its way since before a fence or a kill.
void Handover::look_for_heartbeats(PromotionPlan& plan, bool is_forced) {
    const MemberList& list = elections_.list();
    const bool is_outside = is_primary_outside(list, elections_.self());
    const bool is_silent =
        elections_.manual() && plan.impossible.empty() && !plan.has_asked_primary;
    // This takes up to limits::kPeerSilentAfter if the primary's machine has died.
    if (!is_outside && (!is_silent || is_forced)) return;
    const Instant counts_from = boot_now() + limits::kHeartbeatEvery;
    for (;; pause_for(kHeartbeatPoll)) {
        const Instant asked = boot_now();
        auto answers = poll_status(site_.layout, site_.settings, plan.answering, kPollPatience);
        weigh_unasked(plan, answers);
        read_status(status_json(site_.layout), Epoch{}, answers.emplace_back());
        std::erase_if(answers, [&](const PolledStatus& said) {
            return !said.heard_open || (!is_outside && said.sessions.empty());
        });
        if (answers.empty()) return;
        if (*std::ranges::min(answers, {}, &PolledStatus::heard_open).heard_open <=
            asked - counts_from)
            break;
    }
    plan.unsafe.insert(plan.unsafe.begin(),
                       "the primary lives and takes writes; fence it there first (tanist fence)");
}

PromotionPlan Handover::plan_promotion(const OperatorCommand& asked) {
    if (role_.replica()) role_.replica()->probe_session();
    // This wait comes first, so that the members' answers are fresh.
    const std::string unready = role_.replica() ? await_writable(site_, asked) : "";
    PromotionPlan plan;
    const FailoverHost* host = elections_.host();
    const Epoch highest = ask_members(plan);
    look_for_heartbeats(plan, asked.force && asked.accept_loss && !asked.asserted.empty());
    if (elections_.list().version == 0) {
        plan.unsafe.push_back(
            "this node does not know the other members, so one of them may be a primary");
    }
    if (std::string why = why_removed(site_.layout); !why.empty())
        plan.unsafe.insert(plan.unsafe.begin() + plan.behind, std::move(why));
    const std::string differs =
        role_.replica() ? why_node_differs(site_.layout, Role::replica) : "";
    if (!differs.empty()) plan.unsafe.push_back(differs);
    if (!host->manual()) {
        check_own_vote(plan, host->list().config, elections_.self());
        count_replicas(plan, host->list().config);
        count_trusted_logs(plan, host->list().config);
        warn_of_lost_rule(plan, host->list().config, site_.settings.commit.rule);
        look_for_renewals(plan);
    }
    const uint64_t lost = plan.json["lost_commits_at_least"];
    if (lost > 0) {
        plan.unsafe.push_back("the primary had " + std::to_string(lost) +
                              " more commits when it was last heard; they would be lost");
    }
    const bool leads = host->manual() ? role_.replica() == nullptr : may_write(host->view());
    if (leads) plan.impossible = site_.layout.db + " is the primary already";
    if (leads && change_.is_superseded()) plan.impossible = superseded_advice(site_.layout);
    if (leads && change_.is_fenced_by_operator())
        plan.impossible +=
            ", and is fenced; to let it write: tanist unfence " + site_.layout.argument();
    if (!unready.empty() && !asked.force)
        plan.impossible = "this node cannot take over: " + unready;
    if (role_.replica() && !role_.replica()->log_state().whole) {
        plan.impossible = site_.layout.db + " is empty or needs a sync from a primary";
    }
    if (role_.replica() && site_.control->held.load() != 0) {
        plan.impossible = site_.layout.db +
                          " is held, so it lacks commits that its log has; first: tanist hold "
                          "--release " +
                          site_.layout.argument();
    }
    if (role_.replica() && role_.file().cluster.is_zero())
        plan.impossible = never_had_primary(site_.layout);
    if (elections_.list().binds(elections_.self()) &&
        !elections_.list().may_lead(elections_.self()))
        plan.impossible = kMayNotLead;
    if (const std::string stock = role_.stock_connections().warning(); !stock.empty())
        add_warning(plan, stock);
    // The nonce includes the rank of this node's key, so two concurrent forced promotions get
    // different epochs. The order of the list may differ between nodes after `members move`.
    const auto place = std::ranges::count_if(
        elections_.list().nodes, [&](const Member& node) { return node.key < elections_.self(); });
    const auto next =
        failover::forced_epoch(highest, static_cast<uint16_t>(random_u64() << 7 | place));
    if (!next) plan.impossible = "there is no higher epoch left";
    plan.next = next.value_or(Epoch{});
    plan.json["next_epoch"] = plan.next.value;
    plan.json["impossible"] = plan.impossible;
    plan.json["unsafe"] = plan.unsafe;
    return plan;
}

// Checks the plan first. Then the voters are asked and decide by their rules.
Status Handover::begin_promotion(PendingCommand& begun) {
    const OperatorCommand& asked = begun.asked;
    // Readers see the result of a sync a moment before it is complete. The rest needs no primary.
    const Instant give_up = boot_now() + kElectionSlack;
    while (role_.replica() && !role_.log_state()->whole && boot_now() < give_up) pause_for(1ms);
    const PromotionPlan plan = plan_promotion(asked);
    begun.result["plan"] = plan.json;
    if (asked.dry_run) return ok_status();
    const std::string why = why_refused(plan, asked, !elections_.manual());
    if (!why.empty()) return refused(why);
    if (plan.json.contains("warning")) begun.result["warning"] = plan.json["warning"];
    const bool forced = asked.force && asked.accept_loss;
    const std::string& word = asked.asserted;
    TANIST_TRY(audit_begun(begun, ", by vote" + (word.empty() ? "" : ", asserted dead: " + word)));
    elections_.accept_own_log();
    // If a majority answers, it votes by all rules except the data rule. Without a majority, or
    // without replicas for the barrier, the silent voters are removed from the list.
    if (!plan.can_open && !elections_.manual()) {
        const Status cut = elections_.force_voters(plan.next, plan.answering);
        const Status again = elections_.host() ? ok_status() : elections_.start();
        begun.is_forced = cut.ok();
        TANIST_TRY(begun.unless_forced(cut ? again : cut));
    }
    failover::OperatorCert order;
    order.cluster = role_.file().cluster;
    order.group = role_.file().group;
    // If commits wait for no replica (k = 0), every promotion accepts the loss of what this replica
    // lacks.
    const bool gives_up = !plan.unsafe.empty() || forced ||
                          (!elections_.manual() && elections_.host()->list().config.sync_k == 0);
    order.kind = gives_up ? failover::VoteKind::accept_loss : failover::VoteKind::ordered;
    if (elections_.manual()) {
        // No lease needs a majority afterwards, so the voters stay as they are.
        const bool alone = !plan.can_open || plan.behind || begun.unheard;
        if (alone) order.kind = failover::VoteKind::forced;
        if (alone) order.epoch = plan.next;
        begun.result["old_primary_fenced"] = !alone && plan.answering.size() + 1 >= plan.needed;
    }
    order.target = begun.node = elections_.host()->self();
    order.signed_unix_ns = unix_now_ns();
    order.nonce = random_u64() << 16 | failover::parts_of(plan.next).forced_nonce;
    await_election(begun);
    elections_.host()->post(failover::event::Promote{elections_.host()->sign(order)});
    return ok_status();
}

void Handover::await_election(PendingCommand& command) {
    command.give_up = boot_now() + elections_.host()->view().order_patience + kElectionSlack;
}

}  // namespace tanist

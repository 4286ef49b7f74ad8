#include "replicator/node/handover.h"

#include <algorithm>

#include "replicator/members/removal.h"
#include "replicator/os/notes.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kElectedWithin = 10s;
constexpr Nanos kStopAwaitsBacklog = 5s;  // writers wait meanwhile
constexpr Nanos kStopAwaitsLastCommit = 500ms;
constexpr Nanos kSuccessorPoll = 15ms;

// A failure shows the plan, and when to try again.
Json answer_of(const Status& outcome, const Json& result) {
    if (outcome) return result;
    Json failed = failure(outcome.error());
    for (const char* field : {"plan", "wait_seconds"}) {
        if (result.contains(field)) failed[field] = result[field];
    }
    return failed;
}

}  // namespace

// -- commands

void Handover::carry_out(node_order::Command& command) {
    PendingCommand begun;
    begun.asked = std::move(command.asked);
    const OperatorCommand& asked = begun.asked;
    const bool at_once = asked.kind == Kind::fence || asked.kind == Kind::unfence ||
                         asked.kind == Kind::ticket || asked.kind == Kind::members_move;
    const bool moves = changes_primary(asked.kind) && role_.file().role != Role::witness;
    const bool by_vote = elections_.manual() ? moves : !at_once;
    const bool may_overlap = !elections_.manual() && at_once && asked.kind != Kind::members_move;
    const Status outcome = pending_ && !may_overlap
                               ? Error{Errc::busy, "another command is under way"}
                           : by_vote ? ask_voters(begun)
                                     : execute(begun);
    if (!outcome || begun.give_up.ns == 0) {
        const Json answer = answer_of(outcome, begun.result);
        audit_answer(site_.layout, asked, answer);
        return command.answer(answer);
    }
    begun.answer = std::move(command.answer);
    pending_ = std::move(begun);
}

// A pause means that the operator wants this node to lead again after its restart.
void Handover::carry_out(node_order::Leave& order) {
    const FailoverHost* host = elections_.host();
    if (!failed_drains_) failed_drains_ = 0;
    if (!elections_.manual()) {
        if (host == nullptr || host->view().policy.paused) return order.done(false);
        if (is_being_elected_again()) {
            note(NoteLevel::info, "the handover waits", {{"reason", "an election is under way"}});
            return order.done(true);
        }
        if (host->view().leader != failover::LeaderPhase::open) return order.done(false);
    }
    if (elections_.manual() && site_.control->is_paused != 0) return order.done(false);
    // A replica on this machine stops with the machine. A handover would only take the database
    // from the application.
    const auto is_local = [](const Member& m) {
        return m.witness || is_local_endpoint(m.endpoint);
    };
    if (elections_.manual() && !site_.settings.failover.hand_over_on_stop &&
        std::ranges::all_of(elections_.other_members(), is_local))
        return order.done(false);
    if (role_.engine() && failed_drains_ > 0) {
        const Instant give_up = std::min(order.give_up, boot_now() + kStopAwaitsBacklog);
        if (const Status shipped = elections_.ship_commits(give_up); !shipped) {
            note(NoteLevel::warning, "no replica took over", {{"reason", shipped.error().message}});
            return order.done(false);
        }
    }
    node_order::Command command{
        .asked = {.kind = Kind::switchover, .who = "tanistd, which is asked to end"},
        .answer = [done = std::move(order.done)](const Json& said) {
            const std::string why = said.value("error", "");
            const bool is_tried_again = said.contains("wait_seconds");
            if (is_tried_again)
                note(NoteLevel::info, "the handover waits", {{"reason", why}});
            else if (!why.empty())
                note(NoteLevel::warning, "no replica took over", {{"reason", why}});
            done(is_tried_again);
        }};
    carry_out(command);
}

// The end of the lease begins an election, which discards what has not been shipped.
void Handover::ship_last_commits(Instant give_up) {
    FailoverHost* host = elections_.host();
    if (host == nullptr || host->view().policy.paused) {
        // No election follows from this stop. The engine's stop reports a failure.
        return static_cast<void>(role_.engine()->await_replicas(give_up - boot_now()));
    }
    host->admit(FailoverHost::Writers::running);
    if (pending_) change_.resume();  // a group packs nothing after an unfinished drain
    static_cast<void>(elections_.ship_commits(give_up + -kStopAwaitsLastCommit));
    // A transaction that was running may have committed meanwhile.
    host->admit(FailoverHost::Writers::none);
    const Status shipped = elections_.ship_commits(give_up);
    if (shipped) return;
    note(NoteLevel::warning,
         "the replicas may lack commits; if one is elected, the next start saves them as diverged",
         {{"reason", shipped.error().message}});
}

Status Handover::execute(PendingCommand& begun) {
    const OperatorCommand& command = begun.asked;
    if (command.kind == Kind::members_move) return elections_.move(command.name, command.node);
    if (command.kind == Kind::ticket) return invalid("that is no command of this socket");
    if (command.kind == Kind::pause || command.kind == Kind::resume) {
        if (!role_.engine())
            return refused(site_.layout.named() + " is not the primary; run this on its machine");
        const bool pause = command.kind == Kind::pause;
        begun.result["paused"] = pause;
        begun.result["already"] = (site_.control->is_paused.exchange(pause) != 0) == pause;
        begun.result["manual"] = true;
        return ok_status();
    }
    if (command.kind != Kind::fence && command.kind != Kind::unfence &&
        !changes_primary(command.kind)) {
        return refused("nobody votes here by itself: failover is manual, so there is nothing to " +
                       std::string(to_string(command.kind)));
    }
    if (role_.file().role == Role::witness) {
        return refused("a witness holds no data, and no role that could change");
    }
    if (elections_.manual()) {
        // A fenced primary votes like a replica, and its vote ends its role.
        if (role_.engine()) elections_.stop(false);
        change_.maintain();
    }
    if (command.kind == Kind::unfence) {
        begun.result["already"] = !change_.is_fenced();
        TANIST_TRY(change_.unfence(command.who, command.force));
        begun.result["takes_writes"] =
            static_cast<Role>(site_.control->role.load()) == Role::primary &&
            lease_gate(*site_.control, boot_now()) == LeaseGate::open;
        return ok_status();
    }
    const auto fenced = TANIST_TRY(change_.fence(command.who));
    begun.result["already"] = fenced.already;
    if (!fenced.still_write.empty()) begun.result["stock_processes"] = fenced.still_write;
    if (!fenced.unpacked.empty()) begun.result["unpacked"] = fenced.unpacked;
    return ok_status();
}

Status Handover::ask_voters(PendingCommand& begun) {
    if (elections_.manual()) {
        // A new host would drop a hand-over to this node, after the old primary gave its epoch up.
        const bool promotes = begun.asked.kind == Kind::promote && !begun.asked.dry_run;
        if (promotes || role_.engine() || !elections_.may_be_electing())
            TANIST_TRY(elections_.start_manual());
        begun.before = role_.file().epoch;
    }
    const FailoverHost* host = elections_.host();
    if (host == nullptr) {
        const std::string& why = elections_.missing();
        return refused(why.empty() ? "this node does not vote just now" : why);
    }
    begun.target = site_.layout.db;
    begun.began = boot_now();
    if (const auto& token = host->view().token) begun.before = token->epoch();
    const bool needs_leader =
        begun.asked.kind != Kind::promote && begun.asked.kind != Kind::recover;
    if (needs_leader && is_being_elected_again())
        return begun.not_yet(site_.layout.db +
                             " was not elected since it started, or since its voters changed");
    switch (begun.asked.kind) {
        case Kind::promote:
            return begin_promotion(begun);
        case Kind::switchover:
            return begin_switchover(begun);
        case Kind::recover:
            return begin_recovery(begun);
        default:
            return begin_pause(begun);
    }
}

// A primary needs an election after its start, and after each change of the voters.
bool Handover::is_being_elected_again() const {
    const failover::NodeView view = elections_.host()->view();
    const bool has_led = view.token ? view.token->leader() == elections_.host()->self()
                                    : role_.role() == Role::primary;  // it has founded the voters
    return !elections_.manual() && boot_now() - elections_.host_started() < kElectedWithin &&
           view.leader != failover::LeaderPhase::open && has_led;
}

Status Handover::audit_begun(const PendingCommand& begun, const std::string& how) const {
    return audit(site_.layout,
                 {begun.asked.who, to_string(begun.asked.kind), begun.target, "begun" + how});
}

void Handover::finish(const Status& outcome) {
    if (!pending_) return;
    PendingCommand done = std::move(*std::exchange(pending_, std::nullopt));
    audit_outcome(site_.layout, to_string(done.asked.kind), done.target,
                  done.unless_forced(outcome), done.asked.who);
    if (!outcome && elections_.manual()) {
        // A command that has failed must not take effect later.
        elections_.stop(false);
        change_.end_shipping_barrier();
        change_.resume();
    }
    if (!outcome && role_.engine()) role_.engine()->keep_open(false);
    done.result["seconds"] = static_cast<double>((boot_now() - done.began).count()) / 1e9;
    if (outcome && done.asked.kind == Kind::promote && done.asked.degrade) {
        const Status ordered = order_degrade(site_.control);
        audit_outcome(site_.layout, to_string(Kind::degrade), done.target, ordered, done.asked.who);
        done.result["degraded"] = ordered.ok();
    }
    if (done.asked.kind == Kind::promote) {
        if (change_.is_fenced_by_operator()) done.result["still_fenced"] = true;
        done.result["epoch"] = role_.file().epoch.value;
        done.result["position"] = to_string(site_.control.captured().position);
    }
    done.answer(answer_of(done.unless_forced(outcome), done.result));
}

// Checks the commands whose completion no election order reports.
bool Handover::is_done() const {
    const failover::NodeView view = elections_.host()->view();
    if (pending_->asked.kind == Kind::recover) {
        return !view.lost_hard_state && (!view.suspect || !pending_->log_counts);
    }
    const bool pause = pending_->asked.kind == Kind::pause;
    return (pause || pending_->asked.kind == Kind::resume) &&
           view.leader == failover::LeaderPhase::open && view.policy.paused == pause;
}

void Handover::maintain() {
    if (elections_.manual()) {
        const failover::event::Greeted greeted = site_.host.epoch_guard().greeted();
        elected(greeted.epoch, greeted.leader);
    }
    if (std::exchange(awaits_gate_, false))
        role_.role() == Role::primary
            ? opened()
            : finish(refused("it was elected, but was fenced or superseded before it took writes"));
    watch_lease();
    show_failed_change();
    await_successor();
    if (!pending_) return;
    if (pending_->asked.kind == Kind::promote && elections_.outrank_rival())
        await_election(*pending_);
    if (!elections_.host()) {
        // With automatic failover the host starts again, unless its files keep it from that.
        if (!elections_.manual() && boot_now() < pending_->give_up) return;
        return finish(Error{Errc::unknown_outcome,
                            "the election has ended on this node; see: tanist status"});
    }
    if (is_done()) return finish(ok_status());
    if (boot_now() >= pending_->give_up) give_up();
}

// Returns "; NAME says: PROBLEM" for each member that has one. An automatic election may need this
// thread at any moment, so nobody is asked then.
std::string Handover::ask_for_problems() {
    if (!elections_.manual()) return "";
    const std::vector<Member> members = elections_.other_members();
    const auto answers = poll_status(site_.layout, site_.settings, members, kPollPatience);
    std::string problems;
    for (size_t i = 0; i < answers.size(); ++i) {
        if (!answers[i].engine_problem.empty())
            problems += "; " + members[i].name + " says: " + answers[i].engine_problem;
    }
    return problems;
}

void Handover::give_up() {
    const failover::NodeView view = elections_.host()->view();
    if (pending_->asked.kind == Kind::switchover && pending_->left) {
        if (elections_.manual())
            note_failed_change("it gave its epoch up, and has not heard " + pending_->target +
                               " take over; `tanist status` on this machine names the way on");
        return finish(
            Error{Errc::unknown_outcome,
                  pending_->target + " was told to take over and has not said that it did" +
                      ask_for_problems() + "; this node gave its epoch up; see: tanist status " +
                      site_.layout.argument()});
    }
    if (awaits_gate_) {
        return finish(Error{Errc::unknown_outcome,
                            "it was elected, and still tries to take writes; see: tanist status " +
                                site_.layout.argument()});
    }
    const bool forces = elections_.manual() && pending_->asked.force && view.refusals.empty();
    if (forces && !std::exchange(pending_->unheard, true) && begin_promotion(*pending_)) return;
    std::string why =
        role_.shipper() ? "it was elected, and no replica confirmed its first record in time"
        : view.role == failover::NodeRole::primary && pending_->asked.kind == Kind::promote
            ? "it was elected, and takes no writes yet"
            : "the voters did not agree in time";
    for (const auto& [node, reason] : view.refusals) {
        why += "; " + elections_.host()->list().name_of(node) + ": " + failover::to_string(reason);
    }
    why += ask_for_problems();
    // A leader goes on sending its barrier and its policy, and its successor may inherit that
    // policy. A manual leader stops: see finish().
    const bool may_go_on =
        view.role == failover::NodeRole::primary || !changes_primary(pending_->asked.kind);
    if (!elections_.manual() && may_go_on) {
        return finish(Error{Errc::unknown_outcome,
                            why + "; the command may still take effect; see: tanist status " +
                                site_.layout.argument()});
    }
    const auto hears_primary = [](auto& one) {
        return one.second == failover::RefuseReason::lease;
    };
    if (view.role == failover::NodeRole::stopped) {
        why += "; this node cannot store its vote, and its daemon's log says why";
    } else if (std::ranges::any_of(view.refusals, hears_primary)) {
        why += "; no force helps against a promise: stop the primary if it runs, and try again";
    } else if (pending_->asked.kind == Kind::promote && !pending_->asked.force) {
        why += "; if only for what members that do not answer may have: --force --accept-loss";
    }
    finish(refused(why));
}

// With manual failover no election follows. The cluster may then have no primary until an operator
// acts, also if the cause has passed.
void Handover::note_failed_change(std::string problem) {
    failed_change_ = std::move(problem);
    change_failed_at_ = boot_now();
    show_failed_change();
}

void Handover::show_failed_change() {
    const bool leads = role_.engine() && role_.role() == Role::primary &&
                       lease_gate(*site_.control, boot_now()) == LeaseGate::open;
    if (leads || site_.control->primary_heard_ns.load() > change_failed_at_.ns)
        failed_change_.clear();
    site_.control.set_problem(Topic::election, failed_change_);
}

// -- orders of the elections

void Handover::carry_out(failover::Action& order) {
    elections_.list();  // an engine reads the file
    std::visit([this](auto& o) { on(o); }, order);
}

// A leader that handed over had committed its whole log. If commits wait for no replica, readers
// always see commits that a failover may discard.
void Handover::on(failover::action::BeginEpoch& order) {
    const Epoch next = order.token.epoch();
    if (elections_.host()->view().promised > next) return;
    if (!failover::by_operator(order.token.terms.kind) && !why_removed(site_.layout).empty())
        report_undone_removal(site_.layout, "this node");
    change_.end_shipping_barrier();
    const VoterList& voters = elections_.host()->list();
    const bool forced = elections_.manual() && failover::may_lose(order.token.terms.kind);
    const bool unconfirmed = !forced && order.token.terms.kind != failover::VoteKind::handover &&
                             voters.config.sync_k > 0 && role_.replica() &&
                             role_.replica()->hides_records();
    // After a hand-over the barrier's place is known, so the lease can come while the engine
    // starts.
    if (!elections_.manual() && role_.replica() && order.token.release) {
        const Lsn barrier = order.token.terms.base.position.lsn.next();
        elections_.host()->post(failover::event::BarrierAppended{{{next, barrier}, {}}});
    }
    const Status done = unconfirmed ? change_.ship_barrier(next) : lead(next);
    if (!done) return cannot_lead(done.error());
    elections_.host()->post(failover::event::BarrierAppended{role_.log_state()->end});
    if (elections_.manual() && !unconfirmed) opened();
}

void Handover::on(failover::action::Committed& order) {
    if (!role_.shipper() || role_.file().epoch != order.watermark.epoch) return;
    change_.end_shipping_barrier();
    if (elections_.host()->view().promised > order.watermark.epoch) return;
    if (const Status done = lead(order.watermark.epoch); !done) return cannot_lead(done.error());
    if (elections_.manual()) opened();
    elections_.host()->post(failover::event::Tick{});
}

Status Handover::lead(Epoch next) {
    Status done = role_.replica()  ? change_.become_primary(next)
                  : role_.engine() ? change_.remain_primary(next)
                                   : Status(refused("there is no log here"));
    if (done && !elections_.manual()) done = role_.engine()->sync_log();
    if (done) failed_change_.clear();
    audit_outcome(site_.layout, "promote, epoch " + std::to_string(next.value), site_.layout.db,
                  done, "the voters");
    return done;
}

void Handover::cannot_lead(const Error& why) {
    note(NoteLevel::error, "elected, and cannot begin", {{"reason", why.message}});
    const std::string problem = "it was elected, but " + why.message;
    note_failed_change(problem);
    role_.end_daemon_without_role(why);
    // This node would win the next election, too. Another node can win only after the lease.
    role_.suspend_candidacy(boot_now() + 3 * elections_.host()->list().config.timing.lease);
    // The node file may say "primary" by now, and a manual primary needs no further election.
    const bool may_open = elections_.manual() && !role_.replica();
    finish(may_open ? Error{Errc::unknown_outcome,
                            problem + "; it may be the primary after its next start"}
                    : Error{why.code, problem});
    elections_.stop(false);  // the lease must end; Elections::maintain() starts another host
}

void Handover::on(failover::action::StepDown& order) {
    const bool hands_over = pending_ && pending_->asked.kind == Kind::switchover;
    std::string successor;
    if (elections_.manual()) {
        // Otherwise the role ends only by a higher promise: see RoleChange::maintain().
        const bool releases =
            hands_over && elections_.host()->view().leader == failover::LeaderPhase::releasing;
        if (const Status gone =
                releases ? change_.give_up(order.epoch.next()) : refused(order.reason);
            !gone) {
            finish(gone);
            return elections_.stop(false);
        }
        role_.show(Role::fenced);
        elections_.host()->stepped_down();
        successor = elections_.host()->list().find(pending_->node)->endpoint;
    }
    if (hands_over) pending_->left = true;
    // A replica has no fence, and this node may be elected again. So it keeps its role as after a
    // restart, until the token of another node comes. No acknowledgement counts meanwhile.
    const NodeFile& node = role_.file();
    if (change_.is_fenced_by_operator()) return change_.resume();
    // The same if a group's files have commits that the pack lacks: a replica would revert them.
    const failover::Config& config = elections_.host()->list().config;
    const auto policy = elections_.host()->view().policy;
    const bool is_degraded = policy.id != failover::PolicyId{} && policy.k == 0;
    const bool keeps_commits = config.sync_k == 0 || is_degraded || policy.paused;
    if (keeps_commits && !hands_over && role_.engine() && node.role == Role::primary &&
        !role_.engine()->drain_files(config.timing.drain))
        return change_.resume();
    change_.give_way(order.reason, successor);
}

void Handover::on(failover::action::Follow& order) {
    // With manual failover the greeting of the new primary tells this: see maintain().
    if (elections_.manual()) return;
    const Epoch theirs = order.token.epoch();
    elections_.forget_own_list();
    change_.end_shipping_barrier();
    if (role_.engine()) {
        change_.expect_successor(theirs);
        NodeFile next = role_.file();
        next.superseded_by = theirs;
        if (auto written = role_.write(next); !written) {
            note(NoteLevel::error, "node file", {{"reason", written.error().message}});
        }
        change_.give_way("epoch " + std::to_string(theirs.value) + " has another primary");
    }
    if (role_.file().role == Role::witness) site_.control->epoch.store(theirs.value);
    confirm_resume(order.token);
    elected(theirs, order.token.leader());
}

void Handover::elected(Epoch epoch, const NodeKey& leader) {
    if (!pending_ || !changes_primary(pending_->asked.kind) || epoch <= pending_->before) return;
    const bool is_chosen = leader == pending_->node;
    if (!pending_->left)
        return finish(is_chosen ? ok_status() : refused("another node was elected"));
    if (!is_chosen) {
        return finish(
            Error{Errc::unknown_outcome,
                  "this node gave its epoch up, and another node was elected instead of " +
                      pending_->target + "; see: tanist status " + site_.layout.argument()});
    }
    if (pending_->polls_at.ns == 0)
        pending_->polls_at = boot_now() + (elections_.manual() ? Nanos(0) : kSuccessorPoll);
}

// A token or a greeting proves only the election. The successor may yet fail to open its gate.
void Handover::await_successor() {
    if (!pending_ || pending_->polls_at.ns == 0 || boot_now() < pending_->polls_at) return;
    const Member* successor = elections_.list().node_of(pending_->node);
    const PolledStatus said =
        successor ? poll_status(site_.layout, site_.settings, {*successor}, kPollPatience)[0]
                  : PolledStatus{};
    // A manual primary needs no further election, so a fence after its opening undoes nothing.
    const bool has_opened = elections_.manual() ? said.reached : said.open;
    if (has_opened && !said.opening) return finish(ok_status());
    if (said.opening && said.role == "fenced") {
        return finish(Error{Errc::unknown_outcome,
                            pending_->target + " was fenced before it took writes, and this node "
                                               "gave its epoch up; see tanist status there"});
    }
    pending_->polls_at = boot_now() + kSuccessorPoll;
}

void Handover::on(failover::action::Drain&) {
    // If the order's host has stopped, no Resume would let the writers go on.
    if (elections_.host()->view().leader != failover::LeaderPhase::draining) return;
    const Status drained = change_.drain(elections_.host()->list().config.timing.drain);
    if (drained) return elections_.host()->post(failover::event::Drained{});
    note(NoteLevel::warning, "writers did not rest", {{"reason", drained.error().message}});
    if (pending_) pending_->undrained = drained.error().message;
}

void Handover::on(failover::action::Resume&) {
    // A drain is too short for a backlog. So a stop ships that, and then tries once more.
    const bool is_tried_again = failed_drains_ && ++*failed_drains_ == 1;
    if (is_tried_again) elections_.host()->admit(FailoverHost::Writers::running);
    change_.resume();
    if (!pending_) return;
    if (is_tried_again) pending_->result["wait_seconds"] = 0;
    const std::string& why = pending_->undrained;
    finish(Error{Errc::unreachable,
                 why.empty()
                     ? "nothing was changed: " + pending_->target + " did not catch up in time"
                     : "nothing was changed: the writers did not come to rest: " + why});
}

void Handover::on(failover::action::AppendBarrier&) {
    if (role_.engine()) role_.engine()->append_barrier();
}

void Handover::on(failover::action::Report& order) {
    if (order.kind == failover::action::Report::refusal)
        return finish(refusal_of_leader(order.what));
    maintain();
}

// A primary that is cut off hears of no successor. Its address or service must not stay up beside
// the successor's.
void Handover::watch_lease() {
    constexpr Nanos kStepDownWithin = 1s;  // after a release has closed the gate
    const Instant now = boot_now();
    const LeaseGate gate = lease_gate(*site_.control, now);
    const bool watches = !elections_.manual() && role_.role() == Role::primary;
    if (!watches || gate != LeaseGate::closed) lease_seen_ = now;
    if (now - lease_seen_ > kStepDownWithin && role_.is_announced())
        role_.run_hook(HookEvent::fence, "", "lease", 0);
    if (watches && gate == LeaseGate::open && opened_ == role_.file().epoch &&
        !role_.is_announced())
        role_.run_hook(HookEvent::promote, site_.host.own_endpoint(), "lease", 0);
}

void Handover::opened() {
    awaits_gate_ = change_.is_opening();
    if (awaits_gate_) return;
    const bool began = std::exchange(opened_, role_.file().epoch) != role_.file().epoch;
    if (!began) return;  // the same epoch; the leader has its majority again
    const bool mine = pending_ && pending_->asked.kind == Kind::promote;
    const uint64_t lost =
        mine ? pending_->result["plan"].value("lost_commits_at_least", uint64_t{0}) : 0;
    const char* reason = !elections_.manual() ? "elected" : mine ? "operator" : "switchover";
    // The lease may have ended while the order waited. If it returns, watch_lease() runs the hook.
    if (role_.role() == Role::primary && lease_gate(*site_.control, boot_now()) == LeaseGate::open)
        role_.run_hook(HookEvent::promote, site_.host.own_endpoint(), reason, lost);
    note(NoteLevel::warning, "elected: this node is the primary",
         {{"database", site_.layout.db}, {"epoch", std::to_string(role_.file().epoch.value)}});
    if (mine) finish(ok_status());
    if (pending_ && pending_->left) {
        finish(Error{Errc::unreachable,
                     pending_->target +
                         " did not take over in time, and this node was elected again; try again"});
    }
}

}  // namespace tanist

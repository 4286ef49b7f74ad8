#include "replicator/node/role/role_change.h"

#include "replicator/apply/intent.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/state/led.h"
#include "replicator/group/whole_group.h"
#include "replicator/node/role/set_back.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/diverged_tail.h"
#include "replicator/peer/start_checks.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/status/advice.h"

namespace tanist {
namespace {

constexpr const char* kFenceIsUnwritten =
    "a fence could not be written, and stops only writes through the extension; the daemon keeps "
    "trying, so do not reboot";

constexpr Nanos kConnectPatience = 2s;
constexpr Nanos kRoleChangePatience = 10s;
constexpr Nanos kCapturePatience = 500ms;
constexpr Nanos kRoleChangePoll = 1ms;
constexpr Nanos kCapturePoll = 100us;  // writers wait meanwhile

Error replica_has_no_fence(const Layout& layout) {
    return refused(layout.named() +
                   " is a replica, so it refuses writes without a fence; for its primary, see: "
                   "tanist status " +
                   layout.argument());
}

// Waits until a replica streams and has the log, if this node has any. The engine may have started
// just now. A new session streams only until it meets a gap, and then syncs.
Status await_shipped(const Site& site, Engine& engine) {
    std::vector<Member> replicas = TANIST_TRY(read_other_members(site.layout));
    std::erase_if(replicas, [](const Member& member) { return member.witness; });
    const auto best_state = [&] {
        PeerState best = PeerState::none;
        for (const Member& member : replicas)
            best =
                std::max(best, site.control.peer_at(member.endpoint).value_or(PeerReport{}).state);
        return best;
    };
    for (const Instant began = boot_now();; pause_for(10ms)) {
        if (replicas.empty() || best_state() == PeerState::streaming) {
            Status shipped = engine.await_replicas(kRoleChangePatience);
            // A change of the members ends the sessions for a moment.
            const bool may_pass =
                !shipped && !replicas.empty() && boot_now() - began < kConnectPatience;
            if (best_state() != PeerState::syncing && !may_pass) return shipped;
        }
        if (boot_now() - began >=
            (best_state() >= PeerState::syncing ? kRoleChangePatience : kConnectPatience))
            return Error{Errc::unreachable, "none of them streams"};
    }
}

// A member that streams has accepted this node's key, epoch and history. Any other one that may
// lead may be the primary by now.
bool is_followed_by_all(const Site& site) {
    const Result<MemberList> list = read_member_list(site.layout);
    const Result<std::vector<Member>> others = read_other_members(site.layout);
    const auto streams = [&](const Member& member) {
        const auto report = site.control.peer_at(member.endpoint);
        return report && report->state == PeerState::streaming;
    };
    const auto is_no_rival = [&](const Member& member) {
        return member.witness || !list->may_lead(member.key) || streams(member);
    };
    return list && others && std::ranges::any_of(*others, streams) &&
           std::ranges::all_of(*others, is_no_rival);
}

// Appends a record that changes no page. Requires: WRITE is held, and all commits are captured.
Status extend_log(Engine& engine, Instant give_up) {
    const Position end = engine.log_end().position;
    for (engine.append_barrier(); engine.log_end().position == end; pause_for(kCapturePoll)) {
        if (boot_now() >= give_up) return Error{Errc::busy, "the log took no record in time"};
    }
    return ok_status();
}

// If this node votes, a higher epoch takes effect only with its token.
Superseded own_vote(const Site& site) {
    const auto& guard = site.host.epoch_guard();
    return {guard.votes() ? Epoch(0) : guard.promised(), "a vote of this node"};
}

}  // namespace

// -- the start

Status RoleChange::start() {
    site_.control->superseded_by.store(0);
    if (role_.file().role == Role::replica) return role_.start_replica();
    if (role_.file().role == Role::witness) return role_.start_witness();
    // A voter shows the fence also while it steps down.
    const bool is_ordered = site_.control->fence_is_unwritten.load() != 0;
    if (NodeFile node = role_.file(); (is_ordered || !site_.host.epoch_guard().votes()) &&
                                      take_shown_fence(site_.layout, site_.control, node)) {
        if (is_ordered) role_.owe_hooks();
        TANIST_TRY(role_.write(node));
    }
    site_.control->fence_is_unwritten.store(0);
    if (const Superseded vote = own_vote(site_); vote.epoch > role_.file().epoch)
        return demote(vote);
    Furthest furthest;
    if (role_.file().superseded_by.value == 0 && !role_.file().boot.empty()) {
        auto news =
            TANIST_TRY(find_newer_epoch(site_.layout, site_.settings, role_.file(), &furthest));
        // If this node votes, a higher epoch takes effect only with its token.
        if (news && !site_.host.epoch_guard().votes())
            return demote(*news, is_behind(site_, role_.file(), furthest));
        // If a member has records of a later epoch, this node will follow.
        if (furthest.end.epoch <= role_.file().epoch)
            TANIST_TRY(check_database_is_there(site_.layout, site_.settings, site_.control));
    }
    if (role_.file().superseded_by.value != 0) {
        TANIST_TRY(become_replica(std::nullopt));
        role_.run_hook(HookEvent::demote, "", "superseded", 0);
        return ok_status();
    }
    // A node that may follow adds no pattern. That would displace the files that only it has.
    if (site_.options.patterns != Patterns() && role_.file().role == Role::primary &&
        furthest.end.epoch <= role_.file().epoch)
        TANIST_TRY(add_patterns(site_.api, site_.layout, site_.options.patterns));
    if (role_.file().role == Role::primary && role_.file().mark_pending) {
        role_.owe_hooks();  // first: a hook that runs twice does less harm than a lost one
        return finish_opening();
    }
    TANIST_TRY(role_.start_engine(false, false, furthest));
    if (role_.file().role == Role::fenced) mark_fenced(0s);
    return ok_status();
}

void RoleChange::maintain() {
    if (!site_.host.epoch_guard().votes() && role_.engine()) {
        const Superseded vote = own_vote(site_);
        supersede(vote.epoch > successor_.epoch ? vote : successor_);
    }
    if (role_.shipper()) role_.shipper()->beat();
    if (mark_pending_) mark_fenced(0s);
    continue_opening();
    const bool leads = role_.engine() && !role_.engine()->superseded() && !is_superseded();
    if (leads && unwritten_fence_ == role_.file().epoch) {
        // The status has the problem already.
        if (fence_tries_.allows(boot_now())) static_cast<void>(complete_fence());
    } else if (leads && role_.file().awaits_member && is_followed_by_all(site_)) {
        // The write ends `awaits_member`. Otherwise each failed unfence would lift the mark for a
        // moment.
        Status done = role_.write(role_.file());
        if (done) done = unfence("tanistd", false);
        if (!done && std::exchange(fence_logged_, done.error().message) != done.error().message)
            note(NoteLevel::error, "the fence stays", {{"reason", fence_logged_}});
    }
    // A replica has no fence, and may be elected. So an operator's fence defers the demotion.
    if (demotion_due_ && role_.engine() && !is_fenced_by_operator())
        give_way("it is no longer the holder of its epoch");
}

// -- fence

RoleChange::Fenced RoleChange::mark_fenced(Nanos patience) {
    Fenced done = write_marks(patience);
    mark_pending_ = !done.still_write.empty() || !done.unpacked.empty();
    site_.control->fence_lacks_mark.store(!done.still_write.empty());
    return done;
}

RoleChange::Fenced RoleChange::write_marks(Nanos patience) {
    if (Engine* engine = role_.engine()) {
        // The drain's locks stop most writers at one moment. The packer takes the rest afterwards.
        if (patience > 0s) static_cast<void>(engine->drain_files(kCapturePatience));
        const Instant give_up = boot_now() + patience;
        Status marked = engine->set_files_writable(false);
        engine->resume_files();
        for (; !marked && boot_now() < give_up; pause_for(kRoleChangePoll))
            marked = engine->set_files_writable(false);
        if (marked) marked = engine->refuse_former_wal();  // the mark is a commit
        if (!marked) return {.still_write = "not fenced yet: " + marked.error().message};
        if (const Status packed = engine->close_gate_of_files(patience); !packed)
            return {.unpacked = packed.error().message};
    }
    if (const Status marked = mark_read_only(site_.api, site_.layout.db, patience); !marked)
        return {.still_write = "not fenced yet: " + marked.error().message};
    return {};
}

Result<RoleChange::Fenced> RoleChange::fence(const std::string& who, bool awaits_session) {
    if (role_.file().role == Role::replica) return replica_has_no_fence(site_.layout);
    const bool already = role_.file().role == Role::fenced && !role_.file().awaits_member;
    if (!already) audit_or_warn(site_.layout, {who, "fence", site_.layout.db, "begun"});
    if (role_.file().role != Role::fenced) site_.control->fence_lacks_mark.store(1);
    // Processes with the extension obey the control block at once, so set it first.
    role_.show(Role::fenced);
    NodeFile next = role_.file();
    next.role = Role::fenced;
    if (Status written = role_.write(next); !written) {
        unwritten_fence_ = next.epoch;
        site_.control->fence_is_unwritten.store(1);
        site_.control.set_problem(Topic::fence, kFenceIsUnwritten);
        return Error{written.error().code, written.error().message + "; " + kFenceIsUnwritten};
    }
    forget_unwritten_fence();
    Fenced done = mark_fenced(kRoleChangePatience);
    done.already = already;
    note(NoteLevel::warning, "fenced: writes are refused until `tanist unfence`",
         {{"database", site_.layout.db}, {"by", who}});
    if (!done.already) role_.run_hook(HookEvent::fence, "", "operator", 0);
    if (!role_.engine() || mark_pending_) return done;
    await_capture();
    Engine& engine = *role_.engine();
    const Status shipped =
        awaits_session ? await_shipped(site_, engine) : engine.await_replicas(kRoleChangePatience);
    if (!shipped) done.unpacked = shipped.error().message;
    return done;
}

// A boot ends a fence that the node file lacks.
Status RoleChange::complete_fence() {
    NodeFile next = role_.file();
    const bool was_fenced = std::exchange(next.role, Role::fenced) == Role::fenced;
    TANIST_TRY(role_.write(next));
    forget_unwritten_fence();
    mark_pending_ = true;
    note(NoteLevel::warning, "the fence is written now", {{"database", site_.layout.db}});
    if (!was_fenced) role_.run_hook(HookEvent::fence, "", "operator", 0);
    return ok_status();
}

// The mark is a commit, too. If the log grows after a promotion has compared the logs, this node
// gives up its role and refuses its vote.
void RoleChange::await_capture() {
    auto hold = site_.hold_writers(kCapturePatience);
    if (const Status captured = hold ? all_is_captured(*hold) : hold.error(); !captured) {
        note(NoteLevel::warning,
             "the fence holds, but the log may still grow; promote a little later",
             {{"reason", captured.error().message}});
    }
    role_.engine()->keep_open(false);
}

void RoleChange::forget_unwritten_fence() {
    unwritten_fence_.reset();
    site_.control->fence_is_unwritten.store(0);
    site_.control.set_problem(Topic::fence, "");
}

bool RoleChange::is_fenced() const {
    return role_.file().role != Role::primary || unwritten_fence_ == role_.file().epoch;
}

bool RoleChange::is_fenced_by_operator() const {
    const NodeFile& node = role_.file();
    const bool is_ordered = node.role == Role::fenced || unwritten_fence_ == node.epoch;
    return is_ordered && !is_superseded() && !node.behind;
}

bool RoleChange::is_superseded() const {
    return role_.file().superseded_by.value != 0 || successor_.epoch > role_.file().epoch;
}

Status RoleChange::unfence(const std::string& who, bool force) {
    if (role_.file().role == Role::replica) return replica_has_no_fence(site_.layout);
    if (is_superseded()) return refused(superseded_advice(site_.layout));
    if (!is_fenced()) return ok_status();
    // A fenced node answers a promotion's plan at once, so no earlier check lasts until the hold.
    const Opening opening{.epoch = role_.file().epoch, .needs_answers = !force};
    TANIST_TRY(refuse_successor(opening));
    if (role_.engine()) TANIST_TRY(role_.engine()->refuse_former_wal());
    TANIST_TRY(
        audit(site_.layout, {who, "unfence", site_.layout.db, force ? "begun, forced" : "begun"}));
    // The replicas have other records at the next positions of this epoch, so begin a new epoch.
    if (role_.file().behind) {
        // The new epoch could hide that of a successor.
        TANIST_TRY(hold_to_open(opening, kRoleChangePatience));
        TANIST_TRY(remain_primary(role_.file().epoch.next()));
    }
    auto hold = TANIST_TRY(hold_to_open(opening, kRoleChangePatience));
    TANIST_TRY(hold.set_writable(true));
    NodeFile next = role_.file();
    next.role = Role::primary;
    next.mark_pending = false;
    if (auto written = role_.write_or_restore(next); !written) {
        mark_pending_ = true;  // the node stays fenced, so the mark must be written again
        return std::move(written).error();
    }
    // The status reports a file that keeps its mark.
    if (role_.engine()) static_cast<void>(role_.engine()->set_files_writable(true));
    mark_pending_ = false;
    forget_unwritten_fence();
    role_.stock_connections().mark_has_ended();
    role_.show(Role::primary);
    if (lease_gate(*site_.control, boot_now()) == LeaseGate::open)
        role_.run_hook(HookEvent::promote, site_.host.own_endpoint(), "unfence", 0);
    note(NoteLevel::info, "unfenced", {{"database", site_.layout.db}, {"by", who}});
    return ok_status();
}

// -- to a replica

void RoleChange::supersede(const Superseded& news) {
    NodeFile next = role_.file();
    if (news.behind && role_.engine() && news.epoch == next.epoch && !next.behind) {
        note(NoteLevel::error, kPrimaryIsBehind, {{"replica", news.by}});
        next.behind = true;
        if (fence("tanistd", false)) next.role = Role::fenced;
        // After a failure the engine reports the replica again.
        if (next.role == Role::fenced) static_cast<void>(role_.write(next));
    }
    if (role_.file().role == Role::replica || news.epoch <= role_.file().epoch) return;
    drained_.reset();
    if (const Status demoted = demote(news); !demoted) cannot_follow("superseded", demoted.error());
}

// A primary with a higher epoch exists: stops all writes and becomes a replica. After a crash the
// next start continues here.
Status RoleChange::demote(const Superseded& news, const Result<bool>& was_set_back) {
    // After a reboot no process writes yet, and the engine first compares the database with its
    // log.
    const auto shown = static_cast<Role>(site_.control->role.load());
    if (role_.engine() || shown == Role::primary) role_.show(Role::fenced);
    successor_ = news;
    if (site_.control->superseded_by.exchange(news.epoch.value) != news.epoch.value) {
        note(NoteLevel::warning, "superseded: this node becomes a replica",
             {{"database", site_.layout.db},
              {"epoch", std::to_string(role_.file().epoch.value)},
              {"newer", std::to_string(news.epoch.value)},
              {"by", news.by}});
    }
    Status judged = was_set_back ? ok_status() : was_set_back.error();
    if (judged && *was_set_back) judged = keep_set_back(site_, role_.file().epoch);
    // The fence must be durable in any case. Without a successor, the next start judges again.
    TANIST_TRY(give_up(judged ? news.epoch : role_.file().superseded_by));
    if (!judged) return judged;
    if (shown == Role::primary) role_.run_hook(HookEvent::fence, news.by, "superseded", 0);
    TANIST_TRY(become_replica(std::nullopt));
    role_.run_hook(HookEvent::demote, news.by, "superseded", 0);
    return ok_status();
}

Status RoleChange::give_up(Epoch successor) {
    NodeFile next = role_.file();
    next.role = Role::fenced;
    next.superseded_by = successor;
    return role_.write_or_restore(next);
}

void RoleChange::give_way(const std::string& why, const std::string& successor) {
    std::optional<WriteHold> hold = std::exchange(drained_, std::nullopt);
    end_shipping_barrier();
    if (!role_.engine()) return;
    role_.show(Role::fenced);
    demotion_due_ = false;
    Status done = become_replica(std::move(hold));
    if (done)
        return role_.run_hook(HookEvent::demote, successor,
                              successor.empty() ? "elected" : "switchover", 0);
    demotion_due_ = role_.engine() != nullptr;
    cannot_follow(why, done.error());
}

void RoleChange::cannot_follow(const std::string& why, const Error& error) {
    // The successor runs on_promote, however long this node's on_demote has to wait.
    if (role_.is_announced()) role_.run_hook(HookEvent::fence, "", "superseded", 0);
    if (std::exchange(demotion_logged_, error.message) != error.message) {
        note(NoteLevel::error, "cannot become a replica yet", {{"reason", error.message}});
    }
    site_.control.set_problem(
        Topic::demotion, "it is to become a replica (" + why + "), but " + error.message +
                             (is_missing_or_empty(site_.layout.db) ? "; restart its daemon" : ""));
    role_.end_daemon_without_role(error);
}

Status RoleChange::drain(Nanos patience) {
    if (!role_.engine()) return refused("this node is no primary");
    const Instant give_up = boot_now() + patience;
    // A complete fence has packed the files, and has made the pack read-only.
    const bool is_packed =
        role_.file().role == Role::fenced && !role_.file().behind && !mark_pending_;
    if (!is_packed) TANIST_TRY(role_.engine()->drain_files(patience));
    drained_ = TANIST_TRY(site_.hold_writers(patience));
    TANIST_TRY(all_is_captured(*drained_));
    // The successor may be held or stopped by now, or have a failed disk, and no election follows.
    // The successor must sync and apply the whole log before the release, so a new record tests it.
    if (!is_fenced() && !site_.host.epoch_guard().votes())
        TANIST_TRY(extend_log(*role_.engine(), give_up));
    TANIST_TRY(role_.engine()->sync_log());
    await_confirmations(site_.control, (give_up - boot_now()) / 2);
    return ok_status();
}

void RoleChange::resume() {
    drained_.reset();
    if (role_.engine()) role_.engine()->keep_open(false);
    if (role_.engine()) role_.engine()->resume_files();
}

// Waits until the log has all visible commits and no others. A visible commit that is missing in
// the log could not be saved as diverged, and its pages would stay in the database. An invisible
// commit in the log would count as applied.
Status RoleChange::all_is_captured(WriteHold& hold) {
    role_.engine()->keep_open(true);
    const Instant give_up = boot_now() + kCapturePatience;
    for (;;) {
        // The commit of a writer that died while it was held back is taken back here.
        const bool settled = role_.engine()->settle_under_write_lock().ok();
        const uint32_t visible = TANIST_TRY(hold.visible_change());
        const CapturedPoint captured = site_.control.captured();
        if (settled && captured.change == visible &&
            role_.engine()->log_end().position == captured.position) {
            return role_.engine()->check_wal_is_shared();
        }
        if (boot_now() >= give_up) {
            const std::string cause = site_.control.problem(Topic::capture);
            return Error{Errc::busy, "the last commit is not in its log yet" +
                                         (cause.empty() ? "" : ": " + cause)};
        }
        site_.control.wake_engine(true);
        pause_for(kCapturePoll);
    }
}

Status RoleChange::become_replica(std::optional<WriteHold> hold) {
    if (!role_.engine()) {
        bool untouched = false;
        if (role_.was_cut_short()) {
            auto before = TANIST_TRY(site_.hold_writers(kRoleChangePatience));
            untouched = TANIST_TRY(before.is_marked());
        }
        TANIST_TRY(role_.start_engine(untouched, false));
    }
    const bool hands_over = hold.has_value();
    if (!hands_over) {
        if (const Status shared = role_.engine()->check_wal_is_shared(); !shared) {
            role_.engine()->keep_open(false);  // it must leave the removed files
            return shared;
        }
        // The replica saves every file of a group that has more than the pack.
        static_cast<void>(role_.engine()->drain_files(kCapturePatience));
        hold = TANIST_TRY(site_.hold_writers(kRoleChangePatience));
    }
    if (const Status ready = prepare_demotion(*hold, hands_over); !ready) {
        role_.engine()->keep_open(false);  // or its stop would not be clean, and cause a gap
        return ready;
    }
    LogPoint end = role_.engine()->log_end();
    role_.stop(Nanos(0));
    TANIST_TRY(hold->set_writable(false));
    mark_pending_ = false;  // the unpacker marks a group's files from now on
    TANIST_TRY(hold->sync());
    // Opening the log makes it durable. The replica sets a damaged log aside.
    if (auto log = open_log(); log || log.error().code != Errc::corrupt)
        end = TANIST_TRY(std::move(log))->end();
    auto intent = TANIST_TRY(IntentFile::open(site_.layout.intent()));
    intent.set_database(site_.layout.db);
    // If the engine still owed a gap, the file may differ from its log.
    const bool differs = TANIST_TRY(is_there(site_.layout.changed()));
    TANIST_TRY(intent.write(differs ? Intent{.done = end, .syncing = true}
                                    : Intent{.done = end, .target = end, .durable = end},
                            true));
    NodeFile next = role_.file();
    next.role = Role::replica;
    next.epoch = std::max(next.epoch, next.superseded_by);
    next.superseded_by = {};
    if (std::exchange(next.behind, false)) TANIST_TRY(keep_set_back(site_, role_.file().epoch));
    TANIST_TRY(role_.write(next));
    site_.control->superseded_by.store(0);
    static_cast<void>(remove_path(site_.layout.changed()));  // or a later gap removes it
    // Programs read a replica's position at once, and it must cover their commits.
    site_.control->applied_lsn.store(differs ? 0 : end.position.lsn.value);
    site_.control->applied_epoch.store(end.position.epoch.value);
    site_.control.set_shown(Lsn(0));  // until a group's files are checked
    role_.show(Role::replica);
    const Status started = role_.start_replica();
    if (!started) role_.owe_hooks();  // the next start finds a replica, and no change of role
    return started;
}

// -- to a primary

Status RoleChange::ship_barrier(Epoch next_epoch) {
    role_.stop_to_lead();
    Status done = nothing_higher_is_kept(next_epoch);
    NodeFile next = role_.file();
    next.epoch = next_epoch;
    if (done) done = role_.write(next);
    if (done) done = role_.start_shipper();
    if (done) return done;
    if (auto served = role_.start_replica(); !served) role_.end_daemon(served.error());
    return done;
}

void RoleChange::end_shipping_barrier() {
    if (!role_.shipper()) return;
    role_.stop_to_lead();
    if (auto served = role_.start_replica(); !served) role_.end_daemon(served.error());
}

// No process may write between the end of apply and the start of capture. The database stays marked
// as a replica's until SQLite's write lock is held, and the lock until the engine watches.
Status RoleChange::become_primary(Epoch next) {
    demotion_due_ = false;
    const Opening opening{.epoch = next, .checked = boot_now()};
    const Status done = open_as_primary(opening);
    if (done) return done;
    if (role_.engine()) return is_opening() ? ok_status() : done;
    // Serve the role in the node file: normally still replica.
    const bool is_replica = role_.file().role == Role::replica;
    Status served = is_replica ? role_.start_replica() : finish_opening();
    if (!served) role_.end_daemon(served.error());
    // A voter's engine now holds no epoch and ships nothing, so its lease must end.
    if (site_.host.epoch_guard().votes()) return done;
    return served && role_.file().role == Role::primary ? served : done;
}

// As a replica this node may have stored the epoch of a concurrent promotion. Requires: the replica
// has stopped.
Status RoleChange::nothing_higher_is_kept(Epoch next) {
    TANIST_TRY(role_.read_again());
    if (role_.file().epoch <= next) return ok_status();
    return refused("a primary of epoch " + std::to_string(role_.file().epoch.value) +
                   " has been here meanwhile");
}

Status RoleChange::open_as_primary(const Opening& opening) {
    auto connection = TANIST_TRY(role_.finish_replica());
    TANIST_TRY(nothing_higher_is_kept(opening.epoch));
    auto hold = TANIST_TRY(hold_to_open(opening, kRoleChangePatience));
    connection.reset();
    NodeFile next = role_.file();
    next.role = Role::primary;
    next.epoch = opening.epoch;
    next.mark_pending = true;
    next.boot = to_string(boot_id_of(site_.layout.directory));
    TANIST_TRY(role_.write(next));
    TANIST_TRY(hold.set_writable(true));
    TANIST_TRY(start_promoted_engine(true, true));
    TANIST_TRY(open_gate(std::move(hold)));
    note(NoteLevel::warning, "promoted: this node is the primary",
         {{"database", site_.layout.db}, {"epoch", std::to_string(next.epoch.value)}});
    return ok_status();
}

Status RoleChange::remain_primary(Epoch next_epoch) {
    if (unwritten_fence_ == role_.file().epoch) TANIST_TRY(complete_fence());
    demotion_due_ = false;
    site_.control.set_problem(Topic::demotion, "");
    // The mark is a commit. Even the hold's connection keeps a former WAL from being set aside.
    TANIST_TRY(role_.engine()->refuse_former_wal());
    std::optional<WriteHold> hold = TANIST_TRY(site_.hold_writers(kRoleChangePatience));
    TANIST_TRY(role_.engine()->check_wal_is_shared());  // the hold may have waited
    const bool is_captured = all_is_captured(*hold).ok();
    role_.stop_to_lead();
    NodeFile next = role_.file();
    const bool is_marked = TANIST_TRY(hold->is_marked());
    const bool stays_marked = is_marked && next.role != Role::primary;
    // A needless commit would fail each transaction that has read and wants to write. But after a
    // crash, an empty WAL would not prove the position that the new epoch's record names.
    if (is_marked != stays_marked || TANIST_TRY(hold->is_wal_empty())) {
        TANIST_TRY(hold->set_writable(!stays_marked));
    } else {
        TANIST_TRY(hold->sync());
    }
    if (next.role == Role::primary) next.mark_pending = false;
    next.epoch = next_epoch;
    next.superseded_by = {};
    next.behind = false;
    next.boot = to_string(boot_id_of(site_.layout.directory));
    TANIST_TRY(role_.write(next));
    // If not everything was captured, the engine finds its position by itself, as after a crash.
    if (!is_captured) hold.reset();
    TANIST_TRY(role_.start_engine(is_captured, true));
    if (is_marked && !stays_marked) role_.stock_connections().mark_has_ended();
    role_.show(role_.file().role);
    return ok_status();
}

}  // namespace tanist

#include "replicator/replica/replica.h"

#include <algorithm>

#include "replicator/config/state/hold.h"
#include "replicator/group/threads/background.h"
#include "replicator/members/identity.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/os/random.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/local/diverged_tail.h"
#include "replicator/process/daemonize.h"
#include "replicator/replica/apply_loop.h"
#include "replicator/replica/log_writer.h"
#include "replicator/replica/replica_loop.h"
#include "replicator/replica/unfinished_sync.h"
#include "replicator/sync/install_plan.h"
#include "replicator/sync/staging.h"

namespace tanist {
namespace {

constexpr Nanos kHoldPatience = 5s;
constexpr Nanos kHoldPoll = 1ms;
constexpr Nanos kTaskMayHangAfter = 1s;

// A replica creates its intent before it joins a group. Only the first install writes its first
// slot, which a power cut may tear. The recent pages are saved after that.
Result<bool> intent_is_lost(const Layout& layout) {
    if (!TANIST_TRY(has_state_file(layout.intent()))) return true;
    const bool was_written =
        TANIST_TRY(stat_path(layout.intent())).bytes != 0 || path_exists(layout.recent_pages());
    if (!was_written || read_install_plan(layout.base())) return false;
    const std::optional<Intent> last = TANIST_TRY(read_intent(layout.intent()));
    return !last;
}

// On a primary no sync continues. Pages that stay only take room. They may be gigabytes, so another
// thread frees them.
void drop_staged_pages(const ReplicaShared& shared) {
    Result<File> pages = File::open(shared.layout.base() + "/pages", File::Mode::read);
    if (!pages || has_install_plan(shared.layout.base())) return;
    if (Staging(shared.layout.base(), shared.layout.db, shared.staged_form).remove())
        destroy_in_background(std::move(*pages));
}

}  // namespace

int replica_gives_way(const Layout& layout, const Settings& settings) {
    const bool is_local = std::ranges::all_of(settings.listen, [](const std::string& endpoint) {
        return endpoint.starts_with("ipc://") || endpoint.starts_with("tcp://127.") ||
               endpoint.starts_with("tcp://localhost:") || endpoint.starts_with("tcp://[::1]:");
    });
    return is_local && !layout.is_group() ? kReplicaGivesWay : 0;
}

struct Replica::State {
    State(const SqliteApi& api, ReplicaOptions options)
        : shared(api, Layout(options.db_path), std::move(options.settings)),
          store(shared),
          net(shared, store),
          apply(shared) {
        shared.host = options.host;
        shared.hanging_tasks = options.hanging_tasks;
    }

    ReplicaShared shared;
    LogWriter store;
    ReplicaLoop net;
    ApplyLoop apply;
    bool stopped = false;

    Status open(bool replace, bool keeps_role);
    Status replace_lost_intent();
    Status check_log();
    Status run();
    Result<Lsn> settled_in_log(Lsn end) const;
};

Status Replica::State::open(bool replace, bool keeps_role) {
    shared.node = TANIST_TRY(set_up_replica(shared.layout, replace));
    shared.identity = TANIST_TRY(load_or_create_identity(shared.layout.identity()));
    shared.control = TANIST_TRY(Control::open(shared.layout.control(), true, false));
    shared.control->engine_state.store(static_cast<uint32_t>(EngineState::starting));
    shared.control->engine_pid.store(static_cast<uint32_t>(process_id()));
    shared.control->engine_beat_ns.store(boot_now().ns);
    shared.control->epoch.store(shared.node.epoch.value);
    shared.control->role.store(static_cast<uint32_t>(Role::replica));
    shared.held = TANIST_TRY(is_held(shared.layout));
    // This daemon's last replica may have been unable to store its hold.
    if (keeps_role && shared.control->held != 0 && !shared.held)
        static_cast<void>(shared.set_held(true));
    shared.control->held.store(shared.held.load() ? 1 : 0);
    shared.control->apply_delay_ns.store(
        static_cast<uint64_t>(Nanos(shared.settings.apply_delay).count()));
    shared.control->sync_total_bytes.store(0);
    shared.control.reset_problems();
    shared.control.reset_notices(Topic::hook, keeps_role ? shared.control.notice(Topic::hook) : "");
    shared.control.set_archive(ArchiveKind::store, {});
    shared.control.set_archive(ArchiveKind::command, {});
    shared.control.set_unkept_result({});
    // When this node becomes primary again, it archives everything that its log has then.
    TANIST_TRY(remove_path(shared.layout.archived()));
    TANIST_TRY(remove_path(shared.layout.archived_earlier()));
    TANIST_TRY(remove_path(shared.layout.verified()));  // both are valid only on a primary
    TANIST_TRY(remove_path(shared.layout.verifying()));
    if (shared.node.group.is_zero()) return ok_status();
    const bool has_lost_intent = TANIST_TRY(intent_is_lost(shared.layout));
    const bool settled = TANIST_TRY(
        settle_unfinished_sync(shared.api, shared.layout, shared.settings, shared.node.group));
    // The durable LSN of the earlier log says nothing about this one.
    if (settled) shared.control->durable_lsn.store(0);
    TANIST_TRY(shared.open_log(shared.node.group));
    if (has_lost_intent && !settled) TANIST_TRY(replace_lost_intent());
    TANIST_TRY(check_log());
    shared.control->durable_lsn.store(shared.durable_lsn.load());
    return ok_status();
}

// The database has no commit beyond its log. If the log is lost, too, the database may have any
// commit. The intent then gets a point that no history has, so TailCheck saves the database.
Status Replica::State::replace_lost_intent() {
    note(NoteLevel::warning, "a delta sync makes the replica anew",
         {{"reason", shared.layout.intent() + " is lost"}});
    Intent next{.done = shared.log->end(), .syncing = true};
    if (next.done == LogPoint{} && (path_exists(shared.layout.db) || shared.layout.is_group()))
        next.done = {{Epoch(0), Lsn(1)}, random_id<Chain>()};
    return TANIST_TRY(IntentFile::open(shared.layout.intent())).write(next, true);
}

// Tells the host if the log has lost synced records. Only such records are applied, and a node with
// an intent has had a log. Records that a later primary lacks were never confirmed.
Status Replica::State::check_log() {
    const std::optional<Intent> last = TANIST_TRY(read_intent(shared.layout.intent()));
    const LogPoint end = shared.log->end();
    const Lsn lsn = end.position.lsn;
    const bool is_short =
        Lsn(shared.control->durable_lsn.load()) > lsn ||
        (last && !last->syncing && TANIST_TRY(read_durable_mark(shared.layout.db)) > lsn) ||
        (last && (lsn == Lsn(0) || last->done.position.lsn > lsn));
    if (!is_short || is_saved_after(shared.layout, end)) return ok_status();
    return shared.host->suspect_log();
}

Status Replica::State::run() {
    shared.gives_way = replica_gives_way(shared.layout, shared.settings);
    std::string sync_reason;
    TANIST_TRY(net.open());
    TANIST_TRY(apply.open(&sync_reason));
    LogPoint end = shared.log ? shared.log->end() : LogPoint{};
    ReceiverStart start{.cluster = shared.node.cluster,
                        .group = shared.node.group,
                        .node = shared.identity,
                        .name = shared.layout.db,
                        .epoch = shared.node.epoch,
                        .state = ReplicaState::following,
                        .sync_reason = sync_reason,
                        .log_end = end,
                        .durable = end.position.lsn,
                        .applied = shared.layout.is_group() ? Lsn(0) : apply.applied().position.lsn,
                        .late = shared.applies_late(),
                        .held = shared.held.load(),
                        .is_group = shared.layout.is_group()};
    if (!sync_reason.empty()) start.state = ReplicaState::needs_sync;
    if (!apply.has_database()) start.state = ReplicaState::empty;
    const Lsn settled = TANIST_TRY(settled_in_log(end.position.lsn));
    shared.committed_lsn.store(settled.value);
    shared.whole.store(start.state == ReplicaState::following);
    store.start();
    apply.start();
    net.start(std::move(start));
    shared.to_apply.put(apply_command::Apply{});
    shared.control->engine_state.store(static_cast<uint32_t>(EngineState::running));
    return ok_status();
}

// The last settled record, as far as this log shows. The primary may still abort the last commit.
Result<Lsn> Replica::State::settled_in_log(Lsn end) const {
    if (end.value == 0) return end;
    const std::optional<RecordHeader> last =
        TANIST_TRY(unsettled_commit(*shared.log->reader(), end));
    return last ? std::max(Lsn(last->lsn.value - 1), apply.applied().position.lsn) : end;
}

// Opening a log checks only some payloads, so the start may find damage in others.
Result<std::unique_ptr<Replica>> Replica::start(const SqliteApi& api, ReplicaOptions options) {
    auto state = std::make_unique<State>(api, options);
    TANIST_TRY(state->open(options.replace, options.keeps_role));
    const Status runs = state->run();
    if (runs) return std::unique_ptr<Replica>(new Replica(std::move(state)));
    Log* log = state->shared.log.get();
    const bool is_damaged = runs.error().code == Errc::corrupt && log != nullptr &&
                            !log->check(log->stat().first, log->end().position.lsn);
    const Layout layout(options.db_path);
    // The paths may lead to nothing, or to the files of another node.
    if (state->shared.control.was_removed()) return Error{Errc::io, layout.directory + " is away"};
    if (!is_damaged) return runs.error();
    if (state->shared.applies_late())
        return corrupt(log->damage()->reason + "; move " + layout.log() +
                       " away to sync this replica, which ends its lag");
    state.reset();
    TANIST_TRY(set_log_aside(layout));
    return start(api, std::move(options));
}

Replica::Replica(std::unique_ptr<State> state) : state_(std::move(state)) {}

Replica::~Replica() { stop(); }

Result<Lsn> Replica::hold(bool held) {
    ReplicaShared& shared = state_->shared;
    const bool was_held = shared.held.load();
    const Status kept = shared.set_held(held);
    if (!held) TANIST_TRY(kept);
    // The apply thread may still be at an earlier order, so its last value of `held` proves
    // nothing.
    if (held != was_held) ++shared.hold_version;
    shared.control->held.store(held ? 1 : 0);
    if (held != was_held) shared.to_net.put(receiver_event::Late{shared.applies_late(), held});
    shared.to_apply.put(apply_command::Apply{});
    const Instant give_up = boot_now() + kHoldPatience;
    const auto obeys = [&] { return shared.hold_obeyed.load() == shared.hold_version.load(); };
    while (!obeys() && boot_now() < give_up) pause_for(kHoldPoll);
    const std::string applies =
        shared.layout.db + " is still applying a commit, and obeys after that";
    if (!kept) {
        return Error(kept.error())
            .in((obeys() ? "the replica is held" : applies) +
                "; a restart ends the hold until tanistd can store it");
    }
    if (!obeys()) return Error{Errc::busy, applies};
    return Lsn(shared.control->applied_lsn.load());
}

Result<std::unique_ptr<Log>> Replica::finish() {
    ReplicaShared& shared = state_->shared;
    if (shared.held.load()) {
        return Error{Errc::refused, shared.layout.db +
                                        " is held, so it lacks commits that its log has; first: "
                                        "tanist hold --release " +
                                        shared.layout.argument()};
    }
    if (!shared.log_is_open.load() || !state_->apply.has_database()) {
        return Error{Errc::refused, shared.layout.db + " is empty: there is nothing to promote"};
    }
    state_->store.stop();
    shared.is_elected.store(true);
    shared.promoted.store(true);
    state_->apply.stop();
    // A sync that is not installed ends here. The earlier log continues.
    if (shared.sync_log && !shared.installing.load()) TANIST_TRY(shared.drop_sync_log());
    const LogPoint end = shared.log->end();
    const LogPoint at = state_->apply.applied();
    stop();
    if (shared.layout.is_group() && !path_exists(shared.layout.follows())) {
        return Error{Errc::refused, "the databases of " + shared.layout.root() +
                                        " were never made from its pack; see: tanist status"};
    }
    if (at == end && shared.fsync_failed.load())
        return refused(shared.layout.db + " cannot be synced to its disk; check that disk");
    if (at == end) {
        drop_staged_pages(shared);
        return std::move(shared.log);
    }
    if (shared.lost_sync.load()) return refused("the replica must start again first; repeat this");
    return Error{Errc::refused, shared.layout.db + " is at " + to_string(at.position) +
                                    " and its log at " + to_string(end.position) +
                                    ": the replica cannot apply its log now, or needs a sync from "
                                    "a primary; see its status"};
}

void Replica::stop() {
    if (state_->stopped) return;
    state_->stopped = true;
    state_->shared.control->engine_state.store(static_cast<uint32_t>(EngineState::draining));
    state_->store.stop();
    state_->apply.stop();
    state_->net.stop();
    state_->shared.complete_hold();
    if (state_->shared.archiver) state_->shared.archiver->stop();
    state_->shared.control->engine_state.store(static_cast<uint32_t>(EngineState::none));
}

void Replica::stop_to_lead() {
    state_->shared.is_elected.store(true);
    stop();
}

failover::LogState Replica::log_state() const {
    const ReplicaShared& shared = state_->shared;
    failover::LogState log;
    log.whole = shared.whole.load() && !shared.installing.load() && !shared.held.load();
    // If a group's task hangs, that database would take no writes after a promotion.
    const Instant task_since{shared.control->group.long_work_since_ns.load()};
    log.campaigns_last = shared.differs.load() ||
                         (task_since.ns != 0 && boot_now() - task_since > kTaskMayHangAfter);
    if (!shared.log_is_open.load(std::memory_order_acquire)) return log;
    const Lsn durable{shared.durable_lsn.load()};
    log.applied = Lsn(shared.control->applied_lsn.load());
    log.end = shared.log_end();
    log.durable = std::min(durable, log.end.position.lsn);
    return log;
}

Result<LogPoint> Replica::point_at(Lsn lsn) const { return state_->shared.point_at(lsn); }

bool Replica::hides_records() const {
    const failover::LogState log = log_state();
    return log.whole && log.applied < log.end.position.lsn && state_->shared.replay_lsn.load() == 0;
}

bool Replica::had_all() const { return state_->shared.had_all.load(); }

void Replica::probe_session() { state_->shared.to_net.put(receiver_event::Probe{}); }

bool Replica::lost_sync() const { return state_->shared.lost_sync.load(); }

}  // namespace tanist

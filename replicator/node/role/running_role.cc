#include "replicator/node/role/running_role.h"

#include "replicator/config/commit_settings.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/election/voter_list.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr const char* kMissed = "missed";  // HookFacts::reason

}  // namespace

// -- the node file

Status RunningRole::write(NodeFile next) {
    next.awaits_member = false;
    may_be_outdated_ = true;
    TANIST_TRY(write_node_file(site_.layout.node(), next));
    may_be_outdated_ = false;
    set_file(std::move(next));
    return ok_status();
}

Status RunningRole::write_or_restore(NodeFile next) {
    const bool was_outdated = may_be_outdated_;
    const Status written = write(std::move(next));
    if (!written && !was_outdated) {
        may_be_outdated_ = false;
        replace_older_file();
    }
    return written;
}

void RunningRole::set_file(NodeFile next) {
    std::lock_guard lock(mutex_);
    file_ = std::move(next);
    epoch_.store(file_.epoch.value);
}

void RunningRole::show(Role next) {
    site_.control->epoch.store(file_.epoch.value, std::memory_order_release);
    site_.control->role.store(static_cast<uint32_t>(next), std::memory_order_release);
    role_.store(next);
}

Status RunningRole::read_again() {
    set_file(TANIST_TRY(read_node_file(site_.layout.node())));
    role_.store(file_.role);
    return ok_status();
}

// A replica's network thread stores a new epoch in the control block after it has written the file.
void RunningRole::replace_older_file() {
    if (may_be_outdated_ || (!engine() && !replica())) return;
    NodeFile own = file_;
    if (replica()) own.epoch = Epoch(site_.control->epoch.load());
    const Result<NodeFile> found = read_node_file(site_.layout.node());
    if (!found) return;
    const bool is_older =
        found->epoch < own.epoch || (found->epoch == own.epoch && found->role != own.role);
    if (!is_older && replica() && found->role == own.role) set_file(*found);
    if (!is_older || found->cluster != own.cluster) return;
    if (write_node_file(site_.layout.node(), own)) {  // otherwise the next call tries again
        note(NoteLevel::warning, "an older node file was put in place, and is overwritten",
             {{"file", site_.layout.node()}});
    }
}

bool RunningRole::was_cut_short() const {
    return file_.role == Role::primary && file_.mark_pending &&
           file_.boot == to_string(boot_id_of(site_.layout.directory));
}

// -- begin and end

Status RunningRole::start_engine(bool database_is_at_log_end, bool holds_epoch,
                                 const Furthest& furthest) {
    const bool votes = site_.host.epoch_guard().votes();
    // A new pattern would displace the files that only this node has. The engine reports an error.
    if (site_.layout.is_group() &&
        (file_.superseded_by.value != 0 || furthest.end.epoch > file_.epoch)) {
        const Result<Patterns> added = keep_packed_patterns(site_.api, site_.layout);
        if (added && *added != Patterns()) late_patterns_ = *added;
    }
    EngineOptions start;
    start.db_path = site_.layout.db;
    start.settings = site_.settings;
    start.configured_patterns = site_.options.patterns;
    PeerAuth& keys = site_.host.peer_auth();  // no network thread runs between two roles
    keys.reload();
    keys.set_inviting(false);  // only a replica would end the invitation
    if (const auto config = config_of(keys.list()); config && !keys.list().voters.empty())
        start.settings.commit = commit_policy_of(*config, start.settings.commit);
    start.stands_in = site_.options.stands_in;
    start.leave_when_idle = start.stands_in && !votes;
    start.is_first_of_process = !std::exchange(has_had_engine_, true) && !site_.options.is_restart;
    start.host = &site_.host;
    start.database_is_at_log_end = database_is_at_log_end;
    start.database_has_log = was_cut_short();
    // A superseded primary only captures what is left. It must not begin an epoch, or ship.
    start.elected = votes || file_.superseded_by.value != 0;
    start.holds_epoch = holds_epoch || !start.elected;
    start.furthest = furthest;
    start.log = std::move(finished_log_);
    start.hanging_tasks = hanging_tasks_;
    auto started = TANIST_TRY(Engine::start(site_.api, std::move(start)));
    // The engine begins a new epoch after a reboot.
    const Result<NodeFile> now = read_node_file(site_.layout.node());
    may_be_outdated_ = !now;
    if (now) set_file(*now);
    if (file_.role == Role::primary && !file_.mark_pending) {
        keep_primary_endpoint(site_.layout, site_.host.own_endpoint());
    }
    replace({.engine = std::move(started)});
    was_replica_ = false;
    role_.store(file_.role);
    site_.host.epoch_guard().notify();  // the answers that begin the lease have waited for a log
    return ok_status();
}

Status RunningRole::start_replica() {
    site_.control.forget_risk();  // a later engine must not count an earlier role's lag
    site_.control->degraded.store(0);
    site_.control->fence_is_unwritten.store(0);
    site_.control->is_paused.store(0);
    site_.control->primary_file.inode.store(0);
    site_.control->order.store({});
    site_.control->rule_of_file.store(commit_settings_hash(site_.settings));
    site_.control->rule_follows_files.store(false);
    finished_log_.reset();
    ReplicaOptions start;
    start.db_path = site_.layout.db;
    start.settings = site_.settings;
    start.replace = site_.options.replace;
    start.keeps_role = std::exchange(was_replica_, true);
    start.host = &site_.host;
    start.hanging_tasks = hanging_tasks_;
    auto started = TANIST_TRY(Replica::start(site_.api, std::move(start)));
    replace({.replica = std::move(started)});
    role_.store(Role::replica);
    is_announced_ = false;
    return ok_status();
}

Status RunningRole::start_shipper() {
    auto started = std::make_unique<BarrierShipper>(site_.control, site_.host);
    TANIST_TRY(started->start(site_.api, site_.layout, site_.settings, file_));
    replace({.shipper = std::move(started)});
    return ok_status();
}

Status RunningRole::start_witness() {
    replace({.witness = std::make_unique<Witness>(site_.control, site_.host, file_.cluster)});
    role_.store(Role::witness);
    return ok_status();
}

// A role is hidden before it stops. The elections look at the log again only when the last records
// are in it.
RunningRole::Running RunningRole::replace(Running next) {
    std::lock_guard lock(mutex_);
    return std::exchange(running_, std::move(next));
}

Result<std::unique_ptr<SqliteHandle>> RunningRole::finish_replica() {
    const Running old = replace({});
    finished_log_ = TANIST_TRY(old.replica->finish());
    auto database = SqliteHandle::open(site_.api, site_.layout.db,
                                       {.checkpoints_at_close = false, .parses_schema = false});
    return database ? std::move(*database) : nullptr;  // it only saves time
}

void RunningRole::stop(Nanos patience) {
    const Running old = replace({});
    if (old.engine) old.engine->stop(patience);
    if (old.replica) old.replica->stop();
    hanging_tasks_->clear();
}

void RunningRole::stop_to_lead() {
    const Running old = replace({});
    if (old.engine) old.engine->stop(0s, true);
    if (old.replica) old.replica->stop_to_lead();
}

void RunningRole::end_daemon(const Error& why) {
    std::lock_guard lock(mutex_);
    broken_ = why;
}

void RunningRole::end_daemon_without_role(const Error& why) {
    if (!log_state()) end_daemon(why);
}

// -- others

// A primary's packer reports the configured ones.
Status RunningRole::check_own_patterns() const {
    if (!replica() || !site_.layout.is_group()) return ok_status();
    const Patterns own = TANIST_TRY(late_patterns_.with(site_.options.patterns));
    if (own == Patterns()) return ok_status();
    const std::string missing = own.first_missing_in(TANIST_TRY(Patterns::read(site_.layout)));
    if (missing.empty()) return ok_status();
    return invalid("the group lacks " + missing +
                   ", so those files are not replicated; restart the primary's tanistd with it, "
                   "between tanist pause and tanist resume");
}

void RunningRole::run_hook(HookEvent event, const std::string& primary, const std::string& reason,
                           uint64_t lost_commits) {
    is_announced_ = event == HookEvent::promote;
    if (site_.options.stands_in) owe_hooks();  // only a service has hooks
    // A hook may itself have killed the daemon, so it is repeated only once.
    const bool is_repeat = reason == kMissed;
    hooks_.post({.event = event,
                 .database = site_.layout.named(),
                 .epoch = file_.epoch,
                 .position = site_.control.captured().position,
                 .endpoint = site_.host.own_endpoint(),
                 .primary = primary,
                 .reason = reason,
                 .lost_commits = lost_commits},
                is_repeat ? nullptr : &site_.control->unfinished_hooks);
}

// A full disk must not stop a change of role. The control block then counts the hook until a boot.
void RunningRole::owe_hooks() {
    if (File::open(site_.layout.missed_hook(), File::Mode::create)) return;
    if (!std::exchange(owes_in_block_, true)) ++site_.control->unfinished_hooks;
}

// A voter runs on_promote after its election.
void RunningRole::run_missed_hooks() {
    if (site_.options.stands_in) return;
    if (!owes_in_block_ && !path_exists(site_.layout.missed_hook())) return;
    if (std::exchange(owes_in_block_, false)) --site_.control->unfinished_hooks;
    // The file goes first, because a hook has its own thread, and may kill this daemon at once.
    static_cast<void>(remove_path(site_.layout.missed_hook()));
    if (file_.role != Role::primary) run_hook(HookEvent::fence, "", kMissed, 0);
    if (file_.role == Role::replica) run_hook(HookEvent::demote, "", kMissed, 0);
    if (file_.role == Role::primary && !site_.host.epoch_guard().votes())
        run_hook(HookEvent::promote, site_.host.own_endpoint(), kMissed, 0);
}

// -- any thread

std::optional<failover::LogState> RunningRole::log_state() const {
    std::lock_guard lock(mutex_);
    if (running_.engine) return running_.engine->log_state();
    if (running_.replica) {
        failover::LogState log = running_.replica->log_state();
        log.writable = boot_now().ns >= candidate_from_ns_.load();
        log.campaigns_last |= campaigns_last_.load();
        return log;
    }
    if (running_.shipper) return running_.shipper->log_state();
    if (running_.witness) return failover::LogState{};
    return std::nullopt;
}

bool RunningRole::finished(std::string* reason) const {
    std::lock_guard lock(mutex_);
    if (broken_) {
        *reason = broken_->message;
        return true;
    }
    if (running_.replica && site_.host.endpoints().empty()) {
        *reason = "this node is a replica now, which needs a tanistd with --listen ENDPOINT";
        return true;
    }
    if (running_.replica && running_.replica->lost_sync()) {
        *reason = "its log or control file was removed, or a sync of the log failed";
        return true;
    }
    return running_.engine && running_.engine->finished(reason);
}

bool RunningRole::has_unfinished_promotion() const {
    std::lock_guard lock(mutex_);
    return file_.mark_pending;
}

bool RunningRole::belongs_to(const ClusterId& cluster, const GroupId& group) const {
    std::lock_guard lock(mutex_);
    return file_.cluster == cluster && file_.group == group;
}

// An engine that waited for room would keep the service out.
bool RunningRole::may_start_again() const {
    std::lock_guard lock(mutex_);
    return (broken_ && broken_->code == Errc::no_space && !site_.options.stands_in) ||
           (running_.engine && running_.engine->lost_sync()) ||
           (running_.replica && running_.replica->lost_sync());
}

}  // namespace tanist

#include "replicator/primary/engine.h"

#include <algorithm>
#include <atomic>

#include "replicator/config/commit_settings.h"
#include "replicator/config/state/suspect.h"
#include "replicator/group/packer/packer.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/identity.h"
#include "replicator/members/member_list.h"
#include "replicator/members/setup.h"
#include "replicator/os/death_notice.h"
#include "replicator/os/event.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/peer/local/write_hold.h"
#include "replicator/peer/start_checks.h"
#include "replicator/primary/archive_command/archive_command_loop.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/primary/engine_archive.h"
#include "replicator/primary/recovery/file_fit.h"
#include "replicator/primary/recovery/local_log.h"
#include "replicator/primary/ship_loop.h"
#include "replicator/primary/verifier.h"
#include "replicator/process/daemonize.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/sqlite/foreign_writers.h"
#include "replicator/status/silence.h"

namespace tanist {
namespace {

constexpr Nanos kSyncPatience = 5s;
constexpr Nanos kSyncPoll = 200us;
constexpr Nanos kSettingsSettle = std::chrono::seconds(1);

// Includes a commit that is held back.
Position last_logged(const Control& control) {
    const Position captured = control.captured().position;
    return {captured.epoch, std::max(captured.lsn, Lsn(control->prepare.lsn.load()))};
}

}  // namespace

struct Engine::State {
    explicit State(EngineOptions o) : options(std::move(o)), layout(options.db_path) {}

    EngineOptions options;
    Layout layout;
    ShipLock ship_lock;
    NodeFile node;
    NodeKey identity;
    Control control;
    DeathNotice life;
    std::shared_ptr<Log> log;
    std::shared_ptr<const LogCipher> sealing_key;  // null: new records are plain
    std::unique_ptr<ArchiveCommandLoop> archive;   // null: no archive_command
    std::unique_ptr<CaptureLoop> capture;
    std::unique_ptr<ShipLoop> ship;
    std::unique_ptr<Verifier> verifier;
    std::unique_ptr<Archiver> archiver;  // null: no archive
    std::unique_ptr<Packer> packer;      // null: no group
    bool stopped = false;
    bool rests = false;  // the engine leaves because nobody uses the database
    std::atomic<bool> superseded{false};
    bool log_was_cut = false;       // the log ends before a record that was synced
    std::optional<Position> began;  // see ShipLoopOptions
    Instant idle_since{0};
    LineWatch line;
    int64_t settings_changed_ns = -1;  // of tanist.toml, when it was last read
    bool has_rule_file = false;        // this service has written Layout::rule()
    bool owes_rules = false;           // keep_rules() has failed

    Status open(const SqliteApi& api);
    void show_start();
    Status enter(const SqliteApi& api);
    Status run(const SqliteApi& api);
    Status start_packer(const SqliteApi& api);
    void begin_acks();
    void publish_rule();
    void store_settings();
    void keep_rules();
    void follow_settings_file();
    Status check_files();
    Status unless_following(Status checked);
    Status open_archiver(const SqliteApi& api);
    bool has_log_failed() const;
    bool may_lack_own_commits() const;
    bool idle_long_enough();
    void hear_of(const Superseded& news);
    void fence(const Superseded& news);
};

// If the log failed in this boot, replicas are ahead although the database lacks no commit. A
// failure takes unsynced records, or the whole log. Only a restore takes some synced ones, or
// leaves a control block that knows less than a replica.
bool Engine::State::has_log_failed() const {
    const Lsn kept = log->end().position.lsn;
    const Lsn synced = std::max(Lsn(control->durable_lsn.load()), options.furthest.synced.lsn);
    return !node.moved && !options.database_is_at_log_end &&
           control.captured().position.lsn > kept && (kept == Lsn(0) || synced <= kept) &&
           options.furthest.end <= last_logged(control);
}

// A superseded node begins no epoch for a new boot, because that number may be its successor's.
Status Engine::State::enter(const SqliteApi& api) {
    TANIST_TRY(refuse_older_node_file(layout, node.epoch, *log));
    if (superseded.load()) return ok_status();
    const Lsn kept = log->end().position.lsn;
    const bool log_failed = has_log_failed();
    // A power cut loses unsynced records. Those that are not taken back are judged in the replica's
    // session. The databases of a group do not follow their pack, so a group takes none.
    const bool is_other_boot = node.boot != to_string(boot_id_of(layout.directory));
    const bool booted = !node.moved && is_other_boot;
    const Furthest& furthest = options.furthest;
    TANIST_TRY(refuse_maybe_deposed(layout, furthest, is_other_boot || log_failed));
    const bool is_own = furthest.end.epoch == node.epoch;
    const bool was_restored = furthest.expected_of(layout, node) > log->end().position;
    const bool lacks_synced = kept != Lsn(0) && Lsn(control->durable_lsn.load()) > kept &&
                              control->peers != 0 && !options.database_is_at_log_end;
    const bool behind = !options.elected && !log_failed && (was_restored || lacks_synced);
    log_was_cut = (is_own && was_restored) || furthest.led_later;
    if (booted && is_own && !was_restored && !node.behind && furthest.end > log->end().position &&
        !layout.is_group() && may_lack_own_commits()) {
        const auto fits = [&](auto headers, auto payloads) {
            return can_catch_up(api, layout.db, *log, headers, payloads);
        };
        TANIST_TRY(take_lost_records(layout, furthest, *log, fits));
    }
    const Lsn end = log->end().position.lsn;
    const bool is_rejected = !options.elected && fence_if_rejected(node, furthest);
    if (std::exchange(node.moved, false) || behind || is_rejected) {
        node.behind |= behind;
        if (behind) node.role = Role::fenced;
        TANIST_TRY(write_node_file(layout.node(), node));
    }
    if (node.behind) {
        note(NoteLevel::error, kPrimaryIsBehind, {{"database", layout.db}});
        options.holds_epoch = false;
        return ok_status();
    }
    const Lsn had = log_failed && end == Lsn(0) ? last_logged(control).lsn : end;
    node = TANIST_TRY(enter_epoch(layout, std::move(node), had, options.elected, log_failed));
    // An epoch that an operator began since has given the earlier records up.
    const bool is_of_boot = node.before_boot.epoch.next() == node.epoch;
    if (!options.elected) began = is_of_boot ? node.before_boot : Position{node.epoch, end};
    return ok_status();
}

// Writers go on as soon as an engine shows itself. So enter() comes first: it may fence this node.
void Engine::State::show_start() {
    if (node.role == Role::fenced && static_cast<Role>(control->role.load()) == Role::primary)
        control->role.store(static_cast<uint32_t>(Role::fenced));
    control->wal_inode.store(0);
    life.post(control->engine_life);
    control->engine_state.store(static_cast<uint32_t>(EngineState::starting));
    control->engine_pid.store(static_cast<uint32_t>(process_id()));
    control->engine_beat_ns.store(boot_now().ns);
    control->ship_beat_ns.store(0);
    control->ship_pid.store(control->engine_pid.load());
    control->engine_writes.store(0);
    control->writes_back.store(0);
    control->hears_wake_pipe.store(0);
}

Status Engine::State::open(const SqliteApi& api) {
    // The packer closes descriptors of the files, which would drop the application's locks.
    if (options.host == nullptr && layout.is_group())
        return invalid("the engine of a group cannot run in a thread; start: tanistd --db " +
                       layout.argument());
    auto made =
        TANIST_TRY(set_up_primary(layout, options.stands_in ? Viewer::engine : Viewer::service));
    if (options.host == nullptr) TANIST_TRY(check_needs_no_daemon(layout, made));
    if (options.host == nullptr) ship_lock = TANIST_TRY(ShipLock::take(layout.ship_lock()));
    identity = TANIST_TRY(load_or_create_identity(layout.identity()));
    if (options.host == nullptr) TANIST_TRY(convert_member_list(layout));
    control = TANIST_TRY(Control::open(layout.control(), true, false));
    control.show_use();
    if (options.host == nullptr)
        TANIST_TRY(refuse_second_instance(layout, options.settings, identity, control));
    node = std::move(made);
    if (options.host == nullptr) {
        const auto news = TANIST_TRY(
            check_start_of_thread(layout, options.settings, control, node, options.furthest));
        if (news) fence(*news);
        options.holds_epoch &= !news;
    }
    auto log_wanted = TANIST_TRY(log_options(layout, options.settings));
    log_wanted.sync_later = true;
    control->log_seal.store(log_wanted.seal ? LogSeal::sealed : LogSeal::plain);
    if (log_wanted.seal) sealing_key = log_wanted.cipher;
    log = std::move(options.log);
    if (!log || !log->pass_to_primary())
        log = TANIST_TRY(Log::open(layout.log(), node.group, log_wanted));
    if (log->recovery().torn_bytes > 0)
        note(NoteLevel::warning, "the log's tail was torn and has been cut",
             {{"bytes", std::to_string(log->recovery().torn_bytes)},
              {"reason", log->recovery().torn_reason}});
    TANIST_TRY(enter(api));
    show_start();
    control->epoch.store(node.epoch.value);
    // A primary that votes has had records, so an empty log was made in the place of a lost one.
    const Lsn end = log->end().position.lsn;
    log_was_cut |= end == Lsn(0) || Lsn(control->durable_lsn.load()) > end;
    if (options.elected && log_was_cut) TANIST_TRY(options.host->suspect_log());
    if (!options.database_is_at_log_end) TANIST_TRY(check_files());
    begin_acks();
    return ok_status();
}

Status Engine::State::check_files() {
    TANIST_TRY(unless_following(check_file_fits_wal(layout, *log, control->primary_file)));
    TANIST_TRY(unless_following(refuse_earlier_wal(layout, *log)));
    const Status found = refuse_removed_wal(layout, *log, control);
    if (!found && found.error().code != Errc::corrupt) return found;
    const Status has_wal = unless_following(found);
    // Writes and last closes would destroy the proof, so they wait as after a boot.
    if (!has_wal && !layout.is_group()) control->role.store(static_cast<uint32_t>(Role::unknown));
    return has_wal ? forget_misfit(layout) : has_wal;
}

// A database that has lost commits must not lead. But if a later primary exists, a sync repairs it.
Status Engine::State::unless_following(Status checked) {
    const bool follows = node.superseded_by.value != 0 || options.furthest.end.epoch > node.epoch;
    if (checked || checked.error().code != Errc::corrupt || !follows) return checked;
    note(NoteLevel::warning, "the database has lost commits; the new primary will repair it",
         {{"database", layout.db}});
    if (options.elected && !has_voters(layout)) TANIST_TRY(keep_suspect(layout, node.epoch));
    return options.elected ? options.host->suspect_log() : ok_status();
}

// A fenced primary keeps its role in the control block, too.
bool Engine::State::may_lack_own_commits() const {
    const auto role = static_cast<Role>(control->role.load());
    return role != Role::primary && role != Role::fenced && !options.database_is_at_log_end &&
           !options.database_has_log && path_exists(layout.db);
}

// Replicas must report their positions to each new engine. Opening the log made it durable.
// LSNs of a log that is gone mean nothing.
void Engine::State::begin_acks() {
    control->acks.store(0);
    control->following.store({});
    for (size_t i = 0; i < limits::kMembersMax; ++i) control.set_ack(i, {});
    for (size_t i = 0; i < std::min<size_t>(control->peers.load(), limits::kMembersMax); ++i) {
        PeerReport peer = control.peer(i, Nanos(0));
        peer.state = PeerState::connecting;
        control.set_peer(i, peer);
    }
    control->durable_lsn.store(log->end().position.lsn.value);
    control->committed_lsn.store(0);
    if (log_was_cut || log->recovery().created) control.forget_risk();
    if (!log->recovery().created) return;
    for (ControlCommitLsn& entry : control->commit_lsn) entry.lsn.store(0);
}

Status Engine::State::open_archiver(const SqliteApi& api) {
    control.set_archive(ArchiveKind::store, {});
    if (!options.settings.archive.location || !options.holds_epoch) return ok_status();
    archiver =
        TANIST_TRY(archiver_of_primary(api, layout, options.settings, *log, control, *capture));
    return ok_status();
}

// Called before writes are allowed, so that no connection commits by an older rule.
void Engine::State::publish_rule() {
    control->rule_of_file.store(commit_settings_hash(options.settings));
    // The last engine of this process may have taken a newer rule from the settings file.
    const bool has_followed = control->rule_follows_files.exchange(options.leave_when_idle);
    if (options.elected) control->degraded.store(0);
    if (!has_followed || !options.leave_when_idle || options.is_first_of_process)
        control.set_commit_rule(options.settings.commit, options.settings.max_lag);
    inherit_connection_rules(control, boot_now());
}

// Called when the start can no longer fail. An application's settings are not stored.
void Engine::State::store_settings() {
    end_archive_command(options, layout);
    const std::string before = rule_as_environment(layout);
    keep_rules();
    if (!before.empty() && before != rule_as_environment(layout)) {
        note(NoteLevel::warning, "this service has other settings for commits than the last one",
             {{"before", before}, {"ack", to_string(options.settings.commit.rule)}});
    }
}

void Engine::State::keep_rules() {
    const Status archive_kept = keep_archive_rule_unless_newer(layout, options.settings);
    Status kept = options.leave_when_idle ? ok_status() : keep_rule(layout, options.settings);
    if (kept) kept = archive_kept;
    has_rule_file = !options.leave_when_idle && path_exists(layout.rule());
    const bool was_owed = std::exchange(owes_rules, !kept);
    if (kept) return control.set_notice(Topic::rule, "");
    const std::string sentence =
        "if this engine ends, the next one will not know its settings: " + kept.error().message;
    control.set_notice(Topic::rule, sentence);
    if (!was_owed) note(NoteLevel::warning, sentence);
}

// Nobody can restart an engine that an application has started, and it may outlive that program. A
// file that is missing, empty or has just changed may be half written, and must not weaken the
// rule.
void Engine::State::follow_settings_file() {
    // Without the rule's file, commits would stop waiting when the service ends.
    if (owes_rules || (has_rule_file && !path_exists(layout.rule()))) keep_rules();
    if (!options.leave_when_idle) return;
    const Result<FileStat> file = stat_path(layout.settings());
    if (!file || file->bytes == 0 || file->changed_ns == settings_changed_ns) return;
    if (std::chrono::abs(Nanos(file_clock_ns() - file->changed_ns)) < kSettingsSettle) return;
    const Result<Settings> now = read_settings_with_rule(layout);
    const Result<FileStat> after = stat_path(layout.settings());
    if (!after || after->changed_ns != file->changed_ns) return;
    if (!now && now.error().code == Errc::io) return;  // the next call tries again
    settings_changed_ns = file->changed_ns;
    // A file that is not valid fails each open, with its line.
    if (!now || !check_commit_mode(layout, now->commit)) return;
    if (pack(now->commit) != control->commit_policy.load() ||
        pack(now->max_lag) != control->max_lag.load()) {
        note(NoteLevel::warning, "the settings for commits have changed",
             {{"ack", to_string(now->commit.rule)}, {"max_lag", to_string(now->max_lag)}});
    }
    control.set_commit_rule(now->commit, now->max_lag);
}

Status Engine::State::start_packer(const SqliteApi& api) {
    Patterns patterns = TANIST_TRY(patterns_of_primary(api, layout));
    packer = std::make_unique<Packer>(
        api, layout, std::move(patterns), options.configured_patterns, control,
        [this](bool is_awaited) { return capture->capture_now(is_awaited); },
        *options.hanging_tasks);
    if (node.role == Role::primary) return packer->start(Packer::Gate::open);
    // A fence may have been interrupted. A node that ships no more has no replica to pack for.
    const bool has_ended = node.behind || node.superseded_by.value != 0 ||
                           TANIST_TRY(is_marked_read_only(api, layout.db));
    return packer->start(has_ended ? Packer::Gate::closed : Packer::Gate::marking);
}

Status Engine::State::run(const SqliteApi& api) {
    if (layout.is_group()) TANIST_TRY(check_pack(api, layout.db));
    publish_rule();
    // A promoted database was read-only until now, and writers would wait for this search.
    if (!options.database_is_at_log_end) TANIST_TRY(refuse_foreign_writers_at_start(layout));
    std::optional<AfterBoot> after_boot;
    if (may_lack_own_commits()) {
        const auto replayed = replay_local_log(api, layout, *log, control);
        if (!replayed) TANIST_TRY(unless_following(replayed.error()));
        after_boot = {replayed ? *replayed : std::nullopt};
    }
    // The role admits writers, and tells the next engine that the work after the boot is done.
    const bool compares = after_boot && log->end().position.lsn != Lsn(0);
    const auto show_role = [this] { control->role.store(static_cast<uint32_t>(node.role)); };
    if (!options.database_is_at_log_end && !compares) show_role();
    archive = archive_command_of_primary(options, layout, node.epoch, *log, control);
    capture = std::make_unique<CaptureLoop>(
        api,
        CaptureLoopOptions{layout, options.settings, node.epoch, options.database_is_at_log_end,
                           options.elected && options.holds_epoch,
                           [this] {
                               if (options.host != nullptr) options.host->epoch_guard().notify();
                           },
                           archive.get(), options.host == nullptr,
                           [this] { return archiver ? archiver->needs() : Lsn(1); },
                           std::move(after_boot)},
        *log, control, [this] {
            if (ship) ship->log_grew();
        });
    const PrimaryIdentity self = primary_identity(node, identity);
    ship = std::make_unique<ShipLoop>(
        api,
        ShipLoopOptions{layout, options.settings, self, options.host, options.holds_epoch,
                        [this](const auto& news) { hear_of(news); },
                        [this](const auto& endpoint, Lsn at, const auto& differing) {
                            verifier->take(endpoint, at, differing);
                        },
                        [this](const auto& endpoint, const auto& report, Lsn received) {
                            verifier->heard(endpoint, report.state, report.is_asked, received);
                        },
                        began, !options.stands_in},
        *log, control, *capture);
    verifier = std::make_unique<Verifier>(
        api, layout, options.settings.verify_every,
        [this](const auto& endpoint, Body message) { ship->send_to(endpoint, std::move(message)); },
        *log, control, *capture);
    TANIST_TRY(open_archiver(api));
    TANIST_TRY(capture->start());
    if (compares) show_role();
    if (layout.is_group()) TANIST_TRY(start_packer(api));
    TANIST_TRY(ship->start());
    store_settings();
    if (archive) archive->start();
    if (archiver) archiver->start();
    if (options.holds_epoch) verifier->start(packer.get());
    control->engine_state.store(static_cast<uint32_t>(EngineState::running));
    note(NoteLevel::info, "engine runs",
         {{"database", layout.db},
          {"position", to_string(log->end().position)},
          {"epoch", std::to_string(node.epoch.value)}});
    return ok_status();
}

bool Engine::State::idle_long_enough() {
    if (!options.leave_when_idle) return false;
    Instant now = boot_now();
    Nanos quiet = now - Instant{capture->view().last_commit_ns.load()};
    bool idle = quiet > options.settings.engine_idle_exit && ship->all_shipped() &&
                (!archive || archive->at_rest()) && (!archiver || archiver->at_rest()) &&
                !verifier->has_order() &&
                (!packer || control->group.pending <= control->group.problems) &&
                control.nobody_present();
    if (!idle) idle_since = now;
    return now - idle_since >= options.settings.engine_idle_exit && !verifier->is_in_pass();
}

// On the ship thread.
void Engine::State::hear_of(const Superseded& news) {
    if (options.host != nullptr) return options.host->superseded(news);
    if (!superseded.load()) fence(news);
}

void Engine::State::fence(const Superseded& news) {
    fence_thread(layout, control, node, news);
    superseded.store(true);
}

Result<std::unique_ptr<Engine>> Engine::start(const SqliteApi& api, EngineOptions options) {
    auto state = std::make_unique<State>(std::move(options));
    state->idle_since = boot_now();
    // A thread has no Node to report its failure. It has the control block only with ship.lock.
    const auto reported = [own = state.get()](const Status& done) {
        if (!done && own->options.host == nullptr && own->control)
            own->control.reset_problems(
                done.error().code == Errc::corrupt ? Topic::damage : Topic::other,
                done.error().message);
        return done;
    };
    TANIST_TRY(reported(state->open(api)));
    std::unique_ptr<Engine> engine(new Engine(std::move(state)));
    TANIST_TRY(reported(engine->state_->run(api)));
    return engine;
}

Engine::Engine(std::unique_ptr<State> state) : state_(std::move(state)) {}

Engine::~Engine() { stop(Nanos(0), true); }

void Engine::stop(Nanos patience, bool leads_on) {
    if (state_->stopped) return;
    state_->stopped = true;
    if (state_->control)
        state_->control->engine_state.store(static_cast<uint32_t>(EngineState::draining));
    // Each wait may take half of the time that is left, so one slow stage starves no later one.
    const Instant give_up = boot_now() + patience;
    const auto time_left = [&] { return std::max(give_up - boot_now(), Nanos(0)); };
    if (state_->packer && patience > Nanos(0)) {
        if (const Status packed = state_->packer->flush(time_left() / 2); !packed)
            note(NoteLevel::warning, "some commits are replicated only if this node leads next",
                 {{"reason", packed.error().message}});
    }
    if (state_->verifier) state_->verifier->stop();
    state_->packer.reset();
    if (!leads_on) state_->options.hanging_tasks->clear();  // they would prevent a clean stop
    if (state_->archive) state_->archive->stop();
    if (state_->archiver && patience > Nanos(0)) {
        capture_for_archive(*state_->capture, time_left() / 2);
        state_->archiver->drain(time_left() / 2);
    }
    if (state_->archiver) state_->archiver->stop();
    if (state_->capture) state_->capture->stop();
    if (state_->log) {
        const Result<LogPoint> synced = state_->log->sync();
        if (synced && state_->ship) state_->control->durable_lsn.store(synced->position.lsn.value);
        if (!synced)
            note(NoteLevel::warning, "the log could not be synced at the stop",
                 {{"reason", synced.error().message}});
    }
    if (state_->ship) state_->ship->stop(time_left(), state_->rests);
    if (state_->ship && patience > Nanos(0)) state_->ship->warn_of_replicas_behind();
    if (state_->control)
        state_->control->engine_state.store(static_cast<uint32_t>(EngineState::none));
    state_->life.withdraw();
    state_->ship_lock.release();
}

void Engine::await_archive(Nanos patience) {
    if (!state_->archiver) return;
    if (state_->packer && !state_->packer->flush(patience / 4))
        note(NoteLevel::warning, "some commits are not packed yet, so the archive may lack them");
    capture_for_archive(*state_->capture, patience / 4);
    state_->archiver->drain(patience / 2);
}

Status Engine::await_replicas(Nanos patience) {
    const Instant give_up = boot_now() + patience;
    const Status packed = state_->packer ? state_->packer->flush(patience) : ok_status();
    const Status shipped = state_->ship->await_durable(give_up);
    return packed ? shipped : packed;
}

bool Engine::finished(std::string* reason) const {
    if (state_->superseded.load()) {
        *reason =
            state_->node.behind ? kPrimaryIsBehind : "superseded by a primary of a higher epoch";
        return true;
    }
    if (!state_->ship_lock.is_in_place()) {
        *reason = state_->layout.directory + " was moved, replaced or deleted";
        return true;
    }
    state_->follow_settings_file();
    if (state_->options.host == nullptr && state_->options.stands_in &&
        state_->line.service_waits(state_->layout.ship_lock())) {
        *reason = "a service takes over";
        return true;
    }
    if (lost_sync()) {
        *reason = "its log or control file was removed, or a sync of the log failed";
        return true;
    }
    if (!state_->idle_long_enough()) return false;
    state_->rests = true;
    *reason = "idle: nobody uses the database and everything is shipped";
    return true;
}

void Engine::wait_finished(int wake_fd) {
    for (std::string reason; !finished(&reason) && !wait_readable(wake_fd, 500ms);) {
        report_long_sync(state_->control, state_->layout);
        if (const auto& key = state_->sealing_key)
            state_->control->log_seal.store(
                seal_with(*key, state_->layout, state_->options.settings));
    }
}

bool Engine::superseded() const { return state_->superseded.load(); }

bool Engine::lost_sync() const {
    return state_->capture && state_->capture->view().lost_sync.load();
}

uint64_t Engine::members_kept() const { return state_->ship->members_kept(); }
LogPoint Engine::log_end() const { return state_->log->end(); }

failover::LogState Engine::log_state() const {
    failover::LogState log;
    log.lacks_commits = (state_->packer && state_->packer->is_overdue()) ||
                        (state_->capture && state_->capture->log_lacks_commits());
    log.end = state_->log->end();
    log.durable = std::min(Lsn(state_->control->durable_lsn.load()), log.end.position.lsn);
    log.applied = log.end.position.lsn;
    log.writable = !state_->capture || !state_->capture->view().failing.load();
    return log;
}

// The capture thread does the sync, because it alone writes the log.
Status Engine::sync_log() {
    if (state_->control.await_local_sync(state_->log->end().position.lsn, kSyncPatience, kSyncPoll))
        return ok_status();
    return Error{Errc::busy, "the log's disk takes too long"};
}

Status Engine::settle_under_write_lock() { return state_->capture->settle_under_write_lock(); }
Status Engine::check_wal_is_shared() { return state_->capture->check_wal_is_shared(); }
Status Engine::refuse_former_wal() { return state_->capture->refuse_former_wal(); }
void Engine::keep_open(bool keeps) { state_->capture->keep_open(keeps); }

Status Engine::may_drain_files() {
    return state_->packer ? state_->packer->may_drain() : ok_status();
}

Status Engine::drain_files(Nanos patience) {
    return state_->packer ? state_->packer->drain(patience) : ok_status();
}

void Engine::pause_files(Nanos patience) {
    if (!state_->packer) return;
    state_->control->group.writers_wait.store(1);
    static_cast<void>(state_->packer->flush(patience));
}

void Engine::resume_files() {
    if (state_->packer) state_->packer->resume();
}

Status Engine::set_files_writable(bool writable) {
    return state_->packer ? state_->packer->set_writable(writable) : ok_status();
}

Status Engine::close_gate_of_files(Nanos patience) {
    return state_->packer ? state_->packer->close_gate(patience) : ok_status();
}

void Engine::append_barrier() { state_->capture->request_epoch_record(); }

Verifier& Engine::verifier() { return *state_->verifier; }

}  // namespace tanist

#include "extension/database_file.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <utility>

#include "extension/host/host.h"
#include "extension/wal_mode.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/patterns.h"
#include "replicator/config/trust.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/os/this_process/limits.h"

namespace tanist {
namespace {

constexpr int64_t kBeatFreshNs = 3'000'000'000;
// A check costs three system calls, a start some milliseconds.
constexpr int64_t kEngineCheckEveryNs = 100'000'000;
// At most engine_started_ns.size() engines are started within this time, and none within it after a
// failed start. So an engine that keeps dying costs the application little.
constexpr int64_t kEngineStartsWithinNs = 1'000'000'000;
constexpr Nanos kAttachPatience = std::chrono::seconds(2);
constexpr Nanos kClosePatience = std::chrono::seconds(1);
constexpr Nanos kDiskPatience = std::chrono::seconds(30);
constexpr Nanos kWakeAgain = std::chrono::milliseconds(20);

// Runs a statement. SQLite then locks the database, which turns it to WAL mode, and opens the WAL,
// which maps region 0. If the database is busy, the open succeeds all the same, as without Tanist:
// the application sets its busy timeout only after the open.
Status open_wal(sqlite3* db, DatabaseFile& file) {
    const int rc = sqlite3_exec(db, "PRAGMA main.schema_version", nullptr, nullptr, nullptr);
    Status opened = ok_status();
    if (rc != SQLITE_OK && (rc & 0xff) != SQLITE_BUSY)
        opened = invalid(file.opened_as + " cannot be replicated: " + sqlite3_errmsg(db));
    // The program has not read yet, so it may still overwrite the file. No page must stay cached.
    sqlite3_db_release_memory(db);
    file.gate.check_next_read();
    // sqlite3_open() returns the code of the last statement, so the last one must succeed.
    sqlite3_exec(db, "", nullptr, nullptr, nullptr);
    return opened;
}

// A process that cannot read the files of a replicated database knows neither its ack rule nor its
// lease, so it must not write. The message says how to give it the files.
Error explain(const Layout& layout, Error cause) {
    if (cause.code != Errc::io || !check_room_for_descriptors(4)) return cause;
    return Error{Errc::refused, layout.db + " is replicated, and this process cannot read how (" +
                                    cause.message + "); run the application as the owner of " +
                                    layout.directory + ", or give that to the database's owner: " +
                                    "chown -R --reference=" + shell_word(layout.db) + " " +
                                    shell_word(layout.directory)};
}

// The environment applies to every file that the program opens, even the output of VACUUM INTO. So
// it restores a file only from a history of the same path.
Status restore_if_missing(DatabaseFile& file) {
    if (file.in_group()) return ok_status();  // a missing file is a new database
    if (!file.settings.archive.restore_if_missing || !file.role_allows_write()) return ok_status();
    const Result<FileStat> found = stat_path(file.layout.db);
    if (found && found->bytes > 0) return ok_status();
    const bool fits =
        TANIST_TRY(run_restore(file.layout, file.settings, file.own_archive, file.only_if_main));
    file.not_restored = !fits;
    // A restore sets the database up, also an attached one.
    if (path_exists(file.layout.node())) file.only_if_main = false;
    return ok_status();
}

// A voter must listen. An engine that ends at once would stay as a zombie of a program that is
// process 1.
Status check_engine_can_serve(const DatabaseFile& file) {
    if (!file.settings.listen.empty() || !has_voters(file.layout)) return ok_status();
    return Error{Errc::unreachable,
                 file.layout.named() +
                     " elects its primary, and its daemon does not run; start: tanistd --db " +
                     file.layout.argument() + " --listen ENDPOINT"};
}

// The open does not wait for a new daemon. If that fails, the next ensure_engine() finds out why.
bool start_daemon_at_open(DatabaseFile& file) {
    const std::string lock = file.layout.ship_lock();
    if (file.settings.ship == ShipHost::thread || engine_lives(lock) || engine_is_in_line(lock) ||
        !check_engine_can_serve(file))
        return false;
    // A pool would start a daemon for each of its connections, so its second open waits.
    static std::atomic<int64_t> last_ns{-kEngineStartsWithinNs};
    const int64_t now_ns = coarse_now_ns();
    if (now_ns - last_ns.exchange(now_ns) < kEngineStartsWithinNs) return false;
    return file.daemon_of_open.start(file.layout, file.own_archive).ok();
}

bool has_fresh_beat(const Control& control) {
    if (!control) return false;
    const int64_t beat_ns = control->engine_beat_ns.load(std::memory_order_acquire);
    return beat_ns != 0 && boot_now().ns - beat_ns < kBeatFreshNs;
}

// The engine waits for its disk, as SQLite would. Or it stops and waits for its replicas: it
// captures no more then, and the next engine must write the WAL back, unless that is empty.
bool is_engine_busy(const Layout& layout, const Control& control) {
    if (control->engine_state.load() == static_cast<uint32_t>(EngineState::draining)) {
        return boot_now().ns - control->ship_beat_ns.load() < kBeatFreshNs &&
               !is_missing_or_empty(layout.db + "-wal");
    }
    return control->writes_back.load() != 0 && engine_sign(*control) != EngineSign::gone;
}

// True: a service holds ship.lock and cannot start its engine, as on a full disk.
bool waits_to_start(const Control& control) {
    return control->problem_topic.load() == Topic::start &&
           control->engine_state.load() == static_cast<uint32_t>(EngineState::starting) &&
           engine_sign(*control) != EngineSign::at_work;
}

enum class LastClose { left_to_engine, engine_is_gone, service_waits };

// Time in which the engine is busy does not count.
LastClose await_last_close(const Layout& layout, Control& control, uint32_t mine, Nanos patience) {
    const Instant latest = boot_now() + kDiskPatience;
    for (Instant give_up = boot_now() + patience;;) {
        const uint32_t done = control->last_closes_done.load(std::memory_order_seq_cst);
        if (is_engine_busy(layout, control)) give_up = std::min(latest, boot_now() + patience);
        const Nanos left = give_up - boot_now();
        if (static_cast<int32_t>(done - mine) >= 0 || left.count() <= 0)
            return LastClose::left_to_engine;
        if (static_cast<Role>(control->role.load()) == Role::replica)
            return LastClose::left_to_engine;
        if (!engine_is_in_line(layout.ship_lock()) && !engine_lives(layout.ship_lock()))
            return LastClose::engine_is_gone;
        if (waits_to_start(control)) return LastClose::service_waits;
        control.wake_engine(true);
        futex_wait(&control->last_closes_done, done, std::min(left, kWakeAgain));
    }
}

// An attached database is activated at its first write. But a reader keeps the WAL, too, so it must
// take part in the last close. It sets nothing up, and passes none of its settings on.
void activate_reader(DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    if (!file.writable || !file.file_is_checked || file.node_role == Role::replica ||
        !path_exists(file.layout.node()))
        return;
    file.settings.replicas.clear();
    file.given_for_archive.clear();
    file.own_archive.clear();
    if (const Status done = activate_files(file); !done) log_line(file, done.error().message);
}

std::atomic<int> active_files{0};

// SQLite takes no lock that its process seems to hold, and a child of fork() holds none. Another
// program may then delete the WAL under it. An application that forks with an open connection has
// that fault without Tanist, too; one that closes first must not get it from an engine.
Status refuse_inherited_engine(const std::string& path) {
    if (active_files.load() > 0 || !has_inherited_engine()) return ok_status();
    return Error{Errc::refused,
                 path +
                     " cannot be locked here: this process was forked while an engine ran on "
                     "threads of its parent; a program that forks needs ship = \"daemon\""};
}

// SQLite resolves links before it opens a file. This is the name that the program gave last. It
// has no destructor: a program may open a database in an exit handler, after those have run.
// With a preload it takes room from each thread's stack. SQLite's own limit is 512 bytes.
thread_local char last_given_name[1024];

// A database may have been moved, and a link put in its place. Requires: `layout` has no node file.
Status refuse_link_left_behind(const Layout& layout) {
    const std::string given_name = last_given_name;
    const std::string left = given_name + "-tanist";
    if (!path_exists(left + "/node") || real_path(left) == real_path(layout.directory) ||
        real_path(given_name) != layout.db)
        return refuse_link_out_of_group(given_name, layout);
    return Error{Errc::refused, given_name + " is replicated, and is now a link to " + layout.db +
                                    "; stop its tanistd, then run: mv " + shell_word(left) + " " +
                                    shell_word(layout.directory) + " && tanist init --keep " +
                                    layout.argument()};
}

// An open makes a missing database, and the replicas follow it. A fence forbids that write, too.
// Nobody follows a superseded node, and a fenced group packs no new file.
Status refuse_new_database(const Layout& layout, const NodeFile& node) {
    const bool is_fenced = node.role == Role::fenced && node.superseded_by.value == 0;
    if (!is_fenced || layout.is_group() || !is_empty(TANIST_TRY(stat_if_there(layout.db))))
        return ok_status();
    return refused(
        layout.db +
        " is missing or empty, and a fenced node makes no new database; "
        "restore the file, or promote a replica; to begin anew, make it without the extension");
}

}  // namespace

void record_given_name(const char* name) {
    std::snprintf(last_given_name, sizeof last_given_name, "%s", name);
}

void write_to_engine_log(const DatabaseFile& file, const std::string& sentence) {
    const ActingAsOwner owner(file.layout.db);
    write_engine_log(file.layout, kSaidByApplication + sentence);
}

void log_line(DatabaseFile& file, const std::string& sentence) {
    log_with_code(SQLITE_NOTICE, sentence);
    if (std::exchange(file.last_logged, sentence) != sentence) write_to_engine_log(file, sentence);
}

DatabaseFile::~DatabaseFile() {
    if (active) active_files.fetch_sub(1);
}

Role DatabaseFile::role() const {
    const Role shared =
        control ? static_cast<Role>(control->role.load(std::memory_order_acquire)) : Role::unknown;
    return shared != Role::unknown ? shared : node_role;
}

bool DatabaseFile::role_allows_write() const {
    const Role now = role();
    return now == Role::primary || now == Role::unknown;
}

bool DatabaseFile::follows_pack() const {
    if (!in_group() || (control && control->group.files_lead.load() != 0)) return false;
    const ActingAsOwner owner(layout.db);
    return tanist::follows_pack(layout, name_in_group, &not_behind_in);
}

bool DatabaseFile::is_left_behind() {
    if (role() != Role::primary || !follows_pack()) return false;
    // A promotion may end between the checks, so the first one is repeated.
    if (path_exists(layout.follows()) || !follows_pack()) return false;
    last_error = opened_as + " lacks commits, and cannot be read yet; see: tanist status";
    log_with_code(SQLITE_NOTICE, last_error);
    return true;
}

bool DatabaseFile::group_pauses() const {
    if (!in_group()) return false;
    if (follows_pack()) return true;
    // A killed engine leaves the word as it was.
    return control && control->group.writers_wait.load() != 0 &&
           engine_sign(*control) != EngineSign::gone;
}

LeaseGate DatabaseFile::lease() const {
    if (group_pauses()) return LeaseGate::wait;
    if (!control) return elects ? LeaseGate::wait : LeaseGate::open;
    // If leases are off, no clock is read.
    if (control->lease_deadline_ns.load(std::memory_order_acquire) == 0) {
        return elects ? LeaseGate::wait : LeaseGate::open;  // no daemon has run in this boot
    }
    const LeaseGate shown = lease_gate(*control, boot_now());
    if (shown != LeaseGate::wait || control->writers_wait.load() == 0 || engine_answers())
        return shown;
    // A daemon that has ended while it awaited its election leaves that word set.
    const ActingAsOwner owner(layout.db);
    return engine_lives(layout.ship_lock()) ? shown : LeaseGate::closed;
}

bool DatabaseFile::may_commit() const {
    if (!role_allows_write()) return false;
    const int64_t deadline_ns =
        control ? control->lease_deadline_ns.load(std::memory_order_acquire) : 0;
    return deadline_ns == 0 ? !elects : boot_now().ns < deadline_ns;
}

void DatabaseFile::follow_files() {
    const ActingAsOwner owner(layout.db);
    const Result<NodeFile> node = read_node_file(layout.node());
    const Result<Settings> files = read_settings_with_rule(layout);
    const bool is_over = node && node->role == Role::primary && node->superseded_by.value != 0;
    node_role = !node || !files || is_over ? Role::fenced : node->role;
    if (!node || !files) last_error = (node ? files.error() : node.error()).message;
    may_have_followed = node && node->epoch > leads_through;
    elects = has_voters(layout);
    if (files && files->commit.rule.waits()) take_rule(*this, files->commit, files->max_lag);
}

void DatabaseFile::follow_control() {
    if (!control) follow_files();
    // After `forget-voters` an engine runs without a lease. It may have ended again.
    if (elects && control && control->lease_deadline_ns == 0 && control->rules_published != 0) {
        const ActingAsOwner owner(layout.db);
        elects = has_voters(layout);
    }
    // A program may have thousands of connections to a group, so they skip the check. A running
    // engine leaves a removed block by itself.
    if (in_group() && control && engine_sign(*control) == EngineSign::at_work) return;
    const int64_t now_ns = coarse_now_ns();
    if (now_ns - control_checked_ns < kEngineCheckEveryNs) return;
    control_checked_ns = now_ns;
    if (gate.keeps_control(*this)) return;
    const ActingAsOwner owner(layout.db);
    std::optional<Control> present = gate.open_present_control(*this);
    if (!present) return;
    take_control(std::move(*present));
    forget_absent_engine(*control, layout.ship_lock());
    prefer_rule_of_files(*this);
}

void DatabaseFile::open_control_to_read() {
    const int64_t now_ns = coarse_now_ns();
    if ((is_main && writable) || now_ns - control_checked_ns < kEngineCheckEveryNs) return;
    control_checked_ns = now_ns;
    if (gate.keeps_control(*this)) return;
    const ActingAsOwner owner(layout.db);
    if (auto found = Control::open(layout.control(), false, false)) take_control(std::move(*found));
}

// The counters of another block may be equal by chance, and the directory may be new, too.
void DatabaseFile::take_control(Control next) {
    control = std::move(next);
    wake_pipe = {};
    in_place_at.reset();
    outdated_rule.reset();
    commits.forget_waited();
    gate.forget_node();
}

// A running engine knows its members. Without one, the members file counts.
Status DatabaseFile::check_rule(const AckRule& rule) {
    if (!rule.waits()) return ok_status();
    if (control && control->engine_state.load() == static_cast<uint32_t>(EngineState::running) &&
        why_impossible(rule, control->peers.load()).empty()) {
        return ok_status();
    }
    const ActingAsOwner owner(layout.db);
    auto members = TANIST_TRY(read_other_members(layout));
    const auto replicas = std::ranges::count(members, false, &Member::witness);
    const std::string why = why_impossible(rule, static_cast<uint32_t>(replicas));
    if (!why.empty()) return invalid(why);
    return ok_status();
}

bool DatabaseFile::engine_runs() const { return control && control.has_running_engine(); }

bool DatabaseFile::is_captured_through(Instant moment) const {
    return Instant{control->caught_up_ns.load()} > moment &&
           control->index_inode.load() == gate.index_inode();
}

bool DatabaseFile::engine_answers() const { return has_fresh_beat(control); }

bool DatabaseFile::ensure_engine() {
    if (!daemon_of_open.wait()) return true;
    const ActingAsOwner owner(layout.db);
    const int64_t now_ns = coarse_now_ns();
    engine_checked_ns = now_ns;
    const bool gone = control && engine_sign(*control) == EngineSign::gone;
    if (!gone && engine_lives(layout.ship_lock())) return true;
    int64_t& started_ns = engine_started_ns[engine_starts % engine_started_ns.size()];
    if (started_ns != 0 && now_ns - started_ns < kEngineStartsWithinNs) return false;
    if (engine_is_in_line(layout.ship_lock())) return true;
    started_ns = now_ns;
    ++engine_starts;
    Status started = check_engine_can_serve(*this);
    if (started) started = start_engine(layout, settings.ship, own_archive);
    if (!started) {
        engine_started_ns.fill(now_ns);
        // Logged once, not once a second.
        if (last_error != started.error().message) log_line(*this, started.error().message);
        last_error = started.error().message;
        return false;
    }
    last_error.clear();
    return true;
}

// Neither lock nor wake word proves that an engine lives. A killed engine keeps its lock while one
// of its threads is in an fsync. The wake word wakes nobody in a busy engine, and nobody in one
// that was killed while busy.
void DatabaseFile::engine_after_commit(bool woke_engine) {
    const bool gone = control && engine_sign(*control) == EngineSign::gone;
    if (!gone && woke_engine && coarse_now_ns() - engine_checked_ns < kEngineCheckEveryNs) return;
    ensure_engine();
}

void DatabaseFile::call_engine() {
    const bool heard = control->hears_wake_pipe.load(std::memory_order_acquire) != 0;
    if (heard && !wake_pipe.is_open()) {
        const ActingAsOwner owner(layout.db);
        if (auto found = WakePipe::find(layout.wake_pipe()); found.ok())
            wake_pipe = std::move(*found);
    }
    if (heard && wake_pipe.is_open()) {
        wake_pipe.notify();
    } else if (!control.wake_engine(true)) {
        ensure_engine();
    }
}

void DatabaseFile::wait_for_engine_to_watch() {
    const Instant give_up = boot_now() + kAttachPatience;
    while (control->at_rest.load(std::memory_order_seq_cst) != 0 && engine_answers()) {
        const Nanos left = give_up - boot_now();
        if (left.count() <= 0) return;
        // A start that has failed leaves a fresh beat.
        if (engine_sign(*control) != EngineSign::at_work && !engine_lives(layout.ship_lock()))
            return;
        control.wake_engine(true);
        futex_wait(&control->at_rest, 1, std::min(left, kWakeAgain));
    }
}

void DatabaseFile::wait_for_file_check(bool is_in_wal_mode) {
    if (std::exchange(file_is_checked, true) || node_role != Role::primary || is_copy || in_group())
        return;
    const Result<FileStat> left = stat_path(layout.db + "-wal");
    if (is_in_wal_mode && (!left || left->bytes == 0)) return;
    const ActingAsOwner owner(layout.db);
    Result<Control> opened = Control::open(layout.control(), false, true);
    if (!opened) return;
    Control& shared = *opened;
    const bool is_due =
        shared.came_first() || shared->last_closes.load() != shared->last_closes_done.load();
    if (is_due && shared.has_running_engine() && has_fresh_beat(shared))
        await_last_close(layout, shared, shared->last_closes.fetch_add(1) + 1, kAttachPatience);
}

void DatabaseFile::has_closed() {
    if (in_group()) return wait_for_packer(PackerWait::closed);
    // A child of fork() that closes an inherited connection shares the lock that marks its parent
    // as present.
    if (own_process() != opened_by) return;
    if (!active) activate_reader(*this);
    if (!active || !control) return;
    // A change of role passes through `fenced`, and keeps the database open meanwhile.
    const bool is_fenced = role() == Role::fenced && engine_sign(*control) != EngineSign::at_work;
    if ((role() != Role::primary && !is_fenced) || !control.nobody_present()) return;
    const uint32_t mine = control->last_closes.fetch_add(1, std::memory_order_seq_cst) + 1;
    const ActingAsOwner owner(layout.db);
    const bool needs_service = elects || control->lease_deadline_ns.load() != 0 || is_fenced;
    engine_started_ns = {};  // there is no later chance to start one
    const LastClose outcome = needs_service || ensure_engine()
                                  ? await_last_close(layout, control, mine, kClosePatience)
                                  : LastClose::engine_is_gone;
    if (outcome == LastClose::left_to_engine) return;
    const Result<FileStat> left = stat_path(opened_as + "-wal");
    if (!left || left->bytes == 0) return;
    if (needs_service && outcome == LastClose::engine_is_gone &&
        run_last_close(layout, kDiskPatience))
        return;
    remove_wal(*this);
}

std::string DatabaseFile::why_replaced() const {
    return opened_as + " was moved, replaced or deleted; open it again";
}

bool DatabaseFile::application_waits() const {
    if (busy_handler == nullptr || busy_handler[0] == nullptr) return false;
    return reinterpret_cast<int (*)(void*)>(busy_handler[0])(busy_handler[1]) != 0;
}

Result<std::unique_ptr<DatabaseFile>> find_database(const std::string& path, const UriSource& uri) {
    auto file = std::make_unique<DatabaseFile>(path);
    const auto [in_uri, in_environment] = asked_to_replicate(uri);
    if (!in_uri && !in_environment && !may_be_set_up(file->layout, last_given_name)) {
        TANIST_TRY(refuse_unmet_uri(path, uri));
        return std::unique_ptr<DatabaseFile>();
    }
    const Result<uint32_t> user = acting_user() == 0 ? owner_of(path) : Result<uint32_t>(0);
    if (!user && user.error().code == Errc::refused) {
        if (in_uri || in_environment || path_exists(file->layout.directory) ||
            find_group(file->layout))
            return user.error();
        return std::unique_ptr<DatabaseFile>();
    }
    const ActingAsOwner owner(path);
    std::optional<GroupFile> found = find_group(file->layout);
    if (!found || !path_exists(found->group.node())) TANIST_TRY(refuse_hidden_group(file->layout));
    if (found) {
        file->layout = std::move(found->group);
        file->name_in_group = std::move(found->name);
    }
    const DirectoryJudgement directory = judge_directory(path, file->layout.directory);
    if (directory.trust == DirectoryTrust::refused) {
        return Error{Errc::refused,
                     path + " is replicated, and this process cannot know how: " + directory.why};
    }
    if (directory.trust == DirectoryTrust::foreign) return refused(directory.why);
    auto node = read_node_file(file->layout.node());
    if (node.ok()) {
        file->node_role = node->role;
        file->cluster = node->cluster;
        file->is_copy = TANIST_TRY(is_copy(file->layout, *node));
        if (file->is_copy) return file;
        TANIST_TRY(refuse_new_database(file->layout, *node));
    } else if (node.error().code != Errc::not_found) {
        return explain(file->layout, std::move(node).error());
    }
    if (!node.ok()) TANIST_TRY(refuse_link_left_behind(file->layout));
    if (file->node_role == Role::unknown && !in_uri) {
        const Status met = refuse_unmet_uri(path, uri);
        if (!in_environment && !met) return met.error();
        if (!in_environment) return std::unique_ptr<DatabaseFile>();
        if (!met) file->why_not_attached = met.error().message;
        file->only_if_main = true;
    }
    // Without a node file, the directory is not ours: find_node() in members/setup.h.
    if (node.ok()) {
        auto settings = read_settings_with_rule(file->layout);
        if (!settings.ok()) return explain(file->layout, std::move(settings).error());
        file->settings = std::move(*settings);
    }
    TANIST_TRY(refuse_inherited_engine(path));
    TANIST_TRY(apply_choices(*file, uri));
    TANIST_TRY(check_commit_mode(file->layout, file->settings.commit));
    TANIST_TRY(restore_if_missing(*file));
    return file;
}

Status activate_files(DatabaseFile& file) {
    if (file.active) return ok_status();
    const ActingAsOwner owner(file.layout.db);
    if (file.node_role != Role::replica) {
        auto node = set_up_primary(file.layout);
        // The node may have become a replica since the open began.
        const Result<NodeFile> now = node.ok() ? node : find_node(file.layout);
        if (!node.ok() && (!now.ok() || now->role != Role::replica)) return node.error();
        file.node_role = now->role;
        file.cluster = now->cluster;
        if (now->role != Role::replica) file.leads_through = now->epoch.next();  // as after a boot
    }
    const Result<MemberList> members = read_member_list(file.layout);  // once: it is signed
    if (file.node_role != Role::replica) {
        TANIST_TRY(members ? add_given_replicas(file, *members) : members.error());
        TANIST_TRY(keep_archive_settings(file));
        const std::string unseen = describe_unseen_directory(file.layout, file.name_in_group);
        if (!unseen.empty()) log_line(file, unseen);
    }
    // A connection is present in every role, because the role may change while it is idle.
    auto control = Control::open(file.layout.control(), true, true);
    if (control.ok()) {
        file.control = std::move(*control);
        forget_absent_engine(*file.control, file.layout.ship_lock());
    } else if (control.error().code == Errc::io) {
        return explain(file.layout, std::move(control).error());
    } else {
        // If the disk is full, or programs of another version run, the application goes on. The
        // engine then finds commits without a wake-up, only later.
        file.sees_other_boot = control.error().code == Errc::refused;
        file.last_error = control.error().message;
        log_line(file, file.last_error);
    }
    file.elects = has_voters(file.layout, members);
    if (file.control) prefer_rule_of_files(file);
    if (const uint64_t bytes = file.control ? file.control->wal_bytes_max.load() : 0)
        file.settings.wal_bytes_max = bytes;
    if (!file.in_group()) file.has_lost_name();  // a chroot may follow, and then needs the answer
    file.active = true;
    active_files.fetch_add(1);
    if (file.node_role != Role::primary || start_daemon_at_open(file)) return ok_status();
    if (file.ensure_engine() && file.control) file.wait_for_engine_to_watch();
    return ok_status();
}

Status activate(sqlite3* db, DatabaseFile& file) {
    file.is_main = true;
    if (file.not_restored) {
        return Error{Errc::refused,
                     file.layout.db +
                         " is missing, and TANIST_ARCHIVE holds a database of another path, or of "
                         "an unknown one; if that is the right one, use `tanist restore`, else "
                         "open this one with archive=off or an archive of its own"};
    }
    if (!file.writable || file.active) return ok_status();
    if (file.node_role != Role::replica) TANIST_TRY(check_given(file));
    if (!file.in_group()) {
        if (file.node_role != Role::replica) TANIST_TRY(open_wal(db, file));
        return activate_files(file);
    }
    // A group needs no open WAL. If an unused connection held locks, a child of fork() would seem
    // to hold them, too. The parent's close would then delete the WAL under that child.
    // The switch comes now, because the first statements of a pool would collide in it.
    if (file.node_role != Role::replica && file.lock_level == SQLITE_LOCK_NONE)
        turn_to_wal(file, file.real_file);
    TANIST_TRY(activate_files(file));
    // The engine of a group restarts no WAL, so SQLite must cut one that has outgrown its bound.
    const std::string limit = std::to_string(file.settings.wal_bytes_max);
    sqlite3_exec(db, ("PRAGMA main.journal_size_limit=" + limit).c_str(), nullptr, nullptr,
                 nullptr);
    return ok_status();
}

bool with_database(sqlite3* db, const char* schema, DatabaseUse use) {
    const int rc = sqlite3_file_control(db, schema, kFileControlDatabase, &use);
    if (rc == SQLITE_NOMEM) throw std::bad_alloc();
    return use == nullptr;  // another VFS may answer SQLITE_OK to every file control
}

}  // namespace tanist

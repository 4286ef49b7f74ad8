// The daemon. Serves one database, as a replica or as the engine of a primary, until a signal or a
// fatal error.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "replicator/archive/restore.h"
#include "replicator/authority/address.h"
#include "replicator/base/exit_code.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/patterns.h"
#include "replicator/config/settings.h"
#include "replicator/config/toml_text.h"
#include "replicator/group/whole_group.h"
#include "replicator/http/http_server.h"
#include "replicator/members/member_list.h"
#include "replicator/members/setup.h"
#include "replicator/node/node.h"
#include "replicator/node/role/first_start.h"
#include "replicator/os/clock.h"
#include "replicator/os/death_notice.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/primary/last_close.h"
#include "replicator/process/daemonize.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"
#include "replicator/status/status.h"
#include "replicator/store/aws_account.h"

namespace tanist {
namespace {

using namespace std::literals;

constexpr auto kDrainPatience = 10s;
constexpr auto kHandOverPatience = 5s;
// A hand-over makes several connections in turn, and each needs six round trips. Together with the
// drain it must fit the 30 s that the service unit allows.
constexpr auto kHandOverPatienceIfFar = 15s;
constexpr Nanos kTurnPollEvery = 50ms;
constexpr std::chrono::hours kForEver = 24h * 365 * 100;
constexpr Nanos kTurnPatience = kDrainPatience + 5s;
constexpr Nanos kMakesWayWithin = 3s;

constexpr const char* kFooter = R"(
What it becomes follows from the database: a path that holds nothing, or a replica, is served as a
replica and needs --listen; a database that `tanist init` or the extension made a primary gets its
engine, which connects to the members. With --listen it answers `tanist status` there, too.

Examples:
  tanistd --db replica.db --listen tcp://127.0.0.1:7401
  tanistd --db replica.db --listen ipc:///run/tanist/replica.sock
  tanistd --db replica.db --listen tcp://0.0.0.0:7400       (prints how to add it)
  tanistd --db replica.db --listen 'tcp://127.0.0.1:*'      (prints the port it got)
  tanistd --db app.db                                       (the engine of a primary)
  tanistd --db app.db --listen tcp://0.0.0.0:7400 --failover automatic
  tanistd --db w.db --witness --listen tcp://0.0.0.0:7400   (votes, holds no data)
  tanistd --db app.db --archive s3://backups/app --restore-if-missing true
  tanistd --db tenants/ --listen tcp://0.0.0.0:7400         (a replica of a directory)
  tanistd --config /etc/tanist/app.toml

SIGTERM and SIGINT finish what has arrived and exit with 0. A primary may hand over first.

Exit codes: 0 stopped by a signal, or (--engine) no longer needed; 1 failed; 2 wrong usage or
settings; 3 refused for safety.)";

// Options that set the setting of the same name: --log-bytes-max sets log_bytes_max.
struct SettingOption {
    const char* setting;
    const char* help;
};
constexpr auto kSettingOptions = std::to_array<SettingOption>({
    {"log_level", "info, warning or error"},
    {"log_segment_bytes", "size of one file of the log"},
    {"log_bytes_max", "size at which the log drops old records"},
    {"wal_bytes_max", "the WAL is started anew beyond this (primary)"},
    {"engine_idle_exit", "an engine leaves after this time unused"},
    {"curve", "true: keys on ipc and loopback, too"},
    {"status_open", "whether anybody may ask for the status"},
    {"invite_expires", "how long a new replica's invitation is good"},
    {"http", "HOST:PORT: answer /metrics, /health, /primary, /replica, /status there"},
    {"encrypt_at_rest", "true: seal the log and a sync's pages on the disk"},
    {"encrypt_at_rest_key", "absolute path of their key's file"},
    {"on_promote", "run this when the node has become the primary"},
    {"on_demote", "run this when it has become a replica"},
    {"on_fence", "run this when it refuses writes from now on"},
    {"hook_timeout", "end a hook that runs longer"},
    {"archive", "keep the history here: DIR, or s3://BUCKET/PREFIX?endpoint=URL"},
    {"archive_every", "send a commit to the archive at most this late: 10s"},
    {"base_every", "copy the database to the archive at least this often: 1d"},
    {"keep", "how far back the archive can restore: 30d"},
    {"restore_if_missing", "true: restore a missing database first"},
    {"archive_command", "run this for each closed file of the log (%p, %e, %n)"},
    {"archive_timeout", "end one that runs longer, and try again"},
    {"verify_every", "compare the replicas with the primary: 24h, or off"},
    {"apply_delay", "apply each commit so much later (replica): 1h"},
    {"failover", "manual or automatic"},
    {"authority", "one more vote: s3://..., kubernetes://..., etcd://..., or off"},
    {"failover_profile", "default, lan or wan"},
    {"lease_mode", "full or writes_only"},
    {"on_app_exit", "keep or release"},
    {"max_lag_on_failover", "what an election may lose: \"1000 commits\""},
    {"priority", "of this node in elections, 0 to 1000"},
    {"nofailover", "true: this node is never elected"},
});

struct Arguments {
    std::string db;
    std::string config_path;
    ConfigFile config;
    std::vector<std::string> listen;
    std::vector<std::string> replicas;
    std::array<std::string, kSettingOptions.size()> settings;
    std::string restore_only;  // "any" or "path": see restore_missing()
    bool last_close = false;
    bool engine = false;
    bool detached = false;
    bool replace = false;
    bool witness = false;
};

int fail(const Error& error, int code) {
    std::fprintf(stderr, "tanistd: %s\n", printable(error.message).c_str());
    return code;
}
int fail(const Error& error) { return fail(error, exit_code_of(error)); }

void define_options(CLI::App& app, Arguments& arguments) {
    app.add_option("--db", arguments.db, "the database, or a directory of databases")
        ->type_name("PATH");
    app.add_option("--listen", arguments.listen, "serve here (repeatable)")->type_name("ENDPOINT");
    app.add_option("--replicas", arguments.replicas, "replicas of this primary")
        ->type_name("ENDPOINT")
        ->delimiter(',');
    app.add_option("--config", arguments.config_path, "take database and settings from here")
        ->type_name("FILE");
    app.add_flag("--replace", arguments.replace,
                 "overwrite the database of a path that is no node yet, to make a replica");
    app.add_flag("--witness", arguments.witness,
                 "a voter without data: PATH is never made, PATH-tanist/ is its directory");
    app.add_flag("--engine", arguments.engine,
                 "as the extension starts it: in the background, until nobody needs it");
    app.add_flag("--detached", arguments.detached, "the caller has put it in the background")
        ->group("");
    app.add_flag("--last-close", arguments.last_close, "for the extension")->group("");
    app.add_option("--restore-only", arguments.restore_only, "for the extension")->group("");
    for (size_t i = 0; i < kSettingOptions.size(); ++i) {
        app.add_option(option_name(kSettingOptions[i].setting), arguments.settings[i],
                       kSettingOptions[i].help)
            ->type_name("VALUE");
    }
    for (CLI::Option* option : app.get_options()) option->check(refuse_empty);
    app.set_version_flag("--version", std::string("tanistd ") + TANIST_VERSION);
    app.get_formatter()->column_width(32);  // the manual page needs two spaces after an option
    app.footer(kFooter);
}

Status apply_options(const Arguments& arguments, Settings& settings) {
    if (!arguments.listen.empty()) {
        TANIST_TRY(apply_setting(settings, "listen", plain_text(arguments.listen)));
    }
    if (!arguments.replicas.empty()) {
        TANIST_TRY(apply_setting(settings, "replicas", plain_text(arguments.replicas)));
    }
    for (size_t i = 0; i < kSettingOptions.size(); ++i) {
        if (arguments.settings[i].empty()) continue;
        TANIST_TRY(apply_setting(settings, kSettingOptions[i].setting, arguments.settings[i]));
        // On the command line, a relative path starts at the working directory.
        std::optional<Location>& archive = settings.archive.location;
        if (kSettingOptions[i].setting == "archive"sv && archive && archive->bucket.empty()) {
            archive->path = std::filesystem::absolute(archive->path);
        }
    }
    return ok_status();
}

Status check_authority(const FailoverSettings& failover) {
    if (failover.authority.empty() || failover.authority == "off") return ok_status();
    Result<AuthorityAddress> address = parse_authority_address(failover.authority);
    if (!address) return std::move(address).error().in("authority");
    if (failover.automatic) return ok_status();
    return invalid("an authority votes only with failover = \"automatic\"; set that, too");
}

Result<Settings> apply_given(Result<Settings> settings, Arguments& arguments) {
    if (!settings) return settings;
    TANIST_TRY(arguments.config.apply(arguments.db, *settings));
    TANIST_TRY(apply_environment(*settings));
    TANIST_TRY(apply_options(arguments, *settings));
    return settings;
}

// Precedence: the files beside the database < --config < environment < options. Only `archive =
// "off"` ends archiving; omitting the setting does not. The same holds for encryption.
Result<Settings> gather_settings(const Layout& layout, Role role, const Settings& given,
                                 Arguments& arguments) {
    if (given.archive.location) allow_environment_keys(given.archive.location_for(layout.db));
    if (const auto authority = parse_authority_address(given.failover.authority))
        allow_environment_keys(authority->bucket);
    if (arguments.engine) return apply_given(read_settings_with_rule(layout, role), arguments);
    Result<Settings> kept = apply_given(read_settings_with_archive_rule(layout, role), arguments);
    Result<Settings> own = apply_given(read_settings_of_service(layout, role), arguments);
    if (!own || !kept) return own ? kept : own;
    TANIST_TRY(take_archive_rule(layout, *kept, *own));
    return own;
}

// A full pipe would keep this thread from the signals that stop the daemon.
void say_ready(const std::string& sentence) {
    if (!has_room_for_line(fileno(stdout))) return;
    std::printf("tanistd: %s\n", sentence.c_str());
    std::fflush(stdout);
}

// An engine that the extension started continues at the new path, because its application may
// already have committed there. A service ends, because an operator chose its path.
[[noreturn]] void leave_moved_directory(const std::string& reason, const std::string& place,
                                        bool is_engine) {
    const std::string there = place.empty() ? "" : "; the database is now " + place;
    note(NoteLevel::error, "stopped", {{"reason", reason + there}});
    if (is_engine && !place.empty()) run_instead({"tanistd", "--engine", "--db", place});
    std::_Exit(is_engine ? kExitDone : kExitFailed);
}

// After a failed sync of the log, a new node continues from the state on the disk.
int run_until_stopped(std::unique_ptr<Node> node, NodeOptions options, int stop_fd) {
    options.replace = false;
    options.is_restart = true;
    options.check_start = ok_status;
    options.settings.listen = node->endpoints();  // with the ports chosen at the first bind
    options.settings.log_key = node->log_key();   // its file may be another one by now
    node->wait_finished(stop_fd);
    std::string reason;
    while (node->may_start_again() && node->finished(&reason) && !node->lost_its_directory()) {
        note(NoteLevel::error, "starts again from what is on the disk",
             {{"database", options.db_path}, {"reason", reason}});
        node.reset();
        auto next = start_when_disk_allows(linked_sqlite(), options, true, stop_fd);
        if (!next) return fail(next.error());
        if (*next == nullptr) return kExitDone;
        node = std::move(next).value();
        node->wait_finished(stop_fd);
    }
    const bool ended_itself = node->finished(&reason);
    if (node->lost_its_directory())
        leave_moved_directory(reason, node->new_place(), options.stands_in);
    const Result<MemberList> list = read_member_list(Layout(options.db_path));
    const bool far = are_members_far(list ? *list : MemberList{}, options.settings);
    if (!ended_itself) node->hand_over(far ? kHandOverPatienceIfFar : kHandOverPatience);
    node->stop(kDrainPatience);
    note(NoteLevel::info, "stopped", {{"reason", ended_itself ? reason : "asked by a signal"}});
    return ended_itself && !options.stands_in ? kExitFailed : kExitDone;
}

// Null: HTTP is not enabled.
Result<std::unique_ptr<HttpServer>> serve_http(const Layout& layout, const Settings& settings) {
    if (settings.http.empty()) return std::unique_ptr<HttpServer>();
    TANIST_TRY(check_http(settings));
    return HttpServer::start(settings.http, [layout](const std::optional<std::string>& name) {
        Json status = status_document(layout);
        if (name && layout.is_group())
            add_database(status, layout, *name, packed_bytes(linked_sqlite(), layout, *name));
        return json_line(status);
    });
}

// True if the holder of ship.lock makes another engine unnecessary. It is a working engine, or a
// daemon that became a replica or waits for its voters.
bool holder_suffices(const Layout& layout, const ControlBlock& control) {
    const auto role = static_cast<Role>(control.role.load(std::memory_order_acquire));
    return engine_sign(control) == EngineSign::at_work || role == Role::replica ||
           role == Role::witness || has_voters(layout);
}

// An application's engine would speak for the application's service.
void tell_systemd(const NodeOptions& options) {
    if (const Status told = options.stands_in ? ok_status() : notify_ready(); !told)
        note(NoteLevel::warning, "systemd is not told of the start",
             {{"reason", told.error().message}});
}

// Waits until ship.lock is free. False: no other engine is needed. A killed engine keeps the lock
// until the kernel has ended it. A draining engine keeps it for less than kTurnPatience. A process
// that keeps it longer is not about to end.
Result<bool> wait_for_turn(const Layout& layout, int stop_fd) {
    Control control = TANIST_TRY(Control::open(layout.control(), true, false));
    const Instant give_up = boot_now() + kTurnPatience;
    Nanos pause = 1ms;
    while (engine_lives(layout.ship_lock())) {
        if (holder_suffices(layout, *control)) return false;
        const bool dying = life_sign(control->engine_life.load()) == LifeSign::died;
        if (!dying && boot_now() >= give_up) return false;
        if (wait_readable(stop_fd, pause)) return false;
        pause = std::min(pause * 2, kTurnPollEvery);
    }
    Result<NodeFile> node = read_node_file(layout.node());
    return node.ok() && (node->role == Role::primary || node->role == Role::fenced);
}

// Several applications may start an engine at the same time. Null: it is not needed.
Result<std::unique_ptr<Node>> start_in_turn(const Layout& layout, const NodeOptions& options,
                                            int stop_fd) {
    std::string reason = "another one is at work, or none is needed any more";
    for (;;) {
        if (!TANIST_TRY(wait_for_turn(layout, stop_fd))) break;
        Result<std::unique_ptr<Node>> node = Node::start(linked_sqlite(), options);
        if (node || node.error().code != Errc::refused) return node;
        // Either another engine took the lock first, and may die before it works. Or the refusal
        // has another cause.
        if (engine_lives(layout.ship_lock())) continue;
        reason = node.error().message;
        break;
    }
    note(NoteLevel::info, "an engine that is not needed ends", {{"reason", reason}});
    return std::unique_ptr<Node>();
}

// An engine that the extension started drains when another process waits in line. Null: a stop
// signal came first.
Result<std::unique_ptr<Node>> start_service(const Layout& layout, const NodeOptions& options,
                                            int stop_fd) {
    const Instant give_up = boot_now() + kTurnPatience;
    Instant asked = boot_now();
    std::optional<File> place;
    Result<Control> control = Control::open(layout.control(), false, false);
    while (control && engine_lives(layout.ship_lock())) {
        if (!place) {
            auto taken = take_place_in_line(layout.ship_lock());
            if (taken && *taken) place = std::move(*taken);
        }
        const Instant now = boot_now();
        const auto state = static_cast<EngineState>((*control)->engine_state.load());
        if (state == EngineState::draining) asked = now;
        // systemd does not repeat a start that was refused, and a paused container may go on.
        const bool is_silent = (*control)->engine_beat_ns.load() < asked.ns;
        if (now - asked >= kMakesWayWithin && is_silent)
            return Error{
                Errc::busy,
                "the process that serves " + layout.named() +
                    " is paused or hangs; resume or stop it, and start this service again"};
        if (now - asked >= kMakesWayWithin || now >= give_up) break;
        if (wait_readable(stop_fd, kTurnPollEvery)) return std::unique_ptr<Node>();
    }
    // A full disk must not hold up the boot.
    return start_when_disk_allows(linked_sqlite(), options, false, stop_fd,
                                  [&] { tell_systemd(options); });
}

int serve_node(const Layout& layout, const Arguments& arguments, const Settings& settings,
               int stop_fd, std::optional<File> place) {
    NodeOptions options{.db_path = layout.db,
                        .given_path = arguments.config.given_root().empty()
                                          ? arguments.db
                                          : arguments.config.given_root(),
                        .settings = settings,
                        .patterns = arguments.config.patterns().value_or(Patterns()),
                        .replace = arguments.replace,
                        .config = arguments.config,
                        .stands_in = arguments.engine};
    const auto check = [&] {
        const Status whole = refuse_missed_settings(layout, settings);
        return whole ? check_http(settings) : whole;
    };
    if (!arguments.engine) options.check_start = check;
    Result<std::unique_ptr<Node>> node = arguments.engine ? start_in_turn(layout, options, stop_fd)
                                                          : start_service(layout, options, stop_fd);
    if (!node) return fail(node.error());
    if (*node == nullptr) return kExitDone;
    place.reset();
    Result<std::unique_ptr<HttpServer>> http = serve_http(layout, settings);
    if (!http && !arguments.engine) return fail(http.error());
    if (!http)
        note(NoteLevel::error, "replicates without HTTP", {{"reason", http.error().message}});
    const std::string endpoints = plain_text((*node)->endpoints());
    const Role serves = (*node)->role();
    if (serves == Role::replica || serves == Role::witness) {
        say_ready(std::string(to_string(serves)) + " " + layout.named() + " ready on " + endpoints);
        for (const std::string& address : (*node)->invitations()) {
            say_ready(
                "it waits to be added; run this on its primary, the secret is good once:\n"
                "  tanist members add '" +
                address + (serves == Role::witness ? "' --witness" : "'"));
        }
    } else {
        say_ready("engine of " + layout.named() + " ready, process " +
                  std::to_string(process_id()) + (endpoints.empty() ? "" : ", on " + endpoints));
    }
    if (http && *http) say_ready("HTTP on " + (*http)->address());
    tell_systemd(options);
    return run_until_stopped(std::move(node).value(), std::move(options), stop_fd);
}

// The role whose settings are accepted. A node of a cluster may change its role, so it may have the
// settings of both.
Role role_of_settings(const NodeFile& node) {
    if (node.role == Role::replica && !node.cluster.is_zero()) return Role::unknown;
    const bool holds_nothing_yet =
        node.role == Role::unknown || node.role == Role::replica || node.role == Role::witness;
    return holds_nothing_yet ? Role::replica : Role::primary;
}

// Refuses arguments that contradict the role before anything is written.
std::optional<Error> why_unfit(const Layout& layout, const NodeFile& node,
                               const Arguments& arguments, const Settings& settings) {
    const Role role = node.role;
    if (Status fits = check_commit_mode(layout, settings.commit); !fits) return fits.error();
    if (arguments.witness != (role == Role::witness) && role != Role::unknown) {
        return Error{Errc::refused,
                     layout.named() + " is " + (arguments.witness ? "no witness but a " : "a ") +
                         to_string(role) + (arguments.witness ? "" : "; serve it with --witness")};
    }
    if (role == Role::primary || role == Role::fenced) {
        if (arguments.replace) {
            return Error{Errc::refused, layout.db +
                                            " is the primary of its cluster and is never "
                                            "overwritten; to serve it, remove --replace"};
        }
        return std::nullopt;
    }
    if (arguments.engine) {
        return Error{Errc::refused, layout.db + (role == Role::replica
                                                     ? " is a replica; it is served with --listen"
                                                     : " is not set up for replication; run: "
                                                       "tanist init " +
                                                           layout.argument())};
    }
    const bool restores_primary = role == Role::unknown && settings.archive.restore_if_missing &&
                                  !arguments.witness && !arguments.replace;
    if (settings.listen.empty()) {
        if (restores_primary) return std::nullopt;
        return invalid(role == Role::replica
                           ? "where can its primary reach it? give --listen tcp://127.0.0.1:PORT"
                           : layout.db +
                                 " is neither primary nor replica yet: `tanist init` makes a "
                                 "primary of it, --listen ENDPOINT a replica");
    }
    if (!arguments.replicas.empty() && role_of_settings(node) == Role::replica) {
        return invalid("--replicas is for a primary, and " + layout.named() +
                       " is none; `tanist init` makes it one");
    }
    return std::nullopt;
}

Status check_new_node(const Layout& layout, const Arguments& arguments, const Settings& settings) {
    TANIST_TRY(check_authority(settings.failover));
    if (std::optional<Error> unfit = why_unfit(layout, {}, arguments, settings)) return *unfit;
    return check_http(settings);
}

// The extension reads the last line of the output.
int restore_for_extension(const Layout& layout, const Settings& settings, bool by_path) {
    set_note_level(NoteLevel::warning);
    const auto found =
        restore_missing(layout, settings, by_path ? RestoreFor::some_file : RestoreFor::primary);
    if (!found) return fail(found.error());
    say_ready(*found == Missing::of_another_path ? "other" : "done");
    return kExitDone;
}

// A path that ends in a slash is that of a group, whose directory a new replica creates.
Status enter_place(std::string& db) {
    const bool is_directory = db.size() > 1 && db.ends_with('/');
    if (is_directory) db.pop_back();
    TANIST_TRY(become_owner_of(db));
    if (is_directory) TANIST_TRY(make_directory(db));
    return refuse_part_of_group(Layout(db));
}

// Returns the exit code. The caller reports an error with exit_code_of().
Result<int> serve(Arguments& arguments) {
    if (!arguments.config_path.empty()) {
        Settings ignored;
        const Result<ConfigFile> config = ConfigFile::read(arguments.config_path);
        const Status named = config ? config->apply(arguments.db, ignored) : config.error();
        if (!named) return fail(named.error(), kExitUsage);
        arguments.config = *config;
    }
    if (arguments.db.empty())
        return fail({Errc::invalid, "which database? give --db PATH (see --help)"}, kExitUsage);
    TANIST_TRY(check_boot_id());
    TANIST_TRY(enter_place(arguments.db));
    const Layout layout(arguments.db);
    Result<Settings> settings = apply_given(default_settings(layout.db), arguments);
    const auto check = [&] { return check_new_node(layout, arguments, *settings); };
    NodeFile node = settings ? TANIST_TRY(find_served_node(layout, *settings, check)) : NodeFile{};
    if (settings) settings = gather_settings(layout, role_of_settings(node), *settings, arguments);
    if (!settings) {
        const bool unsafe = settings.error().code == Errc::refused;
        return fail(settings.error(), unsafe ? kExitRefused : kExitUsage);
    }
    if (const Status good = check_authority(settings->failover); !good)
        return fail(good.error(), kExitUsage);
    set_note_level(settings->log_level);
    if (arguments.last_close) {
        Status closed = finish_last_close(linked_sqlite(), layout, *settings);
        if (closed) return kExitDone;
        return std::move(closed).error().in(
            "the WAL stays; start tanistd before you copy or restore the file");
    }
    if (!arguments.restore_only.empty())
        return restore_for_extension(layout, *settings, arguments.restore_only == "path");
    if (std::optional<Error> unfit = why_unfit(layout, node, arguments, *settings))
        return fail(*unfit, unfit->code == Errc::refused ? kExitRefused : kExitUsage);
    if (node.role == Role::unknown) TANIST_TRY(check_http(*settings));
    if (!arguments.engine)
        node = TANIST_TRY(
            prepare_service(layout, node, *settings,
                            {arguments.witness, arguments.replace, arguments.config.patterns()}));
    TANIST_TRY(leave_image_layer(layout, node.role, [](auto& group) { return list_files(group); }));
    std::optional<File> place;
    if (arguments.engine) {
        // Take the place before this process ends or detaches, so that the process that started it
        // can see it.
        place = TANIST_TRY(take_place_in_line(layout.ship_lock()));
        if (!place) return kExitDone;
        if (arguments.detached) {
            TANIST_TRY(leave_caller(layout.engine_log(), place->fd()));
        } else if (!TANIST_TRY(detach(layout.engine_log(), place->fd()))) {
            return kExitDone;
        }
        if (has_system_call_filter())
            note(NoteLevel::info,
                 "if no line follows, the application's SystemCallFilter has killed this engine; "
                 "allow @resources");
        // In a container the engine never exits when idle: process 1 may not reap it.
        if (in_container()) settings->engine_idle_exit = kForEver;
    }
    const int stop_fd = TANIST_TRY(open_stop_signals());
    return serve_node(layout, arguments, *settings, stop_fd, std::move(place));
}

}  // namespace
}  // namespace tanist

int main(int argc, char** argv) {
    tanist::end_on_signals();  // until open_stop_signals()
    tanist::prepare_process();
    tanist::Arguments arguments;
    CLI::App app(
        "Tanist daemon: keeps a live replica of an SQLite database, or ships a primary's "
        "commits to its replicas.",
        "tanistd");
    tanist::define_options(app, arguments);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return app.exit(error) == 0 ? tanist::kExitDone : tanist::kExitUsage;
    }
    const tanist::Result<int> code = tanist::serve(arguments);
    return code ? *code : tanist::fail(code.error());
}

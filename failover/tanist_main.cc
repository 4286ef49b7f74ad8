// The command line: the options of every command, and nothing else. Only this file includes CLI11.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstring>
#include <functional>
#include <string_view>

#include "failover/cli/commands.h"
#include "failover/cli/groups.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"

namespace tanist {
namespace {

constexpr const char* kExitCodes =
    "\nExit codes: 0 done, 1 failed, 2 wrong usage, 3 refused for safety, 4 unreachable, 5 data "
    "differs.";

// Runs the chosen command, once the whole line is parsed.
using Chosen = std::function<int()>;

struct Options {
    InitOptions init;
    MembersOptions members;
    KeysOptions keys;
    StatusOptions status;
    DoctorOptions doctor;
    BackupOptions backup;
    RestoreOptions restore;
    VerifyOptions verify;
    MoveOptions move;
    HoldOptions hold;
    LogCommandOptions log;
    TargetOptions fence;
    PromoteOptions promote;
    TargetOptions pause;
    DivergedOptions diverged;
    RecoverOptions recover;
    SwitchoverOptions switchover;
    TokenOptions token;
};

void finish_command(CLI::App& command, const char* examples, bool& json) {
    command.add_flag("--json", json, "print one JSON value instead of text");
    command.footer(std::string("\nExamples:\n") + examples + kExitCodes);
}

void finish_group(CLI::App& group, const char* examples) {
    group.footer(std::string("\nExamples:\n") + examples + kExitCodes);
}

bool wants_json(int argc, char** argv) {
    return std::find(argv, argv + argc, std::string_view("--json")) != argv + argc;
}

// If --json is on the line, the error is JSON even if the line cannot be parsed.
int wrong_usage(const CLI::App& app, const CLI::ParseError& error, int argc, char** argv) {
    const bool asked = error.get_exit_code() == 0;  // --help, --version
    if (!asked && wants_json(argc, argv))
        return print_error({Errc::invalid, error.what()}, true, kExitUsage);
    return app.exit(error) == 0 ? kExitDone : kExitUsage;
}

void define_init(CLI::App& app, InitOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "init", "Make a database the primary of a new cluster (in WAL mode, if it is not yet)");
    command->add_option("database", options.db, "the database, or a directory of databases")
        ->required();
    command
        ->add_option("--pattern", options.patterns,
                     "which files of the directory (repeatable; *.db, *.sqlite, *.sqlite3)")
        ->allow_extra_args(false);
    command->add_flag("--drop", options.drop, "replicas delete what the new patterns leave out");
    command->add_flag("--create", options.create, "make the database when it does not exist");
    command->add_flag("--keep", options.keep,
                      "keep the directory beside it, which was moved here or written by you");
    finish_command(*command, "  tanist init app.db\n  tanist init /srv/tenants\n", options.json);
    command->callback([&] { chosen = [&] { return run_init(options); }; });
}

// The target of a command: a database on this machine, or the address of a node elsewhere.
void add_target(CLI::App& command, const char* help, std::string& target, std::string& as) {
    command.add_option("database", target, std::string(help) + ", or a node's tanist:// address")
        ->required();
    command.add_option("--as", as, "with an address: the directory of an operator's key")
        ->type_name("DIR");
}

void define_members(CLI::App& app, MembersOptions& options, Chosen& chosen) {
    CLI::App* group = app.add_subcommand("members", "List and change the members of a cluster");
    group->require_subcommand(1);
    finish_group(*group, "  tanist members add app.db tcp://127.0.0.1:7401\n");
    CLI::App* list = group->add_subcommand("list", "Show the members");
    add_target(*list, "the primary's database", options.target, options.as);
    finish_command(*list, "  tanist members list app.db\n", options.json);
    list->callback([&] { chosen = [&] { return run_members_list(options); }; });

    CLI::App* add = group->add_subcommand("add", "Let the primary replicate to a daemon");
    add_target(*add, "the primary's database (left out: the only one here)", options.target,
               options.as);
    add->add_option("endpoint", options.node,
                    "where its tanistd listens, or the tanist:// address that it printed; with "
                    "--operator, a key; - reads it from stdin");
    add->add_option("--name", options.name, "its name (default: its host name, or HOST:PORT)");
    add->add_flag(
        "--may-lead,!--no-lead", options.may_lead,
        "with a tanist:// address: whether its key may lead the cluster, so that it can be "
        "promoted; it may unless you say --no-lead");
    add->add_flag("--witness", options.witness, "it votes and holds no data (tanistd --witness)");
    add->add_flag("--operator", options.is_operator,
                  "the key of a person, who may command the nodes of the cluster");
    finish_command(*add,
                   "  tanist members add app.db tcp://127.0.0.1:7401\n"
                   "  tanist members add app.db ipc:///run/tanist/b.sock --name b\n"
                   "  tanist members add app.db 'tanist://KEY@HOST:7400?invite=SECRET'\n"
                   "  tanist members add app.db KEY --operator --name anna\n",
                   options.json);
    add->callback([&] { chosen = [&] { return run_members_add(options); }; });

    CLI::App* allow = group->add_subcommand(
        "allow-lead", "Give a member's key the rights of a primary, so that it can be promoted");
    add_target(*allow, "the primary's database", options.target, options.as);
    allow->add_option("node", options.node, "its name or endpoint")->required();
    finish_command(*allow, "  tanist members allow-lead app.db b\n", options.json);
    allow->callback([&] { chosen = [&] { return run_members_allow_lead(options); }; });

    CLI::App* move = group->add_subcommand("move", "Tell a node that a member has a new address");
    add_target(*move, "the database of a running tanistd", options.target, options.as);
    move->add_option("name", options.name, "the member")->required();
    move->add_option("endpoint", options.node, "where it listens now")->required();
    finish_command(*move, "  tanist members move app.db b tcp://10.0.0.7:7400\n", options.json);
    move->callback([&] { chosen = [&] { return run_members_move(options); }; });

    CLI::App* forget = group->add_subcommand(
        "forget-voters", "End automatic failover on a node, while all daemons are stopped");
    add_target(*forget, "the node's database", options.target, options.as);
    finish_command(*forget, "  tanist members forget-voters app.db\n", options.json);
    forget->callback([&] { chosen = [&] { return run_members_forget_voters(options); }; });

    CLI::App* remove = group->add_subcommand("remove", "Stop replicating to a daemon");
    add_target(*remove, "the primary's database", options.target, options.as);
    remove->add_option("node", options.node, "its name or endpoint")->required();
    finish_command(*remove, "  tanist members remove app.db 127.0.0.1:7401\n", options.json);
    remove->callback([&] { chosen = [&] { return run_members_remove(options); }; });
}

void define_keys(CLI::App& app, KeysOptions& options, Chosen& chosen) {
    CLI::App* group = app.add_subcommand("keys", "Show, create and rotate keys");
    group->require_subcommand(1);
    finish_group(*group, "  tanist keys show app.db\n");
    CLI::App* show = group->add_subcommand("show", "Public keys and rights; never a secret");
    show->add_option("database", options.db, "the node's database (default: the only one here)");
    show->add_flag("--clear-alarm", options.clear_alarm, "clear the security alarm");
    finish_command(*show, "  tanist keys show app.db\n  tanist keys show replica.db --json\n",
                   options.json);
    show->callback([&] { chosen = [&] { return run_keys_show(options); }; });

    CLI::App* make = group->add_subcommand("make", "Create an operator's key");
    make->add_option("directory", options.directory, "a private directory for the key")->required();
    finish_command(*make, "  tanist keys make ~/.tanist\n", options.json);
    make->callback([&] { chosen = [&] { return run_keys_make(options); }; });

    CLI::App* rotate = group->add_subcommand(
        "rotate", "Replace this node's key, and announce the new key to its cluster");
    rotate->add_option("database", options.db, "the node's database (default: the only one here)");
    finish_command(*rotate, "  tanist keys rotate app.db\n", options.json);
    rotate->callback([&] { chosen = [&] { return run_keys_rotate(options); }; });
}

void define_status(CLI::App& app, StatusOptions& options, Chosen& chosen) {
    CLI::App* command =
        app.add_subcommand("status", "Role, position, replicas, lag, and what would be lost now");
    command
        ->add_option("target", options.target,
                     "a database, or the endpoint or tanist:// address of a tanistd")
        ->required();
    command->add_option(
        "--as", options.as,
        "with an address: the directory of an operator's key, or a member's database");
    command->add_flag("--watch", options.watch, "refresh each second, until interrupted");
    finish_command(*command,
                   "  tanist status app.db\n"
                   "  tanist status tcp://127.0.0.1:7401 --json\n"
                   "  tanist status tanist://KEY@HOST:7400 --as app.db\n"
                   "  tanist status app.db --watch\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_status(options); }; });
}

void define_doctor(CLI::App& app, DoctorOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "doctor", "Look for everything that could make replication of a database unsafe");
    command->add_option("database", options.db, "the database")->required();
    finish_command(*command, "  tanist doctor app.db\n  tanist doctor app.db --json\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_doctor(options); }; });
}

void define_backup(CLI::App& app, BackupOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "backup", "Write a plain, writable copy of a database now, while everything runs");
    command->add_option("database", options.db, "the database, of a primary or a replica")
        ->required();
    command->add_option("out", options.out, "the file to write; must not exist")->required();
    command->add_flag("--no-check", options.no_check, "do not run integrity_check on the copy");
    finish_command(*command, "  tanist backup app.db /backup/app-monday.db\n", options.json);
    command->callback([&] { chosen = [&] { return run_backup(options); }; });
}

void define_restore(CLI::App& app, RestoreOptions& options, Chosen& chosen) {
    CLI::App* command =
        app.add_subcommand("restore", "Make a database from an archive, as it was at any moment");
    command->add_option("source", options.source, "the archive: DIR, or s3://BUCKET/PREFIX")
        ->required();
    CLI::Option* out = command->add_option("out", options.out, "the file to write; must not exist");
    const auto add_goal = [&](const char* name, std::optional<std::string>& goal,
                              const char* help) {
        return command->add_option_function<std::string>(
            name, [&goal](const std::string& text) { goal = text; }, help);
    };
    add_goal("--to-time", options.to_time, "the last commit up to this time; include the time zone")
        ->excludes(add_goal("--to-position", options.to_position, "this commit: EPOCH:LSN"));
    command->add_option("--key-file", options.key_files, "key of an encrypted archive (repeatable)")
        ->allow_extra_args(false);
    command->add_option("--database", options.only, "restore only this database of a group");
    command->add_flag("--list", options.list, "show what can be restored")->excludes(out);
    command->add_flag("--check", options.check, "run integrity_check on the result")
        ->excludes(command->add_flag("--dry-run", options.dry_run, "show the plan and do nothing"));
    finish_command(*command,
                   "  tanist restore /backup/app app.db\n"
                   "  tanist restore --list s3://backups/app\n"
                   "  tanist restore s3://backups/app before.db --to-time '10min ago'\n"
                   "  tanist restore s3://backups/app before.db --to-time 2031-05-04T17:30:00Z\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_restore(options); }; });
}

void define_verify(CLI::App& app, VerifyOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "verify", "Compare the replicas' databases with the primary's, while everything runs");
    add_target(*command, "the primary's database", options.target, options.as);
    command->add_flag("--deep", options.deep,
                      "run integrity_check on the primary's database as well");
    finish_command(*command, "  tanist verify app.db\n  tanist verify app.db --deep --json\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_verify(options); }; });
    CLI::App* resync = app.add_subcommand(
        "resync", "Repair a replica's database by a delta sync, then compare all of them");
    add_target(*resync, "the primary's database", options.target, options.as);
    resync->add_option("node", options.node, "a member: its name or endpoint")->required();
    finish_command(*resync, "  tanist resync app.db b\n", options.json);
    resync->callback([&] { chosen = [&] { return run_resync(options); }; });
}

void define_move(CLI::App& app, MoveOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "move", "Move a database to another group whose primary is on this machine");
    command->add_option("database", options.db, "a database of a group")->required();
    command->add_option("--to", options.to, "the other group's directory")->required();
    finish_command(*command, "  tanist move /srv/small/acme.db --to /srv/large\n", options.json);
    command->callback([&] { chosen = [&] { return run_move(options); }; });
}

void define_hold(CLI::App& app, HoldOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "hold", "Stop applying on a replica, so that a mistake does not reach its readers");
    add_target(*command, "the replica's database", options.target, options.as);
    command->add_flag("--release", options.release, "apply again");
    finish_command(*command, "  tanist hold replica.db\n  tanist hold replica.db --release\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_hold(options); }; });
}

void define_fence(CLI::App& app, TargetOptions& options, Chosen& chosen) {
    CLI::App* fence =
        app.add_subcommand("fence", "Refuse writes to a primary's database here, from now on");
    add_target(*fence, "the database", options.target, options.as);
    finish_command(*fence,
                   "  tanist fence app.db\n"
                   "  tanist fence tanist://KEY@HOST:7400 --as ~/.tanist\n",
                   options.json);
    fence->callback([&] { chosen = [&] { return run_fence(options); }; });
    CLI::App* unfence = app.add_subcommand("unfence", "Let a fenced primary take writes again");
    add_target(*unfence, "the database", options.target, options.as);
    finish_command(*unfence, "  tanist unfence app.db\n", options.json);
    unfence->callback([&] { chosen = [&] { return run_unfence(options); }; });
}

void define_promote(CLI::App& app, PromoteOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "promote", "Make a replica the primary, when the old one is gone; shows the plan first");
    add_target(*command, "the replica's database, on its machine", options.target, options.as);
    command->add_flag("--dry-run", options.dry_run, "show the plan and do nothing");
    command->add_flag("--force", options.force, "promote although the plan is not safe");
    command->add_flag("--accept-loss", options.accept_loss, "commits may be lost (with --force)");
    command
        ->add_option("--assert-fenced", options.assert_fenced,
                     "assert that this old primary is down and stays down")
        ->type_name("NODE");
    command->add_flag("--yes", options.yes, "do not ask");
    finish_command(*command,
                   "  tanist promote replica.db --dry-run\n"
                   "  tanist promote replica.db --yes\n"
                   "  tanist promote replica.db --force --accept-loss --assert-fenced old-host\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_promote(options); }; });
}

void define_recover(CLI::App& app, RecoverOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "recover",
        "Let a voter vote again after it lost log records or its ballot; shows the plan first");
    add_target(*command, "that node's database, on its machine", options.target, options.as);
    command->add_flag("--accept-suspect", options.accept_suspect,
                      "accept that commits missing on this node are lost");
    command->add_flag("--dry-run", options.dry_run, "show the plan and do nothing");
    command->add_flag("--yes", options.yes, "do not ask");
    finish_command(*command,
                   "  tanist recover replica.db --dry-run\n"
                   "  tanist recover replica.db --accept-suspect\n",
                   options.json);
    command->callback([&] { chosen = [&] { return run_recover(options); }; });
}

void define_switchover(CLI::App& app, SwitchoverOptions& options, Chosen& chosen) {
    CLI::App* command = app.add_subcommand(
        "switchover",
        "Make a member the primary, planned and without loss; writers wait meanwhile");
    add_target(*command, "the primary's database, on its machine", options.target, options.as);
    command
        ->add_option("--to", options.to,
                     "a member: its name or endpoint; without it, the replica that can do it best")
        ->type_name("NODE");
    command->add_flag("--dry-run", options.dry_run, "say whether it could begin, and do nothing");
    finish_command(*command, "  tanist switchover app.db --to b\n", options.json);
    command->callback([&] { chosen = [&] { return run_switchover(options); }; });
}

void define_pause(CLI::App& app, TargetOptions& options, Chosen& chosen) {
    CLI::App* pause = app.add_subcommand("pause", "Pause automatic failover until `tanist resume`");
    add_target(*pause, "the primary's database", options.target, options.as);
    finish_command(*pause, "  tanist pause app.db\n", options.json);
    pause->callback([&] { chosen = [&] { return run_pause(options); }; });
    CLI::App* resume = app.add_subcommand("resume", "Resume automatic failover");
    add_target(*resume, "the primary's database", options.target, options.as);
    finish_command(*resume, "  tanist resume app.db\n", options.json);
    resume->callback([&] { chosen = [&] { return run_resume(options); }; });
}

void define_diverged(CLI::App& app, DivergedOptions& options, Chosen& chosen) {
    CLI::App* group = app.add_subcommand(
        "diverged", "Commits that a failover discarded, as this node saved them");
    group->require_subcommand(1);
    group->footer(kExitCodes);
    CLI::App* list = group->add_subcommand("list", "Show what is saved");
    list->add_option("database", options.db, "the node's database")->required();
    finish_command(*list, "  tanist diverged list app.db\n", options.json);
    list->callback([&] { chosen = [&] { return run_diverged_list(options); }; });

    CLI::App* show = group->add_subcommand("show", "List the commits of one saved set");
    show->add_option("database", options.db, "the node's database")->required();
    show->add_option("name", options.name, "as list shows it")->required();
    finish_command(*show, "  tanist diverged show app.db 1-104512\n", options.json);
    show->callback([&] { chosen = [&] { return run_diverged_show(options); }; });

    CLI::App* write = group->add_subcommand("export", "Export one saved set as a SQLite database");
    write->add_option("database", options.db, "the node's database")->required();
    write->add_option("name", options.name, "as list shows it")->required();
    write->add_option("out", options.out, "the database to write; must not exist")->required();
    finish_command(*write, "  tanist diverged export app.db 1-104512 lost.db\n", options.json);
    write->callback([&] { chosen = [&] { return run_diverged_export(options); }; });
}

void define_token(CLI::App& app, TokenOptions& options, Chosen& chosen) {
    CLI::App* group = app.add_subcommand(
        "token", "The certificate by which a node is the primary of its epoch; works offline");
    group->require_subcommand(1);
    finish_group(*group, "  tanist token show app.db\n");
    CLI::App* show = group->add_subcommand("show", "Show the token's epoch, holder and voters");
    show->add_option("token", options.token, "a token file, or a database")->required();
    finish_command(*show, "  tanist token show app.db\n  tanist token show /tmp/token --json\n",
                   options.json);
    show->callback([&] { chosen = [&] { return run_token_show(options); }; });

    CLI::App* verify = group->add_subcommand(
        "verify", "Check every signature and the quorum; exit code 3 if the token is invalid");
    verify->add_option("token", options.token, "a token file, or a database")->required();
    verify
        ->add_option("--members", options.members,
                     "take the voters from this ballot file or database")
        ->type_name("PATH");
    finish_command(*verify,
                   "  tanist token verify app.db\n"
                   "  tanist token verify /tmp/token --members app.db\n",
                   options.json);
    verify->callback([&] { chosen = [&] { return run_token_verify(options); }; });
}

void define_log(CLI::App& app, LogCommandOptions& options, Chosen& chosen) {
    CLI::App* group = app.add_subcommand("log", "Look into a replication log");
    group->require_subcommand(1);
    finish_group(*group, "  tanist log verify app.db\n");
    struct Verb {
        const char* name;
        const char* help;
        const char* example;
        int (*run)(const LogCommandOptions&);
    };
    static constexpr Verb kVerbs[] = {
        {"dump", "One line for each record", "  tanist log dump app.db-tanist/log\n", run_log_dump},
        {"verify", "Check every byte of every record",
         "  tanist log verify app.db-tanist/log\n  tanist log verify app.db\n", run_log_verify},
        {"stat", "Size and positions", "  tanist log stat app.db --json\n", run_log_stat},
    };
    for (const Verb& verb : kVerbs) {
        CLI::App* command = group->add_subcommand(verb.name, verb.help);
        command->add_option("directory", options.directory, "a log directory, or its database")
            ->required();
        command->add_option(
            "--key-file", options.key_file,
            "key of a log that is encrypted at rest (default: as its settings say)");
        finish_command(*command, verb.example, options.json);
        command->callback([&, work = verb.run] { chosen = [&, work] { return work(options); }; });
    }
}

// The database or directory on this machine that the command is about; "" if there is none. Only
// the options of one command are filled. `doctor` is left out, because it looks at all processes
// first, and `backup`, because its user depends on where the copy goes.
std::string place_of(const Options& options) {
    for (const std::string* named :
         {&options.init.db, &options.members.target, &options.keys.db, &options.keys.directory,
          &options.status.target, &options.verify.target, &options.hold.target,
          &options.log.directory, &options.fence.target, &options.promote.target,
          &options.pause.target, &options.diverged.db, &options.recover.target,
          &options.switchover.target, &options.token.token, &options.move.db}) {
        if (!named->empty()) return named->find("://") == std::string::npos ? *named : "";
    }
    return "";
}

// Overwrites the secret of an invitation: every user can read the arguments of a process while it
// runs.
void hide_secrets(int argc, char** argv) {
    for (int i = 1; i < argc; ++i) {
        char* secret = std::strstr(argv[i], "invite=");
        if (secret == nullptr) continue;
        secret += std::strlen("invite=");
        std::memset(secret, 'x', std::strlen(secret));
    }
}

int run(int argc, char** argv) {
    CLI::App app("Tanist: live replicas of unmodified SQLite applications.", "tanist");
    Options options;
    Chosen chosen;
    app.require_subcommand(1);
    app.set_version_flag("--version", std::string("tanist ") + TANIST_VERSION);
    define_init(app, options.init, chosen);
    define_members(app, options.members, chosen);
    define_keys(app, options.keys, chosen);
    define_status(app, options.status, chosen);
    define_doctor(app, options.doctor, chosen);
    define_backup(app, options.backup, chosen);
    define_restore(app, options.restore, chosen);
    define_verify(app, options.verify, chosen);
    define_move(app, options.move, chosen);
    define_hold(app, options.hold, chosen);
    define_log(app, options.log, chosen);
    define_fence(app, options.fence, chosen);
    define_promote(app, options.promote, chosen);
    define_recover(app, options.recover, chosen);
    define_switchover(app, options.switchover, chosen);
    define_pause(app, options.pause, chosen);
    define_diverged(app, options.diverged, chosen);
    define_token(app, options.token, chosen);
    app.footer(std::string("\nExamples:\n"
                           "  tanistd --db replica.db --listen tcp://127.0.0.1:7401\n"
                           "  tanist init app.db\n"
                           "  tanist members add app.db tcp://127.0.0.1:7401\n"
                           "  tanist status app.db\n") +
               kExitCodes);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return wrong_usage(app, error, argc, argv);
    }
    hide_secrets(argc, argv);
    options.status.only = name_its_group(options.status.target);
    options.verify.only = name_its_group(options.verify.target);
    options.diverged.only = name_its_group(options.diverged.db);
    for (std::string* target :
         {&options.doctor.db, &options.promote.target, &options.switchover.target}) {
        if (!name_its_group(*target).empty()) print_whole_group(*target);
    }
    if (const std::string place = place_of(options); !place.empty()) {
        const bool takes_copy = place == options.init.db || place == options.status.target;
        Status entered = takes_copy ? enter_place(place) : enter_node(place);
        if (entered && options.move.db.empty()) entered = refuse_other_than_group(place);
        if (!entered) return print_error(entered.error(), wants_json(argc, argv));
    }
    try {
        return chosen();
    } catch (const std::exception& unexpected) {
        // A node of another version may answer with values of unexpected types.
        return print_error(
            {Errc::corrupt, std::string("an answer was not understood: ") + unexpected.what()},
            wants_json(argc, argv));
    }
}

}  // namespace
}  // namespace tanist

int main(int argc, char** argv) { return tanist::run(argc, argv); }

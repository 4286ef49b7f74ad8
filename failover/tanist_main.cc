// The command line: the options of every command, and nothing else. Only this file includes CLI11.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstring>
#include <string_view>

#include "failover/cli/commands.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/os/this_process/program.h"

namespace tanist {
namespace {

constexpr const char* kExitCodes =
    "\nExit codes: 0 done, 1 failed, 2 wrong usage, 3 refused for safety, 4 unreachable, 5 data "
    "differs.";

// The parsed line.
struct Chosen {
    Options options;
    Exit (*run)(const Options&) = nullptr;
    TargetRules rules;
};

// Defines a command, or a group of commands.
struct Definition {
    CLI::App* app;
    Chosen& chosen;

    Definition command(const char* name, const char* help) {
        return {app->add_subcommand(name, help), chosen};
    }
    Definition group(const char* name, const char* help, const char* examples) {
        Definition made = command(name, help);
        made.app->require_subcommand(1);
        made.show(examples);
        return made;
    }
    void show(const std::string& examples) {
        app->footer((examples.empty() ? "" : "\nExamples:\n" + examples) + kExitCodes);
    }
    // Requires a value.
    Definition& argument(const char* name, std::string& into, const std::string& help) {
        app->add_option(name, into, help)->required();
        return *this;
    }
    template <class T>
    Definition& option(const char* name, T& into, const char* help, const char* type = "TEXT") {
        CLI::Option* added = app->add_option(name, into, help);
        added->allow_extra_args(false)->type_name(type)->check(refuse_empty);
        return *this;
    }
    Definition& flag(const char* name, bool& into, const char* help) {
        app->add_flag(name, into, help);
        return *this;
    }
    Definition& not_both(const char* one, const char* other) {
        app->get_option(one)->excludes(app->get_option(other));
        return *this;
    }
    // A database on this machine, or the address of a node elsewhere.
    Definition& node(const std::string& help) {
        argument("database", chosen.options.target, help + ", or a node's tanist:// address");
        return option("--as", chosen.options.as,
                      "with an address: the directory of an operator's key", "DIR");
    }
    void runs(Exit (*run)(const Options&), const char* examples, TargetRules rules = {}) {
        flag("--json", chosen.options.json, "print one JSON value instead of text").show(examples);
        app->callback([&line = chosen, run, rules] {
            line.run = run;
            line.rules = rules;
        });
    }
};

void define_init(Definition& app, Options& o) {
    app.command("init",
                "Make a database the primary of a new cluster (in WAL mode, if it is not yet)")
        .argument("database", o.target, "the database, or a directory of databases")
        .option("--pattern", o.patterns,
                "which files of the directory (repeatable; *.db, *.sqlite, *.sqlite3)")
        .flag("--drop", o.drop, "replicas delete what the new patterns leave out")
        .flag("--create", o.create, "make the database when it does not exist")
        .flag("--keep", o.keep,
              "keep the directory beside it, which was moved here or written by you")
        .runs(run_init, "  tanist init app.db\n  tanist init /srv/tenants\n", {Enter::place});
}

void define_members(Definition& app, Options& o) {
    Definition members = app.group("members", "List and change the members of a cluster",
                                   "  tanist members add app.db tcp://127.0.0.1:7401\n");
    members.command("list", "Show the members")
        .node("the primary's database")
        .runs(run_members_list, "  tanist members list app.db\n");
    members.command("add", "Let the primary replicate to a daemon")
        .node("the primary's database (left out: the only one here)")
        .option("endpoint", o.node,
                "where its tanistd listens, or the tanist:// address that it printed; with "
                "--operator, a key; - reads it from stdin")
        .option("--name", o.name, "its name (default: its host name, or HOST:PORT)")
        .flag("--may-lead,!--no-lead", o.may_lead,
              "with a tanist:// address: whether its key may lead the cluster, so that it can be "
              "promoted; it may unless you say --no-lead")
        .flag("--witness", o.witness, "it votes and holds no data (tanistd --witness)")
        .flag("--operator", o.is_operator,
              "the key of a person, who may command the nodes of the cluster")
        .runs(run_members_add,
              "  tanist members add app.db tcp://127.0.0.1:7401\n"
              "  tanist members add app.db ipc:///run/tanist/b.sock --name b\n"
              "  tanist members add app.db 'tanist://KEY@HOST:7400?invite=SECRET'\n"
              "  tanist members add app.db KEY --operator --name anna\n");
    members
        .command("allow-lead",
                 "Give a member's key the rights of a primary, so that it can be promoted")
        .node("the primary's database")
        .argument("node", o.node, "its name or endpoint")
        .runs(run_members_allow_lead, "  tanist members allow-lead app.db b\n");
    members.command("move", "Tell a node that a member has a new address")
        .node("the database of a running tanistd")
        .argument("name", o.name, "the member")
        .argument("endpoint", o.node, "where it listens now")
        .runs(run_members_move, "  tanist members move app.db b tcp://10.0.0.7:7400\n");
    members
        .command("forget-voters", "End automatic failover on a node, while all daemons are stopped")
        .argument("database", o.target, "the node's database")
        .runs(run_members_forget_voters, "  tanist members forget-voters app.db\n");
    members.command("remove", "Stop replicating to a daemon")
        .node("the primary's database")
        .argument("node", o.node, "its name or endpoint")
        .flag("--force", o.force, "cut it off now, even if the voters then cannot elect")
        .runs(run_members_remove, "  tanist members remove app.db 127.0.0.1:7401\n");
}

void define_keys(Definition& app, Options& o) {
    Definition keys =
        app.group("keys", "Show, create and rotate keys", "  tanist keys show app.db\n");
    keys.command("show", "Public keys and rights; never a secret")
        .option("database", o.target, "the node's database (default: the only one here)")
        .flag("--clear-alarm", o.clear_alarm, "clear the security alarm")
        .runs(run_keys_show, "  tanist keys show app.db\n  tanist keys show replica.db --json\n");
    keys.command("make", "Create an operator's key")
        .argument("directory", o.target, "a private directory for the key")
        .runs(run_keys_make, "  tanist keys make ~/.tanist\n");
    keys.command("rotate", "Replace this node's key, and announce the new key to its cluster")
        .option("database", o.target, "the node's database (default: the only one here)")
        .runs(run_keys_rotate, "  tanist keys rotate app.db\n");
}

void define_status(Definition& app, Options& o) {
    app.command("status", "Role, position, replicas, lag, and what would be lost now")
        .argument("target", o.target,
                  "a database, or the endpoint or tanist:// address of a tanistd")
        .option("--as", o.as,
                "with an address: the directory of an operator's key, or a member's database")
        .flag("--watch", o.watch, "refresh each second, until interrupted")
        .runs(run_status,
              "  tanist status app.db\n"
              "  tanist status tcp://127.0.0.1:7401 --json\n"
              "  tanist status tanist://KEY@HOST:7400 --as app.db\n"
              "  tanist status app.db --watch\n",
              {Enter::place, FileOfGroup::selected});
    // It looks at all processes before it enters the place.
    app.command("doctor", "Look for everything that could make replication of a database unsafe")
        .argument("database", o.target, "the database")
        .runs(run_doctor, "  tanist doctor app.db\n  tanist doctor app.db --json\n",
              {Enter::nothing, FileOfGroup::selected});
}

// The user of a backup or a restore depends on where the copy goes.
void define_copies(Definition& app, Options& o) {
    app.command("backup", "Write a plain, writable copy of a database now, while everything runs")
        .argument("database", o.target, "the database, of a primary or a replica")
        .argument("out", o.out, "the file to write; must not exist")
        .flag("--no-check", o.no_check, "do not run integrity_check on the copy")
        .runs(run_backup, "  tanist backup app.db /backup/app-monday.db\n", {Enter::nothing});
    app.command("restore", "Make a database from an archive, as it was at any moment")
        .argument("source", o.target, "the archive: DIR, or s3://BUCKET/PREFIX")
        .option("out", o.out, "the file to write; must not exist")
        .option("--to-time", o.to_time, "the last commit up to this time; include the time zone")
        .option("--to-position", o.to_position, "this commit: EPOCH:LSN")
        .not_both("--to-time", "--to-position")
        .option("--key-file", o.key_files, "key of an encrypted archive (repeatable)")
        .option("--database", o.only, "restore only this database of a group")
        .flag("--list", o.list, "show what can be restored")
        .not_both("--list", "out")
        .not_both("--list", "--database")
        .flag("--check", o.check, "run integrity_check on the result")
        .flag("--dry-run", o.dry_run, "show the plan and do nothing")
        .not_both("--check", "--dry-run")
        .runs(run_restore,
              "  tanist restore /backup/app app.db\n"
              "  tanist restore --list s3://backups/app\n"
              "  tanist restore s3://backups/app before.db --to-time '10min ago'\n"
              "  tanist restore s3://backups/app before.db --to-time 2031-05-04T17:30:00Z\n",
              {Enter::nothing});
    app.command("verify",
                "Compare the replicas' databases with the primary's, while everything runs")
        .node("the primary's database")
        .flag("--deep", o.check, "run integrity_check on the primary's database as well")
        .runs(run_verify, "  tanist verify app.db\n  tanist verify app.db --deep --json\n",
              {Enter::node, FileOfGroup::selected});
    app.command("resync", "Repair a replica's database by a delta sync, then compare all of them")
        .node("the primary's database")
        .argument("node", o.node, "a member: its name or endpoint")
        .runs(run_resync, "  tanist resync app.db b\n", {Enter::node, FileOfGroup::selected});
    app.command("move", "Move a database to another group whose primary is on this machine")
        .argument("database", o.target, "a database of a group")
        .argument("--to", o.to, "the other group's directory, or a directory or new name in it")
        .flag("--force", o.force, "move it although only the old group encrypts its archive")
        .runs(run_move, "  tanist move /srv/small/acme.db --to /srv/large\n",
              {Enter::node, FileOfGroup::taken});
    app.command("degrade", "Let commits pass without replicas, until enough have caught up")
        .node("the primary's database")
        .flag("--release", o.release, "let new transactions wait again")
        .runs(run_degrade, "  tanist degrade app.db\n  tanist degrade app.db --release\n");
    app.command("hold", "Stop applying on a replica, so that a mistake does not reach its readers")
        .node("the replica's database")
        .flag("--release", o.release, "apply again")
        .runs(run_hold, "  tanist hold replica.db\n  tanist hold replica.db --release\n");
}

void define_log(Definition& app, Options& o) {
    Definition log =
        app.group("log", "Look into a replication log", "  tanist log verify app.db\n");
    const auto command = [&](const char* name, const char* help) {
        return log.command(name, help)
            .argument("directory", o.target, "a log directory, or its database")
            .option("--key-file", o.key_file,
                    "key of a log that is encrypted at rest (default: as its settings say)");
    };
    command("dump", "One line for each record")
        .runs(run_log_dump, "  tanist log dump app.db-tanist/log\n");
    command("verify", "Check every byte of every record")
        .runs(run_log_verify,
              "  tanist log verify app.db-tanist/log\n  tanist log verify app.db\n");
    command("stat", "Size and positions").runs(run_log_stat, "  tanist log stat app.db --json\n");
    log.command("make-key", "Create a key for the setting encrypt_at_rest_key")
        .argument("file", o.out, "the file to write; must not exist")
        .runs(run_log_make_key, "  tanist log make-key /etc/tanist/log.key\n", {Enter::nothing});
}

void define_roles(Definition& app, Options& o) {
    app.command("fence", "Refuse writes to a primary's database here, from now on")
        .node("the database")
        .runs(run_fence,
              "  tanist fence app.db\n"
              "  tanist fence tanist://KEY@HOST:7400 --as ~/.tanist\n");
    app.command("unfence", "Let a fenced primary take writes again")
        .node("the database")
        .flag("--force", o.force,
              "although a member is silent; if it was promoted, two nodes write")
        .runs(run_unfence, "  tanist unfence app.db\n");
    app.command("promote",
                "Make a replica the primary, when the old one is gone; shows the plan first")
        .node("the replica's database, on its machine")
        .flag("--dry-run", o.dry_run, "show the plan and do nothing")
        .flag("--force", o.force, "promote although the plan is not safe; two nodes may then write")
        .flag("--accept-loss", o.accept_loss, "commits may be lost (with --force)")
        .option("--assert-fenced", o.asserted,
                "assert that this old primary is down and stays down", "NODE")
        .flag("--degrade", o.degrade, "then let commits pass without replicas: tanist degrade")
        .flag("--yes", o.yes, "do not ask")
        .runs(run_promote,
              "  tanist promote replica.db --dry-run\n"
              "  tanist promote replica.db --yes\n"
              "  tanist promote replica.db --force --accept-loss --assert-fenced old-host\n",
              {Enter::node, FileOfGroup::means_all});
    app.command(
           "recover",
           "Let a voter vote again after it lost log records or its ballot; shows the plan first")
        .node("that node's database, on its machine")
        .flag("--accept-suspect", o.accept_loss,
              "accept that commits missing on this node are lost")
        .flag("--dry-run", o.dry_run, "show the plan and do nothing")
        .flag("--yes", o.yes, "do not ask")
        .runs(run_recover,
              "  tanist recover replica.db --dry-run\n"
              "  tanist recover replica.db --accept-suspect\n");
    app.command("switchover",
                "Make a member the primary, planned and without loss; writers wait meanwhile")
        .node("the primary's database, on its machine")
        .option("--to", o.to,
                "a member: its name or endpoint; without it, the replica that can do it best",
                "NODE")
        .flag("--dry-run", o.dry_run, "say whether it could begin, and do nothing")
        .runs(run_switchover, "  tanist switchover app.db --to b\n",
              {Enter::node, FileOfGroup::means_all});
    app.command("pause", "Keep the primary's role in place, also when its daemon stops")
        .node("the primary's database")
        .runs(run_pause, "  tanist pause app.db\n");
    app.command("resume", "Resume automatic failover")
        .node("the primary's database")
        .runs(run_resume, "  tanist resume app.db\n");
}

void define_diverged(Definition& app, Options& o) {
    constexpr TargetRules kRules{Enter::node, FileOfGroup::selected};
    Definition diverged =
        app.group("diverged", "Commits that a failover discarded, as this node saved them", "");
    diverged.command("list", "Show what is saved")
        .argument("database", o.target, "the node's database")
        .runs(run_diverged_list, "  tanist diverged list app.db\n", kRules);
    diverged.command("show", "List the commits of one saved set")
        .argument("database", o.target, "the node's database")
        .argument("name", o.name, "as list shows it")
        .option("--key-file", o.key_file, "an earlier key of encrypt_at_rest")
        .runs(run_diverged_show, "  tanist diverged show app.db 1-104512\n", kRules);
    diverged.command("export", "Export one saved set as a SQLite database")
        .argument("database", o.target, "the node's database")
        .argument("name", o.name, "as list shows it")
        .argument("out", o.out, "the database to write; must not exist")
        .option("--key-file", o.key_file, "an earlier key of encrypt_at_rest")
        .runs(run_diverged_export,
              "  tanist diverged export app.db 1-104512 lost.db\n"
              "  tanist diverged export /srv/tenants acme.db lost.db\n",
              kRules);
    diverged
        .command("drop",
                 "Delete all that is saved of the target, and so answer the primary's question")
        .argument("database", o.target, "the node's database")
        .flag("--yes", o.yes, "do not ask")
        .runs(run_diverged_drop, "  tanist diverged drop app.db\n", kRules);
}

void define_token(Definition& app, Options& o) {
    Definition token = app.group(
        "token", "The certificate by which a node is the primary of its epoch; works offline",
        "  tanist token show app.db\n");
    token.command("show", "Show the token's epoch, holder and voters")
        .argument("token", o.target, "a token file, or a database")
        .runs(run_token_show,
              "  tanist token show app.db\n  tanist token show /tmp/token --json\n");
    token
        .command("verify",
                 "Check every signature and the quorum; exit code 3 if the token is invalid")
        .argument("token", o.target, "a token file, or a database")
        .option("--members", o.node, "take the voters from this ballot file or database", "PATH")
        .runs(run_token_verify,
              "  tanist token verify app.db\n"
              "  tanist token verify /tmp/token --members app.db\n");
}

// If --json is on the line, the error is JSON even if the line cannot be parsed.
int wrong_usage(const CLI::App& app, const CLI::ParseError& error, int argc, char** argv) {
    const bool asked = error.get_exit_code() == 0;  // --help, --version
    if (!asked && std::find(argv, argv + argc, std::string_view("--json")) != argv + argc)
        return print_error({Errc::invalid, error.what()}, true, kExitUsage);
    return app.exit(error) == 0 ? kExitDone : kExitUsage;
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

Exit run_chosen(Chosen& chosen) {
    TANIST_TRY(enter_target(chosen.options, chosen.rules));
    try {
        return chosen.run(chosen.options);
    } catch (const std::exception& unexpected) {
        // A node of another version may answer with values of unexpected types.
        return corrupt(std::string("an answer was not understood: ") + unexpected.what());
    }
}

int run(int argc, char** argv) {
    CLI::App app("Tanist: live replicas of unmodified SQLite applications.", "tanist");
    app.require_subcommand(1);
    app.set_version_flag("--version", std::string("tanist ") + TANIST_VERSION);
    Chosen chosen;
    Definition root{&app, chosen};
    for (const auto define :
         {define_init, define_members, define_keys, define_status, define_copies, define_log,
          define_roles, define_diverged, define_token})
        define(root, chosen.options);
    root.show(
        "  tanistd --db replica.db --listen tcp://127.0.0.1:7401\n"
        "  tanist init app.db\n"
        "  tanist members add app.db tcp://127.0.0.1:7401\n"
        "  tanist status app.db\n");
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        return wrong_usage(app, error, argc, argv);
    }
    hide_secrets(argc, argv);
    const Exit exit = run_chosen(chosen);
    if (const Status written = check_output(); exit && *exit == kExitDone && !written)
        return print_error(written.error(), false, kExitFailed);
    return exit ? *exit
                : print_error(exit.error(), chosen.options.json, exit_code_of(exit.error()));
}

}  // namespace
}  // namespace tanist

int main(int argc, char** argv) {
    tanist::prepare_process();
    return tanist::run(argc, argv);
}

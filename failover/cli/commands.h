// The commands of `tanist`; tanist_main.cc parses their options. Each command does its work, prints
// its answer and returns the exit code (base/exit_code.h).
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace tanist {

struct InitOptions {
    std::string db;
    std::vector<std::string> patterns;  // of a group; empty: keep the current ones
    bool drop = false;                  // the patterns may leave out replicated databases
    bool create = false;
    bool keep = false;
    bool json = false;
};
int run_init(const InitOptions& options);

struct MembersOptions {
    std::string target;        // the primary's database, or its tanist:// address
    std::string as;            // with an address: the directory of an operator's key
    std::string node;          // add: endpoint, tanist:// address or key; else name or endpoint
    std::string name;          // add: "" for the default name; move: the member
    bool may_lead = true;      // add, by address: it may be promoted
    bool witness = false;      // add: the node votes and holds no data
    bool is_operator = false;  // add: `node` is the key of a person who may command
    bool json = false;
};
int run_members_list(const MembersOptions& options);
int run_members_add(const MembersOptions& options);
int run_members_remove(const MembersOptions& options);
int run_members_move(const MembersOptions& options);
int run_members_forget_voters(const MembersOptions& options);
int run_members_allow_lead(const MembersOptions& options);

struct KeysOptions {
    std::string db;         // "": the only one in this directory
    std::string directory;  // make: where an operator's key goes
    bool clear_alarm = false;
    bool json = false;
};
int run_keys_show(const KeysOptions& options);
int run_keys_make(const KeysOptions& options);
int run_keys_rotate(const KeysOptions& options);

struct StatusOptions {
    std::string only;    // one database of a group; "": all
    std::string target;  // a database, an endpoint or a tanist:// address
    std::string as;  // with an address: the directory of an operator's key, or a member's database
    bool watch = false;
    bool json = false;
};
int run_status(const StatusOptions& options);

struct DoctorOptions {
    std::string db;
    bool json = false;
};
int run_doctor(const DoctorOptions& options);

struct BackupOptions {
    std::string db;
    std::string out;        // must not exist
    bool no_check = false;  // do not run integrity_check
    bool json = false;
};
int run_backup(const BackupOptions& options);

struct RestoreOptions {
    std::string only;    // one database of a group; "": all
    std::string source;  // an archive, or one folder in it
    std::string out;     // must not exist
    // An empty value is an error, as from a script's unset variable.
    std::optional<std::string> to_time;
    std::optional<std::string> to_position;
    std::vector<std::string> key_files;
    bool list = false;
    bool dry_run = false;
    bool check = false;  // run integrity_check
    bool json = false;
};
int run_restore(const RestoreOptions& options);

struct VerifyOptions {
    std::string only;    // one database of a group; "": all
    std::string target;  // the primary's database, or its tanist:// address
    std::string as;      // with an address: the directory of an operator's key
    std::string node;    // resync: a member's name or endpoint
    bool deep = false;   // integrity_check, too
    bool json = false;
};
int run_verify(const VerifyOptions& options);
int run_resync(const VerifyOptions& options);  // and then the same as verify

struct MoveOptions {
    std::string db;
    std::string to;  // a directory of another group, or the new path there
    bool json = false;
};
int run_move(const MoveOptions& options);

struct HoldOptions {
    std::string target;  // the replica's database, or its tanist:// address
    std::string as;      // with an address: the directory of an operator's key
    bool release = false;
    bool json = false;
};
int run_hold(const HoldOptions& options);

struct LogCommandOptions {
    std::string directory;
    std::string key_file;  // key of a log that is encrypted at rest; "": as its settings say
    bool json = false;
};
int run_log_dump(const LogCommandOptions& options);
int run_log_verify(const LogCommandOptions& options);
int run_log_stat(const LogCommandOptions& options);

struct TargetOptions {
    std::string target;  // a database, or the endpoint of its daemon's admin socket
    std::string as;      // with a tanist:// address: the directory of an operator's key
    bool json = false;
};
int run_fence(const TargetOptions& options);
int run_unfence(const TargetOptions& options);
int run_pause(const TargetOptions& options);
int run_resume(const TargetOptions& options);

struct PromoteOptions : TargetOptions {
    bool dry_run = false;
    bool force = false;
    bool accept_loss = false;
    std::string assert_fenced;  // the old primary that the operator asserts to be dead
    bool yes = false;           // do not ask
};
int run_promote(const PromoteOptions& options);

struct RecoverOptions : TargetOptions {
    bool accept_suspect = false;
    bool dry_run = false;
    bool yes = false;  // do not ask
};
int run_recover(const RecoverOptions& options);

struct SwitchoverOptions : TargetOptions {
    std::string to;  // name or endpoint of a member
    bool dry_run = false;
};
int run_switchover(const SwitchoverOptions& options);

struct TokenOptions {
    std::string token;    // a token file, or the database of a node that has one
    std::string members;  // ballot file or database that names the voters; "": as `token`
    bool json = false;
};
int run_token_show(const TokenOptions& options);
int run_token_verify(const TokenOptions& options);

struct DivergedOptions {
    std::string only;  // one database of a group; "": all
    std::string db;
    std::string name;  // of one tail
    std::string out;   // export: the database to write
    bool json = false;
};
int run_diverged_list(const DivergedOptions& options);
int run_diverged_show(const DivergedOptions& options);
int run_diverged_export(const DivergedOptions& options);

}  // namespace tanist

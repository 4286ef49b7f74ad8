// This folder is the command line `tanist`, with subfolders for its commands. It may use peer, what
// peer may use but apply, status, archive, group, authority and failover/adapters.
//
// The commands of `tanist`; tanist_main.cc parses their options and says what each one means. A
// command prints its answer and returns the exit code. If it returns an error, main prints that.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/exit_code.h"
#include "replicator/members/operator_command.h"

namespace tanist {

// The options of all commands. Those that a daemon needs are the fields of the command that it
// gets.
struct Options : OperatorCommand {
    std::string target;  // a database, directory, file or archive; or a node's endpoint or address
    std::string only;    // one database of a group; "": all
    std::string as;   // with an address: the directory of an operator's key, or a member's database
    std::string out;  // the file to write; must not exist
    bool json = false;
    bool yes = false;  // do not ask

    std::vector<std::string> patterns;  // init; empty: keep the current ones
    bool drop = false;                  // init: the patterns may leave out replicated databases
    bool create = false;                // init
    bool keep = false;                  // init
    bool may_lead = true;               // members add
    bool clear_alarm = false;           // keys show
    bool watch = false;                 // status
    bool no_check = false;              // backup: do not run integrity_check
    bool check = false;                 // restore, verify: run integrity_check
    bool list = false;                  // restore
    // restore. An empty value is an error, as from a script's unset variable.
    std::string to_time, to_position;
    std::vector<std::string> key_files;  // restore
    std::string key_file;                // log, diverged; "": as its settings say

    bool is_here() const { return target.find("://") == std::string::npos; }
};

using Exit = Result<ExitCode>;

Exit run_init(const Options& options);
Exit run_members_list(const Options& options);
Exit run_members_add(const Options& options);
Exit run_members_remove(const Options& options);
Exit run_members_move(const Options& options);
Exit run_members_forget_voters(const Options& options);
Exit run_members_allow_lead(const Options& options);
Exit run_keys_show(const Options& options);
Exit run_keys_make(const Options& options);
Exit run_keys_rotate(const Options& options);
Exit run_status(const Options& options);
Exit run_doctor(const Options& options);
Exit run_backup(const Options& options);
Exit run_restore(const Options& options);
Exit run_verify(const Options& options);
Exit run_resync(const Options& options);
Exit run_move(const Options& options);
Exit run_hold(const Options& options);
Exit run_degrade(const Options& options);
Exit run_log_dump(const Options& options);
Exit run_log_verify(const Options& options);
Exit run_log_stat(const Options& options);
Exit run_log_make_key(const Options& options);
Exit run_fence(const Options& options);
Exit run_unfence(const Options& options);
Exit run_pause(const Options& options);
Exit run_resume(const Options& options);
Exit run_promote(const Options& options);
Exit run_recover(const Options& options);
Exit run_switchover(const Options& options);
Exit run_token_show(const Options& options);
Exit run_token_verify(const Options& options);
Exit run_diverged_list(const Options& options);
Exit run_diverged_show(const Options& options);
Exit run_diverged_drop(const Options& options);
Exit run_diverged_export(const Options& options);

}  // namespace tanist

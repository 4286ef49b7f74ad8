// This folder has signals, daemons, hooks and commands. It may use config.
//
// Runs an operator's command on the calling thread until it ends: `/bin/sh -c TEXT` in its own
// process group. The command gets `environment`, no input, and none of this process's descriptors.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "replicator/os/clock.h"

namespace tanist {

struct ShellCommand {
    std::string text;
    std::vector<std::string> environment;  // "NAME=value"; overrides inherited variables
    Nanos limit{0};                        // a command that runs longer is ended
};

// Called while the command runs.
struct CommandWatch {
    std::function<void(const std::string& line)> said;  // one line of stdout or stderr
    std::function<void()> ended_by_us;                  // the command is about to be ended
    int stop_fd = -1;                                   // readable: end the command now
};

struct CommandEnd {
    std::string not_run;           // why the command did not start; "": it ran
    int code = 0;                  // exit code, or 128 + signal
    bool in_time = true;           // false: the command had to be ended
    bool may_start_later = false;  // descriptors, processes or memory were lacking
};

CommandEnd run_command(const ShellCommand& command, const CommandWatch& watch);

}  // namespace tanist

// What `tanistd` and `tanist` share as programs. The extension must not use it.
#pragma once

#include <string>

#include "replicator/base/result.h"

namespace tanist {

// Call this first. Opens /dev/null for each closed standard stream, so that no socket or database
// gets its number. From now on, a thread or memory that the system refuses ends the program with a
// sentence and exit code 1.
void prepare_process();

// Tells systemd that the service is ready, if NOTIFY_SOCKET asks for that. Source: sd_notify(3).
Status notify_ready();

// The check of every option's value: "" or a sentence. An unset variable of a shell must not choose
// the default, such as no archive, the newest state, or the best replica.
inline std::string refuse_empty(const std::string& value) {
    return value.empty() ? "the value is empty; give one, or leave the option out" : "";
}

int process_id();

}  // namespace tanist

// What `tanistd` and `tanist` change about their own process. The extension must not use it.
#pragma once

namespace tanist {

// Call this first. Opens /dev/null for each closed standard stream, so that no socket or database
// gets its number. From now on, a thread or memory that the system refuses ends the program with a
// sentence and exit code 1.
void prepare_process();

}  // namespace tanist

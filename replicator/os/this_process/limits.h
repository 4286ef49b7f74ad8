// The limits of this process: threads and descriptors. Any thread may call these functions.
#pragma once

#include <functional>

#include "replicator/base/result.h"

namespace tanist {

inline constexpr const char* kNoThread =
    "no further thread can be started; raise this process's limit of tasks (TasksMax, ulimit -u)";

// Runs `start`, which starts a thread. io: the system has refused the thread.
Status try_thread(const std::function<void()>& start);

// io: this process cannot have `count` more just now. Nothing is reserved, so another thread can
// take the room at once.
Status check_room_for_descriptors(size_t count);
Status check_room_for_threads(size_t count);
// io: this process cannot list the network interfaces.
Status check_interface_list();
// io: a thread may not set its scheduling policy. A filter may kill the process instead.
Status check_scheduling();
bool has_system_call_filter();

}  // namespace tanist

// Lets a caller stop although its store hangs in a system call, as on a lost network disk.
//
// Each request runs on a thread of its own. Once `stop_fd` is readable, a request gets one more
// second. After that, it and all later ones fail with `busy`. Its change may still happen.
#pragma once

#include "replicator/store/store.h"

namespace tanist {

// A request that hangs keeps `store` alive.
std::unique_ptr<Store> make_stoppable(std::shared_ptr<Store> store, int stop_fd);

}  // namespace tanist

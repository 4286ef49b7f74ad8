// Tasks that outlast their unpacker, so that a promotion or a sync need not wait for one file.
#pragma once

#include <list>
#include <string>

#include "replicator/group/threads/worker.h"

namespace tanist {

// Until `end` is ready, the task may write the files of `names`, and no other thread may open them.
// It may also have a transaction that reads the pack. Its files end as after a kill.
struct HangingTask {
    std::vector<std::string> names;  // the call hangs in the first one
    Instant since;
    std::future<Worker::Then> end;  // its result does nothing; its destructor waits
};

// The roles of a node use one list, in turn. clear() waits for the tasks.
using HangingTasks = std::list<HangingTask>;

}  // namespace tanist

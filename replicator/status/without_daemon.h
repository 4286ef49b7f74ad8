// The parts of a status that a running daemon would supply. A reservation stands until a daemon
// withdraws it, and an unknown value must not look like zero. Any thread may call.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/text/json_text.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// The notices that the last daemon has left. `control` is null after a boot. A sentence may be "".
std::vector<std::string> notices_of_last_daemon(const Layout& layout, Role role,
                                                const Control* control);
// Sets `last_reported` to the first problem that the last daemon of a group has reported, if any.
void add_last_reported(Json& status, const Layout& layout);
// Sets `position_unknown` if no daemon has published a position in this boot. Such a replica's
// `late` then has only its hold.
void add_unknown_position(Json& status, const Layout& layout, Role role);

}  // namespace tanist

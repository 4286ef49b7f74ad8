// Compares the settings that a daemon has read with those in its files. Any thread may call.
#pragma once

#include <string>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// "" unless an open primary archives by other settings than the newest.
std::string why_archive_rule_is_old(const Control& control, const Layout& layout, Role role);
// "" unless why_next_open_fails(), or tanist.toml has other commit settings than at the start of
// the service. A replica would lead with the old ones.
std::string why_rule_is_old(const Control& control, const Layout& layout, Role role);
// "" unless the other settings in tanist.toml have changed since the daemon's start.
std::string describe_unread_settings(const Control& control, const Layout& layout);
// "" if the log is encrypted as the settings ask, and could be read after a restart.
std::string why_unsealed(const Control& control, const Layout& layout, Role role);
// Names invalid settings or a read-only file. "": there is neither.
std::string why_next_open_fails(const Layout& layout);

}  // namespace tanist

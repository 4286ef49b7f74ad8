// The screen of `tanist status --watch`: the status, two plots, and what changed.
#pragma once

#include <string>

#include "replicator/status/status_history.h"

namespace tanist {

// Replaces what the terminal shows. `report`: the status for people, or why there is none.
// Requires: `history` has a sample.
void draw_status_screen(const std::string& report, const StatusHistory& history);

}  // namespace tanist

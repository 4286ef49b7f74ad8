// The screen of `tanist status --watch`: the status, two plots, and what changed.
#pragma once

#include <string>

#include "replicator/status/timeline.h"

namespace tanist {

// Replaces what the terminal shows. `report`: the status for people, or why there is none.
// Requires: `timeline` has a sample.
void draw_status_screen(const std::string& report, const Timeline& timeline);

}  // namespace tanist

// Shared memory has a fixed size for each report. A plain cut would drop the remedy at a sentence's
// end, or would turn "remove /data/app.db-tanist" into "remove /data/app.db".
#pragma once

#include <string>

namespace tanist {

// Returns at most `bytes_max` bytes, which must be 4 or more. Paths lose all but their last two
// names, from the first path on. If that is not enough, the last words go. "..." marks each gap.
std::string shorten(std::string text, size_t bytes_max);

}  // namespace tanist

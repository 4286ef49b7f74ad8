// Text from elsewhere (names, paths, answers of other nodes) must not command the terminal that
// shows it.
#pragma once

#include <string>

namespace tanist {

// Spells control characters as \u001b. Line ends stay.
std::string printable(const std::string& text);

}  // namespace tanist

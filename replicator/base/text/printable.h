// This folder has JSON, times and foreign bytes as text. It may use no other folder.
//
// Untrusted text (names, paths, answers of other nodes) must not inject terminal escape sequences.
#pragma once

#include <string>

namespace tanist {

// Escapes control characters as \u001b. Newlines stay.
std::string printable(const std::string& text);

}  // namespace tanist

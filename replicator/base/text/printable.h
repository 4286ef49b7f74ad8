// This folder has JSON, times and foreign bytes as text. It may use no other folder.
//
// Untrusted text (names, paths, answers of other nodes) must not inject terminal escape sequences.
#pragma once

#include <string>

namespace tanist {

// Escapes control characters as \u001b. Newlines stay.
std::string printable(const std::string& text);
// Quotes `word` if a shell would not take it as it is.
std::string shell_word(const std::string& word);

}  // namespace tanist

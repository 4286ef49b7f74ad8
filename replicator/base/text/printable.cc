#include "replicator/base/text/printable.h"

#include <algorithm>
#include <cctype>

#include <algorithm>
#include <array>
#include <bit>
#include <cstdio>

namespace tanist {
namespace {

std::string spelled(unsigned char byte) {
    std::array<char, 8> code;
    std::snprintf(code.data(), code.size(), "\\u%04x", byte);
    return code.data();
}

}  // namespace

// In UTF-8 a C1 control character is the byte 0xc2 and its own value. Terminals obey these, too.
std::string printable(const std::string& text) {
    std::string shown;
    int continuing = 0;  // remaining bytes of the current UTF-8 character
    for (size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        const auto next = static_cast<unsigned char>(i + 1 < text.size() ? text[i + 1] : 0);
        const bool is_lone_c1 = continuing == 0 && byte >= 0x80 && byte < 0xa0;
        const bool is_never_valid = byte == 0xc0 || byte == 0xc1 || byte > 0xf4;
        const int ones = is_never_valid ? 0 : std::countl_one(byte);
        continuing = std::max((ones == 1 ? continuing : ones) - 1, 0);
        if (byte == 0xc2 && next >= 0x80 && next < 0xa0) {
            shown += spelled(next);
            ++i;
            continuing = 0;
        } else if ((byte < 0x20 && byte != '\n') || byte == 0x7f || is_lone_c1) {
            shown += spelled(byte);
        } else {
            shown += text[i];
        }
    }
    return shown;
}

std::string shell_word(const std::string& word) {
    const auto plain = [](unsigned char c) {
        return std::isalnum(c) != 0 ||
               std::string_view("/._:-+,@%=").find(static_cast<char>(c)) != std::string_view::npos;
    };
    if (std::all_of(word.begin(), word.end(), plain)) return word;
    std::string quoted = "'";
    for (const char c : word) quoted += c == '\'' ? std::string("'\\''") : std::string(1, c);
    return quoted + "'";
}

}  // namespace tanist

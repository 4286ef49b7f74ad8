#include "replicator/base/ids.h"

#include <charconv>

#include "replicator/base/text/number.h"

namespace tanist {

std::string to_string(Position position) {
    return std::to_string(position.epoch.value) + ":" + std::to_string(position.lsn.value);
}

std::optional<Position> parse_position(std::string_view text) {
    size_t colon = text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto epoch = parse_number<uint64_t>(text.substr(0, colon));
    const auto lsn = parse_number<uint64_t>(text.substr(colon + 1));
    if (!epoch || !lsn) return std::nullopt;
    return Position{Epoch(*epoch), Lsn(*lsn)};
}

std::string hex(const uint8_t* bytes, size_t count) {
    static constexpr char kDigits[] = "0123456789abcdef";
    std::string text;
    text.reserve(count * 2);
    for (size_t i = 0; i < count; ++i) {
        text.push_back(kDigits[bytes[i] >> 4]);
        text.push_back(kDigits[bytes[i] & 15]);
    }
    return text;
}

bool parse_hex(std::string_view text, uint8_t* out, size_t count) {
    if (text.size() != count * 2) return false;
    for (size_t i = 0; i < count; ++i) {
        const char* digits = text.data() + 2 * i;
        if (std::from_chars(digits, digits + 2, out[i], 16).ptr != digits + 2) return false;
    }
    return true;
}

}  // namespace tanist

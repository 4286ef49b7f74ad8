#include "replicator/base/text/shorten.h"

#include <string_view>

namespace tanist {
namespace {

constexpr std::string_view kEllipsis = "...";
constexpr std::string_view kBetweenWords = " '`\"(";

// The bytes before the last two names of an absolute path; 0 for any other word.
size_t leading_directories_bytes(std::string_view word) {
    if (!word.starts_with('/')) return 0;
    const size_t last = word.rfind('/', word.find_last_not_of("/;:,.)"));
    return last == 0 ? 0 : word.rfind('/', last - 1);
}

}  // namespace

std::string shorten(std::string text, size_t bytes_max) {
    const auto word_at = [&](size_t at) {
        const std::string_view rest = std::string_view(text).substr(at);
        return rest.substr(0, rest.find_first_of(kBetweenWords));
    };
    for (size_t at = 0; at < bytes_max && text.size() > bytes_max; at += word_at(at).size() + 1) {
        const size_t bytes = leading_directories_bytes(word_at(at));
        if (bytes > kEllipsis.size()) text.replace(at, bytes, kEllipsis);
    }
    if (text.size() <= bytes_max) return text;
    text.resize(bytes_max - kEllipsis.size());
    // A path may have spaces, so its clause goes as a whole.
    const size_t clause = text.rfind("; ");
    const bool has_path = text.find('/', clause) != std::string::npos;
    const size_t space = has_path ? clause + 1 : text.rfind(' ');
    if (space != std::string::npos) text.resize(space + 1);
    return text.append(kEllipsis);
}

}  // namespace tanist

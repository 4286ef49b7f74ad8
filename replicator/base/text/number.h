// Whole numbers in text from outside. Pure.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace tanist {

// Nothing unless all of `text` is a decimal number that fits into `Number`.
template <class Number>
std::optional<Number> parse_number(std::string_view text) {
    Number number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc{} || end != text.data() + text.size()) return std::nullopt;
    return number;
}

}  // namespace tanist

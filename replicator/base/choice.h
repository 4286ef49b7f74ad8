// The text form of an enumeration whose values are 0, 1, 2, ...: one list of names in that order
// serves both directions. Pure.
#pragma once

#include <span>
#include <string>

#include "replicator/base/result.h"

namespace tanist {

using ChoiceNames = std::span<const char* const>;

// "?" for a number outside the list, which shared memory or a message may have.
template <class Enum>
const char* name_in(ChoiceNames names, Enum value) {
    const auto number = static_cast<size_t>(value);
    return number < names.size() ? names[number] : "?";
}

// invalid: the message has all names.
template <class Enum>
Result<Enum> parse_choice(ChoiceNames names, const std::string& text) {
    std::string all;
    for (size_t number = 0; number < names.size(); ++number) {
        if (text == names[number]) return static_cast<Enum>(number);
        all += std::string(number == 0 ? "" : ", ") + names[number];
    }
    return invalid("\"" + text + "\" is none of " + all);
}

}  // namespace tanist

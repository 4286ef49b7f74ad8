#include "replicator/base/result.h"

#include <stdexcept>

#include "replicator/base/choice.h"

namespace tanist {

Error Error::in(const std::string& where) && {
    message = where + ": " + message;
    return std::move(*this);
}

void throw_bad_result_access() { throw std::logic_error("a Result was read in the wrong state"); }

const char* to_string(Errc code) {
    constexpr const char* kNames[] = {
        "invalid", "not found",   "corrupt", "unknown version", "input/output error", "no space",
        "busy",    "stale epoch", "refused", "unreachable",     "outcome unknown"};
    static_assert(std::size(kNames) == static_cast<size_t>(Errc::unknown_outcome) + 1);
    return name_in(kNames, code);
}

}  // namespace tanist

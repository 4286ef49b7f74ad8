// The range of pages that the verifier is comparing. Any member can send answers at any time, so
// each one is checked here before it is kept.
#pragma once

#include <algorithm>
#include <set>
#include <string>

#include "replicator/wire/message.h"

namespace tanist {

struct OpenAsk {
    uint32_t ask = 0;
    uint32_t first = 0;
    uint32_t count = 0;
    std::set<std::string> awaited;  // endpoints

    // True once for each awaited replica, if it names only pages of the range.
    bool takes(const std::string& endpoint, const SyncPages& answer) {
        const auto in_range = [&](uint32_t page) { return page >= first && page - first < count; };
        return answer.ask == ask && answer.pages.size() <= count &&
               std::ranges::all_of(answer.pages, in_range) && awaited.erase(endpoint) != 0;
    }
};

}  // namespace tanist

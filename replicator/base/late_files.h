// On a group's replica some databases may stay behind, for example under a reader's lock. The
// replica's applied LSN is that of all its databases. This says how far the others are, so that
// one database holds up no commit and no reader of another. Pure.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

#include "replicator/base/hash.h"
#include "replicator/base/ids.h"

namespace tanist {

// A value stays true as long as the replica's history does not change.
struct LateFiles {
    // If two names have one hash, both count as late. That only delays a confirmation.
    using Hash = uint32_t;
    // As many as an acknowledgement has room for. Further late databases hold `others` back.
    static constexpr size_t kNamesMax = 16000;
    static Hash hash_of(std::string_view name) { return static_cast<Hash>(hash64(view_of(name))); }

    Lsn others;               // every database that is not named has reached this
    std::vector<Hash> names;  // by hash_of(); empty: nothing is said

    // The LSN that the database `name` has reached, if all databases have reached `all`.
    Lsn shown_by(std::string_view name, Lsn all) const {
        const bool is_late = names.empty() || std::ranges::count(names, hash_of(name)) != 0;
        return is_late ? all : std::max(all, others);
    }
    bool operator==(const LateFiles&) const = default;
};

}  // namespace tanist

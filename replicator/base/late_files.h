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
    // True if `earlier` has each of these names, in this order. Its names may then stand for them.
    bool is_within(const LateFiles& earlier) const {
        auto name = names.begin();
        for (const Hash other : earlier.names) name += name != names.end() && *name == other;
        return name == names.end();
    }
    uint64_t hash_of_names() const {
        Bytes bytes;
        for (const Hash name : names) ByteWriter(bytes).u32(name);
        return hash64(bytes);
    }
    bool operator==(const LateFiles&) const = default;
};

// A later `others` for a list that the receiver has already.
struct LateUpdate {
    Lsn others;
    uint64_t names_hash = 0;  // of that list
    bool operator==(const LateUpdate&) const = default;
};

}  // namespace tanist

// The one record that an authority keeps: the hard state of a witness that runs no code of ours.
// Pure. Format: docs/failover.md.
#pragma once

#include "failover/core/values/policy.h"

namespace tanist::failover {

struct AuthorityRecord {
    GroupId group;
    Epoch promised;
    NodeKey holder;   // the candidate or leader of `promised`
    ConfigId config;  // the holder's
    Position base;    // a watermark: a candidate's log must reach it
    Lsn end;          // of the last leader's log
    Policy policy;
    bool in_use = false;  // the writer relies on this vote, and writes again within a lease
    uint64_t writer = 0;  // random, for one start of one node
    uint64_t serial = 0;  // +1 with each attempt of the writer, so no two writes are equal
    bool operator==(const AuthorityRecord&) const = default;
};

// One line of ASCII, which an operator can read in the authority's own tools.
std::string to_string(const AuthorityRecord& record);
// Returns nothing unless to_string() of this version made the text.
std::optional<AuthorityRecord> parse_authority_record(const std::string& text);

}  // namespace tanist::failover

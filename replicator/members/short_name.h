// Short forms of members' names, for people who type them. Pure.
//
//   db2.example.org:7400   db2.example.org, db2
//   10.0.0.2:7400          10.0.0.2
//   /run/tanist/b.sock     b.sock, b
//
// A prefix is not a short form: a repeated `members remove db1` must not remove db10.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/result.h"

namespace tanist {

// Returns the name that `typed` abbreviates, or `typed` if there is none. A full name wins over a
// short form. invalid: `typed` is ambiguous.
Result<std::string> expand_short_name(const std::vector<std::string>& names,
                                      const std::string& typed);

}  // namespace tanist

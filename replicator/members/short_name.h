// Short forms of members' names, for people who type them. Pure.
//
//   db2.example.org:7400   db2.example.org, db2
//   10.0.0.2:7400          10.0.0.2
//   /run/tanist/b.sock     b.sock, b
//
// A mere beginning is no short form: a repeated `members remove db1` must not remove db10.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/result.h"

namespace tanist {

// Returns the one of `names` that `typed` stands for, or `typed` if there is none. A whole name
// goes before a short form. invalid: it stands for several.
Result<std::string> expand_short_name(const std::vector<std::string>& names,
                                      const std::string& typed);

}  // namespace tanist

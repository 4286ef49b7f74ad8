// The role of a node for its database. The numbers are stored on disk and in shared memory.
#pragma once

#include <array>
#include <cstdint>

#include "replicator/base/choice.h"

namespace tanist {

enum class Role : uint32_t { unknown = 0, primary = 1, replica = 2, fenced = 3, witness = 4 };
constexpr std::array kRoleNames = {"unknown", "primary", "replica", "fenced", "witness"};
inline const char* to_string(Role role) { return name_in(kRoleNames, role); }

}  // namespace tanist

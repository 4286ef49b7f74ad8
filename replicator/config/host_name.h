// The name of this machine, for addresses that people copy.
#pragma once

#include <string>

namespace tanist {

// Returns this machine's host name, or "HOST" if it has none.
std::string host_name();
// True for an endpoint that means "every address of this machine". Others cannot connect to it.
bool is_wildcard(const std::string& endpoint);
// Replaces a wildcard by this machine's name.
std::string reachable(const std::string& endpoint);

}  // namespace tanist

// This folder finds the address behind an endpoint, and whether a process listens there.
//
// Looks host names up in the background. libzmq must never get a name: it would look it up on its
// only I/O thread, so one silent name server would stop every connection of the link.
//
// The process remembers the last addresses of each name, also if later lookups fail. An outdated
// address reaches no wrong peer, because a peer is known by its key. Any thread.
#pragma once

#include <string>
#include <vector>

namespace tanist {

struct Resolved {
    // With the name's IPv4 addresses, or else its IPv6 addresses, best first. Empty: none is known.
    std::vector<std::string> endpoints;
    std::string failure;    // why none is known; "": the first lookup still runs
    bool is_final = false;  // the endpoint has no host name
};

// Never waits. Begins a lookup if the last one has ended a while ago. An endpoint without a host
// name is returned as it is.
Resolved resolve(const std::string& endpoint);
// The end of a sentence about an endpoint that does not answer. "": it does not lead to IPv6.
std::string advise_on_family(const std::string& endpoint);
// Waits for those lookups: some seconds for a name's first one, and a moment for a later one.
void await_lookups(const std::vector<std::string>& endpoints);
// For endpoints that did not answer at their remembered addresses. Waits some seconds for each
// lookup, unless the one before it has failed.
void await_slow_lookups(const std::vector<std::string>& endpoints);

}  // namespace tanist

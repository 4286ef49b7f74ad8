// The last known endpoint of the primary, one line in <db>-tanist/primary. The daemon writes it for
// `SELECT tanist_primary()`, so that an application can ask any node where to write. The primary
// may have changed since.
#pragma once

#include <string>

#include "replicator/os/layout.h"

namespace tanist {

// Returns "" if the endpoint is unknown, or if the primary does not listen.
std::string read_primary_endpoint(const Layout& layout);
// Writes the file only if the endpoint changed. False: that has failed, so call it again later.
bool keep_primary_endpoint(const Layout& layout, const std::string& endpoint);

// The same for this replica's own endpoint when its primary last reached it. Behind a NAT the
// member list has another address, so only this one shows that the node has moved.
std::string read_reached_at(const Layout& layout);
bool keep_reached_at(const Layout& layout, const std::string& endpoint);

}  // namespace tanist

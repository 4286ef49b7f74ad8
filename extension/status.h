// The source of `tanist_status` and `tanist_replicas`.
#pragma once

#include "replicator/base/text/json_text.h"

namespace tanist {

struct DatabaseFile;

// The fields of status/status.h, and "last_error" of this connection.
Json status_of(const DatabaseFile& file);
std::string status_text(const DatabaseFile& file);

}  // namespace tanist

// The answers of `tanist_status` and `tanist_replicas`.
#pragma once

#include <string>
#include <vector>

#include "replicator/shm/control_block.h"

namespace tanist {

struct DatabaseFile;

struct ReplicaRow {
    PeerReport report;
    uint64_t lag_transactions = 0;
};
std::vector<ReplicaRow> replica_rows(const DatabaseFile& file);

// JSON: the fields of status/status.h, and "last_error" of this connection.
std::string status_text(const DatabaseFile& file);

}  // namespace tanist

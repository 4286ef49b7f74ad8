// Connects the archiver to a replica's database, so that it makes the bases for its primary.
#pragma once

#include "replicator/archive/archiver.h"

namespace tanist {

struct ReplicaShared;

// `shared` must outlive Archiver::stop(). Requires: the settings name an archive.
std::unique_ptr<Archiver> archiver_of_replica(ReplicaShared& shared, GroupId group,
                                              const LogOptions& log);

}  // namespace tanist

// Connects the archiver to a primary's capture and log.
#pragma once

#include "replicator/archive/archiver.h"
#include "replicator/primary/capture_loop.h"

namespace tanist {

// All arguments must outlive Archiver::stop(). Requires: the settings name an archive.
Result<std::unique_ptr<Archiver>> archiver_of_primary(const SqliteApi& api, const Layout& layout,
                                                      const Settings& settings, Log& log,
                                                      Control& control, CaptureLoop& capture);
// Archives what is visible now. Requires: capture still runs.
void drain_archiver(Archiver& archiver, CaptureLoop& capture, Nanos patience);

}  // namespace tanist

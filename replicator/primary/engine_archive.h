// Connects the archiver to a primary's capture and log.
#pragma once

#include "replicator/archive/archiver.h"
#include "replicator/primary/capture_loop.h"

namespace tanist {

// All arguments must outlive Archiver::stop(). Requires: the settings name an archive.
Result<std::unique_ptr<Archiver>> archiver_of_primary(const SqliteApi& api, const Layout& layout,
                                                      const Settings& settings, Log& log,
                                                      Control& control, CaptureLoop& capture);
// Waits until the log has every visible commit, or warns. Requires: capture still runs.
void capture_for_archive(CaptureLoop& capture, Nanos patience);

}  // namespace tanist

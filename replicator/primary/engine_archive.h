// Connects the archiver to a primary's capture and log.
#pragma once

#include "replicator/archive/archiver.h"
#include "replicator/primary/archive_command/archive_command_loop.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/primary/engine.h"

namespace tanist {

// All arguments must outlive Archiver::stop(). Requires: the settings name an archive.
Result<std::unique_ptr<Archiver>> archiver_of_primary(const SqliteApi& api, const Layout& layout,
                                                      const Settings& settings, Log& log,
                                                      Control& control, CaptureLoop& capture);
// Waits until the log has every visible commit, or warns. Requires: capture still runs.
void capture_for_archive(CaptureLoop& capture, Nanos patience);

// Only an engine that holds the epoch archives. Only a service is given a command, so another
// engine keeps the log for that service. Null: this engine does neither.
std::unique_ptr<ArchiveCommandLoop> archive_command_of_primary(const EngineOptions& options,
                                                               const Layout& layout, Epoch epoch,
                                                               Log& log, Control& control);
// If this service has no command, later engines keep no log for one. The position stays, so that a
// later command reports the gap.
void end_archive_command(const EngineOptions& options, const Layout& layout);

}  // namespace tanist

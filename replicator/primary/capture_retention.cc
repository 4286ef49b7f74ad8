// The capture thread drops old records of the log. With synchronous=NORMAL only the log may have a
// confirmed commit durably, so the database must have such a commit first.
#include <algorithm>
#include <utility>

#include "replicator/os/notes.h"
#include "replicator/primary/capture_loop.h"

namespace tanist {

Status CaptureLoop::retain() {
    const Lsn here = needed_here();
    const Lsn needed = std::min(here, Lsn{view_.needed_lsn.load()});
    const Lsn awaited = std::min(here, Lsn{view_.awaited_lsn.load()});
    const Lsn floor = std::max(wal_floor_.needed(), Lsn(1));
    // On a full disk, commits wait for the room.
    const Instant until = capture_fails_ ? Instant{INT64_MAX} : boot_now() + kRetainLongest;
    log_.set_awaited(capture_fails_ ? Lsn(UINT64_MAX) : awaited);
    // Records that no copy needs only spare a later sync, so they give way to new ones.
    const uint64_t keep_bytes = lacks_room_ ? 0 : options_.settings.segment_bytes() * 4;
    TANIST_TRY(log_.retain(std::min(needed, floor), keep_bytes, Lsn(floor.value - 1), until));
    if (log_.excess_end() >= floor || (lacks_room_ && needed > floor)) raise_wal_floor();
    return drop_damage(needed);
}

// Lets retain() drop records of the present WAL.
void CaptureLoop::raise_wal_floor() {
    const Lsn committed{control_->committed_lsn.load()};
    if (committed > wal_floor_.needed() && make_wal_durable() && sync_here())
        wal_floor_.synced(committed);
}

// After damage an EPOCH record begins a new segment, and says where the log stands in the WAL. The
// earlier segments go as soon as no copy needs them, because the next start may refuse them.
Status CaptureLoop::drop_damage(Lsn needed) {
    const std::optional<LogDamage> damage = log_.damage();
    if (!damage || view_.lost_sync.load()) return ok_status();
    const Lsn in_doubt = log_.stat().in_doubt;
    if (std::exchange(reported_doubt_, in_doubt) != in_doubt) {
        note(NoteLevel::error, "the log is damaged", {{"reason", damage->reason}});
        control_.set_notice(
            Topic::event, "the log was damaged at record " + std::to_string(damage->lsn.value) +
                              ", so replicas that lack it sync; check the disk, and remove no file "
                              "of the log by hand");
        request_epoch_record();
    }
    if (needed <= in_doubt || !make_wal_durable()) return ok_status();
    return log_.drop_damaged(needed);
}

// False: the records of the present WAL must stay. At rest there is no WAL.
bool CaptureLoop::make_wal_durable() {
    if (!capturer_ || capturer_->make_wal_durable()) return true;
    control_.set_notice(
        Topic::event,
        "a sync of the WAL has failed, so the log may exceed log_bytes_max; check the disk");
    return false;
}

// The oldest record that the verifier or an archive needs. Zero: unknown.
Lsn CaptureLoop::needed_here() const {
    Lsn here{view_.verifier_lsn.load()};
    if (options_.settings.archive.location) here = std::min(here, options_.archiver_needs());
    return options_.archive == nullptr ? here : std::min(here, options_.archive->needs());
}

}  // namespace tanist

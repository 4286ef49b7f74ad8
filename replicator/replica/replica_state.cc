#include "replicator/replica/replica_state.h"

#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/config/state/hold.h"
#include "replicator/os/notes.h"
#include "replicator/replica/replica.h"
#include "replicator/replica/replica_archive.h"
#include "replicator/status/differences.h"

namespace tanist {

// A backup that was unpacked over the directory leaves segments that do not fit each other. The log
// then counts as lost, and the primary's log replaces it. The files may still have the only copy of
// a confirmed commit, so they are kept.
Status set_log_aside(const Layout& layout) {
    std::string aside = layout.damaged_log();
    for (int more = 2; path_exists(aside); ++more)
        aside = layout.damaged_log() + "-" + std::to_string(more);
    TANIST_TRY(rename_path(layout.log(), aside));
    note(NoteLevel::error, "the log is damaged and was set aside; the replica syncs",
         {{"see", "tanist log verify " + shell_word(aside)}});
    return sync_directory(layout.directory);
}

Status ReplicaShared::open_log(GroupId group) {
    const LogOptions options = TANIST_TRY(log_options(layout, settings));
    Result<std::unique_ptr<Log>> opened = Log::open(layout.log(), group, options);
    // A sync would end the lag that an operator has asked for, so that operator decides.
    if (!opened && opened.error().code == Errc::corrupt && !applies_late()) {
        TANIST_TRY(set_log_aside(layout));
        opened = Log::open(layout.log(), group, options);
    }
    log = TANIST_TRY(std::move(opened));
    if (options.seal) staged_form = StagedForm(options.cipher);
    durable_lsn.store(log->end().position.lsn.value);
    log_is_open.store(true, std::memory_order_release);
    if (settings.archive.location && !archiver) {
        archiver = archiver_of_replica(*this, group, options);
        archiver->start();
    }
    return ok_status();
}

void ReplicaShared::leave_database_version() {
    const std::lock_guard lock(database_in_use);
    database_version.fetch_add(1);
}

LogPoint ReplicaShared::log_end() const {
    const std::lock_guard lock(exchanging_);
    return log->end();
}

Result<LogPoint> ReplicaShared::point_at(Lsn lsn) const {
    if (!log_is_open.load(std::memory_order_acquire)) return Error{Errc::not_found, layout.log()};
    const std::lock_guard lock(exchanging_);
    if (const LogPoint base = log->base(); base.position.lsn == lsn) return base;
    return TANIST_TRY(log->reader()->header_of(lsn)).point();
}

// The chain proves that the asker has this log's history up to `point`.
Records ReplicaShared::records_after(const LogPoint& point) const {
    if (!log_is_open.load(std::memory_order_acquire)) return {};
    const std::lock_guard lock(exchanging_);
    const std::unique_ptr<LogReader> reader = log->reader();
    const Result<RecordHeader> next = reader->header_of(point.position.lsn.next());
    if (!next || next->previous != point.chain) return {};
    Records records;
    const Lsn end = log->end().position.lsn;
    return reader->read_run(next->lsn, end, limits::kBodyBytesMax, records.bytes) ? records
                                                                                  : Records{};
}

Status ReplicaShared::begin_sync_log(const LogPoint& base) {
    sync_log.reset();
    // A disk may have been mounted over this node. A sync would replace that disk's log and data.
    if (control.was_removed()) {
        lost_sync.store(true);
        return Error{Errc::not_found,
                     layout.directory + " was removed, so this replica starts again"};
    }
    const LogOptions options = TANIST_TRY(log_options(layout, settings));
    sync_log = TANIST_TRY(sync_files().begin(log->group(), base, options));
    sync_durable_lsn.store(base.position.lsn.value);
    return ok_status();
}

Status ReplicaShared::drop_sync_log() {
    sync_log.reset();
    return sync_files().drop();
}

// Lowers the durable LSNs first: a start after a crash must not take the new log for one that was
// cut.
Status ReplicaShared::keep_sync_log() {
    const uint64_t durable = sync_durable_lsn.load();
    control->durable_lsn.store(std::min(control->durable_lsn.load(), durable));
    durable_lsn.store(std::min(durable_lsn.load(), durable));
    TANIST_TRY(sync_files().keep());
    sync_log->moved_to(layout.log());
    // Records in unlinked files must count for no acknowledgement and no election.
    if (sync_log->was_removed()) {
        lost_sync.store(true);
        return Error{Errc::not_found, layout.log() + " was removed, so this replica starts again"};
    }
    {
        const std::lock_guard lock(exchanging_);
        log.swap(sync_log);
    }
    sync_log.reset();
    durable_lsn.store(durable);
    control->durable_lsn.store(durable);
    return ok_status();
}

void ReplicaShared::set_differs(bool found) {
    const std::lock_guard lock(keeping_differs_);
    if (found) differs.store(true);
    const Status kept = keep_differs(layout, found);
    differs_is_unwritten_ = found && !kept;
    if (!kept)
        note(NoteLevel::warning, "the result of a comparison is not kept",
             {{"reason", kept.error().message}});
}

void ReplicaShared::refresh_differs() {
    if (differs_is_unwritten_) {
        const std::lock_guard lock(keeping_differs_);
        differs_is_unwritten_ = differs_is_unwritten_ && !keep_differs(layout, true);
    }
    differs.store(differs_is_unwritten_ || !why_node_differs(layout, Role::replica).empty());
}

Status ReplicaShared::set_held(bool ordered) {
    const std::lock_guard lock(keeping_hold_);
    Status kept = keep_held(layout, ordered);
    if (kept || ordered) held.store(ordered);
    note_hold_write(kept);
    return kept;
}

void ReplicaShared::complete_hold() {
    if (!hold_is_unwritten_) return;
    const std::lock_guard lock(keeping_hold_);
    if (hold_is_unwritten_) note_hold_write(keep_held(layout, held.load()));
}

void ReplicaShared::note_hold_write(const Status& kept) {
    hold_is_unwritten_ = !kept;
    control.set_notice(Topic::hold, kept || !held.load()
                                        ? ""
                                        : "the hold is not stored yet, so a restart may end it: " +
                                              kept.error().message);
}

}  // namespace tanist

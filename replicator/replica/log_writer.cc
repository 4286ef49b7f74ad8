#include "replicator/replica/log_writer.h"

#include <utility>

#include "replicator/os/disk.h"
#include "replicator/os/priority.h"

namespace tanist {
namespace {

constexpr uint64_t kPublishWritten = 1u << 20;  // of a large record, between two reports
// A batch larger than this means heavy load. The next sync then begins kPauseUnderLoad after the
// beginning of the last one. A slow sync has gathered its successor's batch already.
constexpr uint64_t kLargeBatchBytes = 256u << 10;
constexpr Nanos kPauseUnderLoad = 8ms;
constexpr uint64_t kRecordsBehind = 2048;  // about as many as the credit allows
// The net thread answers heartbeats, so neither a slow disk nor heavy load may delay it.
constexpr uint64_t kHereBytesMax = 64u << 10;
constexpr Nanos kHereSyncMax = 3ms;
constexpr Nanos kSlowSync = 6ms;

}  // namespace

void LogWriter::stop() {
    if (!thread_.joinable()) return;
    shared_.to_store.close();
    thread_.join();
    const std::lock_guard lock(working_);  // waits for append_here() and sync_here()
}

void LogWriter::run() {
    name_thread("tanist-store");
    give_way(shared_.gives_way);
    while (true) {
        pause_under_load();
        std::vector<StoreCommand> commands = shared_.to_store.wait(1s);
        const std::lock_guard lock(working_);
        for (StoreCommand& command : commands) std::visit([&](auto& c) { handle(c); }, command);
        if (keep_is_due_) keep_sync_log();
        shared_.to_net.put_all(to_net_);
        publish_durable();
        if (!shared_.to_store.closed()) retain();  // writers may wait for this stop
        handled_.fetch_add(commands.size(), std::memory_order_release);
        if (commands.empty() && shared_.to_store.closed()) return;
    }
}

void LogWriter::hand_over(std::vector<StoreCommand>& commands) {
    handed_over_ += commands.size();
    shared_.to_store.put_all(commands);
}

bool LogWriter::may_append_here(const std::vector<StoreCommand>& commands) const {
    if (shared_.to_store.closed() || failed_ || open_ || appended_ || sync_took_ > kHereSyncMax) {
        return false;
    }
    uint64_t bytes = 0;
    for (const StoreCommand& command : commands) {
        if (const auto* part = std::get_if<receiver_action::AppendPart>(&command)) {
            bytes += part->bytes.size();
        } else if (const auto* run = std::get_if<receiver_action::AppendRun>(&command)) {
            bytes += run->bytes;
        } else if (!std::holds_alternative<receiver_action::AppendBegin>(command) &&
                   !std::holds_alternative<receiver_action::AppendFinish>(command)) {
            return false;
        }
    }
    return bytes <= kHereBytesMax && !commands.empty() &&
           (std::holds_alternative<receiver_action::AppendFinish>(commands.back()) ||
            std::holds_alternative<receiver_action::AppendRun>(commands.back()));
}

bool LogWriter::append_here(std::vector<StoreCommand>& commands) {
    if (handed_over_ != handled_.load(std::memory_order_acquire)) return false;
    const std::unique_lock lock(working_, std::try_to_lock);
    if (!lock.owns_lock() || !may_append_here(commands)) return false;
    for (StoreCommand& command : commands) std::visit([&](auto& c) { handle(c); }, command);
    commands.clear();
    shared_.to_net.put_all_quietly(to_net_);
    return true;
}

void LogWriter::sync_here() {
    const std::lock_guard lock(working_);
    make_durable();
    shared_.to_net.put_all_quietly(to_net_);
}

// Small batches are synced at once, because a commit may be waiting for them. Under heavy load, the
// records of several milliseconds share the fixed cost of one sync. A replica that catches up does
// not pause, because the primary would run out of credit meanwhile.
void LogWriter::pause_under_load() {
    const uint64_t primary_end = shared_.control->primary_lsn.load(std::memory_order_relaxed);
    if (primary_end > shared_.durable_lsn.load() + kRecordsBehind) return;
    Nanos left{0};
    {
        const std::lock_guard lock(working_);
        if (batch_bytes_ >= kLargeBatchBytes) left = kPauseUnderLoad - (boot_now() - sync_began_);
    }
    if (left <= Nanos(0) || shared_.to_store.closed()) return;
    pause_for(left);
}

void LogWriter::fail(const Error& error) {
    failed_ = true;
    shared_.appended_to().abandon();  // harmless if no record was begun
    // After a failed fdatasync the log must be opened again. Until then sync() returns an error.
    if (!shared_.appended_to().sync()) shared_.lost_sync.store(true);
    const std::string what = error.code == Errc::corrupt
                                 ? "a record from the primary has arrived damaged: "
                                 : "the replication log cannot be written: ";
    shared_.control.set_problem(Topic::log, what + error.message);
    to_net_.push_back(receiver_event::AppendFailed{error.message, error.code});
}

void LogWriter::begin(const RecordHeader& header) {
    if (failed_) return;
    open_ = true;
    if (!room_) return fail(room_.error());
    if (auto begun = shared_.appended_to().begin(header.payload_bytes); !begun) fail(begun.error());
}

void LogWriter::write(ByteView part) {
    if (failed_) return;
    if (auto written = shared_.appended_to().write(part); !written) fail(written.error());
}

void LogWriter::finish(const RecordHeader& header) {
    if (failed_) return;
    open_ = false;
    if (auto finished = shared_.appended_to().finish_received(header); !finished)
        return fail(finished.error());
    appended_ = true;
    unsynced_bytes_ += header.record_bytes();
    bytes_since_retention_ += header.record_bytes();
    shared_.control.set_problem(Topic::log, "");
    if (!shared_.sync_log) shared_.control.set_problem(Topic::sync, "");  // none is needed
}

void LogWriter::report_appended(const RecordHeader& header) {
    if (failed_) return;
    to_net_.push_back(receiver_event::Appended{header.lsn, header.record_bytes(), header.chain});
}

void LogWriter::handle(receiver_action::AppendBegin& command) {
    // Records before a long record must not wait until the long one is durable. And if this thread
    // is the slowest, the credit ends nearly every batch inside a record.
    if (!failed_ && (sync_is_due_ || command.header.payload_bytes > kPublishWritten))
        publish_durable();
    taken_bytes_ = 0;
    begin(command.header);
}

void LogWriter::handle(receiver_action::AppendPart& command) {
    write(command.bytes);
    report_written(command.bytes.size());
}

void LogWriter::handle(receiver_action::AppendImages& command) {
    runs_.decode(command.images, [&](ByteView image) {
        if (command.kept) write(image);
    });
    if (command.kept) return report_written(command.images.bytes);
    to_net_.push_back(receiver_event::Written{command.images.bytes});
}

void LogWriter::report_written(uint64_t bytes) {
    if (failed_) return;
    taken_bytes_ += bytes;
    if (taken_bytes_ < kPublishWritten) return;
    to_net_.push_back(receiver_event::Written{taken_bytes_});
    shared_.to_net.put_all(to_net_);
    taken_bytes_ = 0;
}

void LogWriter::handle(receiver_action::AppendFinish& command) {
    finish(command.header);
    report_appended(command.header);
}

void LogWriter::handle(receiver_action::AppendRun& command) {
    const std::span<const DeltaRecord> records = command.records;
    for (const DeltaRecord& record : records.first(command.kept)) {
        begin(record.header);
        runs_.decode(record, [this](ByteView part) { write(part); });
        finish(record.header);
    }
    for (const DeltaRecord& record : records.subspan(command.kept))
        runs_.decode(record, [](ByteView) {});
    if (command.kept > 0) return report_appended(records[command.kept - 1].header);
    to_net_.push_back(receiver_event::Written{command.bytes});
}

void LogWriter::handle(receiver_action::AppendAbandon&) {
    Log& log = shared_.appended_to();
    if (!failed_) log.abandon();
    failed_ = false;
    open_ = false;
    taken_bytes_ = 0;
    LogPoint end = log.base();
    if (auto last = log.last()) end = last->point();
    to_net_.push_back(receiver_event::AppendAbandoned{end});
}

// The earlier log stays, and its records are made durable if that is possible. A failure is
// ignored, because a sync also repairs a log that cannot be written.
void LogWriter::handle(receiver_action::BeginSyncLog& command) {
    if (appended_ && !failed_ && !open_) static_cast<void>(sync_appended());
    begin_other_log();
    if (auto begun = shared_.begin_sync_log(command.base); !begun) return fail(begun.error());
    to_net_.push_back(receiver_event::SyncLogBegun{command.number});
}

void LogWriter::handle(receiver_action::DropSyncLog&) {
    if (!shared_.sync_log) return;
    begin_other_log();
    // The next sync removes what remains of the log.
    if (auto dropped = shared_.drop_sync_log(); !dropped) {
        shared_.control.set_problem(Topic::log, dropped.error().message);
    }
}

void LogWriter::begin_other_log() {
    appended_ = failed_ = open_ = keep_is_due_ = false;
    taken_bytes_ = unsynced_bytes_ = 0;
    room_ = ok_status();
}

void LogWriter::handle(receiver_action::KeepSyncLog&) { keep_sync_log(); }

void LogWriter::keep_sync_log() {
    auto kept = shared_.keep_sync_log();
    keep_is_due_ = !kept;
    if (!kept) {
        shared_.control.set_problem(Topic::sync, "the log of a sync: " + kept.error().message);
        return;
    }
    for (const Topic topic : {Topic::log, Topic::retention}) shared_.control.set_problem(topic, "");
    shared_.to_apply.put(apply_command::SyncLogKept{});
    to_net_.push_back(receiver_event::SyncLogKept{});
}

// If the first answer was slow, the primary asks again and the log exists already.
void LogWriter::handle(receiver_action::Adopt& command) {
    Status opened = shared_.log ? ok_status() : shared_.open_log(command.group);
    if (!opened) {
        shared_.control.set_problem(Topic::log,
                                    "the replication log cannot begin: " + opened.error().message);
        to_net_.push_back(receiver_event::NotAdopted{opened.error().message});
        return;
    }
    shared_.control->durable_lsn.store(shared_.durable_lsn.load());
    shared_.control.set_problem(Topic::log, "");
    to_net_.push_back(receiver_event::Adopted{});
}

// Only durable records may be applied, so the sync comes first.
void LogWriter::publish_durable() {
    const bool synced = make_durable();
    shared_.to_net.put_all(to_net_);
    if (synced) applies_now();
}

// A held-back commit alone causes no wake-up: the net thread sends one when it is settled.
void LogWriter::applies_now() {
    const Lsn durable{shared_.durable_lsn.load()}, committed{shared_.committed_lsn.load()};
    const Lsn before = durable_published_.exchange(durable);
    if (durable != before.next() || committed != before)
        shared_.to_apply.put(apply_command::Apply{});
}

// True: more records are durable than before.
bool LogWriter::make_durable() {
    sync_is_due_ = appended_ && open_;
    if (!appended_ || open_) return false;
    Status synced = sync_appended();
    if (!synced) fail(synced.error());
    return synced.ok();
}

Status LogWriter::sync_appended() {
    const Instant begun = boot_now();
    Log& log = shared_.appended_to();
    TANIST_TRY(log.publish());
    auto synced = TANIST_TRY(log.sync());
    appended_ = false;
    sync_began_ = begun;
    sync_took_ = boot_now() - begun;
    if (sync_took_ > kSlowSync) shared_.slow_sync_at.store(begun + sync_took_);
    batch_bytes_ = std::exchange(unsynced_bytes_, 0);
    const uint64_t lsn = synced.position.lsn.value;
    const bool of_sync = shared_.sync_log != nullptr;
    if (of_sync) {
        shared_.sync_durable_lsn.store(lsn);
    } else {
        shared_.durable_lsn.store(lsn);
        shared_.control->durable_lsn.store(lsn, std::memory_order_relaxed);
        // Zero means an empty log to the primary, and retain() may come only in a second.
        if (auto& first = shared_.control->log_first_lsn; first == 0)
            first = log.stat().first.value;
    }
    to_net_.push_back(receiver_event::Durable{synced.position.lsn, of_sync});
    return ok_status();
}

// This log may have the only copy of a confirmed commit that the database lacks. And a sync needs
// all of its log. So log_bytes_max drops neither, and check_room() protects the disk instead.
void LogWriter::retain() {
    if (bytes_since_retention_ > shared_.settings.log_bytes_max / 8) retention_.reset();
    if (!shared_.log || !retention_.allows(boot_now())) return;
    bytes_since_retention_ = 0;
    Log& log = *shared_.log;
    const bool installs = shared_.installing.load();
    // An unfinished keep_sync_log() may have removed this log itself.
    if ((!keep_is_due_ && log.was_removed()) || shared_.control.was_removed())
        shared_.lost_sync.store(true);
    log.mark_last_sync();
    const Lsn in_database{shared_.keep_from_lsn.load()};
    // If the primary is lost, this node archives what the primary had not archived.
    const bool archives =
        shared_.settings.archive.location || !shared_.settings.archive.command.empty();
    // Until the present primary has continued this log, it may have records that the primary
    // lacks. They must be saved first (tail_check.h).
    const bool settled = std::max(log.end().position.epoch, shared_.continued_in.load()).value >=
                         shared_.control->epoch.load();
    const bool may_drop = settled && !installs && in_database.value != 0;
    // Applied records and spare segments give way to the database. But after a power cut the
    // primary asks for the records that it had not synced (lost_records.cc).
    const bool gives_room = shared_.apply_lacks_room.exchange(false);
    const Lsn synced = std::min(in_database, Lsn(shared_.primary_synced_lsn.load()));
    if (may_drop) {
        const Instant until = boot_now() + kRetainLongest;
        const Lsn first = log.stat().first;
        const uint64_t keep = shared_.settings.segment_bytes() * 4;
        auto kept = log.retain(archives ? Lsn(0) : in_database, keep, in_database, until);
        if (kept && gives_room && !archives) kept = log.retain(synced, 0, in_database, until);
        if (!kept || *kept != first)
            shared_.control.set_problem(
                Topic::retention, kept ? "" : "log retention failed: " + kept.error().message);
        if (boot_now() >= until) retention_.reset();  // goes on after the next batch
    }
    if (gives_room) static_cast<void>(log.drop_spares());  // the next failed apply asks again
    LogStat stat = log.stat();
    // The last record alone is no backlog: it may need the next one to be settled. A late replica
    // has its backlog on purpose, and applies a little at a time.
    const bool has_backlog =
        may_drop && !shared_.applies_late() && in_database.next() < stat.end.position.lsn;
    room_ = shared_.sync_log || has_backlog ? check_room() : ok_status();
    if (shared_.sync_log) stat.bytes += shared_.sync_log->stat().bytes;
    shared_.control->log_bytes.store(stat.bytes, std::memory_order_relaxed);
    shared_.control->log_first_lsn.store(stat.first.value, std::memory_order_relaxed);
}

// Each page needs room in the WAL, and maybe in the database. Without that room the log would never
// shrink.
Status LogWriter::check_room() const {
    const uint64_t bytes = shared_.appended_to().stat().bytes;
    if (bytes <= shared_.settings.log_bytes_max) return ok_status();
    const Result<uint64_t> room = free_bytes(shared_.layout.log());
    if (!room || *room >= 2 * bytes) return ok_status();
    return Error{Errc::no_space,
                 "the log has " + size_text(bytes) +
                     " with unapplied commits, and takes more only while twice as much is free; "
                     "make room on the disk of " +
                     shared_.layout.log()};
}

}  // namespace tanist

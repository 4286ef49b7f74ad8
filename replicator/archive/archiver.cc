#include "replicator/archive/archiver.h"

#include <algorithm>
#include <set>
#include <utility>

#include "replicator/archive/lineage.h"
#include "replicator/archive/log_file.h"
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"

namespace tanist {
namespace {

// The log is polled, so that a commit wakes no further thread.
constexpr Nanos kPollBusy = 50ms;
constexpr Nanos kPollIdle = 1s;
constexpr Nanos kLogSyncPatience = 500ms;
constexpr Nanos kLogSyncPoll = 10ms;
constexpr Nanos kLogRetryFirst = 250ms;
constexpr Nanos kLogRetryLast = 10s;
constexpr const char* kDiskNoteFails =
    "the file archive-disk cannot be written, so an unmount of the archive may go unnoticed; check "
    "the disk of the database";

uint64_t unix_now_ms() {
    return static_cast<uint64_t>(std::max<int64_t>(unix_now_ns(), 0) / 1'000'000);
}

uint64_t highest_sequence(const Catalog& catalog) {
    uint64_t highest = 0;
    for (const ArchivedFile& file : catalog.logs) highest = std::max(highest, file.sequence);
    return highest;
}

Result<ArchivePoint> point_in_log(const Log& log, LogReader& reader, Lsn lsn) {
    if (const LogPoint base = log.base(); base.position.lsn == lsn) return ArchivePoint::of(base);
    const RecordHeader record = TANIST_TRY(reader.header_of(lsn));
    return point_of(record);
}

// Returns the newest key of each history that may be the parent; zero: plain. If the database names
// no parent, all histories count. With `of_path`, only the histories of its path count.
Result<std::set<uint64_t>> keys_before(const HistoryFolder& history, const std::string& db,
                                       bool of_path) {
    const GroupId parent = TANIST_TRY(read_restored_mark(db)).history;
    const auto is_foreign = [&](const Error& error) {
        return parent.is_zero() && std::errc(error.os_code) == std::errc::permission_denied;
    };
    std::set<uint64_t> keys;
    for (const HistoryFolder& other : TANIST_TRY(history.siblings())) {
        if (!parent.is_zero() && other.group() != parent) continue;
        if (parent.is_zero() && of_path) {
            // A history whose origin is lost may be of this path.
            const Result<Origin> origin = other.read_origin();
            if (origin ? origin->database != db : is_foreign(origin.error())) continue;
            if (!origin && origin.error().code != Errc::corrupt) return origin.error();
        }
        const Result<Catalog> catalog = other.list(HistoryFolder::Extent::recent);
        if (!catalog && !is_foreign(catalog.error())) return catalog.error();
        if (catalog && !catalog->logs.empty()) keys.insert(catalog->tip()->key);
    }
    return keys;
}

// An encrypted archive gets no plain text. A new history takes no key that this node has made by
// itself, because the operator has saved only the former key.
Status check_key(const HistoryFolder& history, const Catalog& catalog,
                 const ArchiverOptions& options) {
    const bool encrypts = history.key() != 0;
    if (encrypts && (options.is_key_named || !catalog.logs.empty())) return ok_status();
    std::set<uint64_t> keys = catalog.logs.empty()
                                  ? TANIST_TRY(keys_before(history, options.db, encrypts))
                                  : std::set{catalog.tip()->key};
    keys.erase(0);
    if (keys.empty() || keys.contains(history.key())) return ok_status();
    if (!encrypts) {
        return refused(
            "the archive is encrypted, and this node would write plain text; set "
            "encrypt_at_rest = true with the archive's key, or name another archive");
    }
    return refused("the archive has another key than " + Layout(options.db).log_key() +
                   "; to go on with that new key, keep a copy of it on another machine, and name "
                   "the file in encrypt_at_rest_key");
}

}  // namespace

Archiver::Archiver(ArchiverOptions options, Control& control)
    : options_(std::move(options)),
      control_(control),
      store_(open_store(options_.settings.location_for(options_.db), stop_.fd(),
                        Layout(options_.db).archive_disk())),
      history_(*store_, options_.settings.location_for(options_.db), options_.group, options_.keys),
      schedule_(options_.settings.base_every),
      clock_(options_.settings.keep) {
    publish();
}

void Archiver::start() {
    if (options_.primary) log_thread_ = std::thread([this] { run_log(); });
    base_thread_ = std::thread([this] { run_bases(); });
}

void Archiver::drain(Nanos patience) {
    Lock lock(mutex_);
    const Lsn end = committed();
    urgent_ = std::max(urgent_, end);
    const auto is_safe = [&] { return through_ >= end.value && surveyed_ == breaks_ && base_; };
    for (const Instant give_up = boot_now() + patience; boot_now() < give_up;) {
        drains_ = true;
        changed_.notify_all();
        if (changed_.wait_for(lock, kLogRetryFirst, is_safe)) return;
    }
    note(NoteLevel::warning,
         "the archive lacks the last commits; the next primary adds those in its log",
         {{"database", options_.db}});
}

void Archiver::stop() {
    if (const Lock lock(mutex_); std::exchange(stopping_, true)) return;
    stop_.signal();
    changed_.notify_all();
    if (log_thread_.joinable()) log_thread_.join();
    if (base_thread_.joinable()) base_thread_.join();
    // Without an engine, only this report tells the status that commits are missing.
    if (!options_.primary || Lsn(through_) >= committed())
        control_.set_archive(ArchiveKind::store, {});
}

Status Archiver::pause(Nanos time) {
    Lock lock(mutex_);
    if (!changed_.wait_for(lock, time, [&] { return stopping_; })) return ok_status();
    return Error{Errc::busy, "the daemon stops"};
}

bool Archiver::at_rest() const {
    const Lock lock(mutex_);
    return through_ >= committed().value && surveyed_ == breaks_ && base_ && !base_is_due_;
}

// The daemon's log gets one line when something begins to fail, and one when it works again.
void Archiver::report(std::string& failure, const Status& outcome) {
    if (stopping_) return;
    if (!outcome && failure.empty()) {
        note(NoteLevel::warning, "archiving fails; it is tried again and again",
             {{"database", options_.db}, {"reason", outcome.error().message}});
    } else if (outcome && !failure.empty()) {
        note(NoteLevel::info, "archiving works again", {{"database", options_.db}});
    }
    failure = outcome ? "" : outcome.error().message;
    failures_ += outcome ? 0 : 1;
    publish();
}

void Archiver::publish() {
    const std::string& failure = !log_failure_.empty()      ? log_failure_
                                 : !base_failure_.empty()   ? base_failure_
                                 : !survey_failure_.empty() ? survey_failure_
                                                            : read_failure_;
    const std::string conflict =
        has_met_copy_ ? "a copy of this node writes to the same archive, so a restore may give its "
                        "data; stop the copy, then restart this daemon"
                      : conflict_;
    const bool has_base = base_ && surveyed_ == breaks_;
    control_->archive_keep_ms.store(static_cast<uint64_t>(keep_.load().count()));
    control_.set_archive(ArchiveKind::store,
                         ArchiveReport{.through = Lsn(through_),
                                       .base = has_base ? base_->last.lsn() : Lsn(0),
                                       .files = files_,
                                       .failures = failures_,
                                       .lost = lost_,
                                       .failing = failure.empty() ? conflict : failure,
                                       .due = due_since_,
                                       .settings = options_.settings_hash});
    control_.set_notice(Topic::archive_disk, store_->disk_note_fails() ? kDiskNoteFails : "");
    changed_.notify_all();
}

// Files are at least `every` apart, and no record waits longer than that.
void Archiver::run_log() {
    give_way(kShippingGivesWay);
    const ArchivedLog& source = *options_.primary;
    const Nanos every = options_.settings.every;
    Instant due = boot_now();
    uint64_t full_at = 0;
    uint64_t gaps = control_->gaps.load();
    Nanos retry = kLogRetryFirst;
    for (Lock lock(mutex_); !stopping_;) {
        if (boot_now() >= keep_due_) {
            lock.unlock();
            report_keep(repeat_keep());
            lock.lock();
        }
        if (std::exchange(resume_due_, false)) after_.reset();
        // Records after a GAP cannot be restored until a base follows. Capture counts a GAP before
        // it publishes the record.
        if (const uint64_t now = control_->gaps.load(); std::exchange(gaps, now) != now) {
            urgent_ = std::max(urgent_, source.log.end().position.lsn.next());
        }
        urgent_ = std::max(urgent_, Lsn(control_->group.archive_wanted_lsn.exchange(0)));
        const bool waiting = !after_ || after_->lsn < committed();
        const bool is_urgent =
            !after_ || after_->lsn < urgent_ || source.bytes_appended() >= full_at;
        const Instant now = boot_now();
        const bool last_try = std::exchange(drains_, false);
        if (!waiting || !(now >= due || last_try || (is_urgent && log_failure_.empty()))) {
            changed_.wait_for(
                lock, waiting ? std::min(kPollBusy, due - now) : std::min(kPollIdle, every));
            continue;
        }
        full_at = source.bytes_appended() + source.file_bytes;
        if (due_since_ == Instant()) due_since_ = now;
        publish();
        lock.unlock();
        const Status done = archive_log();
        lock.lock();
        if (done) due_since_ = {};
        report(log_failure_, done);
        if (!done) after_.reset();
        due = done ? now + every : boot_now() + retry;
        retry = done ? kLogRetryFirst : std::min(retry * 2, kLogRetryLast);
    }
}

Status Archiver::archive_log() {
    Log& log = options_.primary->log;
    // A replica that was promoted right after a sync has no record yet.
    if (committed() <= log.base().position.lsn) {
        options_.primary->append_record();
        return pause(kPollBusy);
    }
    log_history_ = log_history_.anew();
    const std::unique_ptr<LogReader> reader = log.reader();
    bool broken = !after_;
    if (broken) TANIST_TRY(resume(*reader));
    for (const Lsn end = committed(); broken || after_->lsn < end; broken = false) {
        const bool writes = after_->lsn < end;
        if (writes) {
            // If a power cut took archived records from this log, they would become a branch. The
            // wait is short, because a failing log must not stop the archive.
            control_.await_local_sync(end, kLogSyncPatience, kLogSyncPoll);
            TANIST_TRY(pause(Nanos(0)));
            // Files that the archive lacks now may come back, as from a former disk. The time keeps
            // them behind.
            sequence_ = std::max(sequence_ + 1, unix_now_ms());
            auto file = write_log_file(log_history_, *reader, *after_, end, sequence_);
            if (!file && log.is_lost(file.error(), after_->lsn.next(), end)) {
                TANIST_TRY(skip_to_end(*reader, after_->lsn));
                file =
                    write_log_file(log_history_, *reader, *after_, after_->lsn.next(), sequence_);
                broken = true;
            }
            if (!file) return std::move(file).error();
            broken = std::exchange(branches_, false) || broken || file->begins_with_gap();
            after_ = file->last.position;
        }
        const Lock lock(mutex_);
        through_ = after_->lsn.value;
        breaks_ += broken ? 1 : 0;
        files_ += writes ? 1 : 0;
        if (writes) written_ = sequence_;
        publish();
    }
    return ok_status();
}

bool Archiver::has_bad_block(const ArchivedFile& file, const Result<bool>& read, BadBlocks& known) {
    if (read) known.was_read(file.name());
    return !read && read.error().is_bad_read && known.lasts(file.name(), boot_now());
}

// The store works, but does not give this file. Cold storage, a missing right or another key must
// stop no archiving.
bool Archiver::is_denied(const Result<bool>& read) {
    return !read && read.error().code != Errc::unreachable && read.error().code != Errc::busy &&
           !read.error().is_bad_read;
}

// A successor that nobody has told how long to keep must not delete its predecessor's backups.
void Archiver::take_keep(const Origin& origin) {
    if (options_.settings.is_keep_given || origin.keep <= keep_.load()) return;
    keep_ = origin.keep;
    note(NoteLevel::info, "the archive keeps its files as long as before; set keep to change that",
         {{"database", options_.db}, {"keep", duration_text(origin.keep)}});
}

// Only a longer `keep` is written again, so a former primary cannot shorten that of its successor.
Status Archiver::repeat_keep() {
    log_history_ = log_history_.anew();
    Origin origin = TANIST_TRY(log_history_.read_origin());
    if (std::exchange(origin.keep, keep_) >= keep_.load()) return ok_status();
    return log_history_.write_origin(origin);
}

// A store may refuse that write for good, so the pauses grow.
void Archiver::report_keep(const Status& written) {
    const std::string sentence =
        written ? ""
                : "the next primary may not learn this node's keep; give it the same: " +
                      written.error().message;
    if (!written && keep_pause_ == 0ns) note(NoteLevel::warning, sentence);
    control_.set_notice(Topic::keep, sentence);
    keep_pause_ = written ? 0ns : std::clamp<Nanos>(2 * keep_pause_, 1s, 10min);
    keep_due_ = written ? Instant{INT64_MAX} : boot_now() + keep_pause_;
}

// A lost origin is written again with the time of the oldest base, so that histories keep their
// order.
Status Archiver::ensure_origin(const Catalog& catalog) {
    const std::string& db = options_.db;
    Result<Origin> origin = log_history_.read_origin();
    if (!origin && origin.error().code != Errc::corrupt) return origin.error();
    if (origin) take_keep(*origin);
    // A former primary that starts cut off must not claim the history from its successor.
    const bool is_superseded =
        !catalog.logs.empty() && catalog.tip()->last.position.epoch > Epoch(control_->epoch.load());
    if (origin && is_superseded) return ok_status();
    if (origin && origin->database == db) {
        const auto before = std::exchange(origin->keep, keep_);
        // A store that is full, or that replaces nothing, must not stop archiving and retention.
        const Status written =
            before == keep_.load() ? ok_status() : log_history_.write_origin(*origin);
        if (before <= keep_.load()) report_keep(written);
        return ok_status();
    }
    const UtcTime began =
        catalog.bases.empty() ? utc_time_of(unix_now_ns()) : catalog.bases.front().time;
    const bool is_empty = catalog.logs.empty() && catalog.bases.empty();
    RestoredMark mark;
    if (!origin || is_empty) mark = TANIST_TRY(read_restored_mark(db));
    // A node that keeps its directory through a restore continues its history.
    if (mark.history == log_history_.group()) mark = {};
    if (!origin) origin = Origin{began, "", mark.history, mark.end};
    if (!origin->parent.is_zero() && is_empty) {
        const HistoryFolder parent = log_history_.sibling(origin->parent);
        const Result<Origin> former = parent.read_origin();
        if (!former && former.error().code != Errc::corrupt) return former.error();
        if (former) take_keep(*former);
        if (mark.end == Position{}) {
            const Catalog files = TANIST_TRY(parent.list(HistoryFolder::Extent::recent));
            if (const ArchivedFile* tip = files.tip()) origin->parent_end = tip->last.position;
        }
    }
    if (origin->first_database.empty()) origin->first_database = origin->database;
    origin->database = db;
    origin->keep = keep_;
    return log_history_.write_origin(*origin);
}

Status Archiver::resume(LogReader& reader) {
    Log& log = options_.primary->log;
    Lsn archived(INT64_MAX);  // a new archive has lost nothing
    for (const HistoryFolder::Extent extent :
         {HistoryFolder::Extent::recent, HistoryFolder::Extent::all}) {
        Catalog catalog = TANIST_TRY(log_history_.list(extent));
        TANIST_TRY(check_key(log_history_, catalog, options_));
        TANIST_TRY(ensure_origin(catalog));
        catalog.emptied.clear();  // a torn end is removed below, or it would stay as a branch
        std::vector<ArchivedFile> files = catalog.complete().logs;
        std::ranges::sort(files, precedes);
        const uint64_t highest = highest_sequence(catalog);
        if (through_ == 0) inherited_ = highest;
        sequence_ = std::max(sequence_, highest);
        for (auto file = files.rbegin(); file != files.rend(); ++file) {
            const Lsn last = file->last.lsn();
            const Result<ArchivePoint> ours = point_in_log(log, reader, last);
            if (!ours && !log.is_lost(ours.error(), last, last)) return ours.error();
            if (!ours || *ours != file->last) continue;
            Result<bool> is_torn = log_history_.is_torn(*file);
            // An unreadable file may come back, so it stays.
            if (has_bad_block(*file, is_torn, bad_logs_)) continue;
            if (is_denied(is_torn)) {
                note(NoteLevel::warning, "a file of the archive is not checked",
                     {{"reason", is_torn.error().message}});
            } else if (TANIST_TRY(std::move(is_torn))) {
                // If the removal fails, the next file still branches off before this one.
                static_cast<void>(log_history_.remove(*file));
                continue;
            }
            after_ = file->last.position;
            // The archive ends with records that this node lacks. Only a new file makes a branch.
            branches_ = file != files.rbegin();
            if (branches_) {
                note(NoteLevel::warning,
                     "the archive has records that this node lacks; they become a branch",
                     {{"after", to_string(*after_)},
                      {"through", to_string(files.back().last.position)}});
            }
            if (branches_ && after_->lsn == committed()) options_.primary->append_record();
            const Lock lock(mutex_);
            written_ = file->sequence;
            return ok_status();
        }
        if (!files.empty()) archived = files.back().last.lsn();
    }
    return skip_to_end(reader, archived);
}

// A clone of this machine has the same group and epoch. Only the chain tells its files from ours.
bool Archiver::is_of_copy(const ArchivedFile& file) const {
    if (file.sequence <= inherited_ || file.last.position.epoch.value != control_->epoch.load())
        return false;
    Log& log = options_.primary->log;
    if (file.last.lsn() > log.end().position.lsn) return true;
    const Result<ArchivePoint> ours = point_in_log(log, *log.reader(), file.last.lsn());
    if (ours) return *ours != file.last;
    const Lock lock(mutex_);
    return file.sequence > written_ && file.last.lsn().value < through_;
}

// Goes on with the last committed record. Earlier ones are useless without a base before them.
Status Archiver::skip_to_end(LogReader& reader, Lsn archived) {
    const Lsn before(committed().value - 1);
    const ArchivePoint point = TANIST_TRY(point_in_log(options_.primary->log, reader, before));
    after_ = point.position;
    const Lsn first = std::max(archived, std::exchange(skipped_, before)).next();
    if (first > before) return ok_status();
    note(NoteLevel::error, "the archive has a gap; a new base follows it",
         {{"database", options_.db},
          {"records", std::to_string(first.value) + " to " + std::to_string(before.value)},
          {"reason",
           "this node's log lacks one of them: it was damaged, log_bytes_max dropped it, or this "
           "node got it by a sync"}});
    const Lock lock(mutex_);
    lost_ += before.value - first.value + 1;
    return ok_status();
}

}  // namespace tanist

// The half of Archiver that makes bases and removes expired files.
#include <algorithm>

#include "replicator/archive/archiver.h"
#include "replicator/archive/lineage.h"
#include "replicator/base/hash.h"
#include "replicator/base/text/printable.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"

namespace tanist {
namespace {

constexpr const char* kExpiryAwaitsKey =
    "no file of the archive expires until `keep` has passed since the last change of the key; "
    "give the archive room, and do not change the key again before that";
constexpr Nanos kBaseRetryFirst = 1s;
// Both are less than the time after which parts count as abandoned (retention.cc).
constexpr Nanos kLogReachesBaseWithin = 10min;
constexpr Nanos kOutageLongest = 10min;
// While commits arrive, a base leaves disk and processors to them for most of the time.
constexpr int kRestPerWork = 19;
constexpr Nanos kRestMax = 600ms;
constexpr int kSurveysPerRetention = 12;
// A replica sees within one survey that a base is due. Its first part takes some time more.
constexpr int kSurveysForReplica = 2;
constexpr Nanos kFirstPartWithin = 10s;
constexpr Nanos kPrimaryArchivesWithin = 20s;  // beyond archive_every
// An old container may run beside its successor for a short time, without a commit.
constexpr int kSurveysOfOverlap = 2;

UtcTime utc_now() { return utc_time_of(unix_now_ns()); }

}  // namespace

void Archiver::run_bases() {
    give_way(kReplicaGivesWay);
    const Nanos interval = survey_interval(options_.settings);
    Nanos retry = kBaseRetryFirst;
    Lock lock(mutex_);
    // If the store is full, only retention lets the first log file in.
    const auto is_stuck = [&] {
        return inherited_ != 0 && inherited_ != UINT64_MAX && !log_failure_.empty();
    };
    changed_.wait(lock,
                  [&] { return stopping_ || breaks_ > 0 || is_stuck() || !options_.primary; });
    while (!stopping_) {
        const uint64_t breaks = breaks_;
        lock.unlock();
        const uint64_t gaps = count_gaps();
        const Status done = maintain_bases();
        // A replica is busy while it syncs, and the primary then makes the base. After a gap the
        // next base begins at once.
        const bool excused =
            !done && done.error().code == Errc::busy && (!options_.primary || count_gaps() != gaps);
        lock.lock();
        survey_failure_.clear();
        report(base_failure_, excused ? ok_status() : done);
        changed_.wait_for(lock, done ? interval : std::min(retry, interval),
                          [&] { return stopping_ || breaks_ != breaks; });
        retry = done ? kBaseRetryFirst : std::min(retry * 2, interval);
    }
}

Status Archiver::maintain_bases() {
    history_ = history_.anew();
    Survey found = TANIST_TRY(survey_and_publish());
    if (!options_.primary) return assist_primary(found);
    survey_due_ = boot_now() + survey_interval(options_.settings);
    // The archive may have the last good copy. After a gap, later commits need a base all the same.
    if (const std::string doubt = options_.primary->doubt(); !doubt.empty()) {
        if (!found.latest) TANIST_TRY(make_base());
        base_is_due_ = false;
        return invalid(doubt + ", so no file expires, and only a gap gets a new base");
    }
    Nanos patience = patience_for_replicas();
    const std::vector<ArchivedFile> offers = open_offers(found.catalog);
    const bool offered = !offers.empty();
    if (offered) base_is_due_ = true;
    Result<bool> accepted = true;
    for (const ArchivedFile& offer : offers) {
        if (accepted) accepted = judge_offer(found.catalog, offer);
        if (accepted && !*accepted) patience = Nanos(0);
    }
    if (offered) found = TANIST_TRY(survey_and_publish());
    // Retention runs after a failed offer and before the base, because the store may be full.
    const bool expires = offered || ++surveys_ >= kSurveysPerRetention || log_fails();
    const Status retained = maintain_histories(found, expires);
    if (!accepted) return accepted.error();
    const auto verdict = schedule_.step(found, patience, utc_now(), boot_now());
    base_is_due_ = verdict != BaseSchedule::Verdict::not_due;
    if (!base_is_due_ || (verdict != BaseSchedule::Verdict::make && patience > Nanos(0)))
        return retained;
    TANIST_TRY(make_base());
    found = TANIST_TRY(survey_and_publish());
    // An engine that the extension starts may end before its next survey.
    const Status maintained = maintain_histories(found, true);
    base_is_due_ = false;
    return maintained;
}

// A replica adds only to a history that it can restore. A primary cannot tell a wrong key from a
// rotated one, so the replica must report its key before a failover.
Status Archiver::assist_primary(const Survey& found) {
    const Lsn applied(control_->applied_lsn.load());
    const Lsn archived = found.catalog.logs.empty() ? Lsn(0) : found.catalog.tip()->last.lsn();
    if (archived >= std::min(awaited_, applied)) {
        awaited_ = applied;
        awaited_by_ = boot_now() + options_.settings.every + kPrimaryArchivesWithin;
    } else if (boot_now() >= awaited_by_) {
        return invalid("the primary does not add its commits to " + history_.where() +
                       "; see its status, and give all nodes the same archive");
    }
    const ArchivedFile* tip = found.catalog.tip();
    if (!found.latest && tip != nullptr && tip->key != history_.key()) {
        return invalid(
            history_.key() == 0
                ? "the archive is encrypted, so this node would archive nothing after a failover; "
                  "set encrypt_at_rest = true, with the primary's key"
                : "the primary does not archive with this node's key, which a restore would need "
                  "after a failover; give all nodes the same encrypt_at_rest_key");
    }
    const bool makes = found.latest && schedule_.step(found, Nanos(0), utc_now(), boot_now()) ==
                                           BaseSchedule::Verdict::make;
    // Only a write shows that this node could archive after a failover.
    if (!found.latest || (has_written_ && !makes)) return ok_status();
    const Status written = makes ? make_base() : history_.check_writable();
    has_written_ = written.ok();
    return written;
}

// Removing the hashes accepts the offer.
Result<bool> Archiver::judge_offer(const Catalog& catalog, const ArchivedFile& offer) {
    const ArchivedFile& hashes =
        *std::ranges::find(catalog.hashes, offer.sequence, &ArchivedFile::id);
    auto differing = compare_pages(*options_.database, history_, hashes, yielding_to_commits());
    if (differing) TANIST_TRY(end_of_reading());
    const Result<Pgno> wrong =
        differing ? first_unexplained(history_, offer, std::move(*differing)) : differing.error();
    if (!wrong && !is_lasting(wrong.error())) return wrong.error();
    const bool accepted = wrong && wrong->value == 0;
    if (wrong && !accepted) {
        note(NoteLevel::error, "a replica's base differs from this database and is not used",
             {{"page", std::to_string(wrong->value)},
              {"remedy", "tanist verify " + shell_word(options_.db)}});
    } else if (!wrong) {
        // A gap may have come meanwhile.
        const Catalog now = TANIST_TRY(history_.list(HistoryFolder::Extent::recent));
        if (std::ranges::count(open_offers(now), offer) == 0) return false;
        note(NoteLevel::warning, "a replica's base cannot be checked and is deleted",
             {{"file", offer.name()}, {"reason", wrong.error().message}});
    }
    if (!accepted) TANIST_TRY(history_.remove(offer));
    TANIST_TRY(history_.remove(hashes));
    return accepted;
}

Result<Survey> Archiver::survey_and_publish() {
    Lock lock(mutex_);
    const uint64_t breaks = breaks_;
    const uint64_t written = written_;
    lock.unlock();
    Result<Survey> found = survey(history_, damaged_, written);
    Status readable = ok_status();
    while (options_.primary && found && found->latest && found->latest->base.id != whole_base_) {
        const ArchivedFile& base = found->latest->base;
        Result<bool> is_torn = history_.is_torn(base);
        // A new base may be denied as well, so none is made for this reason.
        if (is_denied(is_torn)) {
            readable = std::move(is_torn).error().in("a restore cannot read the newest base");
            break;
        }
        if (has_bad_block(base, is_torn, bad_bases_) || TANIST_TRY(std::move(is_torn))) {
            damaged_.insert(base.id);
            found = survey(history_, damaged_, written);
        } else {
            whole_base_ = base.id;
        }
    }
    if (!found || !options_.primary) return found;
    const ArchivedFile* tip = found->catalog.tip();
    // A store that is emptied under load has new log files by now, but no origin.
    const Result<Origin> origin = history_.read_origin();
    if (!origin && origin.error().code != Errc::corrupt) return origin.error();
    const Epoch epoch(control_->epoch.load());
    const bool copy_has_tip = tip != nullptr && is_of_copy(*tip);
    const bool copy_writes =
        std::ranges::any_of(timelines_of(found->catalog),
                            [&](const auto& one) { return is_of_copy(*one.logs.back()); });
    lock.lock();
    has_met_copy_ = has_met_copy_ || copy_writes;
    base_.reset();
    if (tip != nullptr && tip->last.position.epoch > epoch) {
        return Error{Errc::stale_epoch,
                     history_.where() + " has epoch " +
                         std::to_string(tip->last.position.epoch.value) +
                         ", so a restore ignores this node; if this node is the rightful primary, "
                         "give it another archive"};
    }
    if (tip == nullptr || tip->sequence < written || !origin ||
        (tip->sequence == written && found->catalog.lacks_part(*tip))) {
        resume_due_ = true;
        return corrupt(history_.where() + " has lost files that were written to it");
    }
    // The copy may have stopped. The next file then gives the history's end back to this node.
    // A node without commits may be the copy itself.
    if (copy_has_tip) {
        resume_due_ = resume_due_ || control_->commits_captured != commits_at_start_;
        return corrupt(history_.where() + " ends with the commits of a copy of this node; stop it");
    }
    if (found->latest) base_ = found->latest->base;
    surveyed_ = breaks;
    report(read_failure_, readable);
    return found;
}

// A base may take hours, and the status must not show the archive as it was before. An archive that
// has lost files, or has another writer, ends the work. Other errors are only shown.
Status Archiver::survey_if_due() {
    if (!options_.primary || boot_now() < survey_due_) return ok_status();
    const Result<Survey> found = survey_and_publish();
    const Status done = found ? maintain_histories(*found, false) : found.error();
    survey_due_ = boot_now() + survey_interval(options_.settings);
    if (found || (found.error().code != Errc::corrupt && found.error().code != Errc::stale_epoch)) {
        const Lock lock(mutex_);
        report(survey_failure_, done);
        return ok_status();
    }
    return Error{Errc::busy, found.error().message};  // a lasting error would reject an offer
}

// No restore can use pages that were read on both sides of a gap, so a gap ends the work.
Pause Archiver::yielding_to_commits() {
    return [this, seen = control_.captured().position,
            before = count_gaps()](Nanos worked) mutable -> Status {
        if (options_.primary && count_gaps() != before)
            return Error{Errc::busy, "the history has a gap, so the base begins again"};
        TANIST_TRY(survey_if_due());
        const Position now = control_.captured().position;
        const bool busy = std::exchange(seen, now) != now;
        return pause(busy ? std::min(worked * kRestPerWork, kRestMax) : Nanos(0));
    };
}

bool Archiver::log_fails() const {
    const Lock lock(mutex_);
    return !log_failure_.empty();
}

// Only a change of this number has a meaning.
uint64_t Archiver::count_gaps() const {
    const Lock lock(mutex_);
    return control_->gaps.load() + lost_;
}

// A base may take hours, so a short outage of the store must not make it begin again.
Status Archiver::outlast_outage(const std::function<Status()>& put) {
    const Instant give_up = boot_now() + kOutageLongest;
    Status done = put();
    while (!done && done.error().code == Errc::unreachable && boot_now() < give_up) {
        Lock lock(mutex_);
        report(base_failure_, done);
        if (changed_.wait_for(lock, kBaseRetryFirst, [&] { return stopping_; })) break;
        lock.unlock();
        done = put();
        lock.lock();
        if (done) report(base_failure_, done);
    }
    return done;
}

Status Archiver::make_base() {
    const LogPoint from = TANIST_TRY(options_.database->at_least());
    const auto retry = [this](const auto& put) { return outlast_outage(put); };
    FileWriter pages(history_, ArchivedFile::Kind::base, retry);
    FileWriter hashes(history_, ArchivedFile::Kind::hashes, retry);
    const auto copy = [&](ByteView image) -> Status {
        Bytes hash;
        if (!options_.primary) ByteWriter(hash).u64(hash64(image));
        TANIST_TRY(hashes.write(hash));
        return pages.write(image);
    };
    TANIST_TRY(read_pages(*options_.database, copy, yielding_to_commits()));
    const LogPoint last = TANIST_TRY(end_of_reading());
    const auto finish = [&, now = utc_now()](FileWriter& file, uint64_t hashes_id) {
        return file.finish(ArchivePoint::of(from), ArchivePoint::of(last), now, hashes_id);
    };
    const ArchivedFile offered = TANIST_TRY(options_.primary ? ArchivedFile() : finish(hashes, 0));
    TANIST_TRY(finish(pages, offered.id));
    note(NoteLevel::info, "a base is archived",
         {{"archive", history_.where()}, {"position", to_string(last.position)}});
    return ok_status();
}

// On a primary, waits until the log files have every commit whose pages may have been read.
Result<LogPoint> Archiver::end_of_reading() {
    Result<LogPoint> last = options_.database->at_most([&](Nanos time) { return pause(time); });
    if (!last || !options_.primary) return last;
    const auto reached = [&] { return through_ >= last->position.lsn.value; };
    Lock lock(mutex_);
    urgent_ = std::max(urgent_, last->position.lsn);
    changed_.notify_all();
    changed_.wait_for(lock, kLogReachesBaseWithin, [&] { return stopping_ || reached(); });
    if (reached()) return last;
    return Error{Errc::busy, "the log files do not reach the new base"};
}

// Also chooses a history as restore_if_missing would, so that the operator sees a conflict early.
Status Archiver::maintain_histories(const Survey& found, bool expires) {
    const UtcTime now = utc_now();
    clock_.set_keep(keep_);
    const UtcTime horizon = clock_.horizon(found.catalog, now, boot_now());
    const UtcTime store_time = clock_.store_time(found.catalog, boot_now());
    if (expires) {
        const Expiry expiry =
            TANIST_TRY(remove_expired(history_, found.catalog, horizon, now, damaged_, store_time));
        const bool waits = expiry == Expiry::awaits_key;
        if (waits && control_.notice(Topic::expiry).empty())
            note(NoteLevel::warning, kExpiryAwaitsKey);
        control_.set_notice(Topic::expiry, waits ? kExpiryAwaitsKey : "");
        surveys_ = 0;
    }
    if (!found.latest) return ok_status();
    const std::vector<HistoryFolder> histories = TANIST_TRY(history_.siblings());
    if (!expires && histories.size() == histories_) return ok_status();
    const std::vector<HistorySpan> all = TANIST_TRY(read_spans(histories));
    const std::vector<HistorySpan> spans = lineage_of(all, options_.db);
    const auto own = std::ranges::find(
        spans, history_.group(), [](const HistorySpan& span) { return span.history.group(); });
    if (own == spans.end()) return ok_status();
    const Result<const HistorySpan*> chosen = choose_history(spans, Latest{});
    // A younger history looks like the successor of this one, until this one is written to.
    if (chosen && *chosen != &*own &&
        now - (*chosen)->origin.began > kSurveysOfOverlap * survey_interval(options_.settings)) {
        options_.primary->append_record();
    }
    const std::string conflict = describe_conflict(spans, *own);
    // A predecessor archives its last commits when it is stopped.
    const bool is_settled =
        now - own->origin.began > kSurveysOfOverlap * survey_interval(options_.settings);
    histories_ = conflict.empty() && is_settled && &*own == &spans.back() ? all.size() : 0;
    const std::vector<const HistorySpan*> expired =
        expired_histories(spans, *own, std::max(horizon, clock_.horizon(spans, now)), keep_);
    if (conflict.empty() && !expired.empty()) {
        TANIST_TRY(check_base(history_, found.latest->base, damaged_));
        for (const HistorySpan* span : expired) {
            note(NoteLevel::info, "an earlier history of the archive expires",
                 {{"folder", span->history.where()}, {"ended", to_string(span->ended)}});
            TANIST_TRY(remove_history(span->history));
            TANIST_TRY(pause(Nanos(0)));  // a stop must not wait for thousands
        }
    }
    const Lock lock(mutex_);
    conflict_ = conflict.empty() ? describe_skipped(spans, *own) : conflict;
    publish();
    return ok_status();
}

Nanos Archiver::patience_for_replicas() const {
    if (!options_.primary) return Nanos(0);
    for (size_t i = 0; i < std::min<size_t>(control_->peers.load(), limits::kMembersMax); ++i) {
        if (control_.peer(i).state != PeerState::streaming) continue;
        return kSurveysForReplica * survey_interval(options_.settings) + kFirstPartWithin;
    }
    return Nanos(0);
}

}  // namespace tanist

// The half of Archiver that makes bases and removes expired files.
#include <algorithm>

#include "replicator/archive/archiver.h"
#include "replicator/archive/lineage.h"
#include "replicator/archive/retention.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kBaseRetryFirst = 1s;
// Less than the time after which parts count as abandoned (retention.cc).
constexpr Nanos kLogReachesBaseWithin = 10min;
// While commits arrive, a base leaves disk and processors to them for most of the time.
constexpr int kRestPerWork = 2;
constexpr Nanos kRestMax = 200ms;
constexpr int kSurveysPerRetention = 12;
// A replica sees within one survey that a base is due. Its first part takes some time more.
constexpr int kSurveysForReplica = 2;
constexpr Nanos kFirstPartWithin = 10s;
// An old container may run beside its successor for a short time, without a commit.
constexpr int kSurveysOfOverlap = 2;

UtcTime utc_now() { return utc_time_of(unix_now_ns()); }

bool is_related(const HistorySpan& a, const HistorySpan& b) {
    return a.origin.database == b.origin.database || a.origin.parent == b.history.group() ||
           b.origin.parent == a.history.group();
}

// Removes the histories that `own` has succeeded, once their successor reaches back to `horizon`.
// The oldest goes first, because each one is found through its successor.
Status remove_ancestors(const std::vector<HistorySpan>& spans, const HistorySpan& own,
                        UtcTime horizon) {
    std::vector<const HistorySpan*> expired;
    const HistorySpan* child = &own;
    for (auto parent = spans.rbegin(); parent != spans.rend(); ++parent) {
        if (parent->history.group() != child->origin.parent) continue;
        if (parent->origin.database != own.origin.database || parent->overlaps(*child)) break;
        if (child->origin.began <= horizon) expired.insert(expired.begin(), &*parent);
        child = &*parent;
    }
    for (const HistorySpan* span : expired) TANIST_TRY(remove_history(span->history));
    return ok_status();
}

}  // namespace

void Archiver::run_bases() {
    give_way(kReplicaGivesWay);
    const Nanos interval = survey_interval(options_.settings);
    Nanos retry = kBaseRetryFirst;
    Lock lock(mutex_);
    changed_.wait(lock, [&] { return stopping_ || breaks_ > 0 || !options_.primary; });
    while (!stopping_) {
        const uint64_t breaks = breaks_;
        lock.unlock();
        const Status done = maintain_bases();
        lock.lock();
        // A replica is busy while it syncs. The primary then makes the base.
        const bool excused = !done && !options_.primary && done.error().code == Errc::busy;
        report(base_failure_, excused ? ok_status() : done);
        changed_.wait_for(lock, done ? interval : std::min(retry, interval),
                          [&] { return stopping_ || breaks_ != breaks; });
        retry = done ? kBaseRetryFirst : std::min(retry * 2, interval);
    }
}

// A replica only adds to a history that can be restored. Otherwise it may have another directory or
// another key than its primary.
Status Archiver::maintain_bases() {
    Result<Survey> found = survey_and_publish();
    if (!found) return std::move(found).error();
    if (!options_.primary && !found->latest) return ok_status();
    // Before the base, because the store may be full.
    const bool retains = options_.primary && ++surveys_ >= kSurveysPerRetention;
    const Status retained = retains ? maintain_histories(*found) : ok_status();
    const auto verdict = schedule_.step(*found, patience_for_replicas(), utc_now(), boot_now());
    base_is_due_ = verdict != BaseSchedule::Verdict::not_due;
    if (verdict != BaseSchedule::Verdict::make) return retained;
    TANIST_TRY(make_base());
    if (!options_.primary) return ok_status();
    found = survey_and_publish();
    if (!found) return std::move(found).error();
    // An engine that the extension starts may end before its next survey.
    const Status maintained = maintain_histories(*found);
    base_is_due_ = false;
    return maintained;
}

Result<Survey> Archiver::survey_and_publish() {
    Lock lock(mutex_);
    const uint64_t breaks = breaks_;
    const uint64_t written = through_;
    lock.unlock();
    Result<Survey> found = survey(history_);
    if (!found || !options_.primary) return found;
    const ArchivedFile* tip = found->catalog.tip();
    const Epoch epoch(control_->epoch.load());
    lock.lock();
    base_.reset();
    if (tip != nullptr && tip->last.position.epoch > epoch) {
        return Error{Errc::stale_epoch,
                     history_.where() + " has epoch " +
                         std::to_string(tip->last.position.epoch.value) +
                         ", so a restore ignores this node; if this node is the rightful primary, "
                         "give it another archive"};
    }
    if (tip == nullptr || tip->last.lsn().value < written) {
        resume_due_ = true;
        return Error{Errc::corrupt, history_.where() + " has lost files that were written to it"};
    }
    if (found->latest) base_ = found->latest->base;
    surveyed_ = breaks;
    publish();
    return found;
}

Status Archiver::make_base() {
    LiveDatabase& database = *options_.database;
    const Result<LogPoint> from = database.at_least();
    if (!from) return from.error();
    FileWriter out(history_, ArchivedFile::Kind::base);
    Position seen = control_.captured().position;
    TANIST_TRY(copy_pages(database, out, [&](Nanos worked) {
        const Position now = control_.captured().position;
        const bool busy = std::exchange(seen, now) != now;
        return pause(busy ? std::min(worked * kRestPerWork, kRestMax) : Nanos(0));
    }));
    const Result<LogPoint> last = database.at_most([&](Nanos time) { return pause(time); });
    if (!last) return last.error();
    if (options_.primary) TANIST_TRY(wait_for_log(last->position.lsn));
    TANIST_TRY(out.finish(ArchivePoint::of(*from), ArchivePoint::of(*last), utc_now(), 0));
    note(NoteLevel::info, "a base is archived",
         {{"archive", history_.where()}, {"position", to_string(last->position)}});
    return ok_status();
}

// A primary names its base when the log files have reached it, so the base is of use at once.
Status Archiver::wait_for_log(Lsn lsn) {
    Lock lock(mutex_);
    urgent_ = std::max(urgent_, lsn);
    changed_.notify_all();
    changed_.wait_for(lock, kLogReachesBaseWithin,
                      [&] { return stopping_ || through_ >= lsn.value; });
    if (through_ >= lsn.value) return ok_status();
    return Error{Errc::busy, "the log files do not reach the new base"};
}

Status Archiver::maintain_histories(const Survey& found) {
    const UtcTime now = utc_now();
    const UtcTime horizon = now - options_.settings.keep;
    TANIST_TRY(remove_expired(history_, found.catalog, horizon, now));
    const Result<std::vector<HistoryFolder>> histories = history_.siblings();
    if (!histories) return histories.error();
    const Result<std::vector<HistorySpan>> spans = read_spans(*histories);
    if (!spans) return spans.error();
    const auto own = std::ranges::find(
        *spans, history_.group(), [](const HistorySpan& span) { return span.history.group(); });
    if (own == spans->end()) return ok_status();
    std::string conflict;
    for (const HistorySpan& other : *spans) {
        if (&other == &*own || !other.has_base || !is_related(other, *own)) continue;
        // The younger history looks like the successor of this one, until this one is written to.
        const bool outlived =
            other.origin.began >= own->ended &&
            now - other.origin.began > kSurveysOfOverlap * survey_interval(options_.settings);
        if (outlived) options_.primary->append_record();
        if (!outlived && !other.overlaps(*own)) continue;
        conflict = "another cluster has written a copy of this database to " +
                   other.history.where() +
                   ", so a restore cannot choose; give the copy an archive of its own, and remove "
                   "its folder here";
    }
    if (found.latest) TANIST_TRY(remove_ancestors(*spans, *own, horizon));
    if (conflict.empty()) surveys_ = 0;
    const Lock lock(mutex_);
    conflict_ = conflict;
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

// Decides when a base is due and which node makes it, and copies a live database into one.
//
// A replica's disk may have damaged a page. So a replica's base is only an offer, until the primary
// has compared the page hashes with its own.
//
// Nodes exchange no messages about bases. Each one lists the archive now and then. A replica begins
// a base as soon as one is due; a primary with replicas waits for that first. Two bases at once
// cost space, and nothing else.
#pragma once

#include "replicator/archive/plan.h"
#include "replicator/base/instant.h"
#include "replicator/config/settings.h"
#include "replicator/sync/page_reader.h"

namespace tanist {

// How often a node lists the archive.
Nanos survey_interval(const ArchiveSettings& settings);

// True if the archive's content caused the error, so a retry would not help.
inline bool is_lasting(const Error& error) {
    return error.code == Errc::not_found || is_damage(error) || error.code == Errc::refused;
}

struct Survey {
    Catalog catalog;  // at least HistoryFolder::Extent::recent
    // Nothing: the end of the history cannot be restored with this node's key.
    std::optional<RestorePlan> latest;
};
// `written`: the sequence of a log file that must be seen. If a log has gone back, that file may
// lie before the recent ones.
Result<Survey> survey(const HistoryFolder& history, const DamagedBases& damaged, uint64_t written);

// Pure.
class BaseSchedule {
  public:
    enum class Verdict { not_due, leave_to_others, make };
    explicit BaseSchedule(std::chrono::milliseconds every) : every_(every) {}
    // A base is due when the last one is old, or when replaying the log takes longer than reading
    // it. This node makes it if no other node has got further with one for `patience`. A node that
    // begins again and again gets no further. With zero patience, any work since the last step
    // counts.
    Verdict step(const Survey& survey, Nanos patience, UtcTime today, Instant now);

  private:
    size_t follow_unfinished(const Catalog& catalog);

    std::chrono::milliseconds every_;
    uint64_t due_after_ = 0;  // id of the base whose successor is due
    Instant idle_since_;      // when another node last got further with that successor
    size_t furthest_ = 0;     // the parts that it had then
    std::map<uint64_t, size_t> unfinished_;  // the parts of each such file at the last step, by id
};

// Waits for the given time. busy: the caller must cancel its work.
using Pause = std::function<Status(Nanos)>;

// A database whose pages are read without a lock or a transaction (sync/page_source.h). busy: the
// database cannot be read now, or was replaced meanwhile. One thread.
class LiveDatabase {
  public:
    virtual ~LiveDatabase() = default;
    // A point whose commits the database has. Called before the first page is read.
    virtual Result<LogPoint> at_least() = 0;
    // Opens the database for one piece of work. It stays closed during requests to the store.
    virtual Status read(const std::function<Status(PageReader&)>& work) = 0;
    // A point that covers every page that was read. Called after the last page.
    virtual Result<LogPoint> at_most(const Pause& pause) = 0;
};

// Visits all pages that the database has at the start; later pages are in the log. After every few
// megabytes, calls `worked` with the time that they took.
Status read_pages(LiveDatabase& database, const std::function<Status(ByteView image)>& visit,
                  const Pause& worked);
// By page number: whether the page has another hash than in the file of `hashes`.
Result<std::vector<bool>> compare_pages(LiveDatabase& database, const HistoryFolder& history,
                                        const ArchivedFile& hashes, const Pause& worked);
// The first of the `differing` pages that no record after `offer` has changed; 0: there is none.
// Requires: the log files reach the state that was compared. not_found: they do not lead on from
// `offer`.
Result<Pgno> first_unexplained(const HistoryFolder& history, const ArchivedFile& offer,
                               std::vector<bool> differing);

}  // namespace tanist

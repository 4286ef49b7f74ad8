// This folder has both sides of a delta sync. It may use sqlite, log, wire and apply.
//
// Delta sync, the replica's side. Requests page ranges with the hashes of the pages that it has,
// stages the received pages, and installs them together with the log. Readers see the install as
// one step.
//
// The staging directory is <db>-tanist/base/ (sync/staging.h). Staged pages survive an
// interruption: the next sync compares them by hash like any others, so only missing or changed
// pages are sent again.
//
// Why the result is consistent: each page of the copy is an image from some moment between the
// sync's base and its end. (Its hash was equal, or the primary sent it.) Every page that changed
// after the base is in the log after the base, as a whole image. The install puts the last of these
// images over the copy, so each page is as of record `up_to`, whatever the copy had.
//
// An existing database gets the staged pages and the records in one WAL transaction: readers see
// the old state or the new one. If there is no database, or its page size differs (which no WAL
// transaction can change), the staged pages become the database. Connections that have the old file
// open keep its last state until they reopen it.
//
// One thread. Memory: one bit per page, the pages of one SyncAsk, and the places of the pages in
// the records.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <unordered_map>

#include "replicator/apply/applier.h"
#include "replicator/apply/log_pages.h"
#include "replicator/sync/install_plan.h"
#include "replicator/sync/page_reader.h"
#include "replicator/sync/staging.h"
#include "replicator/wire/message.h"

namespace tanist {

struct SyncProgress {
    uint64_t bytes_done = 0;  // of the database, compared or received
    uint64_t bytes_total = 0;
    uint64_t bytes_received = 0;
};

class SyncSink {
  public:
    // `outdate` runs before and after an install whose schema readers may overlook
    // (cached_schema.h).
    SyncSink(const SqliteApi& api, const std::string& db_path, const std::string& staging_directory,
             StagedForm form, std::function<Status()> outdate = ok_status)
        : api_(api),
          db_path_(db_path),
          directory_(staging_directory),
          staging_(staging_directory, db_path, std::move(form)),
          outdate_(std::move(outdate)) {}
    // Begins a sync. `current` reads the present database and must outlive the sync. It is null if
    // no applier has the database open. An old copy of the database may exist all the same; it is
    // then compared and updated like any other, or replaced if it cannot be opened or
    // if `replaces`: its disk has lost pages.
    Status begin(const SyncBegin& begin, SqliteHandle* current, bool replaces = false);
    // The next range to request, with hashes. Nothing if all ranges have been requested.
    Result<std::optional<SyncAsk>> next_ask();
    // `total`: the pages of the whole answer, with its last message. An earlier primary gives none.
    // corrupt: some of them have not arrived.
    Status got(const SyncPages& pages, std::optional<uint64_t> total = {});
    bool complete() const;  // all requests were answered
    // Makes the database consistent at the log's record `up_to` (>= the SyncEnd's position) and
    // writes the intent. `applier` owns begin()'s `current`. If that was null, `applier` is null
    // too, and the caller opens one afterwards. Errors: busy and no_space (try again); refused (a
    // GAP, or another program has changed the database, so a new sync is needed). While the intent
    // does not say syncing, the database is unchanged.
    Result<LogPoint> install(LogReader& log, Lsn up_to, IntentFile& intent, Applier* applier);
    // Finishes an install that a crash interrupted after its plan was written
    // (sync/install_plan.h), at whatever step. `log` holds the sync's records, as for install().
    // corrupt: the install cannot be finished.
    Status finish_install(LogReader& log, IntentFile& intent);
    // The file that install() has made to replace the database. Handles on the old file must be
    // closed then, also after an error. Nothing: the database was updated in place.
    const std::optional<FileStat>& new_file() const { return new_file_; }
    bool replaces() const { return replaces_; }  // install() will make such a file
    SharedLock take_published() { return staging_.take_published(); }  // shows its readers
    SyncProgress progress() const { return progress_; }
    // Counts the pages of interrupted attempts, too. Page 1 is always sent, so it does not count.
    uint64_t differing_bytes() const {
        return (staging_.page_count() - (staging_.has(1) ? 1 : 0)) * began_.page_bytes;
    }

  private:
    struct Range {
        uint32_t first = 0;
        uint32_t count = 0;
        std::vector<uint32_t> digests = {};  // of each page in the present database
        uint64_t received = 0;               // pages
    };
    // Changes if another program commits, replaces the file, or writes over it.
    struct Version {
        uint64_t inode = 0;
        int64_t modified_ns = 0;
        uint32_t commits = 0;
        bool operator==(const Version&) const = default;
    };
    Result<Version> read_version();
    Status check_unchanged();
    Result<uint32_t> digest_for_plan(const LogPages& records, uint32_t db_pages);
    bool stays(uint32_t pgno, const LogPages& records) const;
    Error another_file() const;
    void open_old_copy();
    Status has_room() const;
    Status hash_range(SyncAsk& ask, Range& range);
    Result<LogPoint> gather(LogReader& log, Lsn up_to, LogPages& records) const;
    Status stage_rest(LogPages& records);
    Status write_plan(const InstallPlan& plan, SqliteHandle* database, IntentFile& intent);
    Status end_install();
    Result<bool> outdates_schemas(SqliteHandle& database, LogPages& records, uint32_t db_pages);
    Status update_database(LogPages& records, uint32_t db_pages, const LogPoint& end,
                           IntentFile& intent, Applier* applier);
    Status commit(PageSource& pages, const LogPoint& end, IntentFile& intent, Applier* applier);
    Status replace_database(InstallPlan plan, IntentFile& intent);
    Status accept_new_file(const InstallPlan& plan, IntentFile& intent);

    const SqliteApi& api_;
    std::string db_path_;
    std::string directory_;
    Staging staging_;
    std::function<Status()> outdate_;
    SyncBegin began_;
    std::unique_ptr<SqliteHandle> old_copy_;  // a database that no applier has open
    std::optional<PageReader> current_;       // of the database that is updated
    Version version_;                         // of that database at begin()
    uint32_t in_place_ = 0;                   // the digest of its pages that were found equal
    bool was_missing_ = false;                // the database, at begin()
    bool replaces_ = false;  // the staged pages become the database; else they are written into it
    std::optional<FileStat> new_file_;
    uint32_t next_page_ = 1;
    uint32_t next_ask_ = 1;
    std::unordered_map<uint32_t, Range> open_asks_;
    SyncProgress progress_;
};

}  // namespace tanist

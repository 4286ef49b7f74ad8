// This folder keeps the log of records. It may use base and os.
//
// The durable sequence of records of one group: segments in <db>-tanist/log/.
// Format, torn-tail rule, recycling: docs/log-format.md.
//
// One owner thread appends to a Log. LogReaders, one per thread, read through their own file
// handles and see a record only after publish(). An append has three steps: begin, write...,
// finish. A record of any size thus needs only bounded memory. The header is written last, so a
// torn append never looks like a record.
//
// A replica's log does not start at LSN 1. Its history starts at base(): everything up to base() is
// in the database file. reset() moves the base.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replicator/base/instant.h"
#include "replicator/base/limits.h"
#include "replicator/log/record.h"
#include "replicator/os/file.h"
#include "replicator/os/log_cipher.h"

namespace tanist {

// The time for one retain() on a thread that commits wait for.
inline constexpr Nanos kRetainLongest = std::chrono::milliseconds(30);

constexpr const char* kNextLog = "/next";  // the log of a sync, within the node's log

struct LogOptions {
    uint64_t segment_bytes = limits::kSegmentBytes;
    uint64_t bytes_max = limits::kLogBytesMax;  // bound of retention
    // Defers the sync of a full segment and of the next segment's head to the next sync, so that
    // appending does not wait for the disk. After a power failure the log may end anywhere after
    // the last sync, in any segment. retain() keeps at least one segment whose head is durable.
    bool sync_later = false;
    // The cipher opens sealed records. With `seal`, new records are sealed too; if the last segment
    // is not sealed with this key, they start a new segment.
    std::shared_ptr<const LogCipher> cipher = nullptr;
    bool seal = false;
    // This many bytes of the newest records stay in memory for readers, until retain() finds the
    // log idle.
    size_t recent_bytes = 0;
    // New segments store small commits as deltas, unless they are sealed. segment_bytes and
    // retention count whole pages even then, because they bound the work of a start and of a
    // catch-up.
    bool deltas = false;
    // The durable mark is one more block for the next sync to write. So after a few quick syncs,
    // only one in this time is marked. mark_last_sync() marks the rest.
    Nanos mark_every{0};
};

// A sync that another thread performs: Log::begin_sync(), LogSync::run(), Log::end_sync().
class LogSync {
  public:
    Status run();  // any thread
    // The last LSN that is durable after run() has succeeded.
    Lsn through() const { return through_.position.lsn; }

  private:
    friend class Log;
    File head_;  // the segment whose head and name are not yet durable
    Bytes head_bytes_;
    Lsn head_first_;
    std::string directory_;
    std::vector<File> files_;
    std::vector<Lsn> whole_;  // first LSNs of the full segments in `files_`
    LogPoint through_;
    uint64_t generation_ = 0;
};

struct LogStat {
    uint64_t segments = 0;
    uint64_t bytes = 0;  // of records, as stored
    Lsn first;           // oldest record; zero if there is none
    LogPoint base;       // the point before `first`
    LogPoint end;
    Lsn in_doubt;  // the last record in doubt, see check(); zero if there is none
};

struct LogDamage {
    Lsn lsn;
    std::string reason;  // names the file
};

// A segment that receives no more records.
struct ClosedSegment {
    std::string name;   // file name in the log's directory
    LogPoint previous;  // the point before its first record
    LogPoint last;      // its last record
    bool operator==(const ClosedSegment&) const = default;
};

struct LogRecovery {  // what open() found
    bool created = false;
    uint64_t torn_bytes = 0;  // cut from the tail
    std::string torn_reason;  // why the tail was torn; empty if the end is clean
};

// The last LSN that may be applied. The log has records up to `have`, and the primary reports that
// all records up to `committed` are settled. An ABORT directly follows the commit that it takes
// back. If committed > have, the ABORT of the last record may still be missing, so that record must
// wait. For earlier records, is_aborted() has the answer.
inline Lsn appliable(Lsn have, Lsn committed) {
    if (committed <= have) return committed;
    return Lsn(have.value == 0 ? 0 : have.value - 1);
}

class LogReader;

class Log {
  public:
    // Opens or creates a log. Errors: corrupt (damage before the end; position and bytes are in the
    // message, nothing is changed), version (a segment of a later version), invalid (the log of
    // another group), refused (options.cipher does not have the key of a sealed segment). A zero
    // `group` accepts any group and creates nothing.
    static Result<std::unique_ptr<Log>> open(const std::string& directory, GroupId group,
                                             const LogOptions& options);
    // Creates a log whose history continues after `base`. Requires: `directory` holds no log.
    static Result<std::unique_ptr<Log>> create(const std::string& directory, GroupId group,
                                               const LogPoint& base, const LogOptions& options);
    ~Log();
    // Tells the log that its directory was renamed. Requires: no reader, no sync in progress.
    void moved_to(const std::string& directory);
    // Prepares the open log for the primary, which saves the scan of open(). Sets sync_later.
    // False: the log must be opened again.
    bool pass_to_primary();

    GroupId group() const;
    const LogRecovery& recovery() const;
    LogStat stat() const;   // any thread
    LogPoint end() const;   // last published record, or base(); any thread
    LogPoint base() const;  // any thread
    // Header of the last record, published or not.
    std::optional<RecordHeader> last() const;

    // -- appending: owner thread only. no_space and io leave the log as it was before begin().
    Status begin(uint64_t payload_bytes);
    Status write(ByteView payload_part);  // in order; also used for a received record's payload
    // Primary. The caller sets kind, epoch, page fields, time and WAL point of `header`. finish()
    // fills in lsn, previous, payload sizes, payload_hash and chain, and returns the complete
    // header.
    Result<RecordHeader> finish(RecordHeader header);
    // Replica. The primary sent `header`. Errors: corrupt if payload or chain do not match; invalid
    // if the record is not the successor of the last one.
    Status finish_received(const RecordHeader& header);
    void abandon();  // between begin and finish
    // Makes finished records visible to readers, with one write for many small records. After an
    // error, the next publish() writes them again.
    Status publish();
    // Syncs everything published (fdatasync) and returns the durable end. If a sync fails,
    // nothing can be appended until the log is opened again: the kernel forgets the data that it
    // could not write.
    Result<LogPoint> sync();
    // The same in three steps, so that another thread can do the second one while this thread
    // appends. begin_sync() returns nothing if everything is durable or a sync is in progress.
    // end_sync() returns the last durable LSN. Without `records`, only the last segment's head is
    // synced, for retain().
    Result<std::optional<LogSync>> begin_sync(bool records);
    Result<Lsn> end_sync(const LogSync& task, const Status& outcome);
    // Writes the mark that mark_every has put off. retain() and the destructor do so, too.
    void mark_last_sync();
    // Drops all records. The history continues after `base`. Durable on return.
    Status reset(const LogPoint& base);
    // Closes `log`, and drops its records after `last`. Durable on return. After an error or a
    // crash, the log ends at `last` or later. invalid: `last` is no record of the log.
    static Status truncate(std::unique_ptr<Log> log, const LogPoint& last);
    // Drops the oldest whole segments while the log holds more than bytes_max. If `needed` is set,
    // also drops segments below `needed` as long as `keep_bytes` remain. Always keeps the last
    // segment, unpublished records, and the records after `dispensable`. Returns the new first LSN;
    // zero if the log has no records. Each drop costs a sync. So after `until` the drops stop, once
    // the log meets bytes_max and has fewer segments than after the last call.
    Result<Lsn> retain(Lsn needed, uint64_t keep_bytes, Lsn dispensable = Lsn(UINT64_MAX),
                       Instant until = {INT64_MAX});
    Status drop_spares();  // removes the files that retain() has kept for reuse
    // The last record that retain() must drop to meet bytes_max. Zero: none.
    Lsn excess_end() const;
    // A copy is taking the records from `lsn` on. If some are larger than a segment, the largest
    // does not count against bytes_max. Otherwise one commit could outrun every copy.
    void set_awaited(Lsn lsn);
    // The LSN at which the last segment begins.
    Lsn last_segment_first() const;
    // Whether another program has removed or replaced the file that records are appended to, or has
    // copied an older one over it. Then nothing is durable until the log is opened again.
    bool was_removed() const;

    // -- damage that appears while the log is open.
    // Reads the records from `from` to `last` anew, and compares their hashes. Call it if a read
    // has failed, or has given wrong bytes. Any thread.
    // corrupt: a record is damaged, or its file is gone. All records so far are then in doubt. New
    // ones go to another segment, so that no delta builds on them.
    Status check(Lsn from, Lsn last);
    // After a reader's `error` in [from, last]: true if a record is absent, or if check() confirms
    // damage. Otherwise the error may pass, and no decision may build on it.
    bool is_lost(const Error& error, Lsn from, Lsn last);
    // The newest record in doubt that a check could not read; nothing once they are dropped. Any
    // thread.
    std::optional<LogDamage> damage() const;
    // Drops the segments in doubt that end before `needed`, once a later one has a record.
    Status drop_damaged(Lsn needed);

    // -- archiving; any one thread.
    // The oldest closed segment that ends after LSN `after`. The next segment must have a record at
    // or below `durable`; otherwise a power failure could make this segment the last one again.
    // retain() may drop it at any time. An open or linked file keeps its bytes.
    std::optional<ClosedSegment> next_closed(Lsn after, Lsn durable);

    std::unique_ptr<LogReader> reader();  // any thread; must not outlive the Log

  private:
    struct State;
    explicit Log(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
    friend class LogReader;
};

// A cursor that follows the tail. For a record that retain() or reset() has dropped it returns
// not_found. For any other record that it cannot read it returns corrupt; see Log::check().
class LogReader {
  public:
    ~LogReader();
    // The header of this record, verified against its checksum. not_found: the record is not
    // written yet, or it was dropped (compare with Log::stat().first).
    Result<RecordHeader> header_of(Lsn lsn);
    // Nothing: the log does not have `lsn`. An error says nothing about that.
    Result<std::optional<RecordHeader>> header_if_there(Lsn lsn);
    // Reads bytes [offset, offset + out.size()) of the record as on the wire: header, payload,
    // padding.
    Status read(Lsn lsn, uint64_t offset, MutableBytes out);
    // The same without a copy, valid until the next call. The range is the header, the page
    // numbers with their padding, or one image; any other is invalid. The caller must check the
    // payload's hash, or pass it on. Requires: the record is small enough for memory.
    Result<ByteView> view(Lsn lsn, uint64_t offset, size_t count);
    // Appends the records `from`, from + 1, ... up to `last` to `out`, as on the wire. One call
    // reads as many whole records as fit into `bytes_max`. Returns the last LSN appended; not_found
    // as above. If the first record alone is longer than bytes_max, appends nothing and returns
    // zero `bytes`. Requires: from <= last, last published.
    struct Run {
        Lsn through;
        uint64_t bytes = 0;
    };
    Result<Run> read_run(Lsn from, Lsn last, size_t bytes_max, Bytes& out);
    // Whether the next record is an ABORT of `record`. Also false if the log has no next record.
    Result<bool> is_aborted(const RecordHeader& record);
    // Whether `record` is a commit that was not taken back.
    Result<bool> takes_effect(const RecordHeader& record);
    // The page numbers of a commit, and the image of the page at `index` in that list. The
    // payload's hash is not checked.
    Result<std::vector<Pgno>> page_list(const RecordHeader& record);
    Status read_image(const RecordHeader& record, uint32_t index, MutableBytes image);
    // The payload alone, verified against payload_hash.
    Result<Bytes> payload(const RecordHeader& header);
    // Verifies a payload of any size against payload_hash.
    Status check_payload(const RecordHeader& header);

  private:
    friend class Log;
    struct State;
    explicit LogReader(std::unique_ptr<State> state);
    std::unique_ptr<State> state_;
};

// For `tanist log dump|verify|stat` and tests. Reads a log directory without owning or changing it.
struct LogWalk {
    uint64_t records = 0;
    uint64_t segments = 0;
    LogPoint base;
    LogPoint end;
    GroupId group;
    std::string tail;  // "clean", or what ended the log and where
};
using RecordVisit =
    std::function<void(const std::string& segment, uint64_t offset, const RecordHeader&)>;
Result<LogWalk> walk_log(const std::string& directory,
                         const std::shared_ptr<const LogCipher>& cipher, bool check_payloads,
                         const RecordVisit& visit);

}  // namespace tanist

// State that a Log shares with its readers. Only log*.cc include this.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "replicator/base/hash.h"
#include "replicator/base/rate_limit.h"
#include "replicator/log/directory.h"
#include "replicator/log/log.h"
#include "replicator/log/recent_writes.h"
#include "replicator/log/record_form.h"
#include "replicator/log/stored_delta.h"
#include "replicator/os/file.h"

namespace tanist {

// Where a record begins in its segment.
struct RecordOffset {
    Lsn lsn;
    uint64_t offset = 0;
};

// A segment in use.
struct LiveSegment {
    LogPoint previous;
    uint64_t file_bytes = 0;
    uint64_t end_offset = kRecordsAt;  // after the last record written or buffered
    RecordForm form;
    uint64_t record_bytes = 0;  // with whole pages
    // A reader has walked this far, so the next one need not. Zeros: none has.
    mutable RecordOffset walked = {};
    // The size that counts against the bounds. Sealed records are longer than plain ones.
    uint64_t counted_bytes() const { return std::max(record_bytes, end_offset - kRecordsAt); }
    Lsn first() const { return previous.position.lsn.next(); }
};

struct Log::State {
    State(std::string where, GroupId of, const LogOptions& how)
        : directory(std::move(where)), options(how), group(of), boot(boot_id_of_log(directory)) {}

    std::string directory;
    LogOptions options;
    GroupId group;
    BootId boot;
    LogRecovery recovery;

    // Shared with readers. The lock is held for a few loads and stores, never during a system call.
    mutable std::mutex mutex;
    std::vector<LiveSegment> segments;  // never empty; guarded by mutex
    LogPoint published;                 // guarded by mutex
    uint64_t published_to = 0;          // offset after that record; guarded by mutex
    uint64_t generation = 0;            // counts reset(); guarded by mutex
    // Counts dropped segments and resets. It rises under the mutex, before a file is removed or
    // reused. While the count is unchanged, a reader needs no lock to know that its segment exists.
    std::atomic<uint64_t> drops{0};
    std::atomic<Lsn> in_doubt{};  // see LogStat, but may be dropped; changes under the mutex
    LogDamage damage;             // guarded by mutex

    RecentWrites recent;

    // -- owner thread only, from here on.
    File tail;                           // the last segment
    std::optional<StoredDeltas> deltas;  // of the tail; nothing: it stores whole pages
    // Earlier segments that are not yet synced (LogOptions::sync_later), oldest first.
    struct Unsynced {
        Lsn first;
        File file;
    };
    std::vector<Unsynced> unsynced;
    Lsn durable;              // the next mark's value: records up to here are on the disk
    Lsn head_durable;         // first LSN of the last segment whose head and name are durable
    bool sync_begun = false;  // a LogSync is under way
    Lsn awaited{UINT64_MAX};  // see Log::set_awaited()
    std::optional<RecordHeader> last;
    LogPoint finished;  // the position of `last`, or base

    // Bytes of the tail segment that are not written yet, and their offset. Holds finished records,
    // or a part of the record being appended.
    Bytes buffer;
    uint64_t buffer_at = kRecordsAt;
    uint64_t synced_at = kRecordsAt;  // how far the tail was written at the last sync
    uint64_t blocks_to = kRecordsAt;  // blocks up to here were written before

    // The record between begin and finish.
    bool appending = false;
    bool through = false;  // the payload goes to the file piece by piece
    uint64_t record_at = 0;
    uint64_t payload_bytes = 0;
    uint64_t payload_done = 0;
    Hasher128 hasher;  // of a payload that is sealed, or written piece by piece
    // Sealed records: the nonce, and payload that does not fill a chunk yet.
    SealNonce nonce;
    Bytes unsealed;
    uint64_t chunks_done = 0;

    Lsn marked;  // by the newest mark in `tail`
    RateLimit marks{options.mark_every, 16};
    size_t mark_place = 0;           // place of the next mark; the newest is in the other place
    bool dirty = false;              // the tail was written since the last fdatasync
    std::optional<Error> sync_lost;  // the failed fdatasync after which nothing may be appended
    std::vector<std::string> spares;
    size_t retained = SIZE_MAX;  // the number of segments after the last retain()

    std::string path(const std::string& name) const { return directory + "/" + name; }
    std::string segment_path(Lsn first) const { return path(segment_name(first)); }

    Status create_first(const LogPoint& base);
    Status adopt(FoundLog&& found);
    Status cut_tail(const FoundLog& found);
    Status drop_spares();
    // Of the first segment of a log. make_room() allocates the rest.
    uint64_t first_bytes() const { return std::min<uint64_t>(256u << 10, options.segment_bytes); }
    Status drop_torn(const FoundLog& found);
    Status sync_found(const FoundLog& found);
    Status finish_reset();
    Status replace_by_prefix(const std::string& name, uint64_t bytes, Lsn end);
    Result<File> make_segment(const std::string& name, const LogPoint& previous, uint64_t bytes);
    Status write_mark(const BootId& of, Lsn synced);
    void write_blocks_ahead();
    RecordForm new_form() const;
    Status begin_form();
    const RecordForm& form() const { return segments.back().form; }
    Status make_room(uint64_t payload_bytes);
    Status roll(uint64_t bytes);
    void trim_tail();
    uint64_t store_as_delta(const RecordHeader& header);
    Status flush_buffer();
    Status sync_tail();
    Result<LogPoint> synced_through(const LogPoint& point);
    void lose_sync(Error error);
    void drop_append();
    void seal_chunks(bool rest_too);
    Status complete(RecordHeader& header, std::span<const uint8_t, kRecordHeaderBytes> bytes);
    Hash128 payload_hash();
    Status retire(const LiveSegment& segment);
};

}  // namespace tanist

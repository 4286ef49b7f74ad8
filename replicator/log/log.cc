#include "replicator/log/log.h"

#include <algorithm>
#include <array>

#include "replicator/base/text/printable.h"
#include "replicator/log/log_state.h"
#include "replicator/os/clock.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

// A record that is larger than the write buffer is written in pieces of at least this size.
constexpr size_t kThroughBytes = 256u << 10;

// These errors need the operator's decision about the log's directory.
Error with_remedy(Error error, const std::string& directory) {
    if (error.code == Errc::corrupt || error.code == Errc::invalid) {
        error.message += "; nothing was changed. `tanist log verify " + shell_word(directory) +
                         "` describes it; move that directory away to begin a new log, which "
                         "synchronises the replica anew";
    } else if (error.code == Errc::version) {
        error.message += "; start the newer Tanist that wrote " + directory;
    }
    return error;
}

}  // namespace

Log::Log(std::unique_ptr<State> state) : state_(std::move(state)) {}
Log::~Log() { mark_last_sync(); }

Result<std::unique_ptr<Log>> Log::open(const std::string& directory, GroupId group,
                                       const LogOptions& options) {
    Result<FoundLog> found = find_log(directory, options.cipher, group, false, {});
    if (!found.ok() && found.error().code == Errc::not_found && !group.is_zero()) {
        return create(directory, group, {}, options);
    }
    if (!found.ok()) return with_remedy(std::move(found).error(), directory);
    auto state = std::make_unique<State>(directory, group, options);
    TANIST_TRY(state->adopt(*std::move(found)));
    return std::unique_ptr<Log>(new Log(std::move(state)));
}

Result<std::unique_ptr<Log>> Log::create(const std::string& directory, GroupId group,
                                         const LogPoint& base, const LogOptions& options) {
    auto state = std::make_unique<State>(directory, group, options);
    TANIST_TRY(make_directory(directory));
    TANIST_TRY(state->create_first(base));
    state->recovery.created = true;
    return std::unique_ptr<Log>(new Log(std::move(state)));
}

void Log::moved_to(const std::string& directory) { state_->directory = directory; }

bool Log::pass_to_primary() {
    abandon();
    state_->options.sync_later = true;
    state_->recovery = {};
    return state_->finished == end() && !was_removed() && sync().ok();
}

GroupId Log::group() const { return state_->group; }
const LogRecovery& Log::recovery() const { return state_->recovery; }
std::optional<RecordHeader> Log::last() const { return state_->last; }

LogPoint Log::end() const {
    std::lock_guard lock(state_->mutex);
    return state_->published;
}

LogPoint Log::base() const {
    std::lock_guard lock(state_->mutex);
    return state_->segments.front().previous;
}

LogStat Log::stat() const {
    std::lock_guard lock(state_->mutex);
    LogStat stat;
    stat.segments = state_->segments.size();
    for (const LiveSegment& s : state_->segments) stat.bytes += s.end_offset - kRecordsAt;
    stat.base = state_->segments.front().previous;
    stat.end = state_->published;
    if (stat.end.position.lsn > stat.base.position.lsn) stat.first = stat.base.position.lsn.next();
    if (state_->in_doubt.load() > stat.base.position.lsn) stat.in_doubt = state_->in_doubt;
    return stat;
}

// -- appending

Status Log::begin(uint64_t payload_bytes) {
    State& s = *state_;
    if (s.appending) return invalid("a record is being appended already");
    if (s.sync_lost) return *s.sync_lost;
    const uint64_t bytes_max =
        raw_payload_bytes(static_cast<uint32_t>(limits::kRecordPagesMax), limits::kPageBytesMax);
    if (payload_bytes > bytes_max) {
        return invalid("a record of " + std::to_string(payload_bytes) +
                       " bytes is larger than any commit");
    }
    TANIST_TRY(s.begin_form());
    Status room = s.make_room(payload_bytes);
    // A spare cannot take a record that is longer than a segment.
    if (!room && room.error().code == Errc::no_space && !s.spares.empty() && s.drop_spares())
        room = s.make_room(payload_bytes);
    TANIST_TRY(room);
    const uint64_t record_bytes = s.form().stored_bytes(payload_bytes);
    s.through = record_bytes > limits::kWriteBufferBytes;
    if (s.through || s.buffer.size() + record_bytes > limits::kWriteBufferBytes) {
        TANIST_TRY(s.flush_buffer());
    }
    s.appending = true;
    s.record_at = s.buffer_at + s.buffer.size();
    s.payload_bytes = payload_bytes;
    s.payload_done = 0;
    s.hasher.reset();
    if (s.form().sealed()) {
        s.nonce = random_id<SealNonce>();
        s.unsealed.clear();
        s.chunks_done = 0;
    }
    if (s.through) {
        s.buffer_at = s.record_at + s.form().head_bytes();
    } else {
        s.buffer.resize(s.buffer.size() + s.form().head_bytes());
    }
    return ok_status();
}

Status Log::write(ByteView part) {
    State& s = *state_;
    if (!s.appending) return invalid("no record is being appended");
    if (part.size() > s.payload_bytes - s.payload_done) {
        s.drop_append();
        return invalid("more payload than begin() was told");
    }
    if (ends_write_back_step(s.payload_done, part.size())) s.tail.begin_write_back();
    s.payload_done += part.size();
    if (s.through || s.form().sealed()) s.hasher.update(part);
    if (s.form().sealed()) {
        s.unsealed.insert(s.unsealed.end(), part.begin(), part.end());
        s.seal_chunks(false);
    } else {
        s.buffer.insert(s.buffer.end(), part.begin(), part.end());
    }
    if (!s.through || s.buffer.size() < kThroughBytes) return ok_status();
    Status flushed = s.flush_buffer();
    if (!flushed.ok()) s.drop_append();
    return flushed;
}

void Log::abandon() {
    if (state_->appending) state_->drop_append();
}

Result<RecordHeader> Log::finish(RecordHeader header) {
    State& s = *state_;
    if (!s.appending) return invalid("no record is being appended");
    header.group = s.group;
    header.lsn = s.finished.position.lsn.next();
    header.previous = s.finished.chain;
    header.payload_bytes = s.payload_bytes;
    header.raw_bytes = s.payload_bytes;
    std::string why = why_invalid(header);
    if (why.empty()) why = why_not_next(header, s.group, s.finished);
    if (why.empty() && s.payload_done != s.payload_bytes) why = "the payload is not complete";
    if (!why.empty()) {
        s.drop_append();
        return invalid(why);
    }
    header.payload_hash = s.payload_hash();
    std::array<uint8_t, kRecordHeaderBytes> sealed;
    seal_record(header, sealed);
    TANIST_TRY(s.complete(header, sealed));
    return header;
}

Status Log::finish_received(const RecordHeader& received) {
    State& s = *state_;
    if (!s.appending) return invalid("no record is being appended");
    auto refuse = [&](Errc code, const std::string& why) {
        s.drop_append();
        return Error{code, "LSN " + std::to_string(received.lsn.value) + ": " + why};
    };
    if (std::string why = why_invalid(received); !why.empty()) return refuse(Errc::invalid, why);
    std::string why = why_not_next(received, s.group, s.finished);
    if (!why.empty()) {
        // The next LSN with another chain means that the histories have diverged.
        const bool parted = received.group == s.group && received.previous != s.finished.chain &&
                            received.lsn == s.finished.position.lsn.next();
        return refuse(parted ? Errc::corrupt : Errc::invalid, why);
    }
    if (received.payload_bytes != s.payload_bytes || s.payload_done != s.payload_bytes ||
        received.payload_hash != s.payload_hash()) {
        return refuse(Errc::corrupt, "the payload does not fit its hash");
    }
    RecordHeader header = received;
    std::array<uint8_t, kRecordHeaderBytes> sealed;
    seal_record(header, sealed);
    if (header.chain != received.chain)
        return refuse(Errc::corrupt, "the header does not fit its chain");
    return s.complete(header, sealed);
}

Hash128 Log::State::payload_hash() {
    if (through || form().sealed()) return hasher.digest();
    const size_t from = static_cast<size_t>(record_at - buffer_at) + kRecordHeaderBytes;
    return hash128(ByteView(buffer).subspan(from));
}

void Log::State::seal_chunks(bool rest_too) {
    size_t done = 0;
    while (unsealed.size() - done >= kSealChunkBytes || (rest_too && done < unsealed.size())) {
        const size_t bytes = std::min<size_t>(kSealChunkBytes, unsealed.size() - done);
        form().seal_chunk(nonce, chunks_done, ByteView(unsealed).subspan(done, bytes), buffer);
        chunks_done += 1;
        done += bytes;
    }
    unsealed.erase(unsealed.begin(), unsealed.begin() + static_cast<ptrdiff_t>(done));
}

Status Log::State::complete(RecordHeader& header,
                            std::span<const uint8_t, kRecordHeaderBytes> bytes) {
    std::array<uint8_t, kSealedHeadBytes> sealed;
    ByteView head = bytes;
    if (form().sealed()) {
        seal_chunks(true);
        form().seal_head(nonce, header.lsn, bytes, sealed);
        head = sealed;
    }
    uint64_t end = record_at + form().stored_bytes(payload_bytes);
    buffer.resize(static_cast<size_t>(end - buffer_at));
    if (through) {
        // The head is written last: without it the record does not exist.
        Status written = flush_buffer();
        if (written.ok()) {
            dirty = true;
            written = tail.write_at(record_at, head);
        }
        if (!written.ok()) {
            drop_append();
            return written;
        }
    } else {
        std::copy(head.begin(), head.end(),
                  buffer.begin() + static_cast<ptrdiff_t>(record_at - buffer_at));
        if (deltas) end = store_as_delta(header);
    }
    appending = false;
    last = header;
    finished = header.point();
    std::lock_guard lock(mutex);
    segments.back().end_offset = end;
    segments.back().record_bytes += header.record_bytes();
    return ok_status();
}

// Stores the buffer's last record as deltas if that is shorter. Returns the record's end offset.
uint64_t Log::State::store_as_delta(const RecordHeader& header) {
    const size_t from = static_cast<size_t>(record_at - buffer_at);
    const ByteView stored =
        deltas->encode(header, ByteView(buffer).subspan(from + kRecordHeaderBytes), record_at);
    if (!stored.empty()) {
        buffer.resize(from + kRecordHeaderBytes);
        mark_as_delta(stored, MutableBytes(buffer).subspan(from));
        ByteWriter(buffer).raw(stored);
        buffer.resize(from + form().stored_bytes(stored.size()));
    }
    return buffer_at + buffer.size();
}

void Log::State::drop_append() {
    appending = false;
    if (through) {
        buffer.clear();
        buffer_at = record_at;
    } else {
        buffer.resize(static_cast<size_t>(record_at - buffer_at));
    }
}

Status Log::State::flush_buffer() {
    if (buffer.empty()) return ok_status();
    dirty = true;
    // After an error, the next call writes the same bytes to the same place again.
    TANIST_TRY(tail.write_at(buffer_at, buffer));
    const uint64_t at = std::exchange(buffer_at, buffer_at + buffer.size());
    // Parts of a long record are not kept: they are overwritten if the record is abandoned.
    if (!appending)
        recent.keep({generation, segments.back().first(), at}, buffer, options.recent_bytes);
    buffer.clear();
    return ok_status();
}

Status Log::State::make_room(uint64_t payload) {
    // Only the owner thread changes `segments`, so it reads them without the lock.
    const LiveSegment& end = segments.back();
    const uint64_t filled = kRecordsAt + end.counted_bytes();
    if (filled + form().stored_bytes(payload) <= end.file_bytes) return ok_status();
    // The next segment may be sealed or plain. Sealed records are longer.
    const uint64_t record_bytes =
        std::max(form().stored_bytes(payload), new_form().stored_bytes(payload));
    const uint64_t needed = (kRecordsAt + record_bytes + 4095) & ~uint64_t{4095};
    const uint64_t bytes = std::max(needed, options.segment_bytes);
    // A short segment grows to the usual size. An empty one must grow: a new segment would have the
    // same name.
    const bool fits = filled + record_bytes <= options.segment_bytes;
    if (!fits && end.end_offset > kRecordsAt) return roll(bytes);
    // An error of `tail` would have the name under which the segment was made.
    File file = TANIST_TRY(File::open(segment_path(end.first()), File::Mode::write));
    if (Status grown = file.allocate(bytes); !grown) {
        static_cast<void>(file.truncate(end.file_bytes));  // ext4 keeps what it could allocate
        return grown;
    }
    std::lock_guard lock(mutex);
    segments.back().file_bytes = bytes;
    return ok_status();
}

// Syncs the old segment before the new one gets its name. With sync_later, `unsynced` keeps the old
// one.
Status Log::State::roll(uint64_t bytes) {
    TANIST_TRY(flush_buffer());
    trim_tail();
    if (!options.sync_later) {
        TANIST_TRY(sync_tail());
        durable = finished.position.lsn;
    }
    File made =
        TANIST_TRY(make_segment(segment_name(finished.position.lsn.next()), finished, bytes));
    if (dirty || sync_begun) unsynced.push_back({segments.back().first(), std::move(tail)});
    dirty = false;
    tail = std::move(made);
    buffer_at = kRecordsAt;
    std::lock_guard lock(mutex);
    segments.push_back({finished, bytes, kRecordsAt, new_form()});
    return ok_status();
}

Status Log::publish() {
    State& s = *state_;
    if (s.appending) return invalid("a record is being appended");
    TANIST_TRY(s.flush_buffer());
    std::lock_guard lock(s.mutex);
    s.published = s.finished;
    s.published_to = s.buffer_at;
    return ok_status();
}

// -- durability and retention

// Marks without a boot id mean the same as after a power failure: records after `durable` may be
// missing.
void Log::State::lose_sync(Error error) {
    sync_lost = std::move(error).in("a sync of the log failed, and it must be opened again");
    for (size_t place = 0; place < kMarks; ++place) static_cast<void>(write_mark({}, durable).ok());
}

Status Log::State::sync_tail() {
    if (sync_lost) return *sync_lost;
    Status synced = ok_status();
    for (Unsynced& older : unsynced)
        if (synced.ok()) synced = older.file.sync_data();
    if (synced.ok() && dirty) synced = tail.sync_data();
    if (!synced.ok()) {
        lose_sync(synced.error());
        return synced;
    }
    unsynced.clear();
    dirty = false;
    return ok_status();
}

// With two syncs at a time, the later one may have written this mark already. Two marks without a
// sync between them could both be torn by one power failure.
Result<LogPoint> Log::State::synced_through(const LogPoint& point) {
    if (point.position.lsn <= durable) return point;
    if (marks.allows(boot_now())) TANIST_TRY(write_mark(boot, point.position.lsn));
    durable = point.position.lsn;
    return point;
}

// A foreign mark means that the segment was overwritten, or that another Log has opened it. If the
// write fails, the next call tries again.
void Log::mark_last_sync() {
    State& s = *state_;
    if (s.marked >= s.durable || s.sync_lost || s.sync_begun) return;
    std::array<uint8_t, kRecordsAt> head{};
    const auto found = s.tail.read_at(0, head) ? newest_mark(head, s.boot) : std::nullopt;
    if (found && found->mark.durable == s.marked)
        static_cast<void>(s.write_mark(s.boot, s.durable));
}

Result<LogPoint> Log::sync() {
    State& s = *state_;
    if (s.sync_lost) return *s.sync_lost;
    if (!s.dirty && s.unsynced.empty() && s.durable >= s.published.position.lsn) {
        return s.published;
    }
    // A full buffer may have been written before publish(). These records are synced too, but the
    // mark covers only published ones. A sync in another thread has not finished, so the tail
    // counts as dirty.
    const bool head = s.head_durable < s.segments.back().first();
    if (s.sync_begun || head) s.dirty = true;
    if (!s.appending) s.write_blocks_ahead();
    TANIST_TRY(s.sync_tail());
    if (head) {
        if (Status named = sync_directory(s.directory); !named) {
            s.lose_sync(named.error());
            return named.error();
        }
        s.head_durable = s.segments.back().first();
    }
    return s.synced_through(s.published);
}

Status LogSync::run() {
    if (head_.is_open()) {
        TANIST_TRY(head_.write_at_durably(0, head_bytes_));
        TANIST_TRY(sync_directory(directory_));
    }
    for (File& file : files_) TANIST_TRY(file.sync_data());
    return ok_status();
}

Result<std::optional<LogSync>> Log::begin_sync(bool records) {
    State& s = *state_;
    if (s.sync_lost) return *s.sync_lost;
    std::optional<LogSync> task;
    const bool head = s.head_durable < s.segments.back().first();
    records = records && (s.dirty || !s.unsynced.empty());
    if (s.sync_begun || (!head && !records)) return task;
    task.emplace();
    if (head) {
        task->head_ = TANIST_TRY(s.tail.duplicate());
        task->head_first_ = s.segments.back().first();
        // The mark is left out; it is written separately.
        task->head_bytes_.resize(kSegmentHeaderBytes);
        seal_segment({s.group, s.segments.back().previous, s.form().key_id(), s.deltas.has_value()},
                     std::span(task->head_bytes_).first<kSegmentHeaderBytes>());
        task->directory_ = s.directory;
    }
    task->generation_ = s.generation;
    s.sync_begun = !records;
    if (!records) return task;
    for (const State::Unsynced& older : s.unsynced) {
        task->files_.emplace_back() = TANIST_TRY(older.file.duplicate());
        task->whole_.push_back(older.first);
    }
    if (!s.appending) s.write_blocks_ahead();
    task->files_.emplace_back() = TANIST_TRY(s.tail.duplicate());
    task->through_ = s.published;
    s.dirty = false;
    s.sync_begun = true;
    return task;
}

Result<Lsn> Log::end_sync(const LogSync& task, const Status& outcome) {
    State& s = *state_;
    s.sync_begun = false;
    if (!outcome.ok()) {
        s.lose_sync(outcome.error());
        return outcome.error();
    }
    if (task.generation_ != s.generation) return s.durable;  // the task began before a reset
    s.head_durable = std::max(s.head_durable, task.head_first_);
    if (task.files_.empty()) return s.durable;
    std::erase_if(s.unsynced, [&](const State::Unsynced& older) {
        return std::find(task.whole_.begin(), task.whole_.end(), older.first) != task.whole_.end();
    });
    TANIST_TRY(s.synced_through(task.through_));
    return s.durable;
}

Status Log::reset(const LogPoint& base) {
    State& s = *state_;
    if (s.appending) s.drop_append();
    File made = TANIST_TRY(s.make_segment(kResetName, base, s.first_bytes()));
    {
        // Readers must leave the old segments before their files are removed.
        std::lock_guard lock(s.mutex);
        s.segments = {{base, s.first_bytes(), kRecordsAt, s.new_form()}};
        s.published = base;
        s.generation += 1;
        s.drops += 1;
        s.in_doubt = Lsn(0);
    }
    s.tail = std::move(made);
    s.unsynced.clear();
    s.durable = base.position.lsn;
    s.head_durable = s.segments.back().first();
    s.finished = base;
    s.last.reset();
    s.buffer.clear();
    s.buffer_at = kRecordsAt;
    s.dirty = false;
    s.sync_lost.reset();
    Status finished = s.finish_reset();
    // The next open() completes the reset. Until then the files do not have the names that this
    // object uses.
    if (!finished.ok()) s.sync_lost = finished.error();
    return finished;
}

bool Log::was_removed() const {
    const State& s = *state_;
    const Result<FileStat> open = s.tail.stat();
    const Result<FileStat> named = stat_path(s.segment_path(s.segments.back().first()));
    if (!named) return named.error().code == Errc::not_found;
    if (open && open->id() != named->id()) return true;
    std::array<uint8_t, kRecordsAt> head{};
    if (!s.tail.read_at(0, head)) return false;
    const std::optional<FoundMark> found = newest_mark(head, s.boot);
    return !found || found->mark.durable < s.marked;
}

Lsn Log::last_segment_first() const { return state_->segments.back().first(); }

void Log::set_awaited(Lsn lsn) { state_->awaited = lsn; }

Lsn Log::excess_end() const {
    const State& s = *state_;
    uint64_t held = 0, exempt = 0;
    for (size_t i = s.segments.size(); i-- > 0;) {
        const bool is_last = i + 1 == s.segments.size();
        const Lsn end = (is_last ? s.finished : s.segments[i + 1].previous).position.lsn;
        const uint64_t bytes = s.segments[i].counted_bytes();
        held += bytes;
        if (bytes > s.options.segment_bytes && end >= s.awaited) exempt = std::max(exempt, bytes);
        if (!is_last && held - exempt > s.options.bytes_max) return end;
    }
    return Lsn(0);
}

Result<Lsn> Log::retain(Lsn needed, uint64_t keep_bytes, Lsn dispensable, Instant until) {
    State& s = *state_;
    s.recent.release_if_idle();
    mark_last_sync();
    uint64_t held = 0;
    for (const LiveSegment& segment : s.segments) held += segment.counted_bytes();
    const Lsn excess = excess_end();
    while (s.segments.size() > 1) {
        const LiveSegment oldest = s.segments.front();
        const Lsn next_first = s.segments[1].first();
        if (next_first > std::min(s.published.position.lsn, dispensable).next()) break;
        if (next_first > s.head_durable) break;
        const uint64_t bytes = oldest.counted_bytes();
        const bool over = oldest.first() <= excess;
        const bool unneeded =
            needed.value != 0 && next_first <= needed && held - bytes >= keep_bytes;
        if (!over && !unneeded) break;
        {
            std::lock_guard lock(s.mutex);
            s.segments.erase(s.segments.begin());
            s.drops += 1;
        }
        std::erase_if(s.unsynced,
                      [&](const State::Unsynced& older) { return older.first == oldest.first(); });
        held -= bytes;
        TANIST_TRY(s.retire(oldest));
        if (next_first > excess && s.segments.size() < s.retained && boot_now() >= until) break;
    }
    s.retained = s.segments.size();
    return stat().first;
}

std::optional<ClosedSegment> Log::next_closed(Lsn after, Lsn durable) {
    State& s = *state_;
    std::lock_guard lock(s.mutex);
    for (size_t i = 0; i + 1 < s.segments.size(); ++i) {
        const LogPoint& last = s.segments[i + 1].previous;
        if (last.position.lsn <= after) continue;
        if (s.segments[i + 1].first() > durable) break;
        return ClosedSegment{segment_name(s.segments[i].first()), s.segments[i].previous, last};
    }
    return std::nullopt;
}

}  // namespace tanist

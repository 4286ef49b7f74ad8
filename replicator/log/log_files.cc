// Creating, truncating and retiring the files of a log.
#include <algorithm>
#include <array>
#include <utility>

#include "replicator/log/log_state.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

constexpr size_t kSparesMax = 3;
constexpr size_t kReusedSegments = 8;
constexpr uint64_t kWriteAtOnceBytes = 1u << 20;
constexpr uint64_t kSmallSync = 64u << 10;
constexpr uint64_t kBlocksAhead = 256u << 10;
constexpr uint64_t kAheadAtOnceBytes = 16u << 10;

// No write crosses a multiple of `step`.
Status write_zeros(File& file, uint64_t from, uint64_t to, uint64_t step) {
    const Bytes zeros(std::min(step, to - from));
    while (from < to) {
        const uint64_t count = std::min(step - from % step, to - from);
        TANIST_TRY(file.write_at(from, ByteView(zeros).first(count)));
        from += count;
    }
    return ok_status();
}

}  // namespace

// Completes the segment before it gets its name, so that a crash leaves no name without a header.
// Unless sync_later is set, the segment is then also durable.
Result<File> Log::State::make_segment(const std::string& name, const LogPoint& previous,
                                      uint64_t bytes) {
    const std::string fresh = path(kFreshName);
    const bool has_deltas = options.deltas && !options.seal;
    const bool recycle = !spares.empty() && bytes == options.segment_bytes && name != kResetName;
    if (recycle) {
        TANIST_TRY(rename_path(path(spares.back()), fresh));
        spares.pop_back();
    } else {
        TANIST_TRY(remove_path(fresh));
    }
    const Lsn known = name == kResetName ? previous.position.lsn : durable;
    auto fill = [&]() -> Result<File> {
        File file = TANIST_TRY(File::open(fresh, File::Mode::create));
        TANIST_TRY(file.allocate(bytes));
        std::array<uint8_t, kRecordsAt> head{};
        SegmentHeader header{group, previous, new_form().key_id(), has_deltas};
        seal_segment(header, std::span(head).first<kSegmentHeaderBytes>());
        seal_mark({boot, known}, std::span(head).subspan<kMarkAt, kMarkBytes>());
        const bool later = options.sync_later && name != kResetName && !segments.empty();
        TANIST_TRY(later ? file.write_at(0, head) : file.write_at_durably(0, head));
        TANIST_TRY(rename_path(fresh, path(name)));
        if (later) return file;
        TANIST_TRY(sync_directory(directory));
        head_durable = previous.position.lsn.next();
        return file;
    };
    Result<File> file = fill();
    if (!file.ok()) {
        static_cast<void>(remove_path(fresh).ok());
        return file;
    }
    deltas = has_deltas ? std::optional(StoredDeltas()) : std::nullopt;
    marked = known;
    mark_place = 1;
    synced_at = kRecordsAt;
    // Deltas may have used only the start of a spare.
    blocks_to = recycle && !has_deltas ? bytes : kRecordsAt;
    return file;
}

Status Log::State::create_first(const LogPoint& base) {
    durable = base.position.lsn;
    const uint64_t bytes = first_bytes();
    tail = TANIST_TRY(make_segment(segment_name(base.position.lsn.next()), base, bytes));
    segments = {{base, bytes, kRecordsAt, new_form()}};
    published = finished = base;
    last.reset();
    buffer.clear();
    buffer_at = kRecordsAt;
    return ok_status();
}

// Completes a reset. Once the name kResetName is durable, the old segments are no longer part of
// the log.
Status Log::State::finish_reset() {
    const std::vector<std::string> names = TANIST_TRY(list_directory(directory));
    for (const std::string& name : names) {
        // Also removes the spares: LSNs may start lower again, and an old record in a spare could
        // look like one after the tail.
        if (!parse_segment_name(name) && !name.starts_with(kSparePrefix)) continue;
        TANIST_TRY(remove_path(path(name)));
    }
    spares.clear();
    TANIST_TRY(sync_directory(directory));
    const std::string name = segment_name(finished.position.lsn.next());
    TANIST_TRY(rename_path(path(kResetName), path(name)));
    return sync_directory(directory);
}

Status Log::truncate(std::unique_ptr<Log> log, const LogPoint& last) {
    State& s = *log->state_;
    bool has_last = false;
    std::string name;  // of the segment with the first record to drop
    uint64_t kept_bytes = 0;
    const auto visit = [&](const std::string& in, uint64_t offset, const RecordHeader& record) {
        has_last |= record.point() == last;
        if (record.lsn != last.position.lsn.next()) return;
        name = in;
        kept_bytes = offset;
    };
    TANIST_TRY(log->sync());
    TANIST_TRY(walk_log(s.directory, s.options.cipher, false, visit));
    if (!has_last) return invalid(s.directory + " has no record " + to_string(last.position));
    if (name.empty()) return ok_status();
    for (auto later = s.segments.rbegin(); later->first() > last.position.lsn.next(); ++later) {
        TANIST_TRY(remove_path(s.segment_path(later->first())));
        TANIST_TRY(sync_directory(s.directory));
    }
    return s.replace_by_prefix(name, kept_bytes, last.position.lsn);
}

// A copy changes the records and their marks at once, and spares a hard link of the archive's.
Status Log::State::replace_by_prefix(const std::string& name, uint64_t bytes, Lsn end) {
    const File from = TANIST_TRY(File::open(path(name), File::Mode::read));
    TANIST_TRY(remove_path(path(kFreshName)));
    File to = TANIST_TRY(File::open(path(kFreshName), File::Mode::create));
    Bytes part;
    for (uint64_t at = 0; at < bytes; at += part.size()) {
        part.resize(std::min(kWriteAtOnceBytes, bytes - at));
        TANIST_TRY(from.read_exactly_at(at, part));
        TANIST_TRY(to.write_at(at, part));
    }
    std::array<uint8_t, kMarks * kMarkBytes> both{};
    seal_mark({boot, end}, std::span(both).first<kMarkBytes>());
    TANIST_TRY(to.write_at(kMarkAt, both));
    TANIST_TRY(to.sync_data());
    TANIST_TRY(rename_path(path(kFreshName), path(name)));
    return sync_directory(directory);
}

Status Log::State::adopt(FoundLog&& found) {
    group = found.segments.front().header.group;
    spares = found.spares;
    last = found.last;
    published = finished = found.end;
    for (const FoundSegment& s : found.segments) {
        segments.push_back({s.header.previous, s.file_bytes, s.end_offset, s.form, s.record_bytes});
    }
    if (found.segments.back().header.has_deltas) deltas.emplace();
    if (options.seal) TANIST_TRY(drop_spares());
    if (found.resetting) TANIST_TRY(finish_reset());
    if (!found.unfinished.empty()) {
        TANIST_TRY(remove_path(path(found.unfinished)));
        TANIST_TRY(sync_directory(directory));
        recovery.torn_reason = found.unfinished + ": its header was not written";
    }
    TANIST_TRY(drop_torn(found));
    LiveSegment& end = segments.back();
    tail = TANIST_TRY(File::open(segment_path(end.first()), File::Mode::write));
    buffer_at = synced_at = blocks_to = published_to = end.end_offset;
    if (found.torn_bytes > 0) TANIST_TRY(cut_tail(found));
    // A killed process may have left records only in memory. Later records build on them, so they
    // are synced first. The new mark then has the id of this boot.
    if (found.mark) mark_place = (found.mark->place + 1) % kMarks;
    marked = durable = published.position.lsn;
    head_durable = end.first();
    if (!found.mark || found.mark->mark.boot != boot || found.mark->mark.durable != durable) {
        TANIST_TRY(sync_found(found));
        TANIST_TRY(sync_directory(directory));
        return write_mark(boot, durable);
    }
    // No mark covers a segment without records, so its header and name may be only in memory.
    if (end.end_offset > kRecordsAt) return ok_status();
    TANIST_TRY(tail.sync_data());
    return sync_directory(directory);
}

RecordForm Log::State::new_form() const {
    return options.seal ? RecordForm(options.cipher, group) : RecordForm();
}

// Makes the last segment plain or sealed, as the options request, and leaves one that is in doubt.
Status Log::State::begin_form() {
    if (in_doubt.load() >= segments.back().first()) return roll(options.segment_bytes);
    if (form().key_id() == new_form().key_id()) return ok_status();
    if (segments.back().end_offset > kRecordsAt) return roll(options.segment_bytes);
    // An empty segment is replaced under its name.
    const LogPoint previous = segments.back().previous;
    tail = TANIST_TRY(
        make_segment(segment_name(previous.position.lsn.next()), previous, options.segment_bytes));
    std::lock_guard lock(mutex);
    segments.back() = {previous, options.segment_bytes, kRecordsAt, new_form()};
    return ok_status();
}

// After a power failure the log ends in `segments.back()`. Removes the segments after it, the last
// one first, so that another crash leaves the same situation. Also removes the spares: if the disk
// lost a rename, a spare may hold records that are not older than the log's end.
Status Log::State::drop_torn(const FoundLog& found) {
    if (found.dropped.empty() && (found.torn_bytes == 0 || !found.power_lost)) return ok_status();
    for (auto name = found.dropped.rbegin(); name != found.dropped.rend(); ++name) {
        TANIST_TRY(remove_path(path(*name)));
        TANIST_TRY(sync_directory(directory));
    }
    TANIST_TRY(drop_spares());
    return sync_directory(directory);
}

// Spares may hold plain records from before the log was sealed.
Status Log::drop_spares() { return state_->drop_spares(); }

Status Log::State::drop_spares() {
    for (const std::string& spare : spares) TANIST_TRY(remove_path(path(spare)));
    spares.clear();
    return ok_status();
}

// After a failed fdatasync the kernel treats pages as written that are only in memory. Records that
// no mark covers are therefore written again before the sync. A boot needs no such write, which
// another power cut could tear.
Status Log::State::sync_found(const FoundLog& found) {
    const bool sync_failed = found.mark ? found.mark->mark.boot == BootId{} : found.power_lost;
    const auto make_durable = [&](File& file, const LiveSegment& segment) -> Status {
        if (sync_failed) TANIST_TRY(file.write_again(segment.end_offset));
        return file.sync_data();
    };
    for (size_t i = 0; i + 1 < segments.size(); ++i) {
        if (segments[i + 1].previous.position.lsn <= found.durable) continue;
        File file = TANIST_TRY(File::open(segment_path(segments[i].first()), File::Mode::write));
        TANIST_TRY(make_durable(file, segments[i]));
    }
    return make_durable(tail, segments.back());
}

// Writes zeros over the torn part, so that its remains never look like a later record.
Status Log::State::cut_tail(const FoundLog& found) {
    recovery.torn_bytes = found.torn_bytes;
    recovery.torn_reason = found.torn_reason;
    const LiveSegment& end = segments.back();
    return write_zeros(tail, end.end_offset, end.file_bytes, kWriteAtOnceBytes);
}

Status Log::State::write_mark(const BootId& of, Lsn synced) {
    std::array<uint8_t, kMarkBytes> bytes{};
    seal_mark({of, synced}, bytes);
    TANIST_TRY(tail.write_at(kMarkAt + mark_place * kMarkBytes, bytes));
    marked = synced;
    mark_place = (mark_place + 1) % kMarks;
    return ok_status();
}

// An fdatasync of blocks that were reserved but never written also commits metadata, and takes
// about twice as long. Commits may wait for small syncs, so zeros are written ahead of those. Under
// heavy load syncs are few and large, and the bytes are written only once. If this fails, only
// speed is lost.
//
// The zeros go in small pieces. One large write would make one large folio in Linux's page cache.
// Each small write and sync would then walk all blocks of that folio.
void Log::State::write_blocks_ahead() {
    const uint64_t begun = std::exchange(synced_at, buffer_at);
    if (buffer_at - begun > kSmallSync || buffer_at + kSmallSync <= blocks_to) return;
    const uint64_t from = std::max(buffer_at, blocks_to);
    const uint64_t to = std::min(buffer_at + kBlocksAhead, segments.back().file_bytes);
    if (from < to && write_zeros(tail, from, to, kAheadAtOnceBytes).ok()) blocks_to = to;
}

// Frees the space that deltas have saved. A short log keeps that space, because it reuses its
// files.
void Log::State::trim_tail() {
    const uint64_t used = segments.back().end_offset;
    if (!deltas || segments.size() <= kReusedSegments || used > segments.back().file_bytes / 2 ||
        !tail.truncate(used).ok())
        return;
    dirty = true;  // the archive gets the same length after a power cut
    std::lock_guard lock(mutex);
    segments.back().file_bytes = used;
}

// Requires: the segment is no longer in `segments`.
Status Log::State::retire(const LiveSegment& segment) {
    const std::string from = segment_path(segment.first());
    const bool readable = options.seal && !segment.form.sealed();
    const bool reusable = !readable && in_doubt.load() < segment.first() &&
                          segment.file_bytes == options.segment_bytes;
    if (reusable && spares.size() < kSparesMax) {
        const std::string spare = kSparePrefix + segment_name(segment.first());
        TANIST_TRY(rename_path(from, path(spare)));
        // An archive_command may still read the file, even one of an earlier daemon.
        if (is_unused(path(spare)))
            spares.push_back(spare);
        else
            TANIST_TRY(remove_path(path(spare)));
    } else {
        TANIST_TRY(remove_path(from));
    }
    // Segments must disappear from the disk in order: a missing segment in the middle would be
    // damage.
    return sync_directory(directory);
}

}  // namespace tanist

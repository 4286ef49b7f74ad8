// Notices programs that change the database file past SQLite. SQLite itself writes the file only in
// a checkpoint, and first says in the wal-index how far that will go.
//
// Setting a WAL aside takes commits back, so it needs proof of a restore: the file was truncated,
// or has the counters of another state. Other changes never cost a commit. A commit or a checkpoint
// after a restore makes one database of file and WAL, as it does in plain SQLite.
//
// The file `changed` tells the next engine of a change until a gap is logged for it.
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"

namespace tanist {
namespace {

constexpr const char* kFileChanged = "another program has written the database file past SQLite";
constexpr uint64_t kCountersAt = 24;

}  // namespace

// Nothing: a writer is changing the wal-index.
std::optional<WalExtent> Capturer::State::wal_extent() const {
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header) return std::nullopt;
    return WalExtent{header->salt, header->max_frame, read_checkpoint_info(index).backfilled};
}

// Nothing: a checkpoint is at work, or the file cannot be read.
std::optional<SeenFile> Capturer::State::look_at_file() {
    const std::optional<WalExtent> before = wal_extent();
    const auto is_quiet = [&] {
        const uint32_t attempted = read_checkpoint_info(index).backfill_attempted;
        const std::optional<WalExtent> now = wal_extent();
        return before && now && now->same_checkpoint(*before) && attempted == now->backfilled;
    };
    if (!is_quiet()) return std::nullopt;
    SeenFile found{*before, {}, {}};
    const Result<FileStat> stat = stat_path(handle.path());
    if (!stat || !handle.read_db(kCountersAt, found.counters) || !is_quiet()) return std::nullopt;
    found.stat = *stat;
    return found;
}

void Capturer::State::see_file() {
    const std::optional<WalExtent> now = wal_extent();
    if (now && !(file_seen && file_seen->wal.same_checkpoint(*now))) file_seen = look_at_file();
}

// Orders a commit and a restore that both happened since the last check. Within one tick of the
// file system's clock the order is unknown, and an open program wins.
bool Capturer::State::commit_was_later(bool in_use) const {
    const Result<FileStat> file = stat_path(handle.path());
    const Result<FileStat> wal = stat_path(handle.path() + "-wal");
    if (!file || !wal) return false;
    // `cp -p` sets the modification time back, and a later chmod moves the change time.
    const bool is_own_time = file->modified_ns >= file_checked_ns;
    const int64_t restored_ns =
        is_own_time ? std::min(file->modified_ns, file->changed_ns) : file->changed_ns;
    return in_use ? wal->modified_ns >= restored_ns : wal->modified_ns > restored_ns;
}

void Capturer::State::record_change(FileChange change, const WalExtent& at) {
    file_change = change;
    restored_at = at;
    Bytes bytes;
    ByteWriter out(bytes);
    for (const uint32_t word : {at.salt.salt1, at.salt.salt2, at.frames, at.backfilled})
        out.u32(word);
    if (Status kept = replace_file(Layout(handle.path()).changed(), bytes); !kept) {
        note(NoteLevel::error, "a change of the database file is not recorded; run: tanist verify",
             {{"reason", kept.error().message}});
    }
}

// A note that cannot be read fits no WAL, and so leads to a gap.
void Capturer::State::resume_from_change() {
    const std::string path = Layout(handle.path()).changed();
    if (!path_exists(path)) return;
    const Result<Bytes> bytes = read_file(path, sizeof(WalExtent));
    ByteReader in(bytes ? ByteView(*bytes) : ByteView());
    restored_at = {{in.u32(), in.u32()}, in.u32(), in.u32()};
    const bool wal_is_stale = restored_at.frames > 0 && wal_extent() == restored_at;
    file_change = wal_is_stale ? FileChange::restored : FileChange::unknown;
    if (!wal_is_stale) gap_due = kFileChanged;
}

// Call after a gap was appended. If this fails, the next start logs another one.
void Capturer::State::forget_change() {
    if (file_change != FileChange::unknown || !log.publish() || !log.sync()) return;
    static_cast<void>(remove_path(Layout(handle.path()).changed()));
    file_change = FileChange::none;
}

FileChange Capturer::State::check_file(bool in_use) {
    const int64_t checked_ns = file_clock_ns();
    const std::optional<WalExtent> end = wal_extent();
    if (!end) return file_change;
    const std::optional<SeenFile> before = std::exchange(file_seen, look_at_file());
    const bool compares = before && file_seen && before->wal.same_checkpoint(file_seen->wal) &&
                          before->stat.inode == file_seen->stat.inode;
    const bool was_cut = checkpoints.take_cut();
    const bool is_restored =
        truncation.take() || was_cut || (compares && before->counters != file_seen->counters);
    const bool is_changed = compares && (before->stat.bytes != file_seen->stat.bytes ||
                                         before->stat.modified_ns != file_seen->stat.modified_ns);
    if (is_restored) {
        const bool is_joined = end != file_checked_at && commit_was_later(in_use);
        record_change(FileChange::restored, is_joined ? WalExtent{} : *end);
    } else if (is_changed && file_change == FileChange::none) {
        record_change(FileChange::unknown, {});
    }
    file_checked_at = end;
    file_checked_ns = checked_ns;
    if (file_change != FileChange::restored) return file_change;
    if (end != restored_at) file_change = FileChange::unknown;
    const bool program_reads_it = in_use && end->frames == 0 && (is_restored || is_changed);
    if (end != restored_at || program_reads_it) {
        gap_due = kFileChanged;
        caught_up = false;
    }
    return file_change;
}

}  // namespace tanist

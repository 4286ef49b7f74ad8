// Notices programs that change the database file past SQLite. SQLite itself writes the file only in
// a checkpoint, and first says in the wal-index how far that will go.
//
// Setting a WAL aside takes commits back, so it needs proof of a restore: the file was truncated,
// or has the header of another state. Other changes never cost a commit.
#include "replicator/primary/capture/capture_state.h"

namespace tanist {

// Nothing: a checkpoint is at work.
std::optional<WrittenBack> Capturer::State::written_back() const {
    const WalCheckpointInfo info = read_checkpoint_info(index);
    const std::optional<WalIndexHeader> header = read_wal_index_header(index);
    if (!header || info.backfilled != info.backfill_attempted) return std::nullopt;
    return WrittenBack{header->salt, info.backfilled};
}

std::optional<SeenFile> Capturer::State::look_at_file() {
    const std::optional<WrittenBack> before = written_back();
    const Result<CleanStop> found = describe_stop({});
    if (!before || !found || written_back() != before) return std::nullopt;
    return SeenFile{*before, *found};
}

void Capturer::State::see_file() {
    const std::optional<WrittenBack> now = written_back();
    if (!now || (file_seen && file_seen->written_back == *now)) return;
    // A checkpoint may have written the WAL into the restored file.
    if (file_seen && !stood && truncation.was_truncated()) adopt_file();
    file_seen = look_at_file();
}

void Capturer::State::adopt_file() {
    gap_due = "the database file was overwritten while it was in use";
    caught_up = false;
    file_was_changed = true;
    truncation.reset();
    checkpoints.forget_cut();
}

// A commit after the restore has made one database of file and WAL, as it does in plain SQLite.
// Within one tick of the file system's clock the order is unknown, and an open program wins.
bool Capturer::State::wal_is_newer_than_file(bool in_use) const {
    const Result<FileStat> file = stat_path(handle.path());
    const Result<FileStat> wal = stat_path(handle.path() + "-wal");
    if (!file || !wal) return false;
    return in_use ? wal->modified_ns >= file->changed_ns : wal->modified_ns > file->changed_ns;
}

FileChange Capturer::State::check_file(bool in_use) {
    const std::optional<SeenFile> now = look_at_file();
    bool is_restored = checkpoints.file_was_cut() || truncation.was_truncated();
    if (now && file_seen && now->written_back == file_seen->written_back &&
        now->state.db_inode == file_seen->state.db_inode) {
        is_restored |= now->state.db_header_hash != file_seen->state.db_header_hash;
        file_was_changed |= now->state.db_bytes != file_seen->state.db_bytes ||
                            now->state.db_modified_ns != file_seen->state.db_modified_ns;
    }
    if (is_restored) {
        const bool program_sees_it = in_use && known.wal.frame == 0;
        if (!program_sees_it && !wal_is_newer_than_file(in_use)) return FileChange::restored;
        adopt_file();
        file_seen = now;
    }
    return file_was_changed ? FileChange::unknown : FileChange::none;
}

}  // namespace tanist

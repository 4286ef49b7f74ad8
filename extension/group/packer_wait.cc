// In a group, only the WAL names a database's changed pages. If it ends before the packer has read
// it, the packer compares the whole file. These waits spare that work; no commit depends on them.
#include "extension/database_file.h"
#include "replicator/os/file.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

// The packer reads a smaller file whole in about the time that a wait for it takes.
constexpr uint64_t kAwaitsPackerFromBytes = 1u << 20;
// The packer has most likely seen a wal-index with more commits.
constexpr uint32_t kCommitsOfNewIndex = 32;
constexpr Nanos kPackerReadPatience = std::chrono::milliseconds(20);
constexpr Nanos kPackerReleasePatience = std::chrono::seconds(1);

bool is_needed(const DatabaseFile& file, PackerWait why) {
    if (!file.gate.region()) return why == PackerWait::closed;
    const WalIndexHeader wal = read_wal_index_header(file.gate.region()).value_or(WalIndexHeader{});
    switch (why) {
        case PackerWait::checkpoint:  // only an unchanged file proves that no WAL was missed
            return !file.has_awaited_packer && wal.max_frame != 0 &&
                   wal.change <= kCommitsOfNewIndex;
        case PackerWait::restart:
            return wal.max_frame != 0;
        case PackerWait::closing:  // under EXCLUSIVE the packer reads no file with an empty WAL
            return file.has_awaited_packer && wal.max_frame == 0;
        default:
            return file.lock_level == SQLITE_LOCK_EXCLUSIVE && wal.max_frame != 0;
    }
}

}  // namespace

PackQuestion DatabaseFile::ask_packer(bool release) {
    return {layout, control, wake_pipe, {name_in_group, id.inode, release}};
}

void DatabaseFile::wait_for_packer(PackerWait why) {
    if (!in_group() || !active || role() != Role::primary || !is_needed(*this, why) ||
        !engine_answers() || engine_sign(*control) == EngineSign::gone || follows_pack())
        return;
    const Result<FileStat> found = stat_path(opened_as);
    const Result<FileStat> log = stat_path(opened_as + "-wal");
    if (!found || !log || found->id() != id) return;
    const uint64_t bytes = found->bytes + log->bytes;
    const bool is_large = bytes >= limits::kLargeFileBytes;
    if (why == PackerWait::closed ? !is_large || log->bytes == 0 : bytes < kAwaitsPackerFromBytes)
        return;
    has_awaited_packer = true;
    const bool is_last = why == PackerWait::written_back || why == PackerWait::closed;
    ask_packer(is_last || why == PackerWait::closing)
        .await(control, is_last && is_large ? kPackerReleasePatience : kPackerReadPatience);
}

}  // namespace tanist

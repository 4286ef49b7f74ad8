// Detects an overwrite where the file's time says nothing: beside a checkpoint, and after a
// recovery, which assumes that a checkpoint has begun.
//
// A checkpoint only copies frames. So while one WAL lasts, each page of the file either keeps its
// content or equals one of its frames. Other content costs a gap. It never sets a WAL aside,
// because it does not say whether the last commit came before or after it.
#include <algorithm>
#include <map>
#include <set>

#include "replicator/base/hash.h"
#include "replicator/os/notes.h"
#include "replicator/primary/capture/capture_state.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr Nanos kWriteEndsWithin = 10s;  // a write sets the time before its bytes arrive
constexpr uint64_t kDiskBlockBytes = 4096;
constexpr size_t kSampledCountersAt = 24;
constexpr size_t kPageChecksumBytes = 8;  // cksumvfs may write them only into the file

using PageImages = std::map<uint32_t, Bytes>;

// A power cut may take writes of the file back, and an older engine leaves the sample alone. So a
// sample counts only in its own boot, and if the last engine had the same -wal.
uint64_t origin_of_sample(const ControlBlock& control, uint64_t wal_birth) {
    return hash64(Bytes(std::begin(control.boot), std::end(control.boot))) ^ wal_birth;
}

Result<Bytes> read_file_page(SqliteHandle& handle, uint32_t pgno, uint32_t page_bytes) {
    Bytes page(page_bytes);
    TANIST_TRY(handle.read_db(uint64_t{pgno - 1} * page_bytes, page));
    return page;
}

// Leaves out pages of zeros: checkpoints may have cut them off, and extended the file again.
Result<PageImages> read_changed_pages(SqliteHandle& handle, const FileSample& sample) {
    PageImages changed;
    for (const auto& [pgno, hash] : sample.pages) {
        Bytes page = TANIST_TRY(read_file_page(handle, pgno, sample.page_bytes));
        if (hash64(page) != hash && std::ranges::any_of(page, std::identity()))
            changed[pgno] = std::move(page);
    }
    return changed;
}

bool has_counters(ByteView page_1, const uint8_t* counters) {
    return std::equal(counters, counters + sizeof(FileSample::counters),
                      &page_1[kSampledCountersAt]);
}

// Removes each page that equals one of its frames. For page 1 only the counters count. The search
// goes backwards from the last checkpoint's end, where a match is likely, and wraps around.
Status remove_written_back(SqliteHandle& handle, const WalIndexHeader& wal, uint32_t backfilled,
                           PageImages& pages) {
    Bytes image(wal.page_bytes - kPageChecksumBytes);
    uint32_t frame = std::min(backfilled, wal.max_frame);
    for (uint32_t left = wal.max_frame; left > 0 && !pages.empty(); --left, --frame) {
        if (frame == 0) frame = wal.max_frame;
        const volatile void* region = TANIST_TRY(handle.region(region_of_frame(frame), false));
        if (region == nullptr) return Error{Errc::io, handle.path() + " has no wal-index"};
        const auto found = pages.find(frame_page(region, frame).value);
        if (found == pages.end()) continue;
        TANIST_TRY(
            handle.read_wal(wal_frame_offset(frame, wal.page_bytes) + kWalFrameHeaderBytes, image));
        if (found->first == 1 ? has_counters(found->second, &image[kSampledCountersAt])
                              : std::equal(image.begin(), image.end(), found->second.begin()))
            pages.erase(found);
    }
    return ok_status();
}

}  // namespace

// True if the WAL does not explain the counters, or pages in two blocks. One block may be damage,
// which must not reach the replicas. False also if that WAL has ended. Commits and checkpoints may
// go on, so the WAL is read after the file.
Result<bool> Capturer::State::is_overwritten_since(const SampledFile& then) {
    const Error unsettled{Errc::busy, handle.path() + ": the wal-index does not settle"};
    PageImages changed = TANIST_TRY(read_changed_pages(handle, then.sample));
    if (changed.contains(1) && has_counters(changed[1], then.sample.counters.data()))
        changed.erase(1);
    const std::optional<WalIndexHeader> wal = read_wal_index_header(index);
    if (!wal) return unsettled;
    if (wal->max_frame == 0 || wal->page_bytes != then.sample.page_bytes) return false;
    TANIST_TRY(remove_written_back(handle, *wal, read_checkpoint_info(index).backfilled, changed));
    // A read beside a checkpoint may be torn. At most one page stays so until a second read.
    std::set<uint64_t> blocks;
    bool has_other_counters = false;
    for (const auto& [pgno, page] : changed) {
        if (page != TANIST_TRY(read_file_page(handle, pgno, wal->page_bytes))) continue;
        blocks.insert(uint64_t{pgno - 1} * wal->page_bytes / kDiskBlockBytes);
        has_other_counters |=
            pgno == 1 && std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), page.begin());
    }
    const std::optional<WalExtent> after = wal_extent();
    if (!after) return unsettled;
    return (has_other_counters || blocks.size() >= 2) && after->salt == then.wal.salt;
}

Result<bool> Capturer::State::is_overwritten_since_published(const WalExtent& wal) {
    if (options.is_pack || options.after_boot) return false;
    const Control::FileSampleBytes bytes = TANIST_TRY(control.kept_file_sample());
    ByteReader in(checked_content(bytes));
    if (in.u64() != origin_of_sample(*control, control->primary_file.wal_birth)) return false;
    const WalSalt salt{in.u32(), in.u32()};
    SampledFile then{wal, {{}, in.u32(), {}}};
    for (uint8_t& byte : then.sample.counters) byte = in.u8();
    while (const uint32_t pgno = in.u32()) then.sample.pages.emplace_back(pgno, in.u64());
    // A first commit gives an empty WAL new salts. If a restart gave them, a gap is due anyway.
    const CapturedPoint end = control.captured();
    const bool was_empty = !prepared && end.frame == 0 && salt == WalSalt{end.salt1, end.salt2};
    if (salt != wal.salt && !was_empty) return false;
    return then.sample.page_bytes == known.page_bytes ? is_overwritten_since(then) : false;
}

// The new sample is taken before the old one is compared, so no write falls between them.
void Capturer::State::renew_sample(const WalExtent& now) {
    if (options.is_pack) return;
    const Result<FileStat> file = stat_path(handle.path());
    if (file && file_sampled && file_sampled->wal.same_checkpoint(now) &&
        file_sampled->settled_ns == file->changed_ns)
        return;
    const bool is_settled = file && Nanos(file_clock_ns() - file->changed_ns) > kWriteEndsWithin;
    SampledFile fresh{now, options.overwrites->sample()};
    if (is_settled) fresh.settled_ns = file->changed_ns;
    const bool is_same_wal = file_sampled && file_sampled->wal.salt == now.salt;
    const Result<bool> is_overwritten = is_same_wal ? is_overwritten_since(*file_sampled) : false;
    if (!is_overwritten && is_overwritten.error().code == Errc::busy) return;
    if (!is_overwritten) {
        note(NoteLevel::error, "the check for a restore has failed; run: tanist verify",
             {{"reason", is_overwritten.error().message}});
    } else if (*is_overwritten) {
        if (file_change == FileChange::none) record_change(FileChange::unknown, {});
        control.set_notice(Topic::restore, kRestoredInUse);
        sample_needs_gap = true;
    }
    file_sampled = std::move(fresh);
    publish_sample();
}

// If the write fails, the earlier sample stays. That one is still true of its own WAL.
void Capturer::State::publish_sample() const {
    const auto& [wal, sample, settled_ns] = *file_sampled;
    Control::FileSampleBytes bytes;
    SpanWriter out(bytes);
    out.fields(origin_of_sample(*control, wal_birth), wal.salt.salt1, wal.salt.salt2,
               sample.page_bytes);
    out.raw(sample.counters);
    for (const auto& [pgno, hash] : sample.pages) out.fields(pgno, hash);
    while (out.written().size() < bytes.size() - sizeof(uint64_t)) out.number(uint32_t{0});
    out.checksum();
    static_cast<void>(control.keep_file_sample(bytes));
}

}  // namespace tanist

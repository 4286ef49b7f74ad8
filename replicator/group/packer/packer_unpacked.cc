// How the packer tells others which changes the pack lacks.
#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/shm/group/unpacked_files.h"

namespace tanist {
namespace {

constexpr Nanos kUnpackedCountsAfter = 250ms;  // without a long job
constexpr Nanos kUnpackedPauseForEach = 20us;
constexpr uint64_t kRoomForList = 1u << 20;  // a failed commit would take the whole round back

WalMoment end_of(const WalIndexHeader& wal) {
    return {wal.change, wal.salt.salt1, wal.salt.salt2, wal.max_frame};
}

}  // namespace

// For `max_lag` and the status of this node.
// If thousands of files wait, most rounds leave the list as it is.
void Packer::show_unpacked() {
    const Instant now = boot_now();
    if (now - unpacked_shown_at_ < kUnpackedPauseForEach * std::ssize(work_)) return;
    unpacked_shown_at_ = now;
    std::vector<UnpackedFile> files;
    uint64_t all_bytes = 0;
    const KnownFile unknown;
    for (const auto& [name, work] : work_) {
        const bool waits = work.changed && now - work.reported_since >= kUnpackedCountsAfter;
        if ((!work.job && !waits) || work.reported_since.ns == 0 || behind_.contains(name))
            continue;
        const auto found = ledger_.files().find(name);  // get() would copy its lists
        const KnownFile& known = found == ledger_.files().end() ? unknown : found->second;
        const FilePlace& seen = work.job ? work.view.place() : known.place;
        uint64_t bytes = work.job ? work.job->unpacked_bytes(work.view) : 0;
        // A checkpoint may have ended a WAL that the packer could not read.
        if (!work.job && !work.waits_for_disk && ledger_.problems().contains(name)) {
            const Result<FileStamp> file = stamp_of(layout_.path_of(name));
            if (file && *file != seen.stamp) bytes = file->bytes;
        }
        files.push_back({hash64(view_of(name)), work.reported_since,
                         work.job || known.tag != tag_of_earlier_boot(known.tag), end_of(seen.wal),
                         bytes});
        const WalIndexHeader wal = work.view.newest_wal().value_or(seen.wal);
        all_bytes += at_risk_in(files.back(), {end_of(wal), wal.page_bytes}, now).bytes;
    }
    control_->unpacked_bytes.store(all_bytes);
    const Status published = publish_unpacked(layout_, control_, files);
    ledger_.set_problem(".unpacked", control_->max_lag.load() == 0 ? ok_status() : published);
}

// Other databases go on committing, so the time of a restored pack does not show a late database.
Status Packer::record_unpacked() {
    if (!is_writable() || draining_) return ok_status();  // a successor would lack this commit
    const Instant now = boot_now();
    UnpackedChanges list;
    const auto add = [&](const std::string& name, int64_t since_unix_ns) {
        if (list.files.size() < UnpackedChanges::kFilesMax)
            list.files.emplace(name, since_unix_ns);
        else if (!list.files.contains(name))
            list.has_more = true;
    };
    const auto waits = [&](const std::string& name, const Work& work) {
        return (work.changed || work.job) && work.pending_since.ns != 0 && !behind_.contains(name);
    };
    const auto still_waits = [&](const std::string& name) {
        const auto work = work_.find(name);
        if (work == work_.end())
            return !backlog_.empty();  // the first scan may not have reached it
        return waits(name, work->second) && work->second.committed_at < round_at_;
    };
    for (const auto& [name, since] : unpacked_.files) {
        if (still_waits(name)) add(name, since);
    }
    list.has_more = unpacked_.has_more && list.files.size() == UnpackedChanges::kFilesMax;
    // A commit for the list alone may diverge. So an unchecked file is listed only beside a change.
    const bool commits_anyway = pack_->has_changes();
    const auto add_if_late = [&](const std::string& name, const Work& work) {
        const Nanos waited = now - work.pending_since;
        if (list.has_more || waited < kReportAfter || work.is_only_locked) return;
        if ((commits_anyway || work.reported_since.ns != 0) && waits(name, work) &&
            check_name(name))
            add(name, unix_now_ns() - waited.count());
    };
    for (const auto& [name, work] : active_) add_if_late(*name, *work);
    // Thousands of files may be queued or rest, and must not slow each round.
    auto inactive = inactive_changes_.begin();
    for (size_t i = 0; i <= UnpackedChanges::kFilesMax && inactive != inactive_changes_.end();
         ++i, ++inactive)
        add_if_late(*inactive->second, work_.at(*inactive->second));
    if (list == unpacked_ || (!commits_anyway && !check_room("", kRoomForList, layout_.root())))
        return ok_status();
    unpacked_ = std::move(list);
    return pack_->set_unpacked(unpacked_);
}

}  // namespace tanist

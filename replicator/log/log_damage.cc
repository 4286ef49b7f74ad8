// Damage that appears while a log is open: a bad sector, or a file that somebody has removed.
#include <algorithm>

#include "replicator/log/log_state.h"

namespace tanist {

// A new reader has cached nothing, so one bad read is not taken for damage.
Status Log::check(Lsn from, uint64_t bytes) {
    State& s = *state_;
    const std::unique_ptr<LogReader> fresh = reader();
    for (Lsn lsn = from; bytes > 0; lsn = lsn.next()) {
        const Result<RecordHeader> header = fresh->header_of(lsn);
        const Status checked = header ? fresh->check_payload(*header) : header.error();
        if (!checked && checked.error().code != Errc::corrupt) break;
        if (!checked) {
            const std::lock_guard lock(s.mutex);
            if (lsn <= s.published.position.lsn) s.damaged = std::max(s.damaged.load(), lsn);
            return checked;
        }
        bytes -= std::min(bytes, header->record_bytes());
    }
    return ok_status();
}

// The last record may be a held-back commit. A record after it proves that it is settled.
Status Log::drop_damaged(Lsn needed) {
    State& s = *state_;
    const Lsn damaged = stat().damaged;
    const auto next = std::ranges::upper_bound(s.segments, damaged, {}, &LiveSegment::first);
    if (damaged.value == 0 || next == s.segments.end() || next->first() > end().position.lsn)
        return ok_status();
    if (needed > damaged && needed < next->first()) return ok_status();
    TANIST_TRY(retain(next->first(), 0));
    return ok_status();
}

}  // namespace tanist

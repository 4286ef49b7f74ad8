// Damage that appears while a log is open: a bad sector, or a file that somebody has removed.
#include <algorithm>

#include "replicator/log/log_state.h"

namespace tanist {

// One bad read is not taken for damage. A new reader has cached nothing, and repeats that read.
// Other records may be damaged too, and a search for them would take too long. So all records are
// put in doubt.
Status Log::check(Lsn from, Lsn last) {
    State& s = *state_;
    std::unique_ptr<LogReader> fresh = reader();
    for (Lsn lsn = from; lsn <= last; lsn = lsn.next()) {
        const auto check_with = [lsn](LogReader& one) {
            const Result<RecordHeader> header = one.header_of(lsn);
            return header ? one.check_payload(*header) : header.error();
        };
        const Status checked = check_with(*fresh) ? ok_status() : check_with(*(fresh = reader()));
        if (checked) continue;
        if (checked.error().code != Errc::corrupt) break;
        const std::lock_guard lock(s.mutex);
        const bool is_new = lsn > s.in_doubt.load();
        if (is_new) s.in_doubt = s.published.position.lsn;
        if (is_new || lsn > s.damage.lsn) s.damage = {lsn, checked.error().message};
        return checked;
    }
    return ok_status();
}

bool Log::is_lost(const Error& error, Lsn from, Lsn last) {
    return error.code == Errc::not_found || (error.code == Errc::corrupt && !check(from, last));
}

std::optional<LogDamage> Log::damage() const {
    if (state_->in_doubt.load().value == 0 || stat().in_doubt.value == 0) return std::nullopt;
    const std::lock_guard lock(state_->mutex);
    return state_->damage;
}

// The last record may be a held-back commit. A record after it proves that it is settled.
Status Log::drop_damaged(Lsn needed) {
    const std::vector<LiveSegment>& segments = state_->segments;
    const LogStat now = stat();
    const auto next = std::ranges::upper_bound(segments, now.in_doubt, {}, &LiveSegment::first);
    if (next == segments.end() || next->first() > now.end.position.lsn) return ok_status();
    TANIST_TRY(retain(std::min(needed, next->first()), 0));
    return ok_status();
}

}  // namespace tanist

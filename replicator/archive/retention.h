// Removes the files that no restore to a moment after `horizon` needs. The last state of a history
// is never removed by its own writer, however old it is.
#pragma once

#include "replicator/archive/lineage.h"
#include "replicator/archive/plan.h"
#include "replicator/base/instant.h"

namespace tanist {

// Gives the horizon. A clock that jumps ahead must not expire the archive. So the clock must first
// run without a jump for a day, or for `keep` if that is shorter. Until then, the last file that is
// so old stands for the present. Pure.
class RetentionClock {
  public:
    explicit RetentionClock(std::chrono::milliseconds keep) : keep_(keep) {}
    void set_keep(std::chrono::milliseconds keep) { keep_ = keep; }
    // `today` and `now` are readings of one moment. Call at least hourly, or drift counts as a
    // jump.
    UtcTime horizon(const Catalog& recent, UtcTime today, Instant now);
    // The horizon that the ends of `spans` prove. A machine that is replaced daily has no old file
    // of its own, and its clock never runs long enough.
    UtcTime horizon(const std::vector<HistorySpan>& spans, UtcTime today) const;
    // The store's clock shows at least this time. That clock goes on if a full store takes nothing.
    UtcTime store_time(const Catalog& recent, Instant now);

  private:
    std::chrono::milliseconds keep_;
    std::optional<UtcTime> booted_;  // by the last reading
    Instant steady_since_;
    UtcTime last_written_;
    Instant last_written_seen_;
};

// The files that are not needed if `oldest` is the plan for `horizon`: bases first, then log files
// from the oldest on. If their removal is cut short, the rest has no gap. Pure.
std::vector<ArchivedFile> expired_files(const Catalog& catalog, const RestorePlan& oldest,
                                        UtcTime horizon, UtcTime now);
// awaits_key: files may have expired, but those that must stay cannot be read with this key.
enum class Expiry { done, awaits_key };
// Removes the expired files, and files that have been unfinished for an hour. That hour must also
// lie before `store_time` or the store's newest object. `recent` is a listing of `history`. The
// base that replaces the expired files must pass check_base() first.
Result<Expiry> remove_expired(const HistoryFolder& history, const Catalog& recent, UtcTime horizon,
                              UtcTime now, DamagedBases& damaged, UtcTime store_time = {});
// Reads the whole base. corrupt: it is added to `damaged`.
Status check_base(const HistoryFolder& history, const ArchivedFile& base, DamagedBases& damaged);
Status remove_history(const HistoryFolder& history);

}  // namespace tanist

#include "replicator/replica/history_search.h"

#include <algorithm>

namespace tanist {

HistorySearch::HistorySearch(const LogPoint& base, const LogPoint& end, const PrimaryLog& primary,
                             Epoch led)
    : common_(base),
      end_(end),
      primary_(primary),
      led_(led),
      open_(std::max(base.position.lsn, primary.base)),
      different_(end.position.lsn) {
    // Before the first record all histories are equal.
    if (base.position.lsn.value == 0) is_common(base);
}

void HistorySearch::is_common(const LogPoint& point) {
    common_ = point;
    proved_ = true;
    open_ = std::max(open_, point.position.lsn.next());
    if (point == end_) step_ = Step::over;
}

std::optional<Lsn> HistorySearch::next() const {
    if (step_ == Step::end) return end_.position.lsn;
    if (step_ == Step::their_base) return primary_.base;
    if (step_ == Step::over || open_ >= different_) return std::nullopt;
    return Lsn(open_.value + (different_.value - open_.value) / 2);
}

// If the primary's log has dropped this log's end, no chain can be compared. But an epoch has one
// writer: a history with a later record of the same epoch has this log's records, too. If this
// node was that writer, a later record only shows that its log has lost some.
void HistorySearch::answer(const History& theirs, const std::optional<LogPoint>& ours) {
    if (next() != theirs.asked) return;
    const auto continues_ours = [&](Epoch epoch) {
        return epoch == end_.position.epoch && epoch != led_;
    };
    if (step_ == Step::their_base) {
        step_ = Step::over;
        if (theirs.known && continues_ours(theirs.position.epoch)) is_common(end_);
    } else if (theirs.known && ours == LogPoint{theirs.position, theirs.chain}) {
        is_common(*ours);
    } else if (step_ == Step::between || theirs.known || theirs.asked > primary_.end) {
        step_ = Step::between;
        different_ = theirs.asked;
    } else if (continues_ours(primary_.epoch)) {
        is_common(end_);
    } else {
        step_ = primary_.base > theirs.asked ? Step::their_base : Step::over;
    }
}

}  // namespace tanist

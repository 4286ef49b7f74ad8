#include "replicator/replica/tail_check.h"

namespace tanist {

bool TailCheck::begin(const ReceiverView& view, Lsn sync_base, Log& log,
                      const std::optional<LogPoint>& database, Epoch led) {
    view_ = view;
    search_.reset();
    const LogStat stat = log.stat();
    waiting_ = view.end.position.lsn > stat.end.position.lsn;
    if (waiting_) return false;
    // A log without records is compared, too: the database has the commits up to its base.
    base_ = database.value_or(stat.base);
    end_ = database.value_or(stat.end);
    log_end_ = stat.end;
    search_.emplace(base_, end_, PrimaryLog{view.epoch, view.primary_base, sync_base}, led);
    return true;
}

Result<bool> TailCheck::answered(const History& theirs, Log& log) {
    if (!search_ || search_->next() != theirs.asked) return false;
    std::optional<LogPoint> ours;
    if (theirs.asked == base_.position.lsn) {
        ours = base_;
    } else if (theirs.asked == end_.position.lsn) {
        ours = end_;
    } else if (auto header = log.reader()->header_of(theirs.asked)) {
        ours = header->point();
    } else if (!log.is_lost(header.error(), theirs.asked, theirs.asked)) {
        return header.error();
    }
    search_->answer(theirs, ours);
    return true;
}

std::optional<Lsn> TailCheck::question() const { return search_ ? search_->next() : std::nullopt; }

std::optional<Divergence> TailCheck::divergence() const {
    if (!search_ || search_->next() || search_->nothing_diverged()) return std::nullopt;
    return Divergence{search_->common(), search_->proved(), view_.epoch, view_.primary_name,
                      log_end_};
}

}  // namespace tanist

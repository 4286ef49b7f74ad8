#include "replicator/archive/plan.h"

#include <algorithm>
#include <set>

#include "replicator/archive/log_file.h"

namespace tanist {
namespace {

// A base is dated when it is complete. Commits go on meanwhile, and its replica may lag.
constexpr std::chrono::minutes kBaseDatedWithin{5};

RecordMark end_of(const ArchivedFile& file) { return {file.last, file.time}; }

std::string say(const RecordMark& mark) {
    return to_string(mark.point.position) + " (" + to_string(mark.time) + ")";
}

// The file that may have the record at `position`, judged by its name.
const ArchivedFile* file_at(const Timeline& timeline, Position position) {
    const auto found = std::ranges::partition_point(
        timeline.logs, [&](const ArchivedFile* file) { return file->last.lsn() < position.lsn; });
    if (found == timeline.logs.end()) return nullptr;
    const ArchivedFile& file = **found;
    const bool fits = file.from.lsn() < position.lsn && file.from.position < position &&
                      (position.lsn < file.last.lsn() ? position < file.last.position
                                                      : position == file.last.position);
    return fits ? &file : nullptr;
}

// A successor that has just synced continues no file, so the discarded tail is no branch. A log
// that was begun anew has discarded nothing.
bool discards(const Timeline& later, Position position) {
    const ArchivedFile& first = *later.logs.front();
    return first.last.position.epoch > position.epoch && first.from.lsn() < position.lsn &&
           first.from.lsn() != Lsn(0);
}

Status read_marks(const HistoryFolder& history, const ArchivedFile& file,
                  const std::function<void(const RecordMark&)>& visit) {
    return read_log_file(history, file, history.read_part(file.part_name(0)),
                         {.record = [&](const RecordHeader& record) {
                             visit({point_of(record), utc_time_of(record.commit_time_ns),
                                    record.kind == RecordKind::epoch});
                         }});
}

class Planner {
  public:
    Planner(const HistoryFolder& history, const Catalog& catalog)
        : history_(history), catalog_(catalog), timelines_(timelines_of(catalog)) {}

    Result<RestorePlan> operator()(Latest) const {
        if (timelines_.empty()) return no_log_files();
        TANIST_TRY(refuse_cut_log());
        RestorePlan chosen =
            TANIST_TRY(plan(timelines_.front(), end_of(*timelines_.front().logs.back())));
        for (const Timeline& branch : timelines_) {
            const RecordMark end = end_of(*branch.logs.back());
            if (!branch.is_branch) continue;
            // An upload of a killed daemon may land after the next one has written those records.
            const auto same = find(timelines_.front(), end.point.position);
            if (same && *same && (*same)->point == end.point) continue;
            if (end.point.position.epoch == chosen.target.epoch) {
                chosen.remarks.push_back("A copy of the primary wrote other commits, up to " +
                                         say(end));
            } else if (end.time > chosen.time) {
                chosen.remarks.push_back(
                    "The primary of an earlier epoch wrote later records: --to-position " +
                    to_string(end.point.position));
            }
        }
        return chosen;
    }

    Result<RestorePlan> operator()(Position wanted) const {
        for (const Timeline& timeline : timelines_) {
            const auto mark = TANIST_TRY(find(timeline, wanted));
            if (!mark) continue;
            RestorePlan chosen = TANIST_TRY(plan(timeline, *mark));
            // A primary that was put back to a snapshot has used its positions twice.
            for (const Timeline& other : timelines_) {
                if (file_at(other, wanted) == file_at(timeline, wanted)) continue;
                const auto same = find(other, wanted);
                if (same && *same && (*same)->point != mark->point)
                    chosen.remarks.push_back("An earlier state had the same position: " +
                                             say(**same));
            }
            return chosen;
        }
        for (const ArchivedFile& base : catalog_.bases) {
            const bool exact = base.from == base.last && base.last.position == wanted;
            if (exact) return RestorePlan{base, {}, wanted, base.time};
        }
        for (auto timeline = timelines_.rbegin(); timeline != timelines_.rend(); ++timeline) {
            if (wanted <= timeline->logs.front()->from.position) return gap_before(*timeline);
        }
        return missing("has no record " + to_string(wanted));
    }

    Result<RestorePlan> operator()(UtcTime wanted) const {
        std::vector<Found> found;  // the latest first
        const Timeline* later = nullptr;
        std::string unread;
        for (const Timeline& timeline : timelines_) {
            if (timeline.is_branch) continue;
            if (found.empty() && later != nullptr && ends_before(timeline, wanted)) break;
            // A deposed primary may add files after those that they continue have expired.
            if (!found.empty() && timeline.first_base(catalog_) == nullptr) continue;
            if (!found.empty() && !discards(*later, timeline.logs.back()->last.position) &&
                ends_nearer(timeline, wanted, nearest_of(found).second))
                return gap_before(*later);
            const auto marks = passings(timeline, wanted, found.empty());
            later = &timeline;
            if (!marks && (!is_damage(marks.error()) || !follows_time(timeline, wanted)))
                return marks.error();
            if (!marks) unread = marks.error().message;
            for (size_t i = 0; marks && i < marks->size(); ++i)
                found.emplace_back(&timeline, (*marks)[i]);
        }
        if (found.empty()) return later == nullptr ? no_log_files() : gap_before(*later);
        const auto [timeline, nearest] = nearest_of(found);
        if (nearest.point == catalog_.tip()->last) TANIST_TRY(refuse_cut_log());
        RestorePlan chosen = TANIST_TRY(plan(*timeline, nearest));
        for (const auto& [unused, mark] : found) {
            if (mark.point != nearest.point) chosen.rivals.push_back(mark.point.position);
        }
        if (!unread.empty())
            chosen.remarks.push_back("A later file matters only if a clock was wrong: " + unread);
        // A quiet database gets a base long after its last record.
        if (chosen.base.time - kBaseDatedWithin > wanted &&
            chosen.base.last.position != chosen.target)
            chosen.remarks.push_back("That state's base has a later time, so a clock was wrong.");
        for (const Timeline* next = timelines_.data(); next != timeline; ++next) {
            if (next->is_branch || !discards(*next, chosen.target)) continue;
            chosen.remarks.push_back("A failover has discarded the last commits of that state.");
            break;
        }
        for (const Timeline& branch : timelines_) {
            if (!branch.is_branch || branch.logs.back()->time <= chosen.time) continue;
            const auto marks = passings(branch, wanted, true);
            if (!marks || marks->empty() || marks->front().time <= chosen.time) continue;
            chosen.remarks.push_back("A discarded branch had later commits then: --to-position " +
                                     to_string(marks->front().point.position));
        }
        return chosen;
    }

  private:
    using Found = std::pair<const Timeline*, RecordMark>;

    static Found nearest_of(const std::vector<Found>& found) {
        return std::ranges::max(found, {}, [](const Found& one) { return one.second.time; });
    }

    // True if the last change of this earlier timeline lies between `found` and `time`. The clock
    // was behind after the gap, so `time` may lie in it. The archive's end has no later state.
    bool ends_nearer(const Timeline& timeline, UtcTime time, const RecordMark& found) const {
        if (timeline.logs.back()->time <= found.time || found.point == catalog_.tip()->last)
            return false;
        const UtcTime last = last_change(history_, timeline).time;
        return found.time < last && last < time;
    }

    bool ends_before(const Timeline& timeline, UtcTime time) const {
        return timeline.logs.back()->time < time || last_change(history_, timeline).time < time;
    }

    // True if each file of this timeline ends after that time, and so does an earlier timeline.
    bool follows_time(const Timeline& timeline, UtcTime time) const {
        if (std::ranges::any_of(timeline.logs, [&](auto* file) { return file->time <= time; }))
            return false;
        return std::any_of(&timeline + 1, timelines_.data() + timelines_.size(), [&](auto& one) {
            return !one.is_branch && one.logs.back()->time > time;
        });
    }

    Result<std::optional<RecordMark>> find(const Timeline& timeline, Position wanted) const {
        std::optional<RecordMark> found;
        const ArchivedFile* file = file_at(timeline, wanted);
        if (file == nullptr) return found;
        if (file->last.position == wanted) return std::optional(end_of(*file));
        TANIST_TRY(read_marks(history_, *file, [&](const RecordMark& mark) {
            if (mark.point.position == wanted) found = mark;
        }));
        return found;
    }

    // The records that may be the last one up to `wanted`, the latest first: those whose next
    // record is after it, and those after which the clock went back until then. `at_end`: the
    // timeline's end counts, too. Reads only the files whose names show such a step.
    Result<std::vector<RecordMark>> passings(const Timeline& timeline, UtcTime wanted,
                                             bool at_end) const {
        std::vector<RecordMark> found;
        std::optional<RecordMark> before, nearest;
        const auto pass = [&] {
            if (!nearest) return;
            // A step back matters only if it is longer than the time that was left until `wanted`.
            if (nearest->time - before->time > wanted - nearest->time) found.push_back(*nearest);
            found.push_back(*before);
            nearest.reset();
        };
        const auto visit = [&](const RecordMark& mark) {
            if (mark.time > wanted) pass();
            if (mark.time <= wanted && (!nearest || mark.time >= nearest->time)) nearest = mark;
            before = mark;
        };
        for (const ArchivedFile* file : timeline.logs) {
            const bool begins_after = before && wanted < before->time && before->time <= file->time;
            if (wanted < file->time && !begins_after)
                TANIST_TRY(read_marks(history_, *file, visit));
            visit(end_of(*file));
        }
        if (at_end) pass();
        std::ranges::reverse(found);
        return found;
    }

    Result<RestorePlan> plan(const Timeline& timeline, const RecordMark& target) const {
        std::vector<ArchivedFile> bases = catalog_.bases;
        std::ranges::stable_sort(bases, {}, &ArchivedFile::from);
        std::ranges::reverse(bases);
        for (const ArchivedFile& base : bases) {
            if (base.last.lsn() > target.point.lsn() || !timeline.spans(base)) continue;
            if (base.last != timeline.logs.front()->from) {
                const std::optional<RecordMark> mark =
                    TANIST_TRY(find(timeline, base.last.position));
                if (!mark || mark->point != base.last) continue;
            }
            RestorePlan plan{base, {}, target.point.position, target.time};
            for (const ArchivedFile* file : timeline.logs) {
                const Lsn after = std::max(file->from.lsn(), base.from.lsn());
                if (after < std::min(file->last.lsn(), plan.target.lsn)) plan.logs.push_back(*file);
            }
            const ArchivedFile* oldest =
                plan.logs.empty() ? file_at(timeline, plan.target) : &plan.logs.front();
            if (oldest != nullptr) plan.oldest_log = *oldest;
            return plan;
        }
        return gap_before(timeline);
    }

    // Describes the states between the timeline before this one and the first base of this one.
    Error gap_before(const Timeline& timeline) const {
        const ArchivedFile* base = timeline.first_base(catalog_);
        const auto earlier = std::find_if(&timeline + 1, timelines_.data() + timelines_.size(),
                                          [](const Timeline& one) { return !one.is_branch; });
        if (earlier == timelines_.data() + timelines_.size()) {
            return missing(base == nullptr ? "has no base from which its log files lead on"
                                           : "begins at " + say(end_of(*base)));
        }
        const ArchivedFile& before = *earlier->logs.back();
        const ArchivedFile& after = *timeline.logs.front();
        const std::string cause =
            before.last.lsn() < after.from.lsn()
                ? "records " + std::to_string(before.last.lsn().next().value) + " to " +
                      std::to_string(after.from.lsn().value) + " are missing"
            : after.from.lsn() == Lsn(0)
                ? "the log was begun anew"
                : "the database was replaced, or changed while no engine ran";
        return missing(
            "has a gap after " + say(last_change(history_, *earlier)) + ": " + cause + ", and " +
            (base == nullptr ? "no base follows" : "the next base is at " + say(end_of(*base))));
    }

    // A base counts only when the log files have reached it. So a later base proves that the last
    // ones are lost, as in half a copy. A primary that was put back may have earlier bases there.
    Status refuse_cut_log() const {
        const ArchivedFile& tip = *catalog_.tip();
        for (auto base = catalog_.bases.rbegin(); base != catalog_.bases.rend(); ++base) {
            const auto spans = [&](const Timeline& timeline) { return timeline.spans(*base); };
            if (base->id < tip.id || base->last.position <= tip.last.position ||
                std::ranges::any_of(timelines_, spans))
                continue;
            const bool stands_alone = base->from == base->last && !catalog_.lacks_part(*base);
            const ArchivedFile& best = stands_alone ? *base : tip;
            return missing("has lost its log files after " + say(end_of(tip)) +
                           "; if it is a copy, complete it, or take the last state that is left "
                           "with --to-position " +
                           to_string(best.last.position));
        }
        return ok_status();
    }

    // Nothing shows whether commits have followed a base, so the operator must choose it.
    Error no_log_files() const {
        for (auto base = catalog_.bases.rbegin(); base != catalog_.bases.rend(); ++base) {
            if (base->from != base->last) continue;
            return missing(
                "has no log files, so its base may lack later commits; that base is at "
                "--to-position " +
                to_string(base->last.position));
        }
        return missing("has no log files");
    }

    Error missing(const std::string& what) const {
        return {Errc::not_found, history_.where() + " " + what};
    }

    const HistoryFolder& history_;
    const Catalog& catalog_;
    std::vector<Timeline> timelines_;
};

}  // namespace

bool Timeline::has(const ArchivePoint& point) const {
    return point == logs.front()->from || file_at(*this, point.position) != nullptr;
}

const ArchivedFile* Timeline::first_base(const Catalog& catalog) const {
    const ArchivedFile* first = nullptr;
    for (const ArchivedFile& base : catalog.bases) {
        if (spans(base) && (first == nullptr || base.last < first->last)) first = &base;
    }
    return first;
}

std::vector<Timeline> timelines_of(const Catalog& catalog) {
    std::vector<const ArchivedFile*> files;
    for (const ArchivedFile& file : catalog.logs) files.push_back(&file);
    std::ranges::sort(files, [](auto* a, auto* b) { return precedes(*b, *a); });
    std::map<ArchivePoint, const ArchivedFile*> ending_at;
    for (const ArchivedFile* file : files) ending_at.emplace(file->last, file);
    // A new archive repeats the last record. If the former files come back, theirs leads further.
    for (const ArchivedFile* file : files) {
        const ArchivedFile*& chosen = ending_at.at(file->last);
        if (file->from.lsn() < chosen->from.lsn() && !ending_at.contains(chosen->from))
            chosen = file;
    }
    std::set<ArchivePoint> reached;
    std::vector<Timeline> timelines;
    for (const ArchivedFile* file : files) {
        if (reached.contains(file->last)) continue;
        Timeline& timeline = timelines.emplace_back();
        for (auto at = ending_at.find(file->last); at != ending_at.end();
             at = ending_at.find(at->second->from)) {
            timeline.logs.push_back(at->second);
            if (!reached.insert(at->first).second) ++timeline.shared;
        }
        std::ranges::reverse(timeline.logs);
        timeline.is_branch =
            timeline.shared != 0 || std::ranges::any_of(timelines, [&](const Timeline& later) {
                return precedes(*later.logs.front(), *timeline.logs.front());
            });
    }
    return timelines;
}

std::vector<ArchivedFile> open_offers(const Catalog& catalog) {
    std::vector<ArchivedFile> open = catalog.offers;
    if (open.empty() || catalog.logs.empty()) return open;
    const Timeline last = timelines_of(catalog).front();
    std::erase_if(open, [&](const ArchivedFile& offer) {
        return offer.from.position <= catalog.tip()->last.position && !last.has(offer.from);
    });
    return open;
}

RecordMark last_change(const HistoryFolder& history, const Timeline& timeline) {
    for (auto file = timeline.logs.rbegin(); file != timeline.logs.rend(); ++file) {
        std::optional<RecordMark> last;
        const Status read = read_marks(history, **file, [&](const RecordMark& mark) {
            if (!mark.is_epoch) last = mark;
        });
        if (!read || last) return read ? *last : end_of(**file);
    }
    return end_of(*timeline.logs.back());
}

Result<RestorePlan> plan_restore(const HistoryFolder& history, const Catalog& catalog,
                                 const RestoreTarget& target) {
    return std::visit(Planner(history, catalog), target);
}

}  // namespace tanist

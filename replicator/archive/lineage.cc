#include "replicator/archive/lineage.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "replicator/config/patterns.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/layout.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr const char* kRestoredAttribute = "user.tanist.restored";
constexpr const char* kEndAttribute = "user.tanist.restored-end";
constexpr size_t kMarkBytesMax = 128;
constexpr const char* kOnlyFor = " for ";
constexpr Lsn kRecordsOfStart(1);  // a start without a commit archives only its GAP

std::string mark_text(const std::string& path, GroupId history) {
    const Result<FileStat> file = stat_path(path);
    return to_string(history) + " " + std::to_string(file ? file->modified_ns : 0);
}

// The oldest ancestor of each history. That ancestor may have expired. Each start on an empty
// machine adds a generation, so there may be thousands.
class Roots {
  public:
    explicit Roots(std::span<const HistorySpan> spans) {
        for (const HistorySpan& span : spans) {
            // A link that would close a cycle is left out.
            const GroupId root = of(span.origin.parent);
            if (!root.is_zero() && root != span.history.group())
                ancestors_.emplace(span.history.group(), root);
        }
    }
    GroupId of(const HistorySpan& span) const { return of(span.history.group()); }

  private:
    // If parents precede their children in the spans, this takes one step.
    GroupId of(GroupId group) const {
        while (ancestors_.contains(group)) group = ancestors_.at(group);
        return group;
    }

    std::map<GroupId, GroupId> ancestors_;
};

bool are_related(std::span<const HistorySpan> spans, const HistorySpan& own) {
    const Roots roots(spans);
    return std::ranges::all_of(spans, [&](const HistorySpan& span) {
        return !span.has_base || roots.of(span) == roots.of(own);
    });
}

std::string describe(const HistorySpan& span) {
    return span.history.where() + " (" + span.origin.database + ", " +
           to_string(span.origin.began) + " to " + to_string(span.ended) + ")";
}

Error refuse_choice(const std::string& doubt, const HistorySpan& one, const HistorySpan& other) {
    return refused(doubt + "; restore from the folder of the right one, or move the other away: " +
                   describe(one) + " or " + describe(other));
}

const HistorySpan* parent_of(const std::vector<HistorySpan>& spans, const HistorySpan& child) {
    const auto parent = std::ranges::find(spans, child.origin.parent,
                                          [](auto& one) { return one.history.group(); });
    return parent == spans.end() ? nullptr : &*parent;
}

bool descends_from(const std::vector<HistorySpan>& spans, const HistorySpan& descendant,
                   const HistorySpan& ancestor) {
    const HistorySpan* next = &descendant;
    for (size_t step = 0; next != nullptr && step < spans.size(); ++step) {
        if ((next = parent_of(spans, *next)) == &ancestor) return true;
    }
    return false;
}

// Positions begin anew in each history, and a later one may not have archived its last records.
Status refuse_ambiguous_position(const std::vector<HistorySpan>& spans,
                                 std::vector<const HistorySpan*> fitting, const HistorySpan& last) {
    for (const HistorySpan& span : spans) {
        if (span.ended > last.ended) fitting.push_back(&span);
    }
    if (fitting.size() == 1) return ok_status();
    if (fitting.size() == 2)
        return refuse_choice("two clusters in this archive may have that position", *fitting[1],
                             *fitting[0]);
    return refused(std::to_string(fitting.size()) +
                   " clusters in this archive may have that position; restore from the folder of "
                   "the right one, which `restore --list` shows");
}

// A history whose origin is damaged may be of any database.
bool may_be_of(const HistorySpan& span, const std::string& database) {
    return span.origin.names(database) || span.origin.database.empty();
}

}  // namespace

Result<std::vector<HistorySpan>> read_spans(const std::vector<HistoryFolder>& histories) {
    std::vector<HistorySpan> spans;
    for (const HistoryFolder& history : histories) {
        const Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::recent));
        const bool has_base = !catalog.bases.empty();
        if (!has_base && catalog.logs.empty()) continue;
        Result<Origin> origin = history.read_origin();
        if (!origin && origin.error().code != Errc::corrupt) return origin.error();
        if (!origin) {
            note(NoteLevel::warning, origin.error().message + "; it holds no data");
            origin = Origin{(has_base ? catalog.bases : catalog.logs).front().time, "", {}};
        }
        const ArchivedFile& last = catalog.logs.empty() ? catalog.bases.back() : *catalog.tip();
        // The clock may have been wrong at either end.
        const UtcTime now = utc_time_of(unix_now_ns());
        const bool began_ahead = origin->began > now;
        UtcTime ended = last.time;
        for (const ArchivedFile& file : catalog.logs) {
            if (began_ahead) origin->began = std::min(origin->began, file.time);
            if (file.time <= now) ended = std::max(ended, file.time);
        }
        spans.push_back(
            {history, *origin, std::max(ended, origin->began), has_base, last.last.position});
        spans.back().has_offer = !catalog.offers.empty();
        spans.back().last_record = ended;
    }
    order_by_descent(spans, utc_time_of(unix_now_ns()));
    return spans;
}

void order_by_descent(std::vector<HistorySpan>& spans, UtcTime now) {
    std::vector<std::pair<HistorySpan*, HistorySpan*>> descents;
    for (HistorySpan& parent : spans) {
        for (HistorySpan& child : spans) {
            if (child.origin.parent == parent.history.group() &&
                child.origin.parent_end == parent.end && parent.end != Position{})
                descents.emplace_back(&parent, &child);
            // Both have gone on, so a child whose clock is ahead must not pass for the successor.
            if (parent.outgrew(child) && child.origin.began > now)
                child.origin.began = parent.ended - 1ms;
        }
    }
    for (const auto& [parent, child] : descents) {
        // The node of an expired history may have written the same records again.
        if (parent->last_record && *parent->last_record <= child->origin.began &&
            child->origin.began < parent->origin.began)
            parent->origin.began = parent->ended = *parent->last_record;
        if (child->origin.began < parent->ended) parent->is_misdated = child->is_misdated = true;
    }
    // Each pass settles at least one generation.
    for (size_t pass = 0; pass < descents.size(); ++pass) {
        for (const auto& [parent, child] : descents) {
            if (parent->ended <= now) continue;
            parent->ended = std::min(parent->ended, child->origin.began);
            parent->origin.began = std::min(parent->origin.began, parent->ended);
        }
    }
    for (size_t pass = 0; pass < descents.size(); ++pass) {
        for (const auto& [parent, child] : descents) {
            child->is_misdated |= child->origin.began < parent->ended;
            child->origin.began = std::max(child->origin.began, parent->ended + 1ms);
            child->ended = std::max(child->ended, child->origin.began);
        }
    }
    std::ranges::sort(spans, {}, [](const HistorySpan& span) { return span.origin.began; });
}

std::vector<HistorySpan> lineage_of(const std::vector<HistorySpan>& spans,
                                    const std::string& database) {
    const Roots roots(spans);
    std::set<GroupId> own;
    for (const HistorySpan& span : spans) {
        if (may_be_of(span, database)) own.insert(roots.of(span));
    }
    std::vector<HistorySpan> lineage = spans;
    std::erase_if(lineage, [&](const HistorySpan& span) { return !own.contains(roots.of(span)); });
    return lineage;
}

Result<const HistorySpan*> choose_history(const std::vector<HistorySpan>& spans,
                                          const RestoreTarget& target) {
    const auto* time = std::get_if<UtcTime>(&target);
    const auto* position = std::get_if<Position>(&target);
    const auto first = std::ranges::find(spans, true, &HistorySpan::has_base);
    if (const auto offered = std::ranges::find(spans, true, &HistorySpan::has_offer);
        first == spans.end() && offered != spans.end()) {
        return Error{
            Errc::not_found,
            offered->history.where() +
                " has only bases that the primary has not checked, or has rejected as damaged; to "
                "use them at that risk, move its folder hashes away, and restore with --check"};
    }
    if (first == spans.end()) {
        return Error{Errc::not_found, spans.back().history.where() +
                                          " has no base, so nothing can be restored from it; wait "
                                          "if its primary still runs, or to begin anew, remove it"};
    }
    std::vector<const HistorySpan*> fitting;
    for (const HistorySpan& span : spans) {
        const bool reaches =
            (!time || span.origin.began <= *time) && (!position || *position <= span.end);
        if (span.has_base && reaches) fitting.push_back(&span);
    }
    if (fitting.empty()) return &*first;  // its plan says what is missing
    const HistorySpan* last = std::ranges::max(fitting, {}, &HistorySpan::ended);
    if (position) TANIST_TRY(refuse_ambiguous_position(spans, fitting, *last));
    const Roots roots(spans);
    for (const HistorySpan* other : fitting) {
        const char* doubt = roots.of(*other) != roots.of(*last)
                                ? "this archive holds two unrelated databases"
                            : other->overlaps(*last) || other->ended == last->ended
                                ? "two clusters wrote to this archive at the same time"
                                : nullptr;
        if (other == last || doubt == nullptr) continue;
        Error why = refuse_choice(doubt, *last, *other);
        // Only the earlier one links its ancestors to the later one.
        const bool links = (descends_from(spans, *last, *other) && parent_of(spans, *other)) ||
                           (descends_from(spans, *other, *last) && parent_of(spans, *last));
        if (links) why.message += "; if you move the earlier one, move all older ones, too";
        return why;
    }
    // If a history has expired and its machine boots again, it begins anew after its descendants.
    for (const HistorySpan& child : spans) {
        if (child.origin.parent != last->history.group() || &child == last ||
            child.origin.began > last->origin.began || descends_from(spans, *last, child))
            continue;
        return refuse_choice("a former cluster has written to this archive again", *last, child);
    }
    return last;
}

const HistorySpan* successor_of(const std::vector<HistorySpan>& spans, const HistorySpan& own) {
    const Roots roots(spans);
    const auto next = std::ranges::find_if(spans, [&](const HistorySpan& span) {
        return span.has_base && span.origin.began > own.ended && roots.of(span) == roots.of(own) &&
               may_be_of(span, own.origin.database) && !descends_from(spans, own, span);
    });
    return next == spans.end() ? nullptr : &*next;
}

Status refuse_other_path(const std::vector<HistorySpan>& spans, const HistorySpan& chosen,
                         const std::string& database) {
    if (may_be_of(chosen, database)) return ok_status();
    for (auto own = spans.rbegin(); own != spans.rend(); ++own) {
        if (own->has_base && may_be_of(*own, database))
            return refuse_choice("the newest history is of another path, and may be of a copy",
                                 chosen, *own);
    }
    return ok_status();
}

std::string describe_conflict(const std::vector<HistorySpan>& spans, const HistorySpan& own) {
    const auto chosen = choose_history(spans, Latest{});
    const Status certain =
        chosen ? refuse_other_path(spans, **chosen, own.origin.database) : chosen.error();
    if (!certain) return "a restore cannot choose: " + certain.error().message;
    const HistorySpan* child = &own;
    for (size_t step = 0; step < spans.size(); ++step) {
        const HistorySpan* parent = parent_of(spans, *child);
        // An expired history may begin anew with its successor's data.
        if (parent == nullptr || parent == &own) break;
        if (parent->outgrew(*child)) {
            return "this database lacks the records after " + to_string(child->origin.parent_end) +
                   ", which were archived after its restore; restore what you need from this "
                   "folder, then move it and all older ones away: " +
                   parent->history.where();
        }
        child = parent;
    }
    return "";
}

std::string describe_skipped(const std::vector<HistorySpan>& spans, const HistorySpan& own) {
    for (const HistorySpan& span : spans) {
        if (span.has_base || span.end.lsn <= kRecordsOfStart ||
            span.origin.began >= own.origin.began || descends_from(spans, own, span))
            continue;
        return "an earlier start of this database ended before its first base, so its commits "
               "until " +
               to_string(span.ended) + " cannot be restored; if its disk is lost, remove " +
               span.history.where();
    }
    return "";
}

const HistorySpan* original_of(const std::vector<HistorySpan>& spans, const HistorySpan& copy) {
    const auto is_other = [&](const HistorySpan& span) {
        return !span.origin.database.empty() && !copy.origin.names(span.origin.database) &&
               !copy.origin.names(span.origin.first_database);
    };
    const HistorySpan* original = parent_of(spans, copy);
    for (size_t step = 0; original != nullptr && !is_other(*original); ++step)
        original = step < spans.size() ? parent_of(spans, *original) : nullptr;
    if (original == nullptr) return nullptr;
    // A file keeps the mark of its restore, so a copy of it names a history that has ended long
    // ago.
    const Roots roots(spans);
    for (const HistorySpan& span : spans) {
        if (span.has_base && span.ended > original->ended && is_other(span) &&
            roots.of(span) == roots.of(*original) && span.origin.names(original->origin.database))
            original = &span;
    }
    return original;
}

// A history stays as long as it is the only link between two that stay.
std::vector<const HistorySpan*> expired_histories(const std::vector<HistorySpan>& spans,
                                                  const HistorySpan& own, UtcTime horizon,
                                                  std::chrono::milliseconds keep) {
    auto kept = spans.begin();
    for (; &*kept != &own; ++kept) {
        const auto next = std::ranges::find(kept + 1, spans.end(), true, &HistorySpan::has_base);
        // This node may be a drill, and that history may be of an idle original.
        const UtcTime its_horizon = horizon - std::max(kept->origin.keep - keep, 0ms);
        const bool over = next != spans.end() && next->origin.began <= its_horizon &&
                          kept->ended <= next->origin.began;
        if (!over || kept->origin.database != own.origin.database) break;
    }
    while (kept != spans.begin() && !are_related({kept, spans.end()}, own)) --kept;
    // A restore to an earlier moment abandons a line of histories. That line goes from its end and
    // the ancestors from their beginning, so a removal that is cut short leaves all related.
    std::vector<const HistorySpan*> expired, ancestors;
    GroupId ancestor = Roots({kept, spans.end()}).of(own);
    for (auto span = std::make_reverse_iterator(kept); span != spans.rend(); ++span) {
        const bool is_ancestor = span->history.group() == ancestor;
        (is_ancestor ? ancestors : expired).push_back(&*span);
        if (is_ancestor) ancestor = span->origin.parent;
    }
    expired.insert(expired.end(), ancestors.rbegin(), ancestors.rend());
    return expired;
}

void mark_restored(const File& file, GroupId history) {
    set_attribute(file.fd(), kRestoredAttribute, mark_text(file.path(), history));
}

void mark_restored_end(const std::string& path, const RestoredMark& mark) {
    const std::string text =
        mark.history.is_zero() ? "" : to_string(mark.history) + " " + to_string(mark.end);
    if (const Result<std::string> now = read_attribute(path, kEndAttribute); !now || *now != text)
        set_attribute(path, kEndAttribute, text);
}

Status mark_restored_group(const std::string& directory) {
    const GroupId history = TANIST_TRY(read_restored_mark(directory + Layout::kPack)).history;
    if (history.is_zero()) return ok_status();
    const File file = TANIST_TRY(File::open(directory + Patterns::kOfCopy, File::Mode::write));
    set_attribute(file.fd(), kRestoredAttribute, to_string(history));
    return sync_file_and_name(file.path());
}

Status keep_unfinished_mark(const Layout& layout, GroupId history, const std::string& copy) {
    return replace_file(layout.restored(), view_of(to_string(history) + kOnlyFor + birth_of(copy)));
}

Result<RestoredMark> read_restored_mark(const std::string& path) {
    std::string text = TANIST_TRY(read_attribute(path, kRestoredAttribute));
    const Result<Bytes> file = read_file(Layout(path).restored(), kMarkBytesMax);
    if (!file && file.error().code == Errc::io) return file.error();
    std::string kept = file ? std::string(file->begin(), file->end()) : "";
    if (kept.find(kOnlyFor) != std::string::npos && !kept.ends_with(kOnlyFor + birth_of(path)))
        kept.clear();
    if (text.empty()) text = kept;
    if (text.empty() && path.ends_with(Layout::kPack))
        text =
            TANIST_TRY(read_attribute(directory_of(path) + Patterns::kOfCopy, kRestoredAttribute));
    const std::optional<GroupId> history = from_hex<GroupId>(text.substr(0, text.find(' ')));
    if (!history) return RestoredMark{};
    const FileStat wal = TANIST_TRY(stat_if_there(path + "-wal"));
    const std::string before_end = to_string(*history) + " ";
    const std::string with_end =
        kept.empty() ? TANIST_TRY(read_attribute(path, kEndAttribute)) : kept;
    const auto end =
        parse_position(with_end.starts_with(before_end) ? with_end.substr(before_end.size()) : "");
    return RestoredMark{*history, text == mark_text(path, *history) && wal.bytes == 0,
                        end.value_or(Position{})};
}

}  // namespace tanist

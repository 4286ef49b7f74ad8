#include "replicator/archive/lineage.h"

#include <algorithm>
#include <set>

#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr const char* kRestoredAttribute = "user.tanist.restored";

std::string mark_text(const std::string& path, GroupId history) {
    const Result<FileStat> file = stat_path(path);
    return to_string(history) + " " + std::to_string(file ? file->modified_ns : 0);
}

}  // namespace

Result<std::vector<HistorySpan>> read_spans(const std::vector<HistoryFolder>& histories) {
    std::vector<HistorySpan> spans;
    for (const HistoryFolder& history : histories) {
        const Result<Catalog> catalog = history.list(HistoryFolder::Extent::recent);
        if (!catalog) return catalog.error();
        const bool has_base = !catalog->bases.empty();
        if (!has_base && catalog->logs.empty()) continue;
        Result<Origin> origin = history.read_origin();
        if (!origin && origin.error().code != Errc::corrupt) return origin.error();
        if (!origin) {
            note(NoteLevel::warning, origin.error().message + "; it holds no data");
            origin = Origin{(has_base ? catalog->bases : catalog->logs).front().time, "", {}};
        }
        const UtcTime last = (catalog->logs.empty() ? catalog->bases.back() : *catalog->tip()).time;
        spans.push_back({history, *origin, std::max(last, origin->began), has_base});
    }
    std::ranges::sort(spans, {}, [](const HistorySpan& span) { return span.origin.began; });
    return spans;
}

// A history whose origin is damaged may be of any database.
std::vector<HistorySpan> lineage_of(const std::vector<HistorySpan>& spans,
                                    const std::string& database) {
    std::vector<HistorySpan> lineage;
    std::set<GroupId> groups;
    for (const HistorySpan& span : spans) {
        const bool named = span.origin.database == database || span.origin.database.empty();
        if (!named && !groups.contains(span.origin.parent)) continue;
        lineage.push_back(span);
        groups.insert(span.history.group());
    }
    return lineage;
}

Result<const HistorySpan*> choose_history(const std::vector<HistorySpan>& spans, UtcTime time) {
    std::vector<const HistorySpan*> begun;
    for (const HistorySpan& span : spans) {
        if (span.has_base && (begun.empty() || span.origin.began <= time)) begun.push_back(&span);
    }
    if (begun.empty()) {
        return Error{Errc::not_found, spans.back().history.where() +
                                          " has no base, so nothing can be restored from it"};
    }
    const HistorySpan* last = std::ranges::max(begun, {}, &HistorySpan::ended);
    for (const HistorySpan* other : begun) {
        if (other == last || !other->overlaps(*last)) continue;
        return Error{Errc::refused,
                     "two clusters wrote to this archive at the same time; restore from the folder "
                     "of the right one, or remove the other: " +
                         last->history.where() + " or " + other->history.where()};
    }
    return last;
}

void mark_restored(const File& file, GroupId history) {
    set_attribute(file.fd(), kRestoredAttribute, mark_text(file.path(), history));
}

RestoredMark read_restored_mark(const std::string& path) {
    const std::string text = read_attribute(path, kRestoredAttribute);
    GroupId history;
    if (!parse_hex(text.substr(0, text.find(' ')), history.bytes.data(), history.bytes.size())) {
        return {};
    }
    const Result<FileStat> wal = stat_path(path + "-wal");
    return {history, text == mark_text(path, history) && (!wal || wal->bytes == 0)};
}

}  // namespace tanist

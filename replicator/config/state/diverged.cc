#include "replicator/config/state/diverged.h"

#include "replicator/base/text/json_text.h"
#include "replicator/os/file.h"
#include "replicator/os/this_process/process_table.h"

namespace tanist {
namespace {

constexpr uint64_t kDivergedNoteBytesMax = 64 << 10;

// A tail without `facts` is still being saved. One without commits has only records of epochs.
bool has_commits(const std::string& tail) {
    if (!path_exists(tail + "/facts")) return false;
    const Result<Bytes> facts = read_file(tail + "/facts", kDivergedNoteBytesMax);
    return !facts || as_text(*facts).find("\ncommits = 0\n") == std::string_view::npos;
}

}  // namespace

Status check_diverged_is_there(const Layout& layout) {
    const std::string target = link_target(layout.diverged());
    if (target.empty() || path_exists(layout.diverged())) return ok_status();
    return Error{Errc::io, layout.diverged() + " is a link to " + target +
                               ", which is missing and may have saved commits; mount it"};
}

Result<std::vector<std::string>> list_diverged(const Layout& layout) {
    TANIST_TRY(check_diverged_is_there(layout));
    const std::string folder = layout.is_group() ? layout.diverged_files() : layout.diverged();
    const Result<std::vector<std::string>> names = list_directory(folder);
    std::vector<std::string> paths;
    if (!names) return names.error().code == Errc::not_found ? paths : names;
    for (const std::string& name : *names) {
        const std::string path = folder + "/" + name;
        const bool is_database =
            name[0] != '.' && !name.ends_with("-wal") && !name.ends_with("-shm");
        if (layout.is_group() ? is_database : has_commits(path)) paths.push_back(path);
    }
    std::ranges::sort(paths);
    return paths;
}

// One failover may save every database of a group, and commits wait for the threads that count.
Result<size_t> count_diverged(const Layout& layout) {
    // Some file systems keep only whole seconds, so a younger folder may change and keep its time.
    constexpr int64_t kSettledAfterNs = 2'000'000'000;
    struct Counted {
        FileId folder;
        int64_t changed_ns = 0;
        size_t sets = 0;
    };
    const int64_t now_ns = file_clock_ns();
    const Result<FileStat> folder = stat_path(layout.diverged_files());
    if (!layout.is_group() || !folder || now_ns - folder->changed_ns < kSettledAfterNs)
        return TANIST_TRY(list_diverged(layout)).size();
    ProcessTable<Counted>& table = process_table<Counted>();
    const std::lock_guard lock(table.mutex);
    Counted& last = table.content;
    if (last.folder != folder->id() || last.changed_ns != folder->changed_ns) {
        const size_t sets = TANIST_TRY(list_diverged(layout)).size();
        last = {folder->id(), folder->changed_ns, sets};
    }
    return last.sets;
}

std::string describe_pack_tails(const Layout& layout) {
    if (!layout.is_group()) return "";
    const Result<std::vector<std::string>> names = list_directory(layout.diverged());
    const auto is_tail = [&](const std::string& name) {
        return has_commits(layout.diverged() + "/" + name);
    };
    if (!names || std::ranges::none_of(*names, is_tail)) return "";
    return layout.diverged() +
           " keeps records of the pack that a failover discarded; if you need none: tanist "
           "diverged drop " +
           layout.argument();
}

Result<DivergedOfMembers> read_diverged_of_members(const Layout& layout) {
    const Result<Bytes> bytes = read_file(layout.asks(), kDivergedNoteBytesMax);
    if (!bytes && bytes.error().code == Errc::io) return bytes.error();
    const Json json = bytes ? parse_json(as_text(*bytes)) : Json();
    DivergedOfMembers members;
    if (!json.is_object()) return members;
    for (const auto& member : json.items()) {
        if (const uint64_t sets = number(json, member.key().c_str())) members[member.key()] = sets;
    }
    return members;
}

Status keep_diverged_of_members(const Layout& layout, const DivergedOfMembers& members) {
    return replace_file(layout.asks(), view_of(json_line(Json(members)) + "\n"));
}

}  // namespace tanist

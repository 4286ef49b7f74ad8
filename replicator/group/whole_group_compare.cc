// How a tool compares a group's files with their pack, and waits for the packer.
#include <algorithm>

#include "replicator/group/file_copy.h"
#include "replicator/group/pack_job.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/shm/pack_request.h"

namespace tanist {
namespace {

constexpr Nanos kBetweenRemovalPolls = 5ms;
constexpr Nanos kBetweenComparisons = 50ms;
constexpr int kReplacementsMax = 8;
constexpr Nanos kDaemonFollowsWithin = 3s;
constexpr Nanos kPackerHangsAfter = 30s;
constexpr size_t kQuestionsAtOnce = ControlGroup::kAnswers / 8;  // the rest is for commits

// The pages in which one file has differed from the pack at every look.
struct Difference {
    int64_t tag = 0;
    PageList pages;
    FilePlace place;
};

// A page that the pack has got since the last look was only on its way. But if a file follows the
// pack and stands still, it only falls further behind.
Status narrow(const SqliteApi& api, const Layout& layout, Pack& pack, const std::string& name,
              Difference& difference) {
    const auto packed = TANIST_TRY(pack.find(name));
    FileView view(api, layout.path_of(name));
    Status viewed = view.refresh();
    if (viewed && view.bytes() >= limits::kLargeFileBytes) viewed = view.refresh_steadily();
    if (!viewed) return viewed.error().code == Errc::not_found && !packed ? ok_status() : viewed;
    if (!packed || packed->page_bytes != view.page_bytes())
        return corrupt("the pack does not have this database");
    PageList pages = difference.pages;
    const auto arrived = TANIST_TRY(pack.changed_since(*packed, difference.tag));
    const FilePlace &then = difference.place, &now = view.place();
    if (!arrived) {
        add_range(pages, 0, packed->pages);
    } else if (then.stamp != now.stamp || then.wal != now.wal || !follows_pack(layout, name)) {
        std::erase_if(pages, [&](uint32_t n) { return std::ranges::binary_search(*arrived, n); });
    }
    normalize(pages, packed->pages);
    const PageList differing = TANIST_TRY(differing_pages(view, pack, *packed, pages));
    difference = {packed->tag, differing, now};
    if (differing.empty()) return ok_status();
    return corrupt("pages that differ from the pack: " + std::to_string(differing.size()));
}

bool packer_runs(const Layout& layout, const Control& control) {
    return static_cast<Role>(control->role.load()) == Role::primary &&
           engine_lives(layout.ship_lock()) && !path_exists(layout.follows());
}

Status check_packer(const Layout& layout, const Control& control) {
    const Nanos silent = boot_now() - Instant{control->group.beat_ns.load()};
    if (packer_runs(layout, control) && silent <= kPackerHangsAfter) return ok_status();
    return refused("the primary's daemon has stopped or hangs");
}

// The packer removes a deleted file from the pack, but keeps one whose directory is not mounted.
Status await_removal(const Layout& layout, const Control& control, Pack& pack,
                     const std::string& name, Instant began) {
    for (; !path_exists(layout.path_of(name)); pause_for(kBetweenRemovalPolls)) {
        TANIST_TRY(pack.commit());
        TANIST_TRY(pack.begin_read());
        if (!TANIST_TRY(pack.find(name))) break;
        TANIST_TRY(refuse_problem(layout, control, name, began));
        TANIST_TRY(check_packer(layout, control));
    }
    return ok_status();
}

// An empty file has no commit. False: the file has left this name, so it gets no answer.
Result<bool> await_answer(const Layout& layout, const Control& control, const std::string& name,
                          uint64_t inode, PackQuestion& question, Instant began) {
    for (; !question.answer(control); pause_for(1ms)) {
        const Result<FileStamp> stamp = stamp_of(layout.path_of(name));
        if (stamp ? stamp->inode != inode : stamp.error().code == Errc::not_found) return false;
        if (stamp && stamp->bytes == 0) break;
        TANIST_TRY(stamp ? check_name(name) : stamp.error());
        TANIST_TRY(refuse_problem(layout, control, name, began));
        TANIST_TRY(check_packer(layout, control));
    }
    return true;
}

using StampedFiles = std::vector<std::pair<std::string, FileStamp>>;  // zeros: stat has failed

// A name that is gone before its stat may have been renamed, so the listing is repeated.
Result<StampedFiles> list_stamped(const Layout& layout, const std::string& only) {
    constexpr int kListingsMax = 4;
    for (int listings = 1;; ++listings) {
        StampedFiles files;
        bool is_whole = true;
        for (const std::string& name : TANIST_TRY(list_files(layout, "", {}, only))) {
            if (!only.empty() && name != only) continue;
            const Result<FileStamp> stamp = stamp_of(layout.path_of(name));
            is_whole &= stamp || stamp.error().code != Errc::not_found;
            files.emplace_back(name, stamp ? *stamp : FileStamp{});
        }
        if (is_whole || listings == kListingsMax) return files;
    }
}

// Adds to `late`. Returns the files that have left their names without an answer.
StampedFiles await_answers(const Layout& layout, const Control& control, const StampedFiles& files,
                           Instant began, std::map<std::string, std::string>& late) {
    StampedFiles left;
    WakePipe pipe;
    for (size_t first = 0; first < files.size(); first += kQuestionsAtOnce) {
        const auto some = std::span(files).subspan(
            first, std::min<size_t>(kQuestionsAtOnce, files.size() - first));
        std::vector<PackQuestion> questions;
        for (const auto& [name, stamp] : some)
            questions.emplace_back(layout, control, pipe, PackRequest{name, stamp.inode});
        for (size_t i = 0; i < some.size(); ++i) {
            const auto& [name, stamp] = some[i];
            const Result<bool> packed =
                await_answer(layout, control, name, stamp.inode, questions[i], began);
            if (packed && !*packed) left.push_back(some[i]);
            if (!packed && !follows_pack(layout, name)) late[name] = packed.error().message;
        }
    }
    return left;
}

}  // namespace

Result<bool> is_marked_file(const SqliteApi& api, const std::string& path) {
    FileView view(api, path);
    for (const Instant give_up = boot_now() + 1s;; pause_for(10ms)) {
        const Status viewed = view.refresh_steadily();
        const Result<bool> marked = viewed ? view.is_marked() : viewed.error();
        if (marked || marked.error().code == Errc::io) return marked;
        if (marked.error().code != Errc::busy) return false;
        if (boot_now() >= give_up) return marked;
    }
}

Result<FilesCompared> compare_files(const SqliteApi& api, const Layout& layout,
                                    const std::string& only, const NameSet& left_out) {
    const auto pack = TANIST_TRY(Pack::open_to_read(api, layout.db));
    std::map<std::string, Difference> open;
    for (const auto& names : {pack->names(), list_files(layout, "", {}, only)}) {
        if (!names) return names.error();
        for (const std::string& name : *names) {
            if ((only.empty() || name == only) && !left_out.contains(name)) open[name];
        }
    }
    if (open.empty() && !only.empty())
        return Error{Errc::not_found, layout.path_of(only) + " does not exist"};
    FilesCompared result;
    for (const auto& [name, difference] : open) result.names.push_back(name);
    for (Instant give_up; !open.empty(); pause_for(kBetweenComparisons)) {
        result.differing.clear();
        result.locked.clear();
        for (auto& [name, difference] : open) {
            TANIST_TRY(pack->commit());
            TANIST_TRY(pack->begin_read());
            const Status equal = narrow(api, layout, *pack, name, difference);
            if (!equal) result.differing[name] = equal.error().message;
            if (!equal && equal.error().code == Errc::busy) result.locked.insert(name);
        }
        std::erase_if(open, [&](const auto& one) { return !result.differing.contains(one.first); });
        if (give_up.ns == 0) give_up = boot_now() + kDaemonFollowsWithin;
        if (boot_now() >= give_up) break;
    }
    return result;
}

bool lacks_packed_wal(const SqliteApi& api, const Layout& layout, const std::string& name) {
    const auto pack = Pack::open_to_read(api, layout.db);
    if (!pack) return false;
    const auto packed = (*pack)->find(name);
    std::optional<UsersOfRemovedWals> users;
    return packed && *packed && is_only_wal_removed(**packed, layout.path_of(name), users);
}

Result<std::map<std::string, std::string>> await_packer(const SqliteApi& api, const Layout& layout,
                                                        const std::string& only) {
    std::map<std::string, std::string> late;
    if (TANIST_TRY(is_there(layout.follows()))) return late;
    if (!path_exists(layout.directory) && TANIST_TRY(is_marked_file(api, layout.db))) return late;
    const Result<Control> control = Control::open(layout.control(), false, false);
    if (!control || !packer_runs(layout, *control)) {
        const FilesCompared files = TANIST_TRY(compare_files(api, layout, only));
        for (const auto& [name, why] : files.differing) {
            if (!lacks_packed_wal(api, layout, name) && !follows_pack(layout, name))
                late[name] = "no primary's daemon runs here";
        }
        return late;
    }
    const Instant began = boot_now();
    // A renamed file is asked for again, and so is a file that has taken its name. Other files are
    // not, or their programs could prolong this.
    StampedFiles files = TANIST_TRY(list_stamped(layout, only));
    for (int rounds = 1; !files.empty(); ++rounds) {
        std::set<int64_t> identities;
        NameSet names;
        for (const auto& [name, stamp] : await_answers(layout, *control, files, began, late)) {
            identities.insert(stamp.identity());
            if (rounds < kReplacementsMax)
                names.insert(name);
            else if (path_exists(layout.path_of(name)))
                late[name] = "it is replaced again and again";
        }
        if (identities.empty()) break;
        files = TANIST_TRY(list_stamped(layout, only));
        std::erase_if(files, [&](const auto& one) {
            return !identities.contains(one.second.identity()) && !names.contains(one.first);
        });
    }
    const auto pack = TANIST_TRY(Pack::open_to_read(api, layout.db));
    std::vector<std::string> packed = TANIST_TRY(pack->names());
    std::erase_if(packed, [&](const std::string& name) { return !only.empty() && name != only; });
    for (const std::string& name : packed) {
        const Status settled = await_removal(layout, *control, *pack, name, began);
        if (!settled) late[name] = settled.error().message;
    }
    return late;
}

}  // namespace tanist

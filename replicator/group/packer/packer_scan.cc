// How the packer lists the group's directories, and whether it believes them.
#include <algorithm>

#include "replicator/group/mounts.h"
#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

constexpr Nanos kScanEvery = 60s;
constexpr Nanos kScanInTrouble = 1s;
constexpr const char* kIfDirectoryIsMissing =
    "; mount or make that directory; if it was renamed or given up, change its pattern: tanist "
    "init --pattern";

Result<DirectoryId> identify(const Layout& layout, const std::string& directory) {
    TANIST_TRY(refuse_inner_group(layout.root(), directory));
    const std::string path = layout.path_of(directory);
    std::string birth = birth_of(path);
    std::string volume = TANIST_TRY(volume_of(path));
    return DirectoryId{std::move(birth), std::move(volume)};
}

}  // namespace

// A group may have a directory for each tenant, so a routine scan lists them over several rounds.
Status Packer::scan() {
    std::vector<std::string> names = TANIST_TRY(pack_->names());
    drop_former_losses(names);
    const bool is_routine = std::exchange(scan_due_, boot_now() + kScanEvery).ns != 0;
    unlisted_ = watch_.patterns().directories();
    listing_since_ = boot_now();
    lookups_.take_postponed();
    TANIST_TRY(list_directories(
        is_routine ? boot_now() + DirectoryWatch::kListingLongest : Instant{INT64_MAX}, names));
    ledger_.set_problem(".patterns", has_configured_patterns_);
    // Files that still wait keep their turn, or frequent scans would never reach the last ones.
    NameSet more(names.begin(), names.end());
    if (!is_routine) arrivals_ = more;
    while (!is_routine && !resting_.empty()) end_rest(*resting_.begin()->second);
    control_->group.name_changes.fetch_add(1);
    if (is_routine && !folded_) folded_ = 0;
    for (const auto& [name, known] : ledger_.files()) more.insert(name);
    for (const auto& [name, sentence] : ledger_.problems()) {
        if (!name.starts_with('.')) more.insert(name);  // its file may be gone
    }
    for (const std::string& name : behind_) touch(name);
    for (const std::string& name : backlog_) more.erase(name);
    if (backlog_.empty()) backlog_since_ = boot_now();
    backlog_.insert(backlog_.end(), more.begin(), more.end());
    return ok_status();
}

// A directory in trouble is listed again each second, and makes no other file due. It waits for the
// directories before it, and for a backlog that earlier listings have made long.
Status Packer::continue_scan() {
    if (unlisted_.empty() && boot_now() >= relisting_due_ && backlog_.size() <= ledger_.size()) {
        relisting_due_ = {INT64_MAX};
        listing_since_ = boot_now();
        unlisted_ = ledger_.directories_in_trouble();
        unlisted_.merge(lookups_.take_postponed());
    }
    std::vector<std::string> names;
    TANIST_TRY(list_directories(boot_now() + DirectoryWatch::kListingLongest, names));
    if (backlog_.empty()) backlog_since_ = boot_now();
    for (const std::string& name : NameSet(names.begin(), names.end())) backlog_.push_back(name);
    return ok_status();
}

// No event tells of another machine's commits. Those of this machine still replicate. One problem
// stands for all such directories.
void Packer::check_file_system(const std::string& directory) {
    if (directory.empty() || (!unsafe_directory_.empty() && directory != unsafe_directory_)) return;
    const std::string path = layout_.path_of(directory);
    const std::string why = path_exists(path) ? why_file_system_is_unsafe(path) : "";
    unsafe_directory_ = why.empty() ? "" : directory;
    ledger_.set_problem(".file system", why.empty() ? ok_status() : invalid(why));
}

// Takes at least one directory from `unlisted_`. Adds the files that may have changed to `names`.
// If `until` is never, no directory is postponed.
Status Packer::list_directories(Instant until, std::vector<std::string>& names) {
    for (bool is_first = true; !unlisted_.empty() && (is_first || boot_now() < until);
         is_first = false) {
        const std::string directory = std::move(unlisted_.extract(unlisted_.begin()).value());
        if (until != Instant{INT64_MAX} && !lookups_.prefetch_directory(directory)) {
            relisting_due_ = std::min(relisting_due_, boot_now() + kScanInTrouble);
            continue;
        }
        const std::string trouble = ledger_.problem_of("./" + directory);
        std::vector<std::string> found;
        Status listed = watch_.list(directory, "", found);
        if (!listed && listed.error().code == Errc::not_found)
            listed = invalid(listed.error().message + kIfDirectoryIsMissing);
        const Status marked = watch_.patterns().mark(layout_, directory);
        Status accepted = accept_directory(directory);
        if (pack_->failed()) return accepted;
        if (accepted) accepted = record_mounts(layout_, directory);
        if (listed) listed = accepted;
        if (listed) listed = marked;
        lookups_.record_disk(directory);
        ledger_.set_problem("./" + directory, listed);
        if (accepted) check_file_system(directory);
        if (!listed) relisting_due_ = std::min(relisting_due_, boot_now() + kScanInTrouble);
        // No event has told of a directory that has left or come back, or that has no watch.
        if (trouble != ledger_.problem_of("./" + directory) || (!listed && accepted)) {
            control_->group.name_changes.fetch_add(1);
            std::ranges::move(TANIST_TRY(pack_->names_in(directory)), std::back_inserter(found));
            for (const std::string& name : found) {
                end_rest(name);
                if (accepted && !ledger_.files().contains(name) && !work_.contains(name))
                    arrivals_.insert(name);
            }
        }
        std::ranges::move(found, std::back_inserter(names));
    }
    if (unlisted_.empty())
        listed_until_ = relisting_due_ == Instant{INT64_MAX} ? boot_now() : listing_since_;
    return ok_status();
}

// A watch reports neither a mount nor the rename of a parent directory. A group may have thousands
// of directories, so the packer identifies only a directory that differs from the listed one.
void Packer::compare_directories() {
    std::vector<Lookups::Lookup> lookups;
    for (const std::string& directory : watch_.patterns().directories()) {
        if (directory.empty() || ledger_.problems().contains("./" + directory)) continue;
        const auto compare = [this, directory, id = watch_.listed_id(directory)]() -> Worker::Then {
            const Result<FileStat> now = stat_path(layout_.path_of(directory));
            if (now && now->id() == id) return {};
            return [this, directory, found = identify(layout_, directory)] {
                if (!check_directory(directory, found)) unlisted_.insert(directory);
            };
        };
        lookups.push_back({directory, compare});
    }
    lookups_.run(std::move(lookups));
}

// An absent file counts as deleted only in the directory that had it. The group's own directory
// has the pack.
Status Packer::check_directory(const std::string& directory) const {
    if (directory.empty()) return ok_status();
    return check_directory(directory, identify(layout_, directory));
}

Status Packer::check_directory(const std::string& directory,
                               const Result<DirectoryId>& found) const {
    if (!found) return found.error();
    const auto& [birth, volume] = *found;
    const std::string path = layout_.path_of(directory);
    // An earlier version has recorded no volume.
    if (directories_.contains(directory + birth) ||
        directories_.contains(directory + birth + volume))
        return ok_status();
    return invalid(path +
                   " is not the directory that had the databases and may not be mounted, so the "
                   "replicas keep theirs; if it is right: " +
                   command_to_accept(path));
}

// An absent or damaged file does not count, because that file may be the reason for the switchover.
// A file that the group has never had does not count either.
Status Packer::refuse_unpacked_commits() {
    const auto refusal = [this](const std::string& name, const Error& why) {
        return refused(layout_.path_of(name) +
                       " may have commits that no replica has: " + why.message);
    };
    for (const std::string& directory : watch_.patterns().directories()) {
        const Status packed = check_directory(directory);
        if (packed) continue;
        // The watch would refuse a link or a wrong mode, although programs write there.
        const auto files = list_without_directories(layout_.path_of(directory));
        for (const std::string& file : files ? *files : std::vector<std::string>()) {
            if (watch_.patterns().match(directory + file))
                return refusal(directory + file, packed.error());
        }
    }
    for (const auto& [name, work] : work_) {
        if (work.failing_since.ns == 0 || ledger_.get(name).tag == 0 || behind_.contains(name))
            continue;
        const std::string path = layout_.path_of(name);
        if (work.failure.code == Errc::io || work.refusal.pages != 0 ||
            !ledger_.refuse_if_served(name) || !link_target(path).empty())
            return refusal(name, work.failure);
    }
    return ok_status();
}

Status Packer::accept_directory(const std::string& directory) {
    if (directory.empty()) return ok_status();
    TANIST_TRY(refuse_inner_group(layout_.root(), directory));
    TANIST_TRY(check_mounts(layout_, directory));
    const std::string path = layout_.path_of(directory);
    const std::string birth = birth_of(path);
    const std::string entry = directory + birth + TANIST_TRY(volume_of(path));
    // A mark that stayed would accept a later copy of this directory.
    if (directories_.contains(entry))
        return path_exists(path + kAcceptFile) ? remove_path(path + kAcceptFile) : ok_status();
    const Status known = check_directory(directory);
    if (birth.empty()) return known;
    const auto is_here = [&](const std::string& one) { return lies_in(directory, one); };
    const bool is_replaced = std::ranges::any_of(directories_, is_here);
    // The files of a snapshot, or of a cloned disk, have the identities of their originals.
    const auto clone = directories_.lower_bound(directory + birth + "@");
    const bool is_snapshot =
        clone != directories_.end() && clone->starts_with(directory + birth + "@");
    const auto is_missing = [&](const std::string& name) {
        if (behind_.contains(name) || !watch_.patterns().match(name)) return false;
        const Result<FileStamp> stamp = stamp_of(layout_.path_of(name));
        if (!stamp || is_snapshot) return true;
        // A mount point may hold the databases as they were before they moved to their disk.
        const KnownFile file = ledger_.get(name);
        return (is_replaced || file.tag != 0) && stamp->identity() != file.place.stamp.identity();
    };
    const std::vector<std::string> packed = TANIST_TRY(pack_->names_in(directory));
    if (!known && !stat_path(path + kAcceptFile) && std::ranges::any_of(packed, is_missing))
        return known;
    NameSet next = directories_;
    std::erase_if(next, is_here);
    next.insert(entry);
    TANIST_TRY(write_names(layout_.directories(), next));
    directories_ = std::move(next);
    for (const std::string& name : packed) {
        if (is_snapshot) touch(name).overwritten = true;
    }
    return remove_path(path + kAcceptFile);
}

}  // namespace tanist

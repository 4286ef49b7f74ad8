#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "replicator/config/trust.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

namespace fs = std::filesystem;

constexpr uint32_t kOthersWrite = S_IWGRP | S_IWOTH;
constexpr uint32_t kOthersAny = S_IRWXG | S_IRWXO;

std::string belongs_to(const std::string& path, uint32_t owner) {
    return path + " belongs to user " + std::to_string(owner);
}

std::string why_untrusted(const std::string& path, const FileStat& file) {
    if (!is_trusted_user(file.owner)) {
        return belongs_to(path, file.owner) + ", and this program runs as user " +
               std::to_string(acting_user()) + "; run it as the owner, or: chown " +
               std::to_string(acting_user()) + " " + path;
    }
    if ((file.mode & kOthersWrite) != 0) {
        return path + " can be written by others; run: chmod go-w " + path;
    }
    return "";
}

// For a symbolic link, the user who created the link: that user chose the directory.
uint32_t maker_of(const std::string& directory, uint32_t otherwise) {
    struct stat link {};
    const bool is_link = ::lstat(directory.c_str(), &link) == 0 && S_ISLNK(link.st_mode);
    return is_link ? link.st_uid : otherwise;
}

Result<Bytes> read_if_trusted(const std::string& path, uint64_t bytes_max, bool is_secret) {
    Result<File> file = File::open(path, File::Mode::read);
    if (!file) return std::move(file).error();
    const Result<FileStat> found = file->stat();
    if (!found) return found.error();
    if (!S_ISREG(found->mode)) return Error{Errc::refused, path + " is no regular file"};
    if (std::string why = why_untrusted(path, *found); !why.empty()) {
        return Error{Errc::refused, std::move(why)};
    }
    if (is_secret && (found->mode & kOthersAny) != 0) {
        return Error{Errc::refused,
                     path + " is no secret, because others can read it; run: chmod 600 " + path};
    }
    return read_all(*file, bytes_max);
}

bool is_pods_volume(const FileStat& directory) {
    return (directory.mode & (S_ISGID | S_IWGRP | S_IWOTH)) == (S_ISGID | S_IWGRP);
}

// Takes the rights of others to a directory of our user where that is safe.
// - Others have put nothing there yet: a file system that was just mounted.
// - Others could only read. With that right they could lock the directory.
// - Kubernetes gave its volume to the pod's group (`fsGroup`), which the set-group-ID bit shows.
void keep_private(const std::string& directory) {
    const Result<FileStat> found = stat_path(directory);
    if (!found || found->owner != acting_user() || (found->mode & kOthersAny) == 0) return;
    const bool is_volume = is_pods_volume(*found);
    const bool is_safe = (found->mode & kOthersWrite) == 0 || is_new_directory(directory);
    if (!is_safe && !is_volume) return;
    std::error_code failed;
    fs::permissions(directory, fs::perms(kOthersAny | S_ISGID), fs::perm_options::remove, failed);
    if (!is_volume) return;
    for (fs::recursive_directory_iterator at(directory, failed), end; !failed && at != end;
         at.increment(failed)) {
        if (at->is_symlink(failed)) continue;
        fs::permissions(at->path(), fs::perms(kOthersAny), fs::perm_options::remove, failed);
    }
}

}  // namespace

Result<Bytes> read_trusted_file(const std::string& path, uint64_t bytes_max) {
    return read_if_trusted(path, bytes_max, false);
}

Result<Bytes> read_secret_file(const std::string& path, uint64_t bytes_max) {
    return read_if_trusted(path, bytes_max, true);
}

Status check_trusted_directory(const std::string& path) {
    if (!is_trusted_user(maker_of(path, 0)))
        return Error{Errc::refused, path + " is a link that another user made; remove it"};
    Result<FileStat> found = stat_path(path);
    if (found && is_pods_volume(*found)) {
        keep_private(path);
        found = stat_path(path);
    }
    if (!found) return found.error().code == Errc::not_found ? ok_status() : found.error();
    const std::string why = why_untrusted(path, *found);
    return why.empty() ? ok_status() : Error{Errc::refused, why};
}

DirectoryJudgement judge_directory(const std::string& db, const std::string& directory) {
    keep_private(directory);
    const Result<FileStat> found = stat_path(directory);
    if (!found && found.error().code == Errc::not_found) return {};
    if (!found) return {DirectoryTrust::refused, found.error().message};
    if (!S_ISDIR(found->mode)) {
        return {DirectoryTrust::refused, directory + " is no directory; move that file away"};
    }
    // A database that does not exist yet will belong to our user.
    const Result<FileStat> database = stat_path(db);
    const uint32_t owner = database ? database->owner : acting_user();
    // Elsewhere no third user can have placed the directory: the database has changed its owner.
    const Result<FileStat> parent = stat_path(directory_of(directory));
    const bool is_shared = parent && (parent->mode & kOthersWrite) != 0;
    for (const uint32_t maker : {maker_of(directory, found->owner), found->owner}) {
        if (!is_shared || is_trusted_user(maker) || maker == owner || maker == parent->owner)
            continue;
        return {DirectoryTrust::foreign, belongs_to(directory, maker) + ", not to the owner of " +
                                             db + ", so Tanist ignores it; remove it"};
    }
    std::string why = why_untrusted(directory, *found);
    if (!is_trusted_user(found->owner) && found->owner != owner) {
        why = belongs_to(directory, found->owner) + ", and " + belongs_to(db, owner) +
              "; if the database was restored, run: chown " + std::to_string(found->owner) + " " +
              db;
    }
    if (const uint32_t maker = maker_of(directory, 0); !is_trusted_user(maker)) {
        why = directory + " is a link that user " + std::to_string(maker) +
              " made, who could lead " + db + " to the files of another database; remove it";
    }
    if (why.empty()) return {DirectoryTrust::ours, ""};
    return {DirectoryTrust::refused, std::move(why)};
}

bool is_new_directory(const std::string& directory) {
    const Result<std::vector<std::string>> names = list_directory(directory);
    return names && std::all_of(names->begin(), names->end(),
                                [](const std::string& name) { return name == "lost+found"; });
}

Status check_directory(const std::string& db, const std::string& directory) {
    DirectoryJudgement judgement = judge_directory(db, directory);
    if (judgement.trust == DirectoryTrust::absent || judgement.trust == DirectoryTrust::ours) {
        return ok_status();
    }
    return Error{Errc::refused, std::move(judgement.why)};
}

}  // namespace tanist

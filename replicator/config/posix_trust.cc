#include <ftw.h>
#include <sys/stat.h>

#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/config/trust.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr uint32_t kOthersWrite = S_IWGRP | S_IWOTH;
constexpr uint32_t kOthersAny = S_IRWXG | S_IRWXO;
constexpr int kOpenDirectories = 4;

std::string belongs_to(const std::string& path, uint32_t owner) {
    return path + " belongs to user " + std::to_string(owner);
}

// For a symbolic link, the user who created the link: that user chose the directory. Else root.
uint32_t maker_of(const std::string& directory) {
    struct stat link {};
    const bool is_link = ::lstat(directory.c_str(), &link) == 0 && S_ISLNK(link.st_mode);
    return is_link ? link.st_uid : 0;
}

Result<Bytes> read_if_trusted(const std::string& path, uint64_t bytes_max, bool is_secret) {
    File file = TANIST_TRY(File::open_unchecked(path, File::Mode::read));
    TANIST_TRY(file.check_trusted());
    const FileStat found = TANIST_TRY(file.stat());
    if (is_secret && (found.mode & kOthersAny) != 0) {
        return refused(path + " is no secret, because others can read it; run: chmod 600 " +
                       shell_word(path));
    }
    return read_all(file, bytes_max);
}

bool is_pods_volume(const FileStat& directory) {
    return (directory.mode & (S_ISGID | S_IWGRP | S_IWOTH)) == (S_ISGID | S_IWGRP);
}

// Programs such as php-fpm and cron clear the environment. The kubelet also writes /etc/hosts.
bool is_in_pod() {
    if (from_environment("KUBERNETES_SERVICE_HOST")) return true;
    const Result<Bytes> hosts = read_unchecked_file("/etc/hosts", 1u << 20);
    return hosts && as_text(*hosts).starts_with("# Kubernetes-managed hosts file");
}

// Removes other users' permissions from our user's directory in these safe cases:
// - Others have put nothing there yet: a file system that was just mounted.
// - Others could only read. With that right they could lock the directory.
// - Kubernetes gave its volume to the pod's group (`fsGroup`), which the set-group-ID bit shows.
void keep_private(const File& opened) {
    const Result<FileStat> found = opened.stat();
    if (!found || found->owner != acting_user() || (found->mode & kOthersAny) == 0) return;
    const std::string directory = "/proc/self/fd/" + std::to_string(opened.fd());
    const bool is_volume = is_pods_volume(*found);
    const bool is_safe = (found->mode & kOthersWrite) == 0 || is_new_directory(directory);
    if (!is_safe && !is_volume) return;
    ::chmod(directory.c_str(), found->mode & ALLPERMS & ~(kOthersAny | S_ISGID));
    const auto shut_others_out = [](const char* path, const struct stat* one, int kind, FTW*) {
        if (kind != FTW_SL && kind != FTW_NS) ::chmod(path, one->st_mode & ALLPERMS & ~kOthersAny);
        return 0;
    };
    if (!is_volume) return;
    ::nftw((directory + "/.").c_str(), shut_others_out, kOpenDirectories, FTW_PHYS);
    note(NoteLevel::warning, "other users could write this directory, so its files are private now",
         {{"directory", opened.path()}});
}

}  // namespace

Result<Bytes> read_trusted_file(const std::string& path, uint64_t bytes_max) {
    return read_if_trusted(path, bytes_max, false);
}

Result<Bytes> read_secret_file(const std::string& path, uint64_t bytes_max) {
    return read_if_trusted(path, bytes_max, true);
}

Status check_trusted_directory(const std::string& path) {
    const Result<File> opened = File::open_directory(path);
    if (!opened) return opened.error().code == Errc::not_found ? ok_status() : opened.error();
    // Outside a pod, such a directory is shared on purpose, and may have any other files.
    const auto found = opened->stat();
    if (found && is_pods_volume(*found) && is_in_pod()) keep_private(*opened);
    return opened->check_trusted();
}

DirectoryJudgement judge_directory(const std::string& db, const std::string& directory) {
    const Result<File> opened = File::open_directory(directory);
    if (opened) keep_private(*opened);
    const Status trusted = opened ? opened->check_trusted() : opened.error();
    if (trusted) return {DirectoryTrust::ours, ""};
    const std::string target =
        trusted.error().code == Errc::not_found ? link_target(directory) : "";
    if (trusted.error().code == Errc::not_found && target.empty()) return {};
    // Nothing in the directory is read. The rest decides what to tell the user.
    const Result<FileStat> found = stat_path(directory);
    const uint32_t directory_owner = found ? found->owner : 0;
    // A database that does not exist yet will belong to our user.
    const Result<FileStat> database = stat_path(db);
    const uint32_t owner = database ? database->owner : acting_user();
    // In a shared parent, a third user may have planted the directory. The advice to give that user
    // the database would then be harmful.
    const Result<FileStat> parent = stat_path(directory_of(directory));
    const bool is_shared =
        parent && (parent->mode & kOthersWrite) != 0 && (parent->mode & S_ISVTX) != 0;
    for (const uint32_t maker : {maker_of(directory), directory_owner}) {
        if (!is_shared || is_trusted_user(maker) || maker == owner || maker == parent->owner)
            continue;
        return {DirectoryTrust::foreign,
                belongs_to(directory, maker) + ", not to the owner of " + db +
                    "; remove it, or, if that user set the database up, give both one owner"};
    }
    if (!target.empty())
        return {DirectoryTrust::refused, directory + " is a link to " + target +
                                             ", which is missing here; mount that directory, also "
                                             "in a container, or remove the link"};
    if (!opened || is_trusted_user(directory_owner) || directory_owner == owner)
        return {DirectoryTrust::refused, trusted.error().message};
    return {DirectoryTrust::refused, belongs_to(directory, directory_owner) + ", and " +
                                         belongs_to(db, owner) +
                                         "; if the database was restored, run: chown " +
                                         std::to_string(directory_owner) + " " + shell_word(db)};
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
    return refused(std::move(judgement.why));
}

}  // namespace tanist

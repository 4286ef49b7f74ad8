#include "replicator/store/store.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <mutex>
#include <optional>

#include "replicator/base/text/printable.h"
#include "replicator/config/trust.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/store/s3_store.h"
#include "replicator/store/stoppable_store.h"

namespace tanist {
namespace {

constexpr uint64_t kDiskNoteBytesMax = 8192;

// Identifies the disk of `root` by a directory that outlasts the removal of `root`. The mount table
// cannot do that: in a container or under ReadWritePaths, an empty mount point is mounted itself.
// "": not known.
std::string disk_of(const std::string& root) {
    const Result<FileStat> own = stat_path(root);
    const Result<FileStat> parent = stat_path(directory_of(root));
    const bool has_own_device = own && parent && own->device != parent->device;
    const std::string directory = (has_own_device ? root : directory_of(root)) + "/.";
    const std::string birth = birth_of(directory);
    const Result<std::string> volume = volume_of(directory);
    return birth.empty() || !volume ? birth : birth + *volume;
}

// An empty disk has a lost+found, and a mount point may have other files.
bool is_name_of_history(const std::string& name) {
    return name.size() == 32 && name.find_first_not_of("0123456789abcdef") == std::string::npos;
}

// Only the store's own directory is created, never its parent: that may be on a disk that is not
// mounted.
class DirectoryStore final : public Store {
  public:
    DirectoryStore(std::string root, bool as_owner, std::string disk_note)
        : root_(std::move(root)), as_owner_(as_owner), disk_note_(std::move(disk_note)) {}

    Status put(const std::string& name, ByteView content) override {
        const Status done = write(name, content);
        // In a Store, not_found is about an object, not about a directory.
        if (done || done.error().code != Errc::not_found) return done;
        return Error{Errc::io, done.error().message};
    }

    Result<Bytes> get(const std::string& name, size_t bytes_max) override {
        const auto owner = act_as_reader();
        TANIST_TRY(check_way_to(name));
        const File root = TANIST_TRY(open_root());
        const auto open = [](const std::string& path) {
            return File::open(path, File::Mode::read);
        };
        const File file = TANIST_TRY(look_up(root, name, open));
        const FileStat stat = TANIST_TRY(file.stat());
        if (stat.bytes > bytes_max) return corrupt(file.path() + " is too long");
        Bytes content(stat.bytes);
        TANIST_TRY(file.read_exactly_at(0, content));
        return content;
    }

    Status remove(const std::string& name) override {
        TANIST_TRY(check_way_to(name));
        const File root = TANIST_TRY(open_root());
        if (!root.is_open()) return ok_status();
        TANIST_TRY(remove_path(root_ + "/" + name));
        return TANIST_TRY(is_below(root, name)) ? away() : ok_status();
    }

    Result<std::vector<StoredObject>> list(const std::string& folder,
                                           const std::string& after) override {
        const auto owner = act_as_reader();
        TANIST_TRY(check_way_to(folder + "/"));
        TANIST_TRY(check_disk());
        if (!path_exists(directory_of(root_)))
            return Error{Errc::io, directory_of(root_) + " does not exist; mount or create it"};
        const File root = TANIST_TRY(open_root());
        const Result<std::vector<std::string>> names = look_up(root, folder, list_directory);
        std::vector<StoredObject> objects;
        if (!names && names.error().code != Errc::not_found) return names.error();
        if (!names) return objects;
        const std::string prefix = folder.empty() ? "" : folder + "/";
        for (const std::string& name : *names) {
            if (name <= after) continue;
            const Result<FileStat> stat = look_up(root, prefix + name, stat_path);
            if (!stat && stat.error().code != Errc::not_found) return stat.error();
            if (stat) objects.push_back({name, stat->bytes, utc_time_of(stat->modified_ns)});
        }
        TANIST_TRY(open_root());  // the names may be those of another directory
        return objects;
    }

    std::unique_ptr<Store> anew() const override {
        auto next = std::make_unique<DirectoryStore>(root_, as_owner_, disk_note_);
        next->disk_note_fails_ = disk_note_fails_;
        return next;
    }

    bool disk_note_fails() const override { return disk_note_fails_->load(); }

  private:
    Error away() const {
        return {Errc::io, root_ + " was moved, mounted or unmounted while it was in use"};
    }

    // Not open: there is no directory. No descriptor outlasts a call, because it would prevent an
    // unmount. `makes`: an absent directory is made.
    Result<File> open_root(bool makes = false) {
        const std::lock_guard lock(mutex_);
        Result<File> root = File::open_directory(root_ + "/.");  // the dot starts an automount
        if (!root && root.error().code != Errc::not_found) return root;
        const FileId id = root ? TANIST_TRY(root->stat()).id() : FileId();
        // sshfs or CIFS may give a directory another number whenever the kernel has forgotten it.
        const auto is_renumbered = [&] {
            return root && found_->device == id.device && !why_file_system_is_unsafe(root_).empty();
        };
        if (found_.value_or(id) != id && !is_renumbered()) return away();
        found_ = id;
        if (root) return root;
        if (!makes) return File();
        TANIST_TRY(make_directory(root_));
        File made = TANIST_TRY(File::open_directory(root_ + "/."));
        found_ = TANIST_TRY(made.stat()).id();
        return made;
    }

    // Gives `call` the path of `name`. The result is not_found only if `root` itself lacks that
    // name. A writer may add the name just after the call, so there is a second try.
    template <class Call, class Answer = std::invoke_result_t<Call, std::string>>
    Answer look_up(const File& root, const std::string& name, Call call) const {
        for (int tries = 0; tries < 2; ++tries) {
            Answer answer = call(root_ + "/" + name);
            if (answer || answer.error().code != Errc::not_found) return answer;
            if (!root.is_open() || !TANIST_TRY(is_below(root, name))) return answer;
        }
        return away();
    }

    Status write(const std::string& name, ByteView content) {
        TANIST_TRY(check_way_to(name));
        TANIST_TRY(check_disk());
        const File root = TANIST_TRY(open_root(/*makes=*/true));
        const std::string path = root_ + "/" + name;
        for (size_t end = root_.size(); end != std::string::npos; end = path.find('/', end + 1)) {
            if (end > root_.size()) TANIST_TRY(make_directory(path.substr(0, end)));
            TANIST_TRY(check_trusted_directory(path.substr(0, end)));
        }
        TANIST_TRY(replace_file(path, content));
        return root.is_in_place() ? ok_status() : away();
    }

    std::unique_ptr<ActingAsOwner> act_as_reader() const {
        return as_owner_ ? std::make_unique<ActingAsOwner>(root_) : nullptr;
    }

    // If no other user can write to the directories on the way, none can have made or moved an
    // object.
    Status check_way_to(const std::string& name) const {
        const Result<uint32_t> owner = acting_user() == 0 ? owner_of(root_) : Result<uint32_t>(0);
        if (!owner && owner.error().code != Errc::not_found) return owner.error();
        if (owner && *owner != 0) {
            return refused("user " + std::to_string(*owner) + " can change " + root_ +
                           "; keep the archive of root's database in a directory of root");
        }
        const std::string path = root_ + "/" + name;
        for (size_t end = root_.size(); end != std::string::npos; end = path.find('/', end + 1))
            TANIST_TRY(check_trusted_directory(path.substr(0, end)));
        return ok_status();
    }

    // A store with a history is accepted on any disk, because it may have been moved there.
    Status check_disk() const {
        if (disk_note_.empty() || !path_exists(directory_of(root_))) return ok_status();
        const std::string disk = disk_of(root_);
        const Result<Bytes> bytes = read_if_there(disk_note_, kDiskNoteBytesMax);
        const std::string noted = bytes ? std::string(bytes->begin(), bytes->end()) : "";
        // A relative setting leads elsewhere in a container that has the database at another path.
        const std::string way =
            "\n" +
            std::filesystem::path(root_).lexically_relative(directory_of(disk_note_)).string() +
            "\n";
        const std::string now = root_ + "\n" + disk + way;
        if (noted == now) {
            disk_note_fails_->store(false);
            return ok_status();
        }
        const Result<std::vector<std::string>> names = list_directory(root_);
        if (!names && names.error().code != Errc::not_found) return names.error();
        if (names && std::ranges::any_of(*names, is_name_of_history)) {
            if (disk.empty()) return ok_status();
            // If the database's disk is full, archiving must go on. The next call tries again.
            const Status written = replace_file(disk_note_, view_of(now));
            if (!disk_note_fails_->exchange(!written) && !written) {
                note(NoteLevel::warning,
                     "the archive's disk is not recorded, so its unmount may go unnoticed",
                     {{"reason", written.error().message}});
            }
        } else if (!bytes) {
            return bytes.error();
        } else if (const std::string start = root_ + "\n" + disk.substr(0, disk.find('@'));
                   noted == start + "\n" || noted == start + way) {
            return ok_status();  // an earlier version wrote no way, or no volume
        } else if (noted.starts_with(root_ + "\n") || noted.ends_with(way) ||
                   (std::ranges::count(noted, '\n') < 2 && path_exists(disk_note_))) {
            return Error{Errc::io, root_ +
                                       " has lost its files, and its disk seems to be another; "
                                       "mount the disk, or begin a new archive there with: rm " +
                                       shell_word(disk_note_)};
        }
        return ok_status();
    }

    const std::string root_;
    const bool as_owner_;
    const std::string disk_note_;
    std::shared_ptr<std::atomic<bool>> disk_note_fails_ = std::make_shared<std::atomic<bool>>();
    std::mutex mutex_;
    std::optional<FileId> found_;  // by the first call; zero: no directory
};

}  // namespace

std::unique_ptr<Store> open_store(const Location& location, int stop_fd,
                                  const std::string& disk_note) {
    if (!location.bucket.empty()) return open_s3_store(location, stop_fd);
    auto directory =
        std::make_unique<DirectoryStore>(location.path, location.read_as_owner, disk_note);
    if (stop_fd < 0) return directory;
    return make_stoppable(std::move(directory), stop_fd);
}

}  // namespace tanist

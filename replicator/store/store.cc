#include "replicator/store/store.h"

#include <atomic>
#include <filesystem>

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

// Only the store's own directory is created, never its parent: that may be on a disk that is not
// mounted.
class DirectoryStore final : public Store {
  public:
    DirectoryStore(const Location& location, std::string disk_note)
        : root_(location.path),
          as_owner_(location.read_as_owner),
          disk_note_(std::move(disk_note)) {}

    Status put(const std::string& name, ByteView content) override {
        const std::string path = root_ + "/" + name;
        Status done = check_way_to(name);
        if (done) done = check_disk();
        for (size_t end = root_.size(); end != std::string::npos; end = path.find('/', end + 1)) {
            if (done) done = make_directory(path.substr(0, end));
            if (done) done = check_trusted_directory(path.substr(0, end));
        }
        if (done) done = replace_file(path, content);
        // In a Store, not_found is about an object, not about a directory.
        if (done || done.error().code != Errc::not_found) return done;
        return Error{Errc::io, done.error().message};
    }

    Result<Bytes> get(const std::string& name, size_t bytes_max) override {
        const auto owner = act_as_reader();
        TANIST_TRY(check_way_to(name));
        const File file = TANIST_TRY(File::open(root_ + "/" + name, File::Mode::read));
        const FileStat stat = TANIST_TRY(file.stat());
        if (stat.bytes > bytes_max) return corrupt(file.path() + " is too long");
        Bytes content(stat.bytes);
        TANIST_TRY(file.read_exactly_at(0, content));
        return content;
    }

    Status remove(const std::string& name) override {
        TANIST_TRY(check_way_to(name));
        return remove_path(root_ + "/" + name);
    }

    Result<std::vector<StoredObject>> list(const std::string& folder,
                                           const std::string& after) override {
        const auto owner = act_as_reader();
        TANIST_TRY(check_way_to(folder + "/"));
        TANIST_TRY(check_disk());
        const std::string directory = root_ + "/" + folder;
        const Result<std::vector<std::string>> names = list_directory(directory);
        std::vector<StoredObject> objects;
        if (!names && names.error().code != Errc::not_found) return names.error();
        if (!names && path_exists(directory_of(root_))) return objects;
        if (!names) {
            return Error{Errc::io, directory_of(root_) + " does not exist; mount or create it"};
        }
        for (const std::string& name : *names) {
            if (name <= after) continue;
            const Result<FileStat> stat = stat_path(directory + "/" + name);
            if (!stat && stat.error().code != Errc::not_found) return stat.error();
            if (stat) objects.push_back({name, stat->bytes, utc_time_of(stat->modified_ns)});
        }
        return objects;
    }

    bool disk_note_fails() const override { return disk_note_fails_.load(); }

  private:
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

    // A store with content is accepted on any disk, because it may have been moved there.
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
            disk_note_fails_.store(false);
            return ok_status();
        }
        const Result<std::vector<std::string>> names = list_directory(root_);
        if (!names && names.error().code != Errc::not_found) return names.error();
        if (names && !names->empty()) {
            if (disk.empty()) return ok_status();
            // If the database's disk is full, archiving must go on. The next call tries again.
            const Status written = replace_file(disk_note_, view_of(now));
            if (!disk_note_fails_.exchange(!written) && !written) {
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
    mutable std::atomic<bool> disk_note_fails_ = false;
};

}  // namespace

std::unique_ptr<Store> open_store(const Location& location, int stop_fd,
                                  const std::string& disk_note) {
    if (!location.bucket.empty()) return open_s3_store(location, stop_fd);
    auto directory = std::make_unique<DirectoryStore>(location, disk_note);
    if (stop_fd < 0) return directory;
    return make_stoppable(std::move(directory), stop_fd);
}

}  // namespace tanist

#include "replicator/store/store.h"

#include "replicator/config/trust.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/store/s3_store.h"

namespace tanist {
namespace {

// Only the store's own directory is created, never its parent: that may be on a disk that is not
// mounted.
class DirectoryStore final : public Store {
  public:
    explicit DirectoryStore(const Location& location)
        : root_(location.path), as_owner_(location.read_as_owner) {}

    Status put(const std::string& name, ByteView content) override {
        const std::string path = root_ + "/" + name;
        Status done = check_way_to(name);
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

    const std::string root_;
    const bool as_owner_;
};

}  // namespace

std::unique_ptr<Store> open_store(const Location& location, int stop_fd) {
    if (location.bucket.empty()) return std::make_unique<DirectoryStore>(location);
    return open_s3_store(location, stop_fd);
}

}  // namespace tanist

#include "replicator/store/store.h"

#include "replicator/os/file.h"
#include "replicator/store/s3_store.h"

namespace tanist {
namespace {

// Only the store's own directory is created, never its parent: that may be on a disk that is not
// mounted.
class DirectoryStore final : public Store {
  public:
    explicit DirectoryStore(std::string root) : root_(std::move(root)) {}

    Status put(const std::string& name, ByteView content) override {
        const std::string path = root_ + "/" + name;
        Status done = ok_status();
        for (size_t end = root_.size(); end != std::string::npos; end = path.find('/', end + 1)) {
            if (done) done = make_directory(path.substr(0, end));
        }
        if (done) done = replace_file(path, content);
        // In a Store, not_found is about an object, not about a directory.
        if (done || done.error().code != Errc::not_found) return done;
        return Error{Errc::io, done.error().message};
    }

    Result<Bytes> get(const std::string& name, size_t bytes_max) override {
        const Result<File> file = File::open(root_ + "/" + name, File::Mode::read);
        if (!file) return file.error();
        const Result<FileStat> stat = file->stat();
        if (!stat) return stat.error();
        if (stat->bytes > bytes_max) return Error{Errc::corrupt, file->path() + " is too long"};
        Bytes content(stat->bytes);
        TANIST_TRY(file->read_exactly_at(0, content));
        return content;
    }

    Status remove(const std::string& name) override { return remove_path(root_ + "/" + name); }

    Result<std::vector<StoredObject>> list(const std::string& folder,
                                           const std::string& after) override {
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
    const std::string root_;
};

}  // namespace

std::unique_ptr<Store> open_store(const Location& location, int stop_fd) {
    if (location.bucket.empty()) return std::make_unique<DirectoryStore>(location.path);
    return open_s3_store(location, stop_fd);
}

}  // namespace tanist

// The folder of one cluster in an archive. It has the name of the cluster's group id, so two
// clusters never write or remove each other's files by accident.
//
// The folder's content is not cached: writers and readers list it. Any thread.
#pragma once

#include <map>
#include <set>

#include "replicator/archive/archived_file.h"
#include "replicator/archive/part.h"
#include "replicator/store/store.h"

namespace tanist {

struct Origin {
    UtcTime began;
    std::string database;      // its path on the last primary
    GroupId parent;            // the history from which that database was restored; zero: none
    Position parent_end = {};  // the parent's end when this history began; zero: not known
    std::string first_database = {};    // its path on the first primary; "": the same, or not known
    std::chrono::milliseconds keep{0};  // of the last primary; zero: not known
    bool names(const std::string& path) const {
        return !path.empty() && (path == database || path == first_database);
    }
};

using DamagedBases = std::set<uint64_t>;  // by ArchivedFile::id

struct Catalog {
    std::vector<ArchivedFile> bases;
    std::vector<ArchivedFile> logs;
    // Bases of replicas that the primary has not accepted yet, and their files of hashes.
    std::vector<ArchivedFile> offers;
    std::vector<ArchivedFile> hashes;
    // By ArchivedFile::id. Unfinished files have parts, too.
    std::map<uint64_t, std::vector<StoredObject>> parts;
    std::set<uint64_t> emptied;  // the ids of the files whose last part has no bytes
    // Temporary files of killed writers. The names include the folder.
    std::vector<StoredObject> temporary;
    uint64_t stored_bytes = 0;
    UtcTime last_written = {};  // of the newest object, by the store's clock

    bool lacks_part(const ArchivedFile& file) const;  // a part is missing or empty
    // The same catalog without such files, and without `damaged`.
    Catalog complete(const DamagedBases& damaged = {}) const;
    // The end of the history: the last log file of the highest epoch. Null: there is none.
    const ArchivedFile* tip() const;
    // The ids in `parts` that belong to no file.
    std::vector<uint64_t> unfinished() const;
};
// The order of tip(): true if `a` was written before `b`, or in an earlier epoch.
bool precedes(const ArchivedFile& a, const ArchivedFile& b);

class HistoryFolder {
  public:
    // `store` is at `archive` and must outlive this object. The first of `keys` encrypts new files.
    HistoryFolder(Store& store, Location archive, GroupId group, ArchiveKeys keys)
        : store_(&store), archive_(std::move(archive)), group_(group), keys_(std::move(keys)) {}
    GroupId group() const { return group_; }
    uint64_t key() const { return keys_.empty() ? 0 : keys_.front()->id(); }
    // For messages: where the folder is, and where one of its objects is.
    std::string where() const;
    std::string where(const std::string& name) const;
    HistoryFolder sibling(GroupId group) const;
    // The same folder, in the directory that the next call finds: see Store::anew().
    HistoryFolder anew() const;
    // All histories of the archive; this one, too, if it has a folder.
    Result<std::vector<HistoryFolder>> siblings() const;

    // recent: all bases, but only the log files and parts since the last two. The number of
    // requests then does not grow with `keep`.
    enum class Extent { recent, all };
    Result<Catalog> list(Extent extent) const;
    // corrupt: the object is damaged or missing. The message names it.
    Result<PartReader> read_part(const std::string& name) const;
    Status check(const ArchivedFile& file) const;  // reads all its parts
    // A killed server may keep half an upload. Only a file's last part can be torn, because the
    // others were confirmed before. An error: that part cannot be read.
    Result<bool> is_torn(const ArchivedFile& file) const;
    // Runs `put` once or more, and returns its last outcome. Empty: once.
    using Retry = std::function<Status(const std::function<Status()>& put)>;
    Status write_part(const std::string& name, PartBuilder& part, const Retry& retry = {}) const;
    Result<Origin> read_origin() const;
    Status write_origin(const Origin& origin) const;
    Status check_writable() const;  // writes and removes a small object
    Status remove(const std::string& name) const;
    // Removes the name first, so that a listed file stays complete.
    Status remove(const ArchivedFile& file) const;

  private:
    // Names up to `live_after` may have expired. A versioned bucket may then end its listing early
    // (findings/seaweedfs-listing-ends-early.sh), so it is asked once more for later names.
    Status list_folder(const std::string& folder, const std::string& after, Catalog& catalog,
                       const std::string& live_after = "") const;

    Store* store_;
    std::shared_ptr<Store> own_store_;  // after anew()
    Location archive_;
    GroupId group_;
    ArchiveKeys keys_;
};

// Writes one file of any size in bounded memory. One thread.
class FileWriter {
  public:
    // `history` must outlive the writer.
    FileWriter(const HistoryFolder& history, ArchivedFile::Kind kind,
               HistoryFolder::Retry retry = {});
    // Removes the parts of an unfinished file, until the first error.
    ~FileWriter();
    Status write(ByteView content);
    uint64_t bytes() const { return file_.bytes; }
    // Gives the file its name. After an error the file may exist.
    Result<ArchivedFile> finish(ArchivePoint from, ArchivePoint last, UtcTime time,
                                uint64_t sequence);

  private:
    Status add_block();

    const HistoryFolder& history_;
    HistoryFolder::Retry retry_;
    ArchivedFile file_;
    size_t block_bytes_;
    PartBuilder part_;
    Bytes block_;
    uint64_t parts_written_ = 0;
};

// Reads the content of a file, across its parts and blocks. After an error it returns no bytes, and
// status() has the error. One thread.
class FileReader {
  public:
    // `history` and `file` must outlive the reader. `first` is the file's first part.
    FileReader(const HistoryFolder& history, const ArchivedFile& file, PartReader first)
        : history_(history), file_(file), part_(std::move(first)) {}
    ByteView take(size_t count);  // the view lasts until the next call
    const Status& status() const { return status_; }
    void fail(const std::string& how);  // continues a sentence that begins with the file's name

  private:
    void next_block();

    const HistoryFolder& history_;
    const ArchivedFile& file_;
    PartReader part_;
    uint64_t index_ = 0;
    Bytes block_;
    size_t at_ = 0;
    Bytes joined_;
    Status status_ = ok_status();
};

}  // namespace tanist

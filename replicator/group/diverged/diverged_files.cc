#include "replicator/group/diverged/diverged_files.h"

#include <filesystem>

#include "replicator/group/ledger.h"
#include "replicator/group/saved_copies.h"
#include "replicator/group/whole_file.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

constexpr uint64_t kSyncSpareBytes = 32u << 20;  // for the new log, and the pages of a short sync

using PackedFiles = std::map<std::string, PackedFile>;

Status check_room_for(const Layout& layout, const PackedFiles& files, uint64_t spare = 0) {
    uint64_t bytes = spare;
    for (const auto& [name, packed] : files) bytes += uint64_t{packed.pages} * packed.page_bytes;
    return check_room("saving the changed databases", bytes, layout.directory);
}

// A file without the mark may still change.
Result<bool> is_equal(FileView& view, Pack& pack, const PackedFile& packed,
                      const KnownFile& known) {
    TANIST_TRY(view.refresh());
    if (view.page_bytes() != packed.page_bytes || view.pages() != packed.pages) return false;
    if (!TANIST_TRY(view.is_marked())) return false;
    const bool was_written = known.place.stamp != view.place().stamp;
    const PageList suspects = TANIST_TRY(
        suspect_pages(view, pack, packed, was_written ? KnownFile{} : known, packed.pages));
    return TANIST_TRY(differing_pages(view, pack, packed, suspects)).empty();
}

// The unpacker saves each of these files when it has room, and the other databases follow
// meanwhile. Returns the files whose state only the pack has, and those of at most `bytes_min`.
Result<PackedFiles> doubt_equal_files(const SqliteApi& api, const Layout& layout, Pack& pack,
                                      const PackedFiles& files, uint64_t bytes_min) {
    const Ledger ledger(layout);
    NameSet doubted = TANIST_TRY(read_doubted(layout));
    PackedFiles rest;
    for (const auto& [name, packed] : files) {
        FileView view(api, layout.path_of(name));
        const bool may_wait = uint64_t{packed.pages} * packed.page_bytes > bytes_min;
        const Result<bool> waits =
            may_wait ? is_equal(view, pack, packed, ledger.get(name)) : false;
        if (waits && *waits)
            doubted.insert(name);
        else
            rest.emplace(name, packed);
    }
    TANIST_TRY(check_room_for(layout, rest));
    // After the sync, no pack can repair these files.
    for (const auto& [name, packed] : files) {
        if (rest.contains(name)) continue;
        TANIST_TRY(sync_database(layout.path_of(name)));
        TANIST_TRY(sync_directory(directory_of(layout.path_of(name))));
    }
    TANIST_TRY(write_names(layout.doubted(), doubted));
    return rest;
}

// The lines of Layout::saved_tags(): the tag of each saved state, and an entry for its copy.
// A later step may fail, as for lack of room. More copies would take the room that this step needs.
class SavedCopies {
  public:
    SavedCopies(const Layout& layout, Epoch primary) : layout_(layout), primary_(primary) {
        const Result<NameSet> lines = read_names(layout.saved_tags());
        for (const std::string& line : lines ? *lines : NameSet()) {
            if (const size_t end = line.rfind('/'); end != std::string::npos)
                earlier_[line.substr(0, end)] = line.substr(end + 1);
        }
    }
    // True: an earlier try for this primary has saved that state, and its copy is still there.
    bool has(const std::string& name, int64_t tag) {
        const auto copy = earlier_.find(key_of(name, tag));
        if (copy == earlier_.end() || !path_exists(layout_.diverged_files() + "/" + copy->second))
            return false;
        add(name, tag, copy->second);
        return true;
    }
    // A deleted database has the tag 0.
    void add(const std::string& name, int64_t tag, const std::string& copy) {
        if (tag != 0) lines_.insert(std::to_string(tag));
        lines_.insert(key_of(name, tag) + "/" + copy);
    }
    // A failure costs only second copies.
    void write() const { static_cast<void>(write_names(layout_.saved_tags(), lines_)); }

  private:
    std::string key_of(const std::string& name, int64_t tag) const {
        return std::to_string(primary_.value) + " " + std::to_string(tag) + " " + name;
    }

    const Layout& layout_;
    const Epoch primary_;
    std::map<std::string, std::string> earlier_;
    NameSet lines_;
};

// The files enter the folder above `unfinished` when all of them are durable.
Status save_files(const Layout& layout, Pack& pack, const PackedFiles& files,
                  const std::vector<std::string>& deleted, const std::string& unfinished,
                  SavedCopies& saved) {
    if (files.empty() && deleted.empty()) return ok_status();
    const std::string folder = directory_of(unfinished);
    TANIST_TRY(make_directory(directory_of(folder)));
    TANIST_TRY(check_room_for(layout, files));
    for (const auto& [name, packed] : files) {
        const std::string path = TANIST_TRY(dated_path(unfinished, name));
        TANIST_TRY(extract(pack, packed, {path}));
        saved.add(name, packed.tag, base_name(path));
    }
    for (const std::string& name : deleted) {
        const std::string path = TANIST_TRY(dated_path(unfinished, name));
        TANIST_TRY(File::open(path, File::Mode::create_new));
        saved.add(name, 0, base_name(path));
    }
    TANIST_TRY(sync_file_system(unfinished));
    const std::vector<std::string> copies = TANIST_TRY(list_directory(unfinished));
    for (const std::string& copy : copies)
        TANIST_TRY(rename_path(unfinished + "/" + copy, folder + "/" + copy));
    TANIST_TRY(sync_directory(folder));
    saved.write();
    return ok_status();
}

}  // namespace

Status save_changed_files(const SqliteApi& api, const Layout& layout,
                          const DivergedPack& diverged) {
    const std::string copy = layout.directory + "/complete-pack";
    const std::string unfinished = layout.diverged_files() + "/.unfinished";
    const auto save = [&]() -> Status {
        const bool is_copied = TANIST_TRY(diverged.copy_complete(copy));
        const auto pack = TANIST_TRY(Pack::open_to_read(api, is_copied ? copy : layout.db));
        const auto names = TANIST_TRY(pack->names_changed_by(diverged.transactions));
        auto deleted = TANIST_TRY(pack->names_deleted_by(diverged.transactions));
        PackedFiles files;
        for (const std::string& name : names)
            files[name] = TANIST_TRY(pack->find(name)).value_or(PackedFile{});
        SavedCopies copies(layout, diverged.primary);
        std::erase_if(files,
                      [&](const auto& one) { return copies.has(one.first, one.second.tag); });
        std::erase_if(deleted, [&](const std::string& name) { return copies.has(name, 0); });
        const uint64_t saved_now =
            check_room_for(layout, files, kSyncSpareBytes) ? limits::kHugeWorkBytes : 0;
        if (diverged.is_cut && !is_copied)
            files = TANIST_TRY(doubt_equal_files(api, layout, *pack, files, saved_now));
        return save_files(layout, *pack, files, deleted, unfinished, copies);
    };
    // A failed attempt is repeated, so it must leave no copy behind.
    const auto clean = [&] {
        std::error_code ignored;
        for (const std::string& path : {unfinished, copy, copy + "-wal", copy + "-shm"})
            std::filesystem::remove_all(path, ignored);
    };
    clean();
    const Status saved = save();
    clean();
    return saved;
}

Status doubt_files(const Layout& layout) {
    const std::vector<std::string> names = TANIST_TRY(list_files(layout));
    return write_names(layout.doubted(), {names.begin(), names.end()});
}

Result<NameSet> read_doubted(const Layout& layout) {
    const Result<NameSet> names = read_whole_names(layout.doubted(), "remove it");
    if (names || names.error().code != Errc::corrupt) return names;
    TANIST_TRY(doubt_files(layout));
    return read_names(layout.doubted());
}

}  // namespace tanist

#include "replicator/group/whole_file.h"

#include <algorithm>

#include "replicator/group/directory.h"
#include "replicator/group/saved_copies.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr size_t kExtractBytes = 1u << 20;

Status write_again(const std::string& path) {
    File file = TANIST_TRY(File::open_unchecked(path, File::Mode::write));
    return file.write_again(UINT64_MAX);
}

}  // namespace

Status fill_from_pack(Pack& pack, const PackedFile& packed, bool marked, File& file) {
    const size_t page_bytes = packed.page_bytes;
    Bytes images;
    DatabaseHeader header{};  // it is written last, so SQLite refuses an unfinished file
    for (uint32_t done = 0; done < packed.pages;) {
        const uint64_t offset = done * page_bytes;
        images.resize(std::min(kExtractBytes, (packed.pages - done) * page_bytes));
        for (size_t at = 0; at < images.size(); at += page_bytes)
            TANIST_TRY(pack.read(packed, ++done, MutableBytes(images).subspan(at, page_bytes)));
        if (offset == 0) {
            if (!std::equal(kDatabaseMagic.begin(), kDatabaseMagic.end(), images.begin()))
                return invalid(not_a_database(file.path()));
            (marked ? set_replica_page_1 : set_primary_page_1)(images);
            std::swap_ranges(header.begin(), header.end(), images.begin());
        }
        TANIST_TRY(file.write_at(offset, images));
        if (ends_write_back_step(offset, images.size())) file.begin_write_back();
    }
    return file.write_at(0, header);
}

Status extract(Pack& pack, const PackedFile& packed, const Extraction& how) {
    return write_new_file(how.path, how.synced, [&](File& file) {
        return fill_from_pack(pack, packed, how.marked, file);
    });
}

// A reader's close may move pages from the WAL into the file, but not the other way.
Status sync_database(const std::string& path) {
    for (const char* suffix : {"-wal", ""}) {
        auto file = File::open_unchecked(path + suffix, File::Mode::read);
        if (!file && file.error().code == Errc::not_found) continue;
        Status synced = file ? file->sync_data() : file.error();
        if (synced) continue;
        // The kernel takes the pages for written now, so the next sync would prove nothing.
        static_cast<void>(write_again(path + suffix));
        return synced;
    }
    return ok_status();
}

// A new connection would begin a second WAL, and the readers' last close would write the first one
// over it. A program that is just opening the file looks the same for a moment.
Status refuse_readers_of_lost_wal(const std::string& path) {
    if (path_exists(path + "-wal")) return ok_status();
    const Result<File> file = File::open_unchecked(path, File::Mode::read);
    if (!file && may_be_transient(file.error())) return file.error();
    if (!file || lock_on(*file, kDatabaseLocks) != LockKind::shared) return ok_status();
    return Error{Errc::busy, path + " has readers, and their -wal is gone; let them close it"};
}

}  // namespace tanist

// Writes or syncs one whole database of a group. Any thread may call.
#pragma once

#include "replicator/group/pack/pack.h"

namespace tanist {

// `marked`: the file is read-only for SQLite. invalid: the pack's first page is of no database.
Status fill_from_pack(Pack& pack, const PackedFile& packed, bool marked, File& file);
// write_new_file() for a file of the pack.
struct Extraction {
    std::string path;
    bool marked = false;
    bool synced = false;
};
Status extract(Pack& pack, const PackedFile& packed, const Extraction& how);
// Syncs a database that nobody writes, and its WAL. Either may be absent. After a failure the
// kernel may have dropped pages, so call Ledger::distrust() and compare the file before the next
// sync.
Status sync_database(const std::string& path);
// busy: the database is open and has no -wal. Requires: this process has no connection to it.
Status refuse_readers_of_lost_wal(const std::string& path);

}  // namespace tanist

// This folder decides which databases of a group are saved for `tanist diverged list`.
//
// Usually a node copies each database out of its pack, before a sync replaces the pack. Otherwise
// Layout::doubted() names the database, and the unpacker copies the file before the next write.
#pragma once

#include <functional>

#include "replicator/group/pack/pack.h"

namespace tanist {

// The end of a node's log, which its primary lacks.
struct DivergedPack {
    uint64_t transactions = 0;
    // If the pack lacks a transaction, this writes a complete pack to a path, and returns true.
    std::function<Result<bool>(const std::string& path)> copy_complete;
    // The log will drop the transactions. So no unpacker runs before a sync has replaced the pack.
    bool is_cut = false;
    Epoch primary{};  // the epoch of that primary
};

// Copies at least the databases that those transactions have changed to Layout::diverged_files().
// An empty file stands for a deleted one. If the log is cut, a file that equals the pack is doubted
// instead, if it is huge or room is short. Requires: this process has no connection to a file.
Status save_changed_files(const SqliteApi& api, const Layout& layout, const DivergedPack& diverged);
// For a replica that has lost its pack: the unpacker saves each database whose state the next pack
// does not know.
Status doubt_files(const Layout& layout);
// Layout::doubted(). If that file is damaged, every database is doubted.
Result<NameSet> read_doubted(const Layout& layout);

}  // namespace tanist

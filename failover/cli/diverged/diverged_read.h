// Reads what `tanist diverged` shows: the directories in which a node saved the commits that a
// failover discarded. Layout: replicator/peer/local/diverged_tail.h.
#pragma once

#include <string>
#include <vector>

#include "replicator/base/ids.h"
#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

struct DivergedFacts {
    std::string name;
    std::string common, end;  // positions
    bool common_proved = true;
    uint64_t commits = 0;
    uint64_t bytes = 0;
    int64_t saved_unix_ns = 0;
    std::string primary;
    uint64_t primary_epoch = 0;
};

Result<std::vector<DivergedFacts>> read_diverged(const Layout& layout);
// Writes the discarded commits and their page images into a new SQLite database, beside the present
// content of those pages.
Status export_diverged(const Layout& layout, const DivergedFacts& facts, const std::string& out);

}  // namespace tanist

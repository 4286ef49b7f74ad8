// Makes a database from an archive. The result is a plain, writable SQLite file that belongs to no
// cluster. Every byte that goes into it has passed a checksum.
#pragma once

#include "replicator/archive/lineage.h"
#include "replicator/archive/plan.h"
#include "replicator/config/settings.h"
#include "replicator/os/layout.h"

namespace tanist {

struct OpenArchive {
    std::unique_ptr<Store> store;
    std::vector<HistorySpan> histories;
};
// `source` is an archive, or the folder of one history in it.
Result<OpenArchive> open_archive(const Location& source, const ArchiveKeys& keys);
// A sentence for each history that choose_history() has passed over, because it has no base.
std::vector<std::string> describe_later_histories(const std::vector<HistorySpan>& histories,
                                                  const HistorySpan& chosen);

struct RestoreAsk {
    RestoreTarget target;
    std::string out;  // appears when it is complete and durable; only its owner can read it
    // Called with the path of the complete copy, before it gets its name.
    std::function<Status(const std::string& copy)> accept = {};
    bool replaces_empty = false;  // a mere open may make a file without bytes at `out`
};
// If root calls this, `out` belongs to the owner of its directory.
//
// If a base is damaged, reports that as a note and takes an earlier one. refused: `out` exists, or
// a key is missing. not_found: a gap. corrupt: a file is damaged; the message names it. After an
// error nothing is left.
Result<RestorePlan> restore(const HistoryFolder& history, const RestoreAsk& ask);

// If a history has lost its origin, only the restored content shows that it is of a group.
Result<bool> holds_pack(const std::string& copy);

// The caller of restore_missing(). some_file: the extension, configured by the environment, which
// applies to every file that a program opens. Then only a history of the same path counts.
enum class RestoreFor { replica, primary, some_file };
enum class Missing { not_missing, restored, archive_is_empty, of_another_path };
// Restores the newest state, unless the path has a database, and sets a restored primary up.
// Several processes may call this at once. refused: a replica or the node's own log may have more.
// `accept`: as in RestoreAsk, for a primary that is set up.
Result<Missing> restore_missing(const Layout& layout, const Settings& settings, RestoreFor whom,
                                const std::function<Status(const std::string& copy)>& accept = {});

}  // namespace tanist

// After a power cut a primary's database may lack its last commits: with synchronous=NORMAL SQLite
// does not sync them. Commits that were confirmed to an application are then in this node's own
// log, which was synced for them, and in the replicas' logs. So the primary first brings its
// database to the end of its own log.
//
// A held-back commit is replayed too if the log does not say how it ended. Its committer was told
// that the outcome is unknown, and a replica may have it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "replicator/log/log.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/control_layout.h"
#include "replicator/sqlite/sqlite_api.h"
#include "replicator/sqlite/wal_format.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {

// Where a WAL stands, as its wal-index says after a recovery. Salts of zero and no frame: the WAL
// is empty, or its header was never written whole.
struct WalEnd {
    uint32_t salt1 = 0;
    uint32_t salt2 = 0;
    uint32_t frame = 0;
    uint32_t checksum_a = 0;
    uint32_t checksum_b = 0;
    // A header exists, but is invalid: it belongs to the WAL that was begun last. (If there is no
    // WAL, nothing is known: it may have been removed to put another database in the place of this
    // one.)
    bool header_is_torn = false;
    // Where the WAL before it ended; absent if the extension noted nothing about this WAL.
    std::optional<WalMoment> after = {};
    // A program without the extension has written since the boot. It may have restarted the WAL.
    bool is_written_early = false;
    int64_t modified_ns = 0;  // of the -wal; 0: unknown
    // Whether the frame that a record of this WAL names is that record's last frame.
    std::function<Result<bool>(const RecordHeader&)> passes_through = {};
    // The checksum after `copies` repetitions of this frame. Zero: the frame ends no commit.
    std::function<Result<WalChecksum>(uint32_t frame, uint32_t copies)> sum_of_padding = {};
};

// Where the database stands in the history of its log.
struct OwnPlace {
    enum class Kind {
        covered,  // the database has all that the log has, or more: capture goes on
        behind,   // all records after `from` must be replayed
        unknown,  // the log knows nothing of the database's WAL
    };
    Kind kind = Kind::covered;
    LogPoint from;
};
// Whether the database has each page as the commit or GAP left it. Called if the WAL cannot tell.
// For a record of another WAL than the present one, the file alone must have those pages.
using ShowsCommit = std::function<Result<bool>(const RecordHeader&)>;
// Finds the place by the end of the database's WAL. Page images are whole, so replaying commits
// that the database already has does no harm. Replaying over commits that the log does not know
// would. `more`: records that continue the log.
Result<OwnPlace> find_own_place(Log& log, const WalEnd& wal, const ShowsCommit& shows,
                                std::span<const RecordHeader> more = {});

// True if the database has the commits of `more`, or gets them by a replay once they are in the
// log. False if it has taken other commits since, or if its WAL does not prove either. `payloads`:
// those of `more`.
Result<bool> can_catch_up(const SqliteApi& api, const std::string& db_path, Log& log,
                          std::span<const RecordHeader> more, std::span<const Bytes> payloads);

// corrupt: the last committed record was in a WAL that somebody has removed, and commits have
// waited for replicas. A sync would take it from them, too. io: as is_proved().
// A pack is refused even if no commit has waited: only it shows what its files have lost.
Status refuse_removed_wal(const Layout& layout, Log& log, const Control& control);

// corrupt: the log has a later epoch than the node file, so this node may be a replica by now.
Status refuse_older_node_file(const Layout& layout, Epoch of_file, const Log& log);

// Call it once in each boot, before anybody may write. Replays the commits that the database lacks
// as one commit, and returns where the WAL ends then. Nothing: no replay was needed. If no commit
// has ever waited, most errors are only logged. corrupt: the database's place in the log is
// unknown. busy: another program writes the database. After an error, ControlBlock::owes_replay may
// stay set.
Result<std::optional<WalIndexHeader>> replay_local_log(const SqliteApi& api, const Layout& layout,
                                                       Log& log, Control& control);

}  // namespace tanist

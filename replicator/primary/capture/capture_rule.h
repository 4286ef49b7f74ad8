// Decides what a look at the wal-index means, given what the log holds: nothing new, frames to
// take, or a gap. Pure.
//
// Three things identify a place in the history of a database in WAL mode:
//  - the salts: every restart of the WAL draws new ones. Under one pair of salts frames are only
//    appended, but a recovery after a power cut may drop the last ones;
//  - the checksum of a frame, which covers all frames before it. The same checksum at the same
//    frame under the same salts proves the same prefix;
//  - iChange: one more per commit, also across restarts, but 0 after every recovery. A *marked*
//    iChange (wal_index.h, mark_change) cannot be reached by counting from a recovery. So two
//    marked values close to each other prove that no recovery ran between them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replicator/log/record.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {

// The point up to which the log has everything.
struct CapturePoint {
    WalPoint wal;
    uint32_t page_bytes = 0;
    // True: this process has watched the WAL since `wal`, with its frames in the kernel's memory,
    // so no power cut lies between. False for a point read from the log of an earlier process.
    bool live = false;
};

struct CaptureDecision {
    enum class Action {
        take,           // frames first_frame..header.max_frame; none when that range is empty
        need_checksum,  // ask again with the checksum of frame known.wal.frame
        gap,            // continuity cannot be proved; `reason`
    };
    Action action = Action::take;
    uint32_t first_frame = 0;
    bool restarted = false;  // other salts than known
    bool proved = false;     // by checksum
    std::string reason;
};

// `at_known`: the checksum now in the WAL at frame known.wal.frame; absent if not read.
CaptureDecision decide_capture(const CapturePoint& known, const WalIndexHeader& now,
                               std::optional<WalChecksum> at_known);

// The control block's view of the time after the log's last record. Valid only in this boot.
struct ControlNotes {
    // The newest place at which the engine announced that the log has everything. The engine gets
    // there without a record by marking iChange, by passing padding frames, or by restarting a WAL
    // that the log has whole.
    WalPoint captured;
    // The newest WAL that the engine or a program with the extension began.
    WalSalt begun;
    WalPoint begun_after;  // where the WAL before `begun` ended
    // The log's last record, if it is held back and is the first commit of its WAL. An engine logs
    // such a commit only if the log has everything before that WAL.
    WalPoint held_first;
};

// Where a new engine continues after an earlier one. This is `logged`, the place of the log's last
// record, or a later place that the notes prove to be the same state of the database. A marked
// iChange that counts on from `captured` proves that no recovery ran since. After a recovery, the
// salts of the present WAL prove where it began.
CapturePoint resume_point(const CapturePoint& logged, const ControlNotes& notes,
                          const WalIndexHeader& now);

// The beginning of the present WAL, if the notes prove that it began at `known`. This also works if
// a recovery has reset iChange. Nothing: the notes do not prove it.
std::optional<CapturePoint> begun_point(const CapturePoint& known, const ControlNotes& notes,
                                        const WalIndexHeader& now);

// The end of a transaction within a range of frames.
struct CommitMark {
    uint32_t last_frame = 0;
    uint32_t db_pages = 0;
    WalChecksum checksum;  // from the WAL, where some SQLite versions leave zeros
};

// Compares the number of transactions found in the range with iChange. Returns "" if they fit, else
// the reason why this is a gap.
std::string why_count_is_wrong(const CapturePoint& known, const WalIndexHeader& now,
                               const CaptureDecision& decision, size_t commits);

// The frame with a page's image in one commit.
struct FrameOfPage {
    uint32_t pgno = 0;
    uint32_t frame = 0;
};
// Selects the last image of each page, none beyond the database's end, by ascending page number.
// `pgnos` are the page numbers of frames first_frame, first_frame + 1, ...
void select_pages(uint32_t first_frame, const uint32_t* pgnos, size_t count, uint32_t db_pages,
                  std::vector<FrameOfPage>& out);

}  // namespace tanist

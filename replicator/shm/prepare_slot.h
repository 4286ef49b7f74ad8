// The writer's half of ControlPrepare (control_block.h): post a held-back commit, decide it, and
// clear it away if its writer is gone. These functions take no lock, read no clock and never wait.
// The caller holds SQLite's WRITE lock, waits between calls, and changes the WAL as the results
// say.
#pragma once

#include <cstdint>
#include <optional>

#include "replicator/shm/control_block.h"

namespace tanist {

// Frames of the WAL whose last one has no header yet.
struct HeldFrames {
    uint32_t salt1 = 0, salt2 = 0;
    uint32_t first_frame = 0, last_frame = 0;
    uint32_t pgno = 0, db_pages = 0;  // contents of that header
    uint32_t page_bytes = 0;
    uint32_t change = 0;                      // iChange once the commit is visible
    uint32_t checksum_a = 0, checksum_b = 0;  // zeros if SQLite computes it later
};

// True: the slot's commit is published, and the engine expects the next one within a moment. The
// writer then wakes nobody. When that moment ends, the engine looks at the slot by itself.
bool is_next_expected(const ControlBlock& block, Instant now);
// True: the slot is settled, or the next commit is expected.
bool may_post(const ControlBlock& block, Instant now);
// The phase of the attempt `earlier` if the slot has `word` now.
PreparePhase phase_of_attempt(uint32_t earlier, uint32_t word);

// Requires: may_post(). Returns the word of this attempt.
uint32_t post_commit(ControlPrepare& slot, const HeldFrames& frames);

// `phase`: granted or refused. False: another process has refused the commit meanwhile.
bool decide_commit(ControlPrepare& slot, uint32_t word, PreparePhase phase);

// For a granted commit: it is visible.
void publish_commit(ControlPrepare& slot, uint32_t word);
// For a granted commit: it could not be made visible, and its header is no longer in the WAL.
void withdraw_commit(ControlPrepare& slot, uint32_t word);

// Whether the slot's commit is invisible to readers who see `now`. iChange cannot tell, because a
// recovery of the WAL counts it from 0 again, so the frames decide. Exception: the salts of a
// database's first WAL are in the wal-index only once its first commit is.
bool is_invisible(const ControlPrepare& slot, const WalMoment& now);

// The task of the next holder of WRITE for a commit whose writer is gone. `now`: what readers
// see, if the wal-index can be read.
enum class Leftover {
    nothing,                      // settled, or visible, or left to the engine
    refuse,                       // posted, and not decided
    take_header_back_and_refuse,  // granted and not visible, but a recovery would find it
};
Leftover leftover_of(const ControlPrepare& slot, uint32_t word,
                     const std::optional<WalMoment>& now);
// Call after the WAL was changed as leftover_of() asks. A word that changed meanwhile stays.
void refuse_leftover(ControlPrepare& slot, uint32_t word);

}  // namespace tanist

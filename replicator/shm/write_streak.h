// Spares a connection that only writes three of its seven lock calls for each commit.
//
// SQLite asks for two locks that it can do without. It locks a READ slot to move that slot's mark
// to the WAL's end; after a refusal it shares an older mark. It locks CHECKPOINT after each commit
// to a long WAL; after a refusal it tries after the next one. This class decides when the extension
// refuses them without a system call. Reasons: docs/decisions/0022.
//
// Each commit allows one refusal of each kind, so a retry always reaches the real lock.
// Pure. One object per connection.
#pragma once

#include <cstdint>
#include <span>

#include "replicator/base/instant.h"

namespace tanist {

class WriteStreak {
  public:
    static constexpr uint32_t kCommitsMin = 16;  // in a row, without another transaction
    static constexpr uint32_t kMarkLagFramesMax = 16;
    static constexpr Nanos kCheckpointStaysBusyFor = std::chrono::milliseconds(1);

    // Call when the connection gives its READ lock back, unless it holds WRITE.
    void transaction_ended(bool committed);
    // Call before a checkpoint that the application has asked for.
    void end() { *this = {}; }

    // True: refuse the exclusive lock of a READ slot. `marks` are those of READ1 to READ4.
    bool shares_older_mark(std::span<const uint32_t> marks, uint32_t max_frame);
    // True: refuse CHECKPOINT, because another connection had it a moment ago.
    bool skips_checkpoint(Instant now);
    void checkpoint_was_busy(Instant now) { busy_until_ = now + kCheckpointStaysBusyFor; }

  private:
    uint32_t commits_ = 0;               // at most kCommitsMin
    uint32_t refused_slots_ = 0;         // since the last commit
    bool asked_for_checkpoint_ = false;  // the same
    Instant busy_until_;
};

}  // namespace tanist

// Spares a connection that only writes one of its seven lock calls for each commit.
//
// SQLite locks CHECKPOINT after each commit to a long WAL. After a refusal it tries after the next
// one. This class decides when the extension refuses without a system call. Reasons:
// docs/decisions/0022.
//
// Each commit allows one refusal, so a retry always reaches the real lock.
// Pure. One object per connection.
#pragma once

#include <cstdint>

#include "replicator/base/instant.h"

namespace tanist {

class WriteStreak {
  public:
    static constexpr uint32_t kCommitsMin = 16;  // in a row, without another transaction
    static constexpr Nanos kCheckpointStaysBusyFor = std::chrono::milliseconds(1);

    // Call when the connection gives its READ lock back, unless it holds WRITE.
    void transaction_ended(bool committed);
    // Call before a checkpoint that the application has asked for.
    void end() { *this = {}; }

    // True: refuse CHECKPOINT, because another connection had it a moment ago.
    bool skips_checkpoint(Instant now);
    void checkpoint_was_busy(Instant now) { busy_until_ = now + kCheckpointStaysBusyFor; }

  private:
    uint32_t commits_ = 0;               // at most kCommitsMin
    bool asked_for_checkpoint_ = false;  // since the last commit
    Instant busy_until_;
};

}  // namespace tanist

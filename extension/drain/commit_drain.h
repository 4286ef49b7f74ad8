// Lets the WAL restart while commits wait for replicas after they are visible.
//
// Such a commit keeps its READ lock while it waits, and that lock marks the WAL before the commit.
// If these waits overlap, no checkpoint reaches the WAL's end, and the WAL grows without a bound.
// So one committer in about 1,000 frames drains the others: it holds WRITE until they have returned
// and the WAL is written back. Other writers wait in their busy handlers, as they do for a RESTART
// checkpoint. Readers go on. Reasons: docs/decisions/0021.
//
// A drain is only an attempt. After a timeout or an error of a lock, the WAL grows until the next
// one. One object per connection; it runs on that connection's thread.
#pragma once

#include <cstdint>
#include <optional>

#include "replicator/shm/control_block.h"

struct sqlite3_file;

namespace tanist {

class CommitDrain {
  public:
    // With fewer frames to write back, a checkpoint without a restart is not worth its two fsyncs.
    static constexpr uint32_t kUsefulFrames = 1000;

    struct Wal {
        sqlite3_file* real;     // the database in the VFS beneath ours; it has the locks
        volatile void* region;  // region 0 of the wal-index
    };

    // Call under WRITE, with the WAL's end before and after this connection's commit.
    void committed(const WalMoment& before, const WalMoment& after);
    // Call when that commit has waited while it was visible. `now` is the WAL's end.
    void waited(const WalMoment& now, Nanos duration);
    // Call at the connection's next transaction or checkpoint.
    void forget_commit() { returned_at_.reset(); }
    // A commit has waited just now, and other connections committed right before it or meanwhile.
    // So a checkpoint at this moment is that commit's automatic one.
    bool is_among_writers() const;
    // The same, and the WAL's length passed a multiple of kUsefulFrames during that commit.
    bool is_due() const { return is_among_writers() && has_passed(kUsefulFrames); }

    // Waits until a short checkpoint can write the whole WAL back, for 2 s at most. True: WRITE is
    // held until end(). Requires: the connection has neither a READ slot nor WRITE.
    bool begin(const Wal& wal);
    // Waits a moment for another connection's checkpoint.
    static void await_write_back(const Wal& wal);
    // Does nothing unless begin() has returned true.
    void end(const Wal& wal);

  private:
    bool has_passed(uint32_t step) const { return frames_after_ / step > frames_before_ / step; }

    std::optional<uint32_t> own_change_;  // iChange after this connection's last commit
    uint32_t frames_before_ = 0;          // the WAL's length before that commit
    uint32_t frames_after_ = 0;           // and after its wait; never less
    bool follows_other_ = false;          // the commit before it was another connection's
    Nanos waited_{0};
    std::optional<Instant> returned_at_;  // the end of that wait, if it was among other writers
    bool holds_write_ = false;
};

}  // namespace tanist

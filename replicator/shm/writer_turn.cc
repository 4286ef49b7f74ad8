#include "replicator/shm/writer_turn.h"

#include <bit>

#include "replicator/os/event.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

// SQLite takes its READ lock again if its snapshot has become old.
constexpr int kReadsBeforeWrite = 4;
constexpr uint32_t kFileBits = 0xfff00000;

}  // namespace

ControlTurn& WriterTurn::in_group(const Control& control, uint64_t inode) {
    constexpr uint32_t kFiles = kFileBits >> std::countr_zero(kFileBits);
    constexpr size_t kTurns = std::extent_v<decltype(ControlBlock::group_turns)>;
    file_ = static_cast<uint32_t>(1 + inode / kTurns % kFiles) << std::countr_zero(kFileBits);
    return control->group_turns[inode % kTurns];
}

bool WriterTurn::is_held_for_file(const ControlTurn& turn) const {
    const uint32_t holder = turn.holder.load(std::memory_order_relaxed);
    return file_ == 0 ? holder != 0 : (holder & kFileBits) == file_;
}

void WriterTurn::about_to_read(ControlTurn& turn, bool pipelined) {
    if (!writes_next_ || ours_ || (!pipelined && !is_held_for_file(turn))) return;
    insist(turn);
    if (!pipelined) leave(turn);
}

void WriterTurn::insist(ControlTurn& turn) {
    while (self_ == 0) self_ = static_cast<uint32_t>(random_u64());
    if (file_ != 0) self_ = file_ | (self_ & ~kFileBits);
    if (turn.holder.load() == self_)
        return turn.since_ns.store(boot_now().ns, std::memory_order_relaxed);
    ours_ = enter(turn);
}

// A wait for one long transaction is not starvation, and must not extend the busy timeout.
void WriterTurn::was_refused(uint32_t change, bool commits_wait, Instant now) {
    if (first_refusal_.ns == 0) first_refusal_ = now;
    const bool others_commit = std::exchange(refused_at_change_, change) != change;
    const Nanos patience = commits_wait ? kStarvedAfterIfCommitsWait : kStarvedAfter;
    is_starving_ = others_commit && now - first_refusal_ >= patience;
}

void WriterTurn::has_read(ControlTurn& turn) {
    if (!writes_next_ || ++reads_ < kReadsBeforeWrite) return;
    writes_next_ = false;
    leave(turn);
}

void WriterTurn::asked_to_write(ControlTurn& turn, bool got_it) {
    writes_next_ = true;
    reads_ = 0;
    if (!got_it) return leave(turn);
    first_refusal_ = {};
}

void WriterTurn::has_written(ControlTurn& turn) {
    reads_ = 0;
    leave(turn);
}

bool WriterTurn::enter(ControlTurn& turn) const {
    const Instant begun = boot_now();
    while (true) {
        uint32_t holder = turn.holder.load(std::memory_order_acquire);
        const Instant now = boot_now();
        const Instant since{turn.since_ns.load(std::memory_order_relaxed)};
        if (holder == 0 || now - since > kLongest) {
            // Set the time first, so that no other writer sees the new turn as expired.
            turn.since_ns.store(now.ns, std::memory_order_relaxed);
            if (!turn.holder.compare_exchange_strong(holder, self_)) continue;
            return true;
        }
        const Nanos left = kLongest - (now - begun);
        if (left <= Nanos(0)) return false;
        turn.waiters.fetch_add(1);
        futex_wait(&turn.holder, holder, left);
        turn.waiters.fetch_sub(1);
    }
}

// A holder that was passed over no longer has the turn.
void WriterTurn::leave(ControlTurn& turn) {
    if (!ours_) return;
    ours_ = false;
    uint32_t self = self_;
    if (turn.holder.compare_exchange_strong(self, 0) && turn.waiters.load() != 0) {
        futex_wake_one(&turn.holder);
    }
}

}  // namespace tanist

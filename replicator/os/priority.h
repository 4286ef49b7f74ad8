// Scheduling priority of threads.
#pragma once

namespace tanist {

// Steps of nice; each step is about 1.25 times less processor time. Threads that serve a replica
// yield to threads that the application waits for. See docs/decisions/0007-who-gives-way.md.
constexpr int kShippingGivesWay = 5;
constexpr int kReplicaGivesWay = 10;

// Raises the calling thread's nice value by `steps`. An unprivileged thread cannot undo this.
// Threads that it starts inherit the value. If the system refuses, nothing changes.
void give_way(int steps);

// For a thread that works in short pieces. When the thread wakes, the scheduler may let it
// interrupt a thread that has long had the processor. Linux 6.12 and later; otherwise nothing
// changes.
void run_soon_after_waking();

// Binds the calling thread to one of the processors that it may use; `turn` counts round them. For
// short-lived workers, which the scheduler may leave on one processor beside an idle one.
void take_processor(unsigned turn);

}  // namespace tanist

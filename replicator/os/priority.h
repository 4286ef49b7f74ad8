// Names and scheduling priority of threads.
#pragma once

namespace tanist {

// Names the calling thread for `top -H`, debuggers and profilers. At most 15 characters count.
void name_thread(const char* name);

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

// Pins the calling thread to one allowed processor, chosen round-robin by `turn`. The scheduler may
// otherwise leave short-lived workers on one processor while another is idle.
void pin_to_processor(unsigned turn);

}  // namespace tanist

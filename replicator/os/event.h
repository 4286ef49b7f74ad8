// Ways to wake another thread or process: an eventfd for poll loops, a futex for words in shared
// memory, and a wake pipe for poll loops of another process.
#pragma once

#include <atomic>
#include <cstdint>
#include <vector>

#include "replicator/os/clock.h"
#include "replicator/os/file.h"

namespace tanist {

// An eventfd. Any thread calls signal(). The waiting thread polls fd() and calls drain() before it
// examines the state. A call that changes nothing makes no system call.
class Event {
  public:
    Event();
    void signal();
    void drain();
    int fd() const { return fd_.get(); }  // -1: the process had no free descriptor

  private:
    OwnedFd fd_;
    std::atomic<bool> signalled_{false};  // the thread that sets it to true then writes to fd_
};

// A FIFO through which other processes wake a thread in a poll loop. A notification that arrives
// while nobody reads waits for the next reader.
class WakePipe {
  public:
    // Creates the FIFO if it is absent, with mode 0600.
    static Result<WakePipe> make(const std::string& path);
    static Result<WakePipe> find(const std::string& path);
    bool is_open() const { return fd() >= 0; }
    void notify() const;  // neither blocks nor fails; a full FIFO wakes the reader too
    bool drain() const;   // true: there was a notification
    int fd() const { return fd_.get(); }

  private:
    OwnedFd fd_;
};

struct Readable {
    int fd;  // negative: never readable
    bool is = false;
};
// Waits until one of `fds` is readable or the timeout has passed. A timeout of zero only checks.
// May return early for no reason.
void wait_readable(std::vector<Readable>& fds, Nanos timeout);

// Works between processes. Returns after a wake-up, if *word != expected, after the timeout, or for
// no reason: check the condition again.
void futex_wait(const std::atomic<uint32_t>* word, uint32_t expected, Nanos timeout);
void futex_wake_one(const std::atomic<uint32_t>* word);
// Returns the number of threads woken.
int futex_wake_all(const std::atomic<uint32_t>* word);
// These wake only the threads whose `bits` overlap. The functions above stand for all bits.
// Requires: bits != 0.
void futex_wait_bits(const std::atomic<uint32_t>* word, uint32_t expected, Nanos timeout,
                     uint32_t bits);
void futex_wake_bits(const std::atomic<uint32_t>* word, uint32_t bits);

// Sleeps for at most `time`. Use it only to poll something that cannot wake its reader.
void pause_for(Nanos time);

}  // namespace tanist

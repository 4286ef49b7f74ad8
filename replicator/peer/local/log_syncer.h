// Syncs a log on its own thread, so that the appending thread does not wait for the disk. The
// appending thread calls Log::begin_sync() and Log::end_sync(), this one LogSync::run().
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <thread>

#include "replicator/log/log.h"
#include "replicator/os/mailbox.h"

namespace tanist {

class LogSyncer {
  public:
    // Both functions are called on this object's thread. `durable`: the records up to an LSN are on
    // the disk. `again`: a sync has ended, and ask_again() was called during it.
    LogSyncer(std::function<void(Lsn)> durable, std::function<void()> again)
        : durable_(std::move(durable)), again_(std::move(again)), thread_([this] { run(); }) {}
    ~LogSyncer();  // finishes the queued syncs

    struct Done {
        LogSync task;
        Status outcome = ok_status();
        Nanos took{0};
    };
    void put(LogSync task) { tasks_.put(std::move(task)); }
    std::optional<Done> take();  // does not wait
    // Call this while a sync is under way: `again` is called when that sync has ended.
    void ask_again() { asked_again_.store(true, std::memory_order_seq_cst); }

  private:
    void run();

    std::function<void(Lsn)> durable_;
    std::function<void()> again_;
    std::atomic<bool> asked_again_{false};
    Mailbox<LogSync> tasks_;
    Mailbox<Done> done_;
    std::thread thread_;
};

}  // namespace tanist

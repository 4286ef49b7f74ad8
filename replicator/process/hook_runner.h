// Runs an operator's hooks in the order of the events on its own thread, so that no caller waits
// for a command. Each hook is `/bin/sh -c COMMAND` in its own process group. Its environment has
// the facts, it has no input, and its output goes to the log.
#pragma once

#include <atomic>
#include <functional>
#include <thread>

#include "replicator/base/rate_limit.h"
#include "replicator/os/mailbox.h"
#include "replicator/process/hook.h"

namespace tanist {

class HookRunner {
  public:
    // The runner's thread calls this after each hook. "": the hook has succeeded.
    using Report = std::function<void(const std::string& failure)>;
    HookRunner(HookSettings settings, Report report)
        : settings_(std::move(settings)), report_(std::move(report)) {}
    ~HookRunner() { stop(); }
    // Call from one thread only. Every event but a promotion implies end_primacy().
    // `unfinished` counts the hook until it has ended or is skipped, and must outlive stop(). It
    // may be null.
    void post(HookFacts facts, std::atomic<uint32_t>* unfinished);
    // Skips each on_promote that still waits. It would take an address from the next primary.
    void end_primacy() { ++primacy_; }
    // Runs all queued hooks first, each within its time limit.
    void stop();

  private:
    struct Posted {
        HookFacts facts;
        uint64_t primacy = 0;
        std::atomic<uint32_t>* unfinished = nullptr;
    };

    void run();
    bool try_hook(const Posted& posted, RateLimit& errors);  // false: it may start later

    HookSettings settings_;
    Report report_;
    Mailbox<Posted> posted_;
    std::atomic<uint64_t> primacy_{0};
    std::thread thread_;  // started by the first event
};

}  // namespace tanist

// Runs an operator's hooks in the order of the events on its own thread, so that no caller waits
// for a command. Each hook is `/bin/sh -c COMMAND` in its own process group. Its environment has
// the facts, it has no input, and its output goes to the log.
#pragma once

#include <thread>

#include "replicator/os/mailbox.h"
#include "replicator/process/hook.h"

namespace tanist {

class HookRunner {
  public:
    explicit HookRunner(HookSettings settings) : settings_(std::move(settings)) {}
    ~HookRunner() { stop(); }
    // Call from one thread only. Does nothing if no command is set for the event.
    void post(HookFacts facts);
    // Runs all queued hooks first, each within its time limit.
    void stop();

  private:
    void run();
    void run_one(const HookFacts& facts);

    HookSettings settings_;
    Mailbox<HookFacts> posted_;
    std::thread thread_;  // started by the first event
};

}  // namespace tanist

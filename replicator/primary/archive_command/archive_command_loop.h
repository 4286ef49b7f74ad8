// The archive's thread. It waits for closed segments of the log, runs the command and stores the
// position in <db>-tanist/archived. archive_command.h has the rules. Capture never waits for this
// thread.
#pragma once

#include <atomic>
#include <deque>
#include <string>
#include <thread>

#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/os/event.h"
#include "replicator/os/layout.h"
#include "replicator/primary/archive_command/archive_command.h"
#include "replicator/shm/control_block.h"

namespace tanist {

struct ArchiveCommandLoopOptions {
    Layout layout;
    ArchiveSettings settings;  // has a command
    Epoch epoch;
    // False: nothing is archived here. The log keeps the segments for another engine.
    bool runs_commands = true;
};

class ArchiveCommandLoop {
  public:
    // Reads the stored position. The log and the control block must outlive the loop.
    ArchiveCommandLoop(ArchiveCommandLoopOptions options, Log& log, Control& control);
    ~ArchiveCommandLoop() { stop(); }
    void start();
    // Ends a running command. The next engine hands its segment over again.
    void stop();
    // Call when more of the log is durable. Any thread.
    void poll_again() { wake_.signal(); }
    // Any thread. See ArchiveCommand.
    Lsn needs() const { return Lsn(needs_.load(std::memory_order_relaxed)); }
    bool at_rest() const { return at_rest_.load(); }

  private:
    std::optional<LogPoint> find_kept();
    void run();
    void step(const ArchiveEvent& event);
    void perform(const archive_action::Find& action);
    void perform(const archive_action::Run& action);
    void perform(const archive_action::Keep& action);
    void perform(const archive_action::Say& action);
    std::string hand_over(const ClosedSegment& segment);
    void publish(const std::string& failing);

    ArchiveCommandLoopOptions options_;
    Log& log_;
    Control& control_;
    bool may_have_gap_ = false;  // find_kept() sets it, so it precedes `archive_`
    ArchiveCommand archive_;
    std::deque<ArchiveEvent> events_;  // raised by actions
    std::atomic<uint64_t> needs_{1};
    std::atomic<bool> at_rest_{true};
    std::atomic<bool> stopping_{false};
    Event wake_;
    Event stop_;
    std::thread thread_;
};

}  // namespace tanist

// One run of an operator's command (a hook or the archive command): limits its output, and ends it
// when it takes too long or must stop. Pure; run_command.h starts the process and reads the clock.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "replicator/os/clock.h"

namespace tanist {

namespace command_event {
struct Output {
    std::string_view bytes;
};
struct Ended {
    int code = 0;                // exit code, or 128 + signal
    bool has_survivors = false;  // in its process group; the event is then repeated
};
struct Tick {};
struct Stop {};  // the caller cannot wait any longer
}  // namespace command_event
using CommandEvent = std::variant<command_event::Output, command_event::Ended, command_event::Tick,
                                  command_event::Stop>;

struct CommandAction {
    enum class Kind {
        say,        // log `line` of the output
        terminate,  // SIGTERM to the process group
        kill,       // SIGKILL to the process group
        finished,   // the last action: stop reading
    };
    Kind kind = Kind::say;
    std::string line = {};
    int code = 0;         // finished
    bool in_time = true;  // finished: false if the command had to be ended
};

// States of a run:
//   running --time limit, Stop--> terminated --grace--> killed; any --Ended--> finished
// In `terminated`, the survivors of the first process get the rest of the grace, and then the kill.
class CommandRun {
  public:
    CommandRun(Nanos limit, Instant now) : deadline_(now + limit) {}
    std::vector<CommandAction> step(const CommandEvent& event, Instant now);
    // When a Tick is due.
    Instant deadline() const { return deadline_; }

  private:
    enum class Phase { running, terminated, killed, finished };
    void take(std::string_view bytes, std::vector<CommandAction>& out);
    void say(std::string line, std::vector<CommandAction>& out);

    Phase phase_ = Phase::running;
    Instant deadline_;
    std::string partial_;  // incomplete line, shorter than kCommandLineBytesMax
    int lines_ = 0;
};
constexpr size_t kCommandLineBytesMax = 400;
constexpr int kCommandLinesMax = 100;  // per run
constexpr Nanos kCommandGrace = std::chrono::seconds(1);

}  // namespace tanist

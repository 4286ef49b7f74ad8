#include "replicator/process/hook_runner.h"

#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/process/run_command.h"

namespace tanist {

void HookRunner::post(HookFacts facts, std::atomic<uint32_t>* unfinished) {
    if (facts.event != HookEvent::promote) end_primacy();
    if (command_of(settings_, facts.event).empty()) return;
    if (unfinished != nullptr) ++*unfinished;
    posted_.put({std::move(facts), primacy_.load(), unfinished});
    if (thread_.joinable()) return;
    if (const Status begun = try_thread([this] { thread_ = std::thread([this] { run(); }); });
        !begun)
        note(NoteLevel::error, "hook waits for the next event",
             {{"reason", begun.error().message}});
}

void HookRunner::stop() {
    posted_.close();
    if (thread_.joinable()) thread_.join();
}

void HookRunner::run() {
    while (true) {
        // Read before the queue: everything queued before the close must run.
        const bool closed = posted_.closed();
        const auto posted = posted_.wait(1s);
        for (const Posted& one : posted) {
            RateLimit errors{1min};
            bool has_ended = false;
            while (!(has_ended = try_hook(one, errors)) && !posted_.closed()) pause_for(200ms);
            if (has_ended && one.unfinished != nullptr) --*one.unfinished;
        }
        if (posted.empty() && closed) return;
    }
}

bool HookRunner::try_hook(const Posted& posted, RateLimit& errors) {
    const HookFacts& facts = posted.facts;
    if (facts.event == HookEvent::promote && posted.primacy != primacy_.load()) {
        note(NoteLevel::warning, "on_promote is skipped, because that role has ended",
             {{"lost_commits", std::to_string(facts.lost_commits)}});
        return true;
    }
    const std::string name = std::string("on_") + to_string(facts.event);
    const CommandWatch watch = {
        .said =
            [&](const std::string& line) {
                note(NoteLevel::info, "hook says", {{"hook", name}, {"line", line}});
            },
        .ended_by_us =
            [&] {
                note(NoteLevel::warning, "hook takes too long and is ended", {{"hook", name}});
            }};
    const CommandEnd end = run_command(
        {command_of(settings_, facts.event), environment_of(facts), settings_.timeout}, watch);
    if (!end.not_run.empty()) {
        if (errors.allows(boot_now()))
            note(NoteLevel::error, "hook not run", {{"hook", name}, {"reason", end.not_run}});
        report_(name + " was not run: " + end.not_run);
        return !end.may_start_later;
    }
    note(end.code == 0 && end.in_time ? NoteLevel::info : NoteLevel::warning, "hook ended",
         {{"hook", name}, {"exit_code", std::to_string(end.code)}});
    const std::string failure =
        !end.in_time ? " took too long" : " ended with exit code " + std::to_string(end.code);
    report_(end.code == 0 && end.in_time
                ? ""
                : name + failure + "; see the daemon's log, and do its work by hand");
    return true;
}

}  // namespace tanist

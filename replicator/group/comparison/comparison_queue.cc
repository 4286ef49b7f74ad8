#include "replicator/group/comparison/comparison_queue.h"

#include <algorithm>
#include <utility>

#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kCompareAgainLeast = 20ms;
constexpr Nanos kCompareAgainMost = 10s;

}  // namespace

void ComparisonQueue::end_notice() {
    if (!std::exchange(reported_, {}).empty()) show();
}

void ComparisonQueue::add(const std::string& name) {
    if (names_.insert(name).second) turns_.emplace(boot_now(), Turn{name});
}

Instant ComparisonQueue::due() const {
    return turns_.empty() ? Instant{INT64_MAX} : turns_.begin()->first;
}

void ComparisonQueue::advance(uint32_t pages) {
    if (reported_.erase(turn().name) != 0) show();
    turns_.begin()->second = {turn().name, pages};
}

void ComparisonQueue::finish() {
    if (reported_.erase(turn().name) != 0) show();
    names_.erase(turn().name);
    turns_.erase(turns_.begin());
}

void ComparisonQueue::postpone(const Error& why) {
    Turn later = std::move(turns_.extract(turns_.begin()).mapped());
    if (++later.failures > kFailuresUnreported) {
        if (reported_.empty()) {
            note(NoteLevel::warning, "a database was not compared with the pack",
                 {{"name", later.name}, {"reason", why.message}});
        }
        reported_[later.name] = why.message;
        show();
    }
    later.pause = std::clamp(later.pause * 9 / 8, kCompareAgainLeast, kCompareAgainMost);
    turns_.emplace(boot_now() + later.pause, later);
}

void ComparisonQueue::show() {
    if (reported_.empty()) return control_.set_notice(Topic::uncompared, "");
    auto [files, reason] = std::pair<std::string, std::string>(*reported_.begin());
    if (reported_.size() > 1) files += " (and " + std::to_string(reported_.size() - 1) + " more)";
    control_.set_notice(
        Topic::uncompared,
        files + " is not compared with the pack yet, and the daemon keeps trying: " + reason);
}

}  // namespace tanist

#include "replicator/group/threads/worker.h"

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "replicator/group/threads/background.h"
#include "replicator/os/clock.h"
#include "replicator/os/priority.h"

namespace tanist {

struct Worker::Shared {
    bool has_next() const {
        return ended.size() < calls.size() && (ended.empty() || boot_now() <= until);
    }

    std::mutex mutex;
    std::condition_variable changed;
    std::vector<Call> calls;
    std::vector<Then> ended;
    Instant until;
    std::optional<Instant> began;  // the call that is running
    bool works = false;
    bool stops = false;
};

Worker::~Worker() {
    if (!thread_.valid()) return;
    const std::lock_guard lock(shared_->mutex);
    shared_->stops = true;
    shared_->changed.notify_one();
}

Worker::Then Worker::serve(Shared& shared) {
    name_thread("tanist-files");
    for (std::unique_lock lock(shared.mutex);; lock.lock()) {
        shared.changed.wait(lock, [&] { return shared.works || shared.stops; });
        if (shared.stops) return {};
        while (shared.has_next()) {
            Call call = std::exchange(shared.calls[shared.ended.size()], {});
            shared.began = boot_now();
            lock.unlock();
            Then then = std::exchange(call, {})();
            lock.lock();
            if (shared.stops) return then;
            shared.ended.push_back(std::move(then));
        }
        shared.began.reset();
        shared.works = false;
        lock.unlock();
        shared.changed.notify_one();
    }
}

Worker::Outcome Worker::run(std::vector<Call> calls, Instant until, Nanos patience) {
    if (calls.empty()) return {};
    if (!thread_.valid()) {
        shared_ = std::make_shared<Shared>();
        if (patience != Nanos::max())
            thread_ = run_in_background([shared = shared_] { return serve(*shared); });
    }
    Shared& shared = *shared_;
    std::unique_lock lock(shared.mutex);
    shared.calls = std::move(calls);
    shared.until = until;
    if (thread_.valid() && patience != Nanos::max()) {
        shared.works = true;
        lock.unlock();  // or the thread would wake only to wait for the lock
        shared.changed.notify_one();
        lock.lock();
        while (shared.works && !shared.stops) {
            const Nanos left = patience - (shared.began ? boot_now() - *shared.began : Nanos(0));
            shared.stops = left <= Nanos(0);
            if (!shared.stops) shared.changed.wait_for(lock, left);
        }
    } else {
        while (shared.has_next()) shared.ended.push_back(shared.calls[shared.ended.size()]());
    }
    shared.calls.clear();
    return {std::exchange(shared.ended, {}),
            shared.stops ? std::move(thread_) : std::future<Then>()};
}

}  // namespace tanist

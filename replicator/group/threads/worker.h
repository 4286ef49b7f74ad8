// A thread for calls that are short unless a disk hangs. The caller waits for them, but only for a
// bounded time each. A call that takes longer keeps the thread, and later calls get a new one.
//
// One calling thread at a time.
#pragma once

#include <functional>
#include <future>
#include <memory>
#include <vector>

#include "replicator/base/instant.h"
#include "replicator/base/result.h"

namespace tanist {

// If an overdue call takes this long, the status shows hangs() for its file.
constexpr Nanos kHangIsProblemAfter = std::chrono::seconds(5);
inline Error hangs(const std::string& path) {
    return {Errc::busy, "a read or write for " + path + " hangs; look at the disks of the group"};
}

class Worker {
  public:
    // A call may outlast run(), so it returns its result as a function for the caller's thread.
    using Then = std::function<void()>;
    using Call = std::function<Then()>;

    struct Outcome {
        std::vector<Then> ended;    // of the first calls
        std::future<Then> overdue;  // if valid: of the next call. Its destructor waits.
    };

    ~Worker();

    // Runs the calls in order. After `until` only the first one begins. After a call that takes
    // longer than `patience`, none begins. A call is destroyed before its result is ready.
    // If `patience` is Nanos::max(), or the system gives no thread, the calls run on this thread.
    Outcome run(std::vector<Call> calls, Instant until, Nanos patience);

  private:
    struct Shared;
    static Then serve(Shared& shared);

    std::shared_ptr<Shared> shared_;
    std::future<Then> thread_;  // ends with the result of an overdue call
};

}  // namespace tanist

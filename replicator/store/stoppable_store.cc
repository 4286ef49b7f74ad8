#include "replicator/store/stoppable_store.h"

#include <atomic>
#include <future>
#include <thread>

#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/this_process/limits.h"

namespace tanist {
namespace {

constexpr Nanos kStopPoll = 100ms;
// A disk that works ends its request, so that a stop leaves no unfinished file.
constexpr Nanos kPatienceAfterStop = 1s;

class StoppableStore final : public Store {
  public:
    StoppableStore(std::shared_ptr<Store> store, int stop_fd)
        : store_(std::move(store)), stop_fd_(stop_fd) {}

    Status put(const std::string& name, ByteView content) override {
        return run([store = store_, name, copy = Bytes(content.begin(), content.end())] {
            return store->put(name, copy);
        });
    }

    Result<Bytes> get(const std::string& name, size_t bytes_max) override {
        return run([store = store_, name, bytes_max] { return store->get(name, bytes_max); });
    }

    Status remove(const std::string& name) override {
        return run([store = store_, name] { return store->remove(name); });
    }

    Result<std::vector<StoredObject>> list(const std::string& folder,
                                           const std::string& after) override {
        return run([store = store_, folder, after] { return store->list(folder, after); });
    }

    std::unique_ptr<Store> anew() const override {
        std::unique_ptr<Store> next = store_->anew();
        return next ? make_stoppable(std::move(next), stop_fd_) : nullptr;
    }

    bool disk_note_fails() const override { return store_->disk_note_fails(); }

  private:
    static Error stopped() { return {Errc::busy, "the daemon stops"}; }

    // Requires: `request` owns all that it uses, because it may outlive this object.
    template <class Request, class Answer = std::invoke_result_t<Request>>
    Answer run(Request request) {
        if (hangs_.load()) return stopped();
        const auto task = std::make_shared<std::packaged_task<Answer()>>(std::move(request));
        std::future<Answer> answer = task->get_future();
        const auto work = [task] { (*task)(); };
        // Archiving must go on at the limit of threads.
        if (!try_thread([&] { std::thread(work).detach(); })) work();
        for (std::vector<Readable> stop{{stop_fd_}}; !stop[0].is; wait_readable(stop, Nanos(0))) {
            if (answer.wait_for(kStopPoll) == std::future_status::ready) return answer.get();
        }
        if (answer.wait_for(kPatienceAfterStop) == std::future_status::ready) return answer.get();
        if (!hangs_.exchange(true))
            note(NoteLevel::warning, "the archive's disk does not answer, and is not waited for");
        return stopped();
    }

    const std::shared_ptr<Store> store_;
    const int stop_fd_;
    std::atomic<bool> hangs_ = false;
};

}  // namespace

std::unique_ptr<Store> make_stoppable(std::shared_ptr<Store> store, int stop_fd) {
    return std::make_unique<StoppableStore>(std::move(store), stop_fd);
}

}  // namespace tanist

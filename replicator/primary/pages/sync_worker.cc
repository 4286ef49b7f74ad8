#include "replicator/primary/pages/sync_worker.h"

#include "replicator/base/limits.h"
#include "replicator/os/priority.h"

namespace tanist {
namespace {

constexpr uint64_t kWaitingBytesMax = 4u << 20;
constexpr Nanos kSourceIdle = 100ms;  // then the page source is closed; a last close waits for that
constexpr Nanos kSourcePoll = 50ms;
// A replica may ask again before this thread has noted its last answer.
constexpr int kUnansweredMax = 2 * limits::kSyncAsksInFlight;

}  // namespace

SyncWorker::SyncWorker(const SqliteApi& api, std::string db_path, FileUse& use)
    : pages_(api, std::move(db_path), use), thread_([this] { run(); }) {}

SyncWorker::~SyncWorker() {
    stopping_.store(true);
    asks_.close();
    room_.notify_all();
    thread_.join();
}

bool SyncWorker::ask(SyncWorkerAsk ask) {
    {
        std::lock_guard lock(mutex_);
        if (++unanswered_[ask.job] > kUnansweredMax) return false;
    }
    asks_.put(std::move(ask));
    return true;
}

void SyncWorker::cancel(SyncJob job) {
    std::lock_guard lock(mutex_);
    cancelled_[job] = true;
    unanswered_.erase(job);
    // Job numbers only grow, so old entries have no asks left.
    while (cancelled_.size() > 1024) cancelled_.erase(cancelled_.begin());
    room_.notify_all();
}

bool SyncWorker::wanted(SyncJob job) const {
    std::lock_guard lock(mutex_);
    return !stopping_.load() && !cancelled_.contains(job);
}

std::vector<SyncWorkerAnswer> SyncWorker::take() {
    std::vector<SyncWorkerAnswer> taken = answers_.take();
    std::lock_guard lock(mutex_);
    for (const SyncWorkerAnswer& answer : taken) waiting_bytes_ -= answer.body.size();
    room_.notify_all();
    return taken;
}

bool SyncWorker::offer(SyncWorkerAnswer answer) {
    {
        std::unique_lock lock(mutex_);
        room_.wait(lock, [&] {
            return waiting_bytes_ < kWaitingBytesMax || stopping_.load() ||
                   cancelled_.contains(answer.job);
        });
        if (stopping_.load() || cancelled_.contains(answer.job)) return false;
        waiting_bytes_ += answer.body.size();
    }
    answers_.put(std::move(answer));
    return true;
}

void SyncWorker::run() {
    give_way(kShippingGivesWay);
    Instant used;
    while (!stopping_.load()) {
        std::vector<SyncWorkerAsk> asks = asks_.wait(pages_.is_open() ? kSourcePoll : Nanos(1h));
        for (const SyncWorkerAsk& ask : asks) {
            if (!wanted(ask.job)) continue;
            serve(ask);
            std::lock_guard lock(mutex_);
            if (auto found = unanswered_.find(ask.job); found != unanswered_.end()) --found->second;
        }
        if (!asks.empty()) used = boot_now();
        if (pages_.is_stale() || boot_now() - used > kSourceIdle) pages_.close();
    }
    pages_.close();
}

void SyncWorker::fail(SyncJob job, const Error& error) {
    pages_.close();
    offer({.job = job, .failure = error.message});
}

// Read the size after the base was fixed. If the size has changed since then, a record after the
// base has the new one. A size from before the base would have no such record.
void SyncWorker::begin(const SyncWorkerAsk& ask, SyncPageSource& source) {
    auto db_pages = source.db_pages();
    if (!db_pages) return fail(ask.job, db_pages.error());
    offer({.job = ask.job,
           .begin = SyncBegin{ask.base.position, ask.base.chain, source.page_bytes(), *db_pages}});
}

void SyncWorker::serve(const SyncWorkerAsk& ask) {
    auto opened = pages_.open();
    if (!opened) return fail(ask.job, opened.error());
    SyncPageSource& source = **opened;
    if (!ask.ask) return begin(ask, source);
    uint64_t sent = 0;
    Status answered = source.answer(
        *ask.ask,
        [&](uint32_t number, bool last, std::span<const uint32_t> pages, ByteView images) {
            SyncWorkerAnswer answer{.job = ask.job};
            const SyncPages chunk{.ask = number,
                                  .last = last,
                                  .page_bytes = source.page_bytes(),
                                  .pages = {pages.begin(), pages.end()},
                                  .images = images};
            sent += pages.size();
            Envelope envelope = ask.envelope;
            envelope.offset = last ? 1 + sent : 0;
            encode({envelope, chunk}, answer.envelope, answer.body);
            return offer(std::move(answer));
        },
        ask.chunk_bytes);
    if (!answered && wanted(ask.job)) fail(ask.job, answered.error());
}

}  // namespace tanist

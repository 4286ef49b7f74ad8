// The thread that reads pages for delta syncs, so that these never delay commits. It takes asks,
// reads and compares pages, and returns encoded sync_pages messages. The ship thread, which owns
// the sockets, sends them. The bytes that wait to be sent are bounded.
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "replicator/log/log.h"
#include "replicator/os/mailbox.h"
#include "replicator/primary/pages/page_access.h"
#include "replicator/wire/message.h"

namespace tanist {

// One sync of one peer. Every sync gets a new number.
using SyncJob = uint64_t;

// Without `ask`: a sync begins at `base`. The answer's `begin` then describes the database.
struct SyncWorkerAsk {
    SyncJob job = 0;
    Envelope envelope;  // session and epoch of the answers
    std::optional<SyncAsk> ask;
    LogPoint base;
    size_t chunk_bytes = limits::kBodyBytesMax;  // of the pages in one answer
};

struct SyncWorkerAnswer {
    SyncJob job = 0;
    Bytes envelope = {};  // of a sync_pages message; empty when the job failed
    Bytes body = {};
    std::string failure = {};
    std::optional<SyncBegin> begin = {};
};

class SyncWorker {
  public:
    // `use` outlives the worker.
    SyncWorker(const SqliteApi& api, std::string db_path, FileUse& use);
    ~SyncWorker();
    // False: the peer has asked for more than a correct replica does. The ask is dropped.
    bool ask(SyncWorkerAsk ask);
    // The caller no longer wants answers of this job.
    void cancel(SyncJob job);
    std::vector<SyncWorkerAnswer> take();
    int fd() const { return answers_.fd(); }

  private:
    void run();
    void serve(const SyncWorkerAsk& ask);
    void fail(SyncJob job, const Error& error);
    void begin(const SyncWorkerAsk& ask, SyncPageSource& source);
    bool offer(SyncWorkerAnswer answer);  // waits for room; false when cancelled or stopping
    bool wanted(SyncJob job) const;

    Mailbox<SyncWorkerAsk> asks_;
    Mailbox<SyncWorkerAnswer> answers_;
    PageAccess pages_;          // open while there is work
    mutable std::mutex mutex_;  // guards waiting_bytes_, cancelled_ and unanswered_
    std::condition_variable room_;
    uint64_t waiting_bytes_ = 0;
    std::map<SyncJob, bool> cancelled_;
    std::map<SyncJob, int> unanswered_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace tanist

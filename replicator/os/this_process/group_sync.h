// Group commit for a file: one thread's sync covers all threads that wait for durability. (Gray &
// Reuter, Transaction Processing, 9.4.7.) Any thread of one process may call it.
//
// The system reports lost bytes only once. A failed sync is therefore reported to every thread that
// it should have covered, and to every later writer of the same generation of the file.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace tanist {

class GroupSync {
  public:
    // The instance for a file, shared by the whole process. A child of fork() gets a new one.
    static std::shared_ptr<GroupSync> of(const std::string& path);

    using Ticket = uint64_t;
    using Sync = std::function<int()>;  // 0, or a code for its failure

    // A ticket for everything written to the file so far. `generation` identifies the file's
    // content.
    Ticket ask(uint64_t generation);
    // Syncs for all tickets issued so far. If another thread is syncing, returns at once.
    void help(Ticket ticket, const Sync& sync);
    // Waits until a sync of this or another thread has settled the ticket. Returns 0, or the code
    // of the failure.
    int await(Ticket ticket, const Sync& sync);

  private:
    void lead(std::unique_lock<std::mutex>& lock, const Sync& sync);
    bool is_bad(Ticket ticket) const { return bad_from_ <= ticket && ticket <= bad_to_; }

    std::mutex mutex_;
    std::condition_variable settled_;
    bool syncing_ = false;
    Ticket asked_ = 0;
    Ticket done_ = 0;  // settled, with or without success
    uint64_t generation_ = 0;
    int failure_ = 0;
    Ticket bad_from_ = UINT64_MAX;
    Ticket bad_to_ = 0;
};

}  // namespace tanist

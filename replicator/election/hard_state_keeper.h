// Writes hard states and tokens for the failover host in order, on its own thread. If several are
// waiting, only the newest is written. The keeper also writes a canary file at intervals: a node
// whose disk hangs must neither become nor stay primary. Without a path there is no canary.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <thread>

#include "failover/adapters/hard_state_store.h"
#include "failover/core/node.h"
#include "replicator/os/mailbox.h"

namespace tanist {

class HardStateKeeper {
  public:
    using Post = std::function<void(failover::Event)>;  // called on the keeper's thread
    HardStateKeeper(failover::HardStateStore store, std::string canary, Nanos canary_every,
                    Post post);
    ~HardStateKeeper();  // writes the waiting states first
    void put(failover::action::Persist order) { orders_.put(std::move(order)); }
    bool disk_fails() const { return disk_fails_.load(); }  // or is full; each change sends a Tick

  private:
    void run();
    bool disk_is_full() const;
    void try_canary();

    failover::HardStateStore store_;
    std::string canary_;
    Nanos canary_every_;
    Post post_;
    File canary_file_;
    uint64_t canaries_ = 0;
    bool canary_fails_ = false;
    std::atomic<bool> disk_fails_{false};
    Mailbox<failover::action::Persist> orders_;
    std::thread thread_;
};

}  // namespace tanist

// Writes hard states and tokens for the failover host in order, on its own thread. If several are
// waiting, only the newest is written. The keeper also writes a canary file at intervals: a node
// whose disk hangs must neither become nor stay primary. Without a path there is no canary.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <thread>

#include "failover/adapters/hard_state_store.h"
#include "replicator/os/mailbox.h"

namespace tanist {

class HardStateKeeper {
  public:
    struct Tell {  // called on the keeper's thread
        std::function<void(uint64_t serial)> persisted;
        std::function<void(const std::string& reason)> failed;
        std::function<void()> progress;
        std::function<void(bool fails)> disk;  // starts to fail or be full, or recovers
    };
    HardStateKeeper(failover::HardStateStore store, std::string canary, Nanos canary_every,
                    Tell tell);
    ~HardStateKeeper() { stop(); }
    void put(failover::HardState hard_state, std::optional<failover::Token> token);
    void stop();  // writes the waiting states first

  private:
    struct Order {
        failover::HardState hard_state;
        std::optional<failover::Token> token;
    };
    void run();
    bool disk_is_full() const;
    void report_disk(bool fails);
    void try_canary();

    failover::HardStateStore store_;
    std::string canary_;
    Nanos canary_every_;
    Tell tell_;
    File canary_file_;
    uint64_t canaries_ = 0;
    bool canary_fails_ = false;
    bool disk_fails_ = false;  // last reported state
    Mailbox<Order> orders_;
    std::thread thread_;
};

}  // namespace tanist

// Says in the control block, for the length of a scope, that the engine holds SQLite's WRITE lock
// for a moment (ControlBlock::engine_writes), or that it writes the WAL back.
#pragma once

#include "replicator/os/event.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class EngineWrites {
  public:
    explicit EngineWrites(Control& control) : control_(control) {
        control_->engine_writes.store(1, std::memory_order_seq_cst);
    }
    ~EngineWrites() {
        control_->engine_writes.store(0, std::memory_order_seq_cst);
        futex_wake_all(&control_->engine_writes);
    }
    EngineWrites(const EngineWrites&) = delete;
    EngineWrites& operator=(const EngineWrites&) = delete;

  private:
    Control& control_;
};

// While it lives, a program's last close waits for the disk instead of giving up.
class EngineWritesBack {
  public:
    explicit EngineWritesBack(Control& control) : count_(control->writes_back) { ++count_; }
    ~EngineWritesBack() { --count_; }
    EngineWritesBack(const EngineWritesBack&) = delete;
    EngineWritesBack& operator=(const EngineWritesBack&) = delete;

  private:
    std::atomic<uint32_t>& count_;
};

}  // namespace tanist

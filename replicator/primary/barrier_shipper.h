// The first step of an elected replica whose log ends in a commit that may be unconfirmed. If
// readers saw that commit now, a later election could still take it back. So this class appends the
// epoch's barrier and ships the log, while the database stays that of a replica. When the barrier
// is confirmed, the node applies its log and starts an engine.
//
// A crash leaves a replica whose log has one more EPOCH record.
#pragma once

#include <memory>

#include "failover/core/node_context.h"
#include "replicator/config/node_file.h"
#include "replicator/peer/role_host.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/sqlite_api.h"

namespace tanist {

class CaptureLoop;
class ShipLoop;

class BarrierShipper {
  public:
    // Both references must outlive this object. Requires: the replica has stopped.
    BarrierShipper(Control& control, RoleHost& host);
    ~BarrierShipper();
    // Appends the barrier of `node.epoch`, durably, and starts shipping.
    Status start(const SqliteApi& api, const Layout& layout, const Settings& settings,
                 const NodeFile& node);
    const failover::LogState& log_state() const { return state_; }  // never changes after start()
    void beat();                                                    // heartbeat for the status

  private:
    Status append_barrier(Epoch epoch);

    Control& control_;
    RoleHost& host_;
    failover::LogState state_;
    std::unique_ptr<Log> log_;
    std::unique_ptr<CaptureLoop> capture_;  // never started
    std::unique_ptr<ShipLoop> ship_;
};

}  // namespace tanist

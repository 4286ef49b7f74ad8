// A voter without data. It binds its endpoints and serves votes, the list of voters, the status and
// an invitation. It refuses a primary's HELLO. The failover host casts its votes.
#pragma once

#include <thread>

#include "replicator/os/event.h"
#include "replicator/peer/role_host.h"
#include "replicator/shm/control_block.h"

namespace tanist {

class Witness {
  public:
    // Serves until it is destroyed. Both references must outlive this object.
    Witness(Control& control, RoleHost& host, ClusterId cluster);
    ~Witness();

  private:
    void run();
    void receive_all();

    Control& control_;
    RoleHost& host_;
    ClusterId cluster_;
    Event wake_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace tanist

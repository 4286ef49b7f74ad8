// Receives operators' commands on the unix-domain socket <db>-tanist/admin.sock, mode 0600 in a
// 0700 directory: every process that can open it may command this node. It has its own thread, so
// that it answers while the node changes its role.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "replicator/os/mailbox.h"
#include "replicator/wire/admin_endpoint.h"
#include "replicator/wire/link.h"
#include "replicator/wire/message.h"

namespace tanist {

// An answer on its way to the thread that owns the link.
struct Reply {
    LinkId to = 0;  // zero: only wakes that thread
    uint64_t session = 0;
    Body body;
};
void send_replies(Link& link, Mailbox<Reply>& replies);

class AdminServer {
  public:
    // Call it once, from any thread, with the result as JSON.
    using Answer = std::function<void(std::string json)>;
    struct Handlers {
        std::function<std::string()> status;                    // admin thread
        std::function<void(std::string json, Answer)> command;  // admin thread; must not wait
    };
    static Result<std::unique_ptr<AdminServer>> start(const std::string& directory,
                                                      Handlers handlers);
    ~AdminServer();  // later answers are dropped

  private:
    AdminServer(AdminEndpoint endpoint, Handlers handlers);
    void run();
    void receive_all();

    AdminEndpoint endpoint_;
    Handlers handlers_;
    std::unique_ptr<Link> link_;
    // Shared with the Answer functions of open commands.
    std::shared_ptr<Mailbox<Reply>> replies_ = std::make_shared<Mailbox<Reply>>();
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace tanist

// The listening side of `tanistd --http HOST:PORT`. Read-only, without keys. The answers are in
// answers.h.
//
// A load balancer removes the primary if its probe gets no answer. cpp-httplib limits the time of
// each read but not of a request, so a few slow clients can block all its threads. Here one thread
// serves all connections. A connection ends after two seconds, and at the maximum number of
// connections the oldest is closed.
//
// Thread rule: start() and the destructor run on the same thread.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "replicator/config/settings.h"
#include "replicator/os/event.h"
#include "replicator/status/status_history.h"

namespace tanist {

// Returns the status (status/status.h), with the state of one database of a group if that is named.
// Runs on the server's thread.
using StatusSource = std::function<std::string(const std::optional<std::string>& database)>;

struct HttpConnection {
    OwnedFd socket;
    Instant since;
    std::string received;
    std::string answer;  // the part not sent yet
    bool answered = false;
};

// Tries the setting `http`, so that a start can fail before it changes anything. refused: it would
// show the status to strangers. Other errors: as HttpServer::start().
Status check_http(const Settings& settings);

class HttpServer {
  public:
    // `address`: HOST:PORT; port *: any free one. busy: in use, or not of this machine. invalid:
    // not an address.
    static Result<std::unique_ptr<HttpServer>> start(const std::string& address,
                                                     StatusSource status);
    ~HttpServer();
    const std::string& address() const { return address_; }  // as bound

  private:
    void run();
    bool wait();
    void accept_all();
    bool serve(HttpConnection& connection);
    std::string answer(const std::string& received) const;

    StatusSource status_;
    StatusHistory history_;
    Instant next_sample_;
    std::string address_;
    OwnedFd listener_;
    Event stop_;
    std::atomic<bool> stopping_{false};
    std::list<HttpConnection> connections_;  // oldest first
    std::thread thread_;
};

}  // namespace tanist

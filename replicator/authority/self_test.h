// Tests an authority before it gets a vote, and while it has one. Some servers and proxies silently
// ignore the condition of a write.
#pragma once

#include <future>

#include "replicator/authority/register.h"
#include "replicator/os/event.h"

namespace tanist {

// Makes four conditional writes to a scratch key, of which two must fail, and removes the key.
// Returns their mean time. corrupt: the authority took a stale write, or gave a stale answer.
// refused: it is too slow for `lease`, or has another group's record. Every message names the
// authority. `stop_fd`: see HttpClient.
Result<Nanos> test_authority(const AuthorityAddress& address, const GroupId& group, Nanos lease,
                             int stop_fd);

// The writes alone, for a node's regular test. Its scratch key is always the same, so tests that
// are broken off leave no more than one.
Status test_writes(const AuthorityAddress& address, const NodeKey& self, int stop_fd);

// test_authority() on its own thread. The destructor cancels the test.
class AuthorityTest {
  public:
    AuthorityTest(const AuthorityAddress& address, const GroupId& group, Nanos lease);
    ~AuthorityTest() { stop_.signal(); }
    const Result<Nanos>* result() const;  // null: the test still runs

  private:
    Event stop_;
    std::shared_future<Result<Nanos>> result_;
};

}  // namespace tanist

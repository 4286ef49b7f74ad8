// Makes the list of voters follow the primary's setting `authority`, by one voter at a time. An
// authority gets its vote only after its self-test.
#pragma once

#include "replicator/authority/self_test.h"
#include "replicator/election/voter_list.h"

namespace tanist {

class AuthorityChange {
  public:
    // Returns the next list. Nothing: no change is due, or the test still runs. `all_follow`: the
    // nodes can elect by themselves. They must, because only an elected leader makes the record.
    Result<std::optional<failover::Config>> next(const failover::Config& now,
                                                 const std::string& setting, bool all_follow);

  private:
    std::optional<AuthorityTest> test_;
    std::optional<Error> failed_;  // the last test
    Instant test_again_{0};
};

}  // namespace tanist

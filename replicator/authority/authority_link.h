// Carries out the requests of failover::AuthorityVoter on a thread of its own, so that a slow
// authority delays no renewal between the nodes.
//
// A healthy cluster only reads, and the server behind the address may change. So a second thread
// repeats the self-test. While the server is known to take stale writes, every request fails.
#pragma once

#include <functional>
#include <thread>

#include "failover/core/authority_voter.h"
#include "replicator/authority/register.h"
#include "replicator/os/mailbox.h"

namespace tanist {

// For the status.
struct AuthorityReport {
    std::string answer;  // the last one: "read", "absent", "written", "conflict", or an error
    Nanos took{0};
    Instant heard{0};  // when the last request without an error ended; zero: never
    uint64_t requests = 0;
    std::string problem;  // why requests keep failing or are too slow; "": no problem
};

// refused: the text is no record of this group. Such a text is never overwritten.
Result<failover::AuthorityRecord> record_in(const std::string& text, const GroupId& group);

// A renewal takes up to three requests, and must end well within the lease.
Status check_speed(Nanos request, Nanos lease);

class AuthorityLink {
  public:
    using Answered = std::function<void(const failover::AuthorityAnswer&)>;
    // `setting` is this node's own: no other node may decide where this one sends its credentials.
    // If it does not name the authority of `config`, every request fails. `answered` runs on the
    // link's thread.
    AuthorityLink(const std::string& setting, const failover::Config& config, const NodeKey& self,
                  Answered answered);
    ~AuthorityLink();

    // Any thread.
    void ask(const failover::action::AskAuthority& request) { requests_.put(request); }
    AuthorityReport report() const;

  private:
    void run();
    void run_tests(const AuthorityAddress& address, const NodeKey& self);
    Result<const char*> carry_out(const failover::action::AskAuthority& request,
                                  failover::AuthorityAnswer& answer);
    Result<const char*> read(failover::AuthorityAnswer& answer);
    Result<const char*> write(const failover::AuthorityRecord& record,
                              failover::AuthorityAnswer& answer);
    void record_answer(const Result<const char*>& answer, Nanos took, bool wrote);

    const failover::Config config_;
    const Answered answered_;
    Event stop_;
    HttpClient http_;
    std::unique_ptr<Register> register_;  // null: the setting names another authority
    std::string version_;                 // as last read or written
    uint64_t troubles_ = 0;               // errors and slow answers in a row
    bool write_failed_ = false;           // the last request was a failed write
    Mailbox<failover::action::AskAuthority> requests_;
    mutable std::mutex mutex_;  // guards the next four
    AuthorityReport report_;
    std::string test_problem_;    // why the last tests have failed
    std::optional<Error> unfit_;  // stays until a test passes
    bool test_is_due_ = true;
    std::thread test_thread_;
    std::thread thread_;
};

}  // namespace tanist

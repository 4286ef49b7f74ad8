#include "replicator/authority/authority_link.h"

#include "replicator/authority/self_test.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kTestWritesEvery = std::chrono::minutes(10);
constexpr Nanos kTestWritesAgain = std::chrono::seconds(5);  // after a failure

}  // namespace

Result<failover::AuthorityRecord> record_in(const std::string& text, const GroupId& group) {
    const std::optional<failover::AuthorityRecord> record = failover::parse_authority_record(text);
    if (record && record->group == group) return *record;
    return refused(
        "it holds something other than this cluster's record; choose another name, or "
        "delete it there if nobody uses it");
}

Status check_speed(Nanos request, Nanos lease) {
    if (request <= lease / 4) return ok_status();
    return refused(
        "its answers take more than a quarter of the lease; choose a nearer one, or a "
        "slower failover_profile");
}

// An answer that takes longer than a lease is of no use.
AuthorityLink::AuthorityLink(const std::string& setting, const failover::Config& config,
                             const NodeKey& self, Answered answered)
    : config_(config), answered_(std::move(answered)), http_(stop_.fd(), config.timing.lease) {
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    if (address && config.votes(failover::authority_key(address->place))) {
        register_ = open_register(*address, http_);
    }
    thread_ = std::thread([this] { run(); });
    const failover::Member* me = config.find(self);
    if (register_ && me != nullptr && !me->witness)
        test_thread_ = std::thread([this, address, self] { run_tests(*address, self); });
}

AuthorityLink::~AuthorityLink() {
    requests_.close();
    stop_.signal();
    thread_.join();
    if (test_thread_.joinable()) test_thread_.join();
}

AuthorityReport AuthorityLink::report() const {
    const std::lock_guard lock(mutex_);
    AuthorityReport report = report_;
    if (report.problem.empty()) report.problem = unfit_ ? unfit_->message : test_problem_;
    return report;
}

void AuthorityLink::run_tests(const AuthorityAddress& address, const NodeKey& self) {
    std::vector<Readable> stop{{stop_.fd()}};
    Instant due;
    for (int failures = 0; !stop[0].is; wait_readable(stop, kTestWritesAgain)) {
        std::unique_lock lock(mutex_);
        if (!std::exchange(test_is_due_, false) && failures == 0 && boot_now() < due) continue;
        lock.unlock();
        const Status passed = test_writes(address, self, stop_.fd());
        due = boot_now() + kTestWritesEvery;
        failures = passed ? 0 : failures + 1;
        lock.lock();
        test_problem_ = failures > 1 ? passed.error().message : "";
        if (passed) unfit_.reset();
        if (!passed && passed.error().code == Errc::corrupt) unfit_ = passed.error();
    }
}

Result<const char*> AuthorityLink::carry_out(const failover::action::AskAuthority& request,
                                             failover::AuthorityAnswer& answer) {
    if (const std::lock_guard lock(mutex_); unfit_) return *unfit_;
    return request.write ? write(*request.write, answer) : read(answer);
}

void AuthorityLink::run() {
    while (!requests_.closed()) {
        for (const failover::action::AskAuthority& request :
             requests_.wait(std::chrono::hours(1))) {
            const Instant began = boot_now();
            failover::AuthorityAnswer answer;
            const Result<const char*> said = carry_out(request, answer);
            if (requests_.closed()) return;
            record_answer(said, boot_now() - began, request.write.has_value());
            answered_(answer);
        }
    }
}

Result<const char*> AuthorityLink::read(failover::AuthorityAnswer& answer) {
    if (!register_) {
        return invalid(
            "this node's setting `authority` does not name the one that votes; give all nodes the "
            "same, or while a voter is away, the former one");
    }
    const auto content = TANIST_TRY(register_->read());
    if (content) {
        answer.read = TANIST_TRY(record_in(content->text, config_.group));
    }
    version_ = content ? content->version : "";
    answer.done = true;
    return content ? "read" : "absent";
}

Result<const char*> AuthorityLink::write(const failover::AuthorityRecord& record,
                                         failover::AuthorityAnswer& answer) {
    const auto version = TANIST_TRY(register_->swap(version_, to_string(record)));
    if (!version) return "conflict";
    version_ = *version;
    answer.done = true;
    return "written";
}

// One error, or one slow handshake, is no problem. A read follows every failed write, and proves
// nothing about writes.
void AuthorityLink::record_answer(const Result<const char*>& answer, Nanos took, bool wrote) {
    const bool after_failed_write = std::exchange(write_failed_, wrote && !answer);
    const std::string before = report_.problem;  // only this thread writes it
    std::string problem = before;
    const Status good = answer ? check_speed(took, config_.timing.lease) : answer.error();
    if (good) {
        if (!after_failed_write) troubles_ = 0;
        if (troubles_ == 0) problem.clear();
    } else if (++troubles_ > 1) {
        problem = good.error().message;
    }
    if (problem.empty() != before.empty()) {
        note(NoteLevel::warning,
             "the authority: " + (problem.empty() ? "it works again" : problem));
    }
    const std::lock_guard lock(mutex_);
    test_is_due_ |= write_failed_;
    report_ = {answer ? *answer : answer.error().message, took, answer ? boot_now() : report_.heard,
               report_.requests + 1, problem};
}

}  // namespace tanist

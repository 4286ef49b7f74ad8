#include "replicator/authority/authority_link.h"

#include "replicator/os/notes.h"

namespace tanist {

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
                             Answered answered)
    : config_(config), answered_(std::move(answered)), http_(stop_.fd(), config.timing.lease) {
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    if (address && config.votes(failover::authority_key(address->place))) {
        register_ = open_register(*address, http_);
    }
    thread_ = std::thread([this] { run(); });
}

AuthorityLink::~AuthorityLink() {
    requests_.close();
    stop_.signal();
    thread_.join();
}

AuthorityReport AuthorityLink::report() const {
    const std::lock_guard lock(mutex_);
    return report_;
}

void AuthorityLink::run() {
    while (!requests_.closed()) {
        for (const failover::action::AskAuthority& request :
             requests_.wait(std::chrono::hours(1))) {
            const Instant began = boot_now();
            failover::AuthorityAnswer answer;
            const Result<const char*> said =
                request.write ? write(*request.write, answer) : read(answer);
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
            "same");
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
    const std::string before = report().problem;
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
    report_ = {answer ? *answer : answer.error().message, took, answer ? boot_now() : report_.heard,
               report_.requests + 1, problem};
}

}  // namespace tanist

#include "extension/connection_choices.h"

#include <algorithm>

#include "extension/database_file.h"
#include "replicator/os/this_process/shared_by_key.h"

namespace tanist {
namespace {

// True if each commit that meets `rule` also meets `other`. A majority may grow during a commit.
bool implies(const AckRule& rule, const AckRule& other, uint32_t replicas) {
    const uint32_t spare = other.majority && !rule.majority ? 1 : 0;
    return rule.level >= other.level &&
           replicas_needed(rule, replicas) >= replicas_needed(other, replicas) + spare;
}

}  // namespace

void ConnectionChoices::record(std::string_view name) {
    if (name == "ack") choices_ |= kAck;
    if (name == "ack_timeout") choices_ |= kAckTimeout;
    if (name == "on_timeout") choices_ |= kOnTimeout;
}

// A write cannot ask SQLite for the main file: with a shared cache, that call may release a mutex.
void ConnectionChoices::share(const DatabaseFile& file) {
    if (!file.in_group() || file.connection == nullptr || (file.is_main && choices_ == 0)) return;
    if (!of_main_) {
        const auto connection = reinterpret_cast<uintptr_t>(*file.connection);
        of_main_ = shared_by_key<OfMain>(std::pair(connection, file.layout.db));
    }
    if (!file.is_main) return;
    of_main_->policy = pack(file.settings.commit);
    of_main_->choices = choices_;
}

CommitPolicy ConnectionChoices::policy_of(const DatabaseFile& file) const {
    CommitPolicy policy = file.settings.commit;
    const int taken = of_main_ ? of_main_->choices & ~choices_ : 0;
    if (taken == 0) return policy;
    const CommitPolicy main = unpack_commit_policy(of_main_->policy);
    const uint32_t replicas = file.control ? file.control->peers.load() : 0;
    if ((taken & kAck) != 0 && implies(main.rule, policy.rule, replicas)) policy.rule = main.rule;
    // If the file's own rule waits, that rule must not begin to degrade, or degrade sooner.
    const auto weakens = [&](const CommitPolicy& one) {
        return file.settings.commit.rule.waits() && one.on_timeout == OnTimeout::degrade;
    };
    if ((taken & kOnTimeout) != 0 && !weakens(main)) policy.on_timeout = main.on_timeout;
    if ((taken & kAckTimeout) != 0)
        policy.timeout = weakens(policy) ? std::max(policy.timeout, main.timeout) : main.timeout;
    return policy;
}

}  // namespace tanist

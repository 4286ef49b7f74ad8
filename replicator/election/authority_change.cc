#include "replicator/election/authority_change.h"

namespace tanist {
namespace {

constexpr Nanos kTestAuthorityEvery = std::chrono::seconds(10);

}  // namespace

// A missing setting takes no vote away: it may be forgotten on this node only. A single node gains
// nothing by an authority, and would stop with it.
Result<std::optional<VoterList>> AuthorityChange::next(const VoterList& now,
                                                       const std::string& setting,
                                                       bool all_follow) {
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    const NodeKey wanted = address ? failover::authority_key(address->place) : NodeKey{};
    const failover::Member* present = now.config.authority();
    const bool alone = now.config.members.size() == (present != nullptr ? 2 : 1);
    const bool drops =
        present != nullptr && (alone || (!setting.empty() && present->node != wanted));
    const bool adds = address && !alone && !now.config.votes(wanted);
    if (!adds) test_.reset();
    if (!all_follow || (!adds && !drops)) return std::optional<VoterList>();
    if (adds) {
        if (!test_ && boot_now() >= test_again_) {
            test_.emplace(*address, now.config.group, now.config.timing.lease);
        }
        const Result<Nanos>* tested = test_ ? test_->result() : nullptr;
        if (tested == nullptr && failed_) return *failed_;
        if (tested == nullptr) return std::optional<VoterList>();
        if (!*tested) {
            failed_ = tested->error();
            test_.reset();
            test_again_ = boot_now() + kTestAuthorityEvery;
            return *failed_;
        }
        failed_.reset();
    }
    std::optional<VoterList> next = now;
    if (drops) {
        next->config.members.pop_back();
        next->addresses.pop_back();
    } else {
        next->config.members.push_back({.node = wanted, .witness = true});
        next->addresses.push_back({wanted, false, "the authority", ""});
    }
    return next;
}

}  // namespace tanist

#include "replicator/election/authority_change.h"

namespace tanist {
namespace {

constexpr Nanos kTestAuthorityEvery = std::chrono::seconds(10);

}  // namespace

// A missing setting removes no vote: it may be missing on this node only. A single node gains
// nothing from an authority, and would stop whenever the authority fails.
Result<std::optional<failover::Config>> AuthorityChange::next(const failover::Config& now,
                                                              const std::string& setting,
                                                              bool all_follow) {
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    const NodeKey wanted = address ? failover::authority_key(address->place) : NodeKey{};
    const failover::Member* present = now.authority();
    const bool alone = now.members.size() == (present != nullptr ? 2 : 1);
    const bool drops =
        present != nullptr && (alone || (!setting.empty() && present->node != wanted));
    const bool adds = address && !alone && !now.votes(wanted);
    if (!adds) test_.reset();
    if (!all_follow || (!adds && !drops)) return std::optional<failover::Config>();
    if (adds) {
        if (!test_ && boot_now() >= test_again_) {
            test_.emplace(*address, now.group, now.timing.lease);
        }
        const Result<Nanos>* tested = test_ ? test_->result() : nullptr;
        if (tested == nullptr && failed_) return *failed_;
        if (tested == nullptr) return std::optional<failover::Config>();
        if (!*tested) {
            failed_ = tested->error();
            test_.reset();
            test_again_ = boot_now() + kTestAuthorityEvery;
            return *failed_;
        }
        failed_.reset();
    }
    return std::optional(drops ? with_voter(now, present->node, {})
                               : with_voter(now, {}, {.node = wanted, .witness = true}));
}

}  // namespace tanist

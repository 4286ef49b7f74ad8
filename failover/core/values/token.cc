#include "failover/core/values/token.h"

#include <algorithm>

#include "failover/core/values/mutation.h"
#include "replicator/base/choice.h"

namespace tanist::failover {

const char* to_string(VoteKind kind) {
    constexpr std::array kKinds = {"?",       "automatic",   "handover", "lossy",
                                   "ordered", "accept_loss", "forced",   "again"};
    return name_in(kKinds, kind);
}

bool is_signed(const GrantTerms& terms, const Grant& grant, const Signer& signer) {
    const NodeKey& by = is_authority(grant.voter) ? terms.candidate : grant.voter;
    return signer.verify(by, signed_bytes(terms, grant), grant.signature);
}

Grant make_grant(const GrantTerms& terms, bool is_data, const Policy& policy,
                 const Signer& signer) {
    Grant grant{signer.self(), is_data, policy, {}};
    grant.signature = signer.sign(signed_bytes(terms, grant));
    return grant;
}

Policy newest_policy(const Token& token, const Config& config) {
    Policy newest = configured_policy(config);
    for (const Grant& grant : token.grants) {
        if (grant.policy.id > newest.id) newest = grant.policy;
    }
    return newest;
}

bool is_covered(const ReleaseCert& cert, const GrantTerms& terms) {
    return cert.epoch < terms.epoch && terms.base.position >= cert.final.position;
}

bool has_quorum(const Token& token, const Config& config) {
    if (token.terms.kind == VoteKind::forced) return true;
    // Without leases the successor only continues its leader's generation, as that leader could.
    if (config.manual() && token.terms.kind == VoteKind::handover) return true;
    // A member that may not lead could sign both an order and the authority's grant by itself.
    const Member* candidate = config.find(token.leader());
    const bool may_lead = candidate != nullptr && !candidate->nofailover;
    std::vector<NodeKey> all, data;
    for (const Grant& grant : token.grants) {
        const Member* member = config.find(grant.voter);
        if (member == nullptr || (is_authority(grant.voter) && !may_lead)) continue;
        if (std::find(all.begin(), all.end(), grant.voter) != all.end()) continue;
        all.push_back(grant.voter);
        if (grant.is_data && member->syncs()) data.push_back(grant.voter);
    }
    if (!is_majority(config, all)) return false;
    if (may_lose(token.terms.kind) || mutant(Mutation::majority_only)) return true;
    if (token.terms.kind == VoteKind::handover) {
        // An authority may have forgotten an epoch after the released one.
        std::erase_if(all, is_authority);
        return is_majority(config, all) || config.sync_k == 0 ||
               meets_every_ack_set(config, data, config.sync_k);
    }
    const Policy policy = newest_policy(token, config);
    // A degrade ends with its epoch. That epoch's leader, and every later log, has all its commits.
    const Epoch last = token.terms.base.position.epoch;
    const bool has_all =
        token.terms.kind == VoteKind::again ? policy.id.epoch <= last : policy.id.epoch < last;
    // Voters that return after a forced promotion bring a policy from before it lowered k.
    return meets_every_ack_set(config, data,
                               has_all ? config.sync_k : std::min(policy.k, config.sync_k));
}

Status verify(const OperatorCert& cert, const Config& config, const Signer& signer) {
    if (cert.cluster != config.cluster || cert.group != config.group) {
        return Error{Errc::invalid, "the order is for another group"};
    }
    if (!by_operator(cert.kind)) return refused("the order is of no kind that an operator gives");
    const Member* by = config.find(cert.by);
    if (by == nullptr || !by->syncs()) return refused("the order is not by a data member");
    if (by->nofailover && (config.manual() || cert.kind == VoteKind::forced))
        return refused("the order is by a member that may not lead");
    if (!signer.verify(cert.by, signed_bytes(cert), cert.signature)) {
        return refused("the order's signature is wrong");
    }
    return ok_status();
}

Status verify(const ReleaseCert& cert, const Config& config, const Signer& signer) {
    if (cert.cluster != config.cluster || cert.group != config.group) {
        return Error{Errc::invalid, "the release is for another group"};
    }
    if (!config.votes(cert.leader)) return refused("the release is not by a member");
    if (!signer.verify(cert.leader, signed_bytes(cert), cert.signature)) {
        return refused("the release's signature is wrong");
    }
    return ok_status();
}

namespace {

Status verify_order(const Token& token, const Config& config, const Signer& signer) {
    if (!by_operator(token.terms.kind)) {
        return token.order ? refused("a token of this kind carries no order") : ok_status();
    }
    if (!token.order) return refused("the token lacks the operator's order");
    TANIST_TRY(verify(*token.order, config, signer));
    const OperatorCert& order = *token.order;
    if (order.kind != token.terms.kind || order.target != token.terms.candidate) {
        return refused("the operator ordered something else");
    }
    const bool exact = order.kind == VoteKind::forced;
    if (exact ? order.epoch != token.epoch() : order.epoch > token.epoch()) {
        return refused("the operator ordered another epoch");
    }
    return ok_status();
}

Status verify_handover(const Token& token, const Config& config, const Signer& signer) {
    if (token.terms.kind != VoteKind::handover) {
        return token.release ? refused("a token of this kind carries no release") : ok_status();
    }
    if (!token.release) return refused("the token lacks the former holder's release");
    TANIST_TRY(verify(*token.release, config, signer));
    if (!is_covered(*token.release, token.terms)) {
        return refused("the token's base lacks records of the former holder");
    }
    return ok_status();
}

}  // namespace

Status verify(const Token& token, const Config& config, const Signer& signer) {
    const GrantTerms& terms = token.terms;
    if (terms.cluster != config.cluster || terms.group != config.group) {
        return Error{Errc::invalid, "the token is for another group"};
    }
    if (terms.config != config.id) {
        return Error{Errc::invalid, "the token was granted under another config"};
    }
    if (terms.epoch == Epoch(0)) return refused("the token has no epoch");
    const Member* leader = config.find(terms.candidate);
    if (leader == nullptr || leader->witness) return refused("the token's holder holds no data");
    if (terms.kind == VoteKind::lossy && config.lag_max_on_failover == 0) {
        return refused("the config allows no lossy election");
    }
    const bool wants_it = !token.grants.empty() && token.grants.front().voter == terms.candidate;
    if (config.manual() && (leader->nofailover || !wants_it))
        return refused("the token's holder may not lead, or has not asked for it");
    TANIST_TRY(verify_order(token, config, signer));
    TANIST_TRY(verify_handover(token, config, signer));
    for (const Grant& grant : token.grants) {
        if (!is_signed(terms, grant, signer)) {
            return refused("a grant's signature is wrong");
        }
    }
    if (!has_quorum(token, config)) return refused("the token's grants are no quorum");
    return ok_status();
}

}  // namespace tanist::failover

// The leader gives its epoch up: for a planned switchover, because its disk hangs (L6) or fails,
// because the application is gone, or because it cannot open.
//
// The order matters: stop, persist `released`, and only then send the certificate. After the stop
// this node never ships, acknowledges or commits as leader of the epoch again (L4).
#include "failover/core/leader.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {
namespace {

constexpr int kStartDoublings = 6;

}  // namespace

Status Leader::switch_over_to(const NodeKey& target) {
    if (phase_ != LeaderPhase::open || may_have_rival_) {
        return refused("only an open primary can hand over");
    }
    const Member* member = config_.find(target);
    if (member == nullptr || !member->syncs() || target == self()) {
        return Error{Errc::invalid, "the target is no other member that holds data and syncs"};
    }
    if (std::ranges::count(reachable(), target) == 0)
        return Error{Errc::unreachable, "the target does not follow now"};
    phase_ = LeaderPhase::draining;
    target_ = target;
    drained_ = false;
    drain_until_ = now_ + timing_.drain;
    set_gate();
    act(action::Drain{});
    return ok_status();
}

void Leader::on_drained() {
    if (phase_ != LeaderPhase::draining) return;
    drained_ = true;
    maintain_switchover();
}

void Leader::maintain_switchover() {
    if (phase_ != LeaderPhase::draining) return;
    const Lsn end = log_.end.position.lsn;
    // With manual failover nobody else is elected if the target fails to apply its log.
    const Peer& has = peers_.at(target_);
    const bool complete =
        drained_ && has.durable >= end && (config_.manual() ? has.applied : committed_.lsn) >= end;
    if (complete) return release(target_, "handed over");
    if (now_ < drain_until_) return;
    phase_ = LeaderPhase::open;
    act(action::Resume{});
    act(action::Report{"switchover given up: the target did not catch up in time"});
    set_gate();
}

// A node that cannot write its log can serve nobody. If a replica can take over, release at once
// instead of waiting for the end of the lease.
void Leader::maintain_log() {
    const bool serves = phase_ == LeaderPhase::open || phase_ == LeaderPhase::draining;
    if (!serves || config_.manual() || log_.writable || reachable().empty()) return;
    release_to_any("its log cannot be written");
}

void Leader::release_to_any(const std::string& reason) {
    if (!withholds_release()) release({}, reason);
}

// A release certifies the log's end, but writers may have committed since the last look. Without a
// release an election needs this node's vote. That comes after the gate has closed, and obeys G6.
bool Leader::withholds_release() const {
    return active() && protects_unlogged_commits(config_) && (!log_.writable || disk_stalls());
}

// A member that stands gets no renewals, so this node does not reach it. The link may work in the
// other direction. A term that has not opened has no commits to lose.
// That member may be unable to win or to open, so each further term gets twice the time.
void Leader::on_pre_vote(const NodeKey& candidate) {
    if (phase_ != LeaderPhase::starting || config_.manual() || barrier_ == Lsn(0)) return;
    const int doublings = std::min(failed_starts_, kStartDoublings);
    if (now_ < renews_since_ + (timing_.promise + timing_.lease) * (1 << doublings)) return;
    const auto may_confirm = [&](const Member& member) {
        const auto peer = peers_.find(member.node);
        return member.syncs() && peer != peers_.end() &&
               now_ < std::max(peer->second.answers_until, peer->second.heard + timing_.lease);
    };
    const Member& rival = *config_.find(candidate);
    if (!rival.may_lead() || may_confirm(rival) || may_degrade() ||
        std::ranges::count_if(config_.members, may_confirm) >= policy_.k)
        return;
    ++failed_starts_;
    release_to_any("it reaches too few replicas to open, and another member stands");
}

void Leader::on_app_gone() {
    const bool wanted = config_.on_app_exit == OnAppExit::release;
    if (wanted && (phase_ == LeaderPhase::open || phase_ == LeaderPhase::draining)) {
        release({}, "the application is gone");
    }
}

void Leader::release(const NodeKey& successor, const std::string& reason) {
    ReleaseCert cert{config_.cluster, config_.group, epoch(),      self(),
                     successor,       log_.end,      dice_.next(), {}};
    cert.signature = context_.signer.sign(signed_bytes(cert));
    if (mutant(Mutation::handover_no_release)) {
        send_to_others(Release{cert});
        phase_ = LeaderPhase::open;
        return;
    }
    step_down(reason);
    phase_ = LeaderPhase::releasing;
    const uint64_t serial = voter_.release_own(epoch());
    for (const NodeKey& voter : config_.voters()) {
        if (config_.manual() && voter != successor && voter != cert.leader) continue;
        voter_.reply(serial, voter, Release{cert});
    }
}

}  // namespace tanist::failover

// The leader gives its epoch up: for a planned switchover, because its disk hangs (L6) or fails, or
// because the application is gone.
//
// The order matters: stop, persist `released`, and only then send the certificate. After the stop
// this node never ships, acknowledges or commits as leader of the epoch again (L4).
#include "failover/core/leader.h"
#include "failover/core/values/mutation.h"

namespace tanist::failover {

Status Leader::switch_over_to(const NodeKey& target, Instant now, Actions& out) {
    if (phase_ != LeaderPhase::open) {
        return Error{Errc::refused, "only an open primary can hand over"};
    }
    const Member* member = node_context_.config.find(target);
    if (member == nullptr || !member->syncs() || target == node_context_.self()) {
        return Error{Errc::invalid, "the target is no other member that holds data and syncs"};
    }
    const auto peer = peers_.find(target);
    const bool fresh = peer != peers_.end() && peer->second.has_acked &&
                       now < peer->second.heard + 3 * node_context_.config.timing.heartbeat;
    if (!fresh) return Error{Errc::unreachable, "the target does not follow now"};
    phase_ = LeaderPhase::draining;
    target_ = target;
    drained_ = false;
    drain_until_ = now + node_context_.config.timing.drain;
    set_gate(now, out);
    out.push_back(action::Drain{});
    return ok_status();
}

void Leader::on_drained(Instant now, Actions& out) {
    if (phase_ != LeaderPhase::draining) return;
    drained_ = true;
    maintain_switchover(now, out);
}

void Leader::maintain_switchover(Instant now, Actions& out) {
    if (phase_ != LeaderPhase::draining) return;
    const Lsn end = node_context_.log.end.position.lsn;
    const auto peer = peers_.find(target_);
    // With manual failover nobody else is elected if the target fails to apply its log.
    const LogState has = peer == peers_.end() ? LogState{} : peer->second.log;
    const bool complete = drained_ && has.durable >= end &&
                          (node_context_.config.manual() ? has.applied : committed_.lsn) >= end;
    if (complete) return release(target_, "handed over", out);
    if (now < drain_until_) return;
    phase_ = LeaderPhase::open;
    out.push_back(action::Resume{});
    out.push_back(action::Report{"switchover given up: the target did not catch up in time"});
    set_gate(now, out);
}

// A node that cannot write its log can serve nobody. If a replica can take over, release at once
// instead of waiting for the end of the lease.
void Leader::maintain_log(Instant now, Actions& out) {
    const bool serves = phase_ == LeaderPhase::open || phase_ == LeaderPhase::draining;
    if (!serves || node_context_.config.manual() || node_context_.log.writable ||
        reachable(now).empty())
        return;
    release({}, "its log cannot be written", out);
}

void Leader::on_app_gone(Actions& out) {
    const bool wanted = node_context_.config.on_app_exit == OnAppExit::release;
    if (wanted && (phase_ == LeaderPhase::open || phase_ == LeaderPhase::draining)) {
        release({}, "the application is gone", out);
    }
}

void Leader::release(const NodeKey& successor, const std::string& reason, Actions& out) {
    const Config& config = node_context_.config;
    ReleaseCert cert{config.cluster, config.group,          epoch(),      node_context_.self(),
                     successor,      node_context_.log.end, dice_.next(), {}};
    cert.signature = node_context_.signer.sign(signed_bytes(cert));
    if (mutant(Mutation::handover_no_release)) {
        send_to_all(Release{cert}, out);
        phase_ = LeaderPhase::open;
        return;
    }
    phase_ = LeaderPhase::releasing;
    lease_until_ = Instant{0};
    gate_ = Gate{GateState::closed, epoch(), Instant{0}};
    out.push_back(action::SetGate{gate_});
    out.push_back(action::StepDown{epoch(), reason});
    const uint64_t serial = voter_.release_own(epoch(), out);
    for (const NodeKey& voter : config.voters()) {
        if (config.manual() && voter != successor && voter != cert.leader) continue;
        out.push_back(action::SendAfterPersist{serial, voter, Release{cert}});
    }
    release_serial_ = serial;
}

// The release is durable: this node is an ordinary voter now.
void Leader::on_persisted() {
    if (phase_ != LeaderPhase::releasing || !voter_.durable(release_serial_)) return;
    phase_ = LeaderPhase::none;
    token_.reset();
}

}  // namespace tanist::failover

// The ship thread's part of a delta sync, from its base to its end.
#include <algorithm>

#include "replicator/primary/ship_loop.h"

namespace tanist {
namespace {

// The open asks of a correct replica stand for a quarter of this.
constexpr uint64_t kWaitingPageBytesMax = 64u << 20;

uint64_t bytes_of(const std::deque<SyncWorkerAnswer>& answers) {
    uint64_t bytes = 0;
    for (const SyncWorkerAnswer& answer : answers) bytes += kEnvelopeBytes + answer.body.size();
    return bytes;
}

}  // namespace

// The last settled record. The database's pages show at least the commits up to it.
Result<LogPoint> ShipLoop::settled_point(Peer& peer) {
    const Lsn committed{control_->committed_lsn.load(std::memory_order_acquire)};
    const LogStat stat = log_.stat();
    if (committed >= stat.end.position.lsn) return stat.end;
    if (committed == stat.base.position.lsn) return stat.base;
    auto header = TANIST_TRY(peer.reader->header_of(committed));
    return LogPoint{header.position(), header.chain};
}

void ShipLoop::act(Peer& peer, replica_progress_action::StartSync&) {
    auto base = settled_point(peer);
    if (capture_.view().is_restored.load()) {
        base = Error{Errc::busy, kRestoredInUse};
        capture_.request_barrier();  // for the next try
    }
    auto link = peer_auth_->connect(peer.member.endpoint, peer.server);
    if (!link || !base) {
        if (link) link_->close(*link);
        pending_.emplace_back(&peer, replica_progress_event::SyncSourceFailed{
                                         (link ? base.error() : link.error()).message});
        return;
    }
    peer.sync = *link;
    by_link_[peer.sync] = &peer;
    peer.job = ++jobs_;
    peer.sync_window = peer.new_window();
    SyncWorkerAsk begin;
    begin.job = peer.job;
    begin.base = *base;
    syncs_->ask(std::move(begin));
}

void ShipLoop::act(Peer& peer, replica_progress_action::AnswerSyncAsk& action) {
    SyncWorkerAsk ask;
    ask.job = peer.job;
    ask.envelope = action.envelope;
    ask.ask = std::move(action.ask);
    // Large chunks are faster, but one of them holds up a slow link for seconds.
    if (!peer.takes_pings || peer.sync_window.bytes() < 2 * ask.chunk_bytes)
        ask.chunk_bytes = limits::kSentChunkBytes;
    if (bytes_of(peer.pages) > kWaitingPageBytesMax || !syncs_->ask(std::move(ask)))
        step(peer, replica_progress_event::LinkFailed{"it asks for too many pages at once"});
}

void ShipLoop::send_sync_pages() {
    for (SyncWorkerAnswer& answer : syncs_->take()) {
        auto at = std::find_if(peers_.begin(), peers_.end(),
                               [&](auto& peer) { return peer->job == answer.job; });
        if (at == peers_.end() || (*at)->sync == 0) continue;
        if (answer.begin)
            step(**at, replica_progress_event::SyncSourceReady{*answer.begin});
        else if (answer.envelope.empty())
            step(**at, replica_progress_event::SyncSourceFailed{answer.failure});
        else
            (*at)->pages.push_back(std::move(answer));
    }
    for (auto& peer : peers_) {
        while (!peer->pages.empty() && peer->sync_window.room() != 0) {
            SyncWorkerAnswer next = std::move(peer->pages.front());
            peer->pages.pop_front();
            if (!send_in_window(*peer, peer->sync, next.envelope, std::move(next.body)))
                step(*peer,
                     replica_progress_event::LinkFailed{"the sync connection takes nothing"});
        }
    }
}

void ShipLoop::act(Peer& peer, replica_progress_action::SettleSync&) {
    peer.settling = capture_.request_barrier();
}

void ShipLoop::end_settled() {
    for (auto& peer : peers_) {
        if (!peer->settling || !capture_.barrier_passed(*peer->settling)) continue;
        peer->settling.reset();
        auto settled = settled_point(*peer);
        if (capture_.view().is_restored.load()) settled = Error{Errc::busy, kRestoredInUse};
        if (settled)
            step(*peer, replica_progress_event::SyncSourceEnded{settled->position});
        else
            step(*peer, replica_progress_event::SyncSourceFailed{settled.error().message});
    }
}

void ShipLoop::act(Peer& peer, replica_progress_action::StopSync&) {
    if (peer.job != 0) syncs_->cancel(peer.job);
    peer.job = 0;
    peer.pages.clear();
    if (peer.sync != 0) {
        by_link_.erase(peer.sync);
        link_->close(peer.sync);
        peer.sync = 0;
    }
    peer.settling.reset();
}

}  // namespace tanist

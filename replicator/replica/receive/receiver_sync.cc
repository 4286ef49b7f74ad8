// Gaps in the primary's history, and the delta syncs that lead past them.
//
// While a sync runs, its records go to a separate log. The log that belongs to the database stays
// unchanged: if the primary is lost meanwhile, the replica is as before the sync. Records that only
// the sync's log has are not acknowledged as durable, because without the sync's pages they lead to
// no database. This ends with SyncLogKept, when database and log are the sync's.
#include <utility>
#include "replicator/replica/receive/receiver_state.h"

namespace tanist {
namespace {

namespace ev = receiver_event;
namespace act = receiver_action;

}  // namespace

// The next record is a GAP, and no log leads past it. The GAP is not stored, so that the log ends
// at a state that the database can reach. Everything before the GAP is settled; otherwise no GAP
// would follow.
void Receiver::State::meet_gap(Lsn lsn) {
    at_gap = true;
    assembly.drop();
    if (sync >= SyncStep::installing) return;  // after the sync's end
    const std::string what = "record " + std::to_string(lsn.value) +
                             ": the primary's database changed in a way that its log did not see";
    if (sync == SyncStep::none) publish_settled(accepted.position.lsn);
    abort_sync();
    ask_for_sync(what);
}

void Receiver::State::ask_for_sync(const std::string& why) {
    state = ReplicaState::needs_sync;
    reason = why;
    abandon();
    if (open()) send(session->link, session->id, epoch, NeedSync{why});
}

void Receiver::State::on(const ev::NeedsSync& event) {
    whole = false;
    if (sync == SyncStep::none) ask_for_sync(event.reason);
    if (sync == SyncStep::keeping) spoiled = event;
}

void Receiver::State::begin_sync(const ev::Received& event, const SyncBegin& begin) {
    if (!session->begin_sync(event.from, event.envelope.offset)) return;
    if (sync >= SyncStep::installing) {
        return break_session(RefuseCode::unknown_session, "a sync is being installed");
    }
    abort_sync();
    abandon();
    at_gap = false;
    sync = SyncStep::opening;
    sync_begin = begin;
    sync_heard = now;
    last_ask = 0;
    asked_all = may_lack_pages = false;
    if (state == ReplicaState::following) state = ReplicaState::needs_sync;
    emit(act::BeginSyncLog{{begin.base, begin.base_chain}, ++sync_logs});
}

void Receiver::State::on(const ev::SyncLogBegun& event) {
    // The answer belongs to a sync that was broken off.
    if (sync != SyncStep::opening || event.number != sync_logs || !open()) return;
    unanswered.clear();
    held = received;
    received = accepted = {sync_begin.base, sync_begin.base_chain};
    sync_durable = sync_begin.base.lsn;
    session->credit.taken_to(session->credit.queued());
    session->sync_reset = session->sync_begun;
    sync = SyncStep::copying;
    sync_heard = now;
    emit(act::SyncBegan{sync_begin, sync_logs});
    ack();
}

// Returns to the log that belongs to the database.
void Receiver::State::drop_sync() {
    if (sync > SyncStep::opening) {
        received = accepted = held;
        committed = Lsn(0);  // it was of the sync's log
        unanswered.clear();
    }
    sync = SyncStep::none;
    asks.clear();
    assembly.drop();
    if (whole) state = ReplicaState::following;
    emit(act::DropSyncLog{});
}

void Receiver::State::abort_sync() {
    if (sync == SyncStep::none) return;
    drop_sync();
    emit(act::SyncAborted{});
}

void Receiver::State::on(const ev::SyncWantsRange& event) {
    if (sync != SyncStep::copying || event.number != sync_logs || !open()) return;
    last_ask = std::max(last_ask, event.ask.ask);
    asks[event.ask.ask] = event.ask.count;
    sync_heard = now;
    send(session->sync_link, session->id, epoch, event.ask);
}

void Receiver::State::on(const ev::SyncAskedAll& event) {
    if (event.number != sync_logs) return;
    asked_all = true;
    ask_for_end();
}

void Receiver::State::ask_for_end() {
    if (sync != SyncStep::copying || !asked_all || !asks.empty() || !open()) return;
    sync = SyncStep::ending;
    sync_heard = now;
    send(session->sync_link, session->id, epoch, SyncAsk{last_ask + 1, 0, 0, {}});
}

void Receiver::State::sync_message(const ev::Received& event) {
    if (auto* begin = std::get_if<SyncBegin>(&event.body)) return begin_sync(event, *begin);
    if (sync == SyncStep::none) return;  // of a sync that was broken off
    if (event.from != session->sync_link) {
        return break_session(RefuseCode::unknown_session, "the sync connection was renewed");
    }
    sync_heard = now;
    if (auto* pages = std::get_if<SyncPages>(&event.body)) {
        const auto asked = asks.find(pages->ask);
        if (asked == asks.end() || (pages->pages.empty() && !pages->last)) return;
        if (pages->pages.size() > asked->second) {
            return break_session(RefuseCode::unknown_session,
                                 "more pages came than were asked for");
        }
        // An earlier primary gives no number of pages, so the sink would not notice the loss.
        const uint64_t offset = event.envelope.offset;
        if (pages->last && offset == 0 && may_lack_pages)
            return break_session(RefuseCode::unknown_session, "a message of the sync was damaged");
        asked->second -= pages->pages.size();
        if (pages->last) asks.erase(asked);
        emit(act::SyncGotPages{*pages, offset == 0 ? std::nullopt : std::optional(offset - 1)});
        ask_for_end();
    } else if (auto* end = std::get_if<SyncEnd>(&event.body)) {
        if (sync != SyncStep::ending) return;
        sync = SyncStep::filling;
        sync_end = *end;
        sync_must_keep = std::min(held.position.lsn, event.envelope.lsn);
        complete_sync();
    }
}

void Receiver::State::complete_sync() {
    if (sync != SyncStep::filling || received.position.lsn < sync_end.end.lsn) return;
    // The install discards the earlier log. Its last record may be a commit that this node has
    // confirmed. If the writer has not made it visible yet, it lies after the sync's end.
    if (sync_durable < sync_must_keep) return;
    sync = SyncStep::installing;
    emit(act::SyncComplete{sync_end});
}

void Receiver::State::on(const ev::SyncInstalled& event) {
    if (sync != SyncStep::installing) return;
    sync = SyncStep::keeping;
    installed = event.at;
    emit(act::KeepSyncLog{});
}

void Receiver::State::on(const ev::SyncLogKept&) {
    if (sync != SyncStep::keeping) return;
    sync = SyncStep::none;
    asks.clear();
    state = ReplicaState::following;
    whole = true;
    reason.clear();
    // A file of a group may be behind its pack. LSN 1 only ends the sync, so one ack has it.
    late_files = {};
    applied = self.is_group ? Lsn(1) : installed.position.lsn;
    durable = sync_durable;
    publish_settled(committed_here = Lsn(0));  // the earlier LSNs were of the earlier log
    emit(act::Report{"the sync is installed, at " + to_string(installed.position)});
    if (open()) ack();
    if (self.is_group) applied = Lsn(0);
    if (at_gap) meet_gap(accepted.position.lsn.next());
    if (spoiled) on(*std::exchange(spoiled, std::nullopt));
    proceed();
}

void Receiver::State::on(const ev::SyncFailed& event) {
    if (sync == SyncStep::none || event.number != sync_logs) return;
    drop_sync();
    reason = event.reason;
    if (session) break_session(RefuseCode::storage, "the sync failed here: " + event.reason);
}

}  // namespace tanist

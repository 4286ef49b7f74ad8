#include "replicator/replica/replica_loop.h"

#include <algorithm>

#include "replicator/config/primary_synced.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/diverged.h"
#include "replicator/config/state/led.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/members/member_list.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/peer/local/diverged_tail.h"

namespace tanist {
namespace {

constexpr Nanos kNetWait = 1s;
constexpr uint64_t kCopiesBytesMax = 4096;
// With this many commands, the store thread starts while more messages are received.
constexpr size_t kCommandsTogether = 96;

}  // namespace

Status ReplicaLoop::open() {
    copies_ = TANIST_TRY(read_if_there(shared_.layout.copies(), kCopiesBytesMax));
    synced_ = TANIST_TRY(read_primary_synced(shared_.layout));
    return ok_status();
}

void ReplicaLoop::start(ReceiverStart start) {
    peer_auth_ = &shared_.host->peer_auth();
    link_ = &peer_auth_->link();
    for (ByteReader in(copies_); in.left() >= sizeof(uint32_t);) start.copies.push_back(in.u32());
    receiver_ = std::make_unique<Receiver>(std::move(start));
    publish_view();  // a killed daemon may have left an older position
    thread_ = std::thread([this] { run(); });
}

void ReplicaLoop::stop() {
    if (!thread_.joinable()) return;
    stopping_.store(true);
    shared_.to_net.put(receiver_event::ShuttingDown{});
    thread_.join();
}

void ReplicaLoop::run() {
    name_thread("tanist-net");
    give_way(shared_.gives_way);
    for (Instant polled;;) {
        Instant due = receiver_->deadline();
        if (polled < promised_poll_) due = std::min(due, promised_poll_);
        const Nanos left = due - boot_now();
        link_->wait({shared_.to_net.fd(), shared_.host->answers_fd()},
                    std::clamp(left, Nanos(0), kNetWait));
        polled = boot_now();
        hear_others();
        if (stopping_.load()) return;
        receive_all();
        shared_.host->send_answers();
        shared_.host->join_handler().tick();
        if (tail_check_.waiting()) check_tail();
        step(receiver_event::Tick{});
        publish_view();
        if (!file_polls_.allows(polled)) continue;
        report_diverged();
        if (owes_endpoints_) record_primary();
        if (owes_copies_) record_copies();
        shared_.refresh_differs();
        shared_.complete_hold();
    }
}

// The directory is the truth, because an operator may also move saved commits away by hand.
void ReplicaLoop::report_diverged() {
    const ReceiverView view = receiver_->view();
    if (view.link == 0) return;
    const auto saved = count_diverged(shared_.layout);
    if (!saved) return;
    const std::pair report(view.session, *saved);
    if (std::exchange(diverged_reported_, report) == report) return;
    send(view.link,
         {{.session = view.session, .epoch = view.epoch, .lsn = {}}, DivergedHave{report.second}});
}

// After a failed write the file has an older position, which only detects fewer restores.
void ReplicaLoop::keep_synced(Position synced) {
    shared_.primary_synced_lsn.store(synced.lsn.value, std::memory_order_relaxed);
    if (std::exchange(synced_, synced) == synced) return;
    if (synced_opens_.allows(boot_now())) synced_file_.close();
    static_cast<void>(keep_primary_synced(shared_.layout, synced_file_, synced));
}

void ReplicaLoop::drop_unreadable(LinkId from, const Error& why) {
    peer_auth_->report("message refused", why.message);
    perform_all(receiver_event::Unreadable{from});
}

void ReplicaLoop::receive_all() {
    while (auto incoming = link_->receive()) {
        auto envelope = decode_envelope(incoming->envelope);
        if (!envelope) {
            drop_unreadable(incoming->from, envelope.error());
            continue;
        }
        if (!peer_auth_->admits(*incoming, *envelope)) continue;
        if (envelope->type == MessageType::status_ask) {
            publish_view();
            shared_.to_net.put(receiver_event::Probe{});
        }
        if (shared_.host->serve(*incoming, *envelope)) continue;
        auto body = decode_body(*envelope, incoming->body.bytes());
        if (!body) {
            drop_unreadable(incoming->from, body.error());
            continue;
        }
        if (!peer_auth_->is_genuine(*incoming, *envelope, *body)) continue;
        const bool is_list =
            envelope->type == MessageType::members || envelope->type == MessageType::roster;
        if (shared_.host->join_handler().takes(*incoming, *envelope, *body, followed()) ||
            is_list) {
            if (is_list) record_primary();
            continue;
        }
        if (const auto* history = std::get_if<History>(&*body)) {
            if (envelope->session == receiver_->view().session) take_history(*history);
            continue;
        }
        if (const auto* verdict = std::get_if<Verdict>(&*body)) {
            if (incoming->from == receiver_->view().link)
                shared_.set_differs(verdict->differing_pages != 0);
            continue;
        }
        if (const auto* ask = std::get_if<RecordsAsk>(&*body)) {
            send_message(*link_, incoming->from, envelope->session, Epoch{},
                         shared_.records_after(ask->after));
            continue;
        }
        // With voters, a new key of the primary comes with a new epoch.
        auto* hello = std::get_if<Hello>(&*body);
        const NodeKey greets = hello != nullptr ? hello->node : NodeKey{};
        if (hello != nullptr && !shared_.host->epoch_guard().votes())
            hello->node = peer_auth_->first_key_of(hello->node);
        if (!admitted(*incoming, *envelope, *body)) continue;
        if (envelope->type == MessageType::data) promise_poll(*envelope);
        const bool ends = envelope->type == MessageType::refuse;
        if ((ends || envelope->type == MessageType::heartbeat) && envelope->offset != 0 &&
            receiver_->view().link == incoming->from)
            keep_synced({envelope->epoch, Lsn(envelope->offset)});
        frame_ = incoming->body;
        perform_all(receiver_event::Received{incoming->from, *envelope, std::move(body).value(),
                                             shared_.host->epoch_guard().votes()});
        frame_ = {};
        if (!greets.is_zero() && receiver_->view().link == incoming->from &&
            receiver_->view().session == envelope->session)
            shared_.host->epoch_guard().greet(envelope->epoch, greets);
        if (to_store_.size() >= kCommandsTogether) store_.hand_over(to_store_);
    }
    // Records that arrive together are synced together.
    store_or_hand_over();
}

// This thread polls soon, so the apply thread need not wake it for each commit.
void ReplicaLoop::promise_poll(const Envelope& data) {
    promised_poll_ = boot_now() + kLazyAckAfter;
    shared_.net_polls_at.store((data.flags & kDataReceiptWanted) != 0 ? Instant{} : promised_poll_);
}

JoinHandler::Followed ReplicaLoop::followed() const {
    const NodeKey voted = shared_.host->epoch_guard().leader();
    const ReceiverView view = receiver_->view();
    return {shared_.node.cluster, voted.is_zero() ? view.primary : voted,
            shared_.host->epoch_guard().votes(), view.session};
}

// Handles all events before anything is stored, because storing adds events.
void ReplicaLoop::hear_others() {
    for (const ReceiverEvent& event : shared_.to_net.take()) perform_all(event);
    store_or_hand_over();
}

void ReplicaLoop::step(const ReceiverEvent& event) {
    perform_all(event);
    store_or_hand_over();
}

// An action without a function of its own goes to the store thread or the apply thread unchanged.
template <class Command>
void ReplicaLoop::act(Command& command) {
    if constexpr (std::is_convertible_v<Command, StoreCommand>) {
        to_store_.push_back(std::move(command));
    } else {
        shared_.to_apply.put(std::move(command));
    }
}

void ReplicaLoop::perform_all(const ReceiverEvent& event) {
    for (ReceiverAction& action : receiver_->step(event, boot_now()))
        std::visit([this](auto& a) { act(a); }, action);
}

// For stored records the receiver returns only messages. It returns commands only after a failure.
void ReplicaLoop::store_or_hand_over() {
    if (to_store_.empty()) return;
    if (store_.append_here(to_store_)) {
        for (const ReceiverEvent& event : shared_.to_net.take()) perform_all(event);
        store_.sync_here();
        for (const ReceiverEvent& event : shared_.to_net.take()) perform_all(event);
        store_.applies_now();
    }
    store_.hand_over(to_store_);
}

void ReplicaLoop::send(LinkId to, const Message& message) {
    if (!send_message(*link_, to, message)) shared_.to_net.put(receiver_event::SendFailed{to});
}

// Only the leader of the epoch that this node promised is admitted.
bool ReplicaLoop::admitted(const Incoming& incoming, const Envelope& envelope, const Body& body) {
    EpochGuard& guard = shared_.host->epoch_guard();
    if (!guard.votes() && envelope.epoch >= guard.promised()) return true;
    const auto* hello = std::get_if<Hello>(&body);
    // The receiver refuses another cluster's primary. Answering with our epoch would fence it.
    if (hello != nullptr &&
        (hello->cluster != shared_.node.cluster || hello->group != shared_.node.group))
        return true;
    const NodeKey from = hello != nullptr ? hello->node : receiver_->view().primary;
    const auto admission = guard.admit(envelope.epoch, from);
    if (admission == EpochGuard::Admission::take) return true;
    if (hello == nullptr) {
        perform_all(receiver_event::NotAdmitted{incoming.from, envelope});
        return false;
    }
    if (admission == EpochGuard::Admission::need_token) guard.hear_of(envelope.epoch);
    const bool stale = admission == EpochGuard::Admission::stale;
    Envelope answer = envelope;
    answer.epoch = std::max(envelope.epoch, guard.promised());
    peer_auth_->refuse(
        incoming.from, answer, stale ? RefuseCode::stale_epoch : RefuseCode::unknown_session,
        stale ? "a later epoch was granted here" : "the token of this epoch has not come here yet");
    return false;
}

// A message with this log's position is sent only while no higher epoch is promised.
void ReplicaLoop::act(receiver_action::Send& action) {
    // The key may have been rotated since the receiver was created.
    auto* welcome = std::get_if<Welcome>(&action.message.body);
    if (welcome != nullptr) welcome->node = peer_auth_->identity().key();
    if (welcome != nullptr && welcome->end.epoch == synced_.epoch)
        action.message.envelope.offset = std::min(synced_, welcome->end).lsn.value;
    if (welcome == nullptr && !std::holds_alternative<Ack>(action.message.body)) {
        return send(action.to, action.message);
    }
    shared_.host->epoch_guard().acknowledge(action.message.envelope.epoch,
                                            [&] { send(action.to, action.message); });
}

Status ReplicaLoop::keep_node(const NodeFile& node) {
    const Status written = write_node_file(shared_.layout.node(), node);
    shared_.control.set_problem(Topic::node_file, written ? "" : written.error().message);
    TANIST_TRY(written);
    shared_.node = node;
    shared_.control->epoch.store(node.epoch.value);
    return ok_status();
}

void ReplicaLoop::act(receiver_action::Adopt& action) {
    NodeFile node = shared_.node;
    node.cluster = action.cluster;
    node.group = action.group;
    node.epoch = std::max(node.epoch, action.epoch);
    if (const Status kept = keep_node(node); !kept)
        return shared_.to_net.put(receiver_event::NotAdopted{kept.error().message});
    to_store_.push_back(action);
}

void ReplicaLoop::act(receiver_action::PersistEpoch& action) {
    NodeFile node = shared_.node;
    node.epoch = action.epoch;
    if (keep_node(node)) shared_.to_net.put(receiver_event::EpochDurable{action.epoch});
}

void ReplicaLoop::act(receiver_action::AppendPart& action) {
    action.frame = frame_;
    to_store_.push_back(std::move(action));
}

void ReplicaLoop::act(receiver_action::AppendImages& action) {
    action.frame = frame_;
    to_store_.push_back(std::move(action));
}

void ReplicaLoop::act(receiver_action::AppendFinish& action) {
    shared_.continued_in.store(shared_.node.epoch, std::memory_order_relaxed);
    to_store_.push_back(std::move(action));
}

void ReplicaLoop::act(receiver_action::AppendRun& action) {
    if (action.kept > 0) shared_.continued_in.store(shared_.node.epoch, std::memory_order_relaxed);
    action.frame = frame_;
    to_store_.push_back(std::move(action));
}

void ReplicaLoop::act(receiver_action::CommittedUpTo& action) {
    const Lsn before{shared_.committed_lsn.exchange(action.lsn.value)};
    // If the records are not durable yet, the store thread wakes the apply thread later.
    const Lsn durable{shared_.durable_lsn.load()};
    if (appliable(durable, action.lsn) > appliable(durable, before))
        shared_.to_apply.put(apply_command::Apply{});
}

// An installed sync discards the earlier log. Records that the new primary does not have are saved
// first.
void ReplicaLoop::act(receiver_action::BeginSyncLog& action) {
    begins_ = action;
    check_tail();
}

void ReplicaLoop::act(receiver_action::DropSyncLog&) {
    tail_check_ = {};
    to_store_.push_back(receiver_action::DropSyncLog{});
}

void ReplicaLoop::check_tail() {
    const Lsn base = begins_.base.position.lsn;
    const auto database = database_beyond_log(shared_.layout, shared_.log->end());
    const Result<Epoch> led = read_led(shared_.layout);
    if (!database || !led) return refuse_sync(database ? led.error() : database.error());
    if (tail_check_.begin(receiver_->view(), base, *shared_.log, *database, *led))
        go_on_with_sync();
}

void ReplicaLoop::take_history(const History& theirs) {
    const Result<bool> is_current = tail_check_.answered(theirs, *shared_.log);
    if (!is_current) return refuse_sync(is_current.error());
    if (*is_current) go_on_with_sync();
}

// The sync must not replace unknown commits. The primary gives it up, and begins another one.
void ReplicaLoop::refuse_sync(const Error& why) {
    tail_check_ = {};
    shared_.control.set_problem(Topic::sync, "no sync can begin: " + why.message);
}

void ReplicaLoop::record_primary() {
    owes_endpoints_ = !keep_reached_at(shared_.layout, shared_.host->own_endpoint());
    const std::string name = receiver_->view().primary_name;
    for (const Member& member : peer_auth_->list().nodes) {
        if (member.name == name)
            owes_endpoints_ |= !keep_primary_endpoint(shared_.layout, member.endpoint);
    }
}

void ReplicaLoop::go_on_with_sync() {
    if (std::optional<Lsn> asked = tail_check_.question()) {
        ReceiverView view = receiver_->view();
        return send(view.link, {{.session = view.session, .epoch = view.epoch, .lsn = {}},
                                HistoryAsk{*asked}});
    }
    const std::optional<Divergence> found = tail_check_.divergence();
    if (found && !is_database_saved(shared_.layout, tail_check_.end())) {
        note(NoteLevel::warning, "this node has commits that the primary does not have",
             {{"common", to_string(found->common.position)},
              {"end", to_string(tail_check_.end().position)},
              {"primary", found->primary}});
        shared_.host->diverged(*found);
        return;
    }
    to_store_.push_back(begins_);
}

void ReplicaLoop::act(receiver_action::SyncGotPages& action) {
    action.frame = frame_;
    shared_.to_apply.put(std::move(action));
}

void ReplicaLoop::act(receiver_action::PrimaryHeard& action) {
    shared_.control->primary_lsn.store(action.end.lsn.value, std::memory_order_relaxed);
    shared_.control->primary_heard_ns.store(boot_now().ns, std::memory_order_relaxed);
    shared_.control->needed_at_primary.store(action.needed, std::memory_order_relaxed);
    shared_.control->heard_open_ns.store(action.is_open ? boot_now().ns : 0);
    open_session_ = action.is_open ? receiver_->view().session : 0;
    told_lag_ = action.lag;
    history_.note(action.end.lsn, action.log_bytes, boot_now());
}

void ReplicaLoop::act(receiver_action::Report& action) {
    note(NoteLevel::info, "replica", {{"event", action.what}});
}

void ReplicaLoop::act(receiver_action::KeepCopy& action) {
    ByteWriter(copies_).u32(action.process);
    record_copies();
}

void ReplicaLoop::record_copies() {
    const Status kept = replace_file(shared_.layout.copies(), copies_);
    if (!std::exchange(owes_copies_, !kept) && !kept)
        note(NoteLevel::warning, "a copy is not noted yet", {{"reason", kept.error().message}});
}

void ReplicaLoop::act(receiver_action::Alarm& action) {
    raise_alarm(shared_.layout, "tanistd", action.what);
}

void ReplicaLoop::publish_stalls(bool is_whole, Instant now) {
    ControlBlock& block = *shared_.control;
    const Lsn all = appliable(Lsn(shared_.durable_lsn.load()), Lsn(shared_.committed_lsn.load()));
    const bool waits = shared_.held.load() || all.value < shared_.replay_lsn.load();
    const Lsn due = is_whole && !waits ? all : Lsn(0);
    const Nanos waited = apply_stall_.step(block.applied_lsn.load(), due.value, now);
    const Nanos delay(block.apply_delay_ns.load() / 100 * 101);  // ApplyDelay rounds up
    const Nanos apply = std::max(waited - delay, Nanos(0));
    block.apply_stall_ns.store(apply.count(), std::memory_order_relaxed);
    block.store_stall_ns.store(store_.stall(now).count(), std::memory_order_relaxed);
}

void ReplicaLoop::publish_view() {
    ReceiverView view = receiver_->view();
    Instant now = boot_now();
    ControlBlock& block = *shared_.control;
    const Lag lag = history_.behind(shared_.applies_late() ? view.durable : view.applied, now);
    block.lag_bytes.store(lag.bytes, std::memory_order_relaxed);
    // On a slow link the heartbeats wait behind records, which also show that the primary lives.
    if (view.connected && view.session == open_session_) block.heard_open_ns.store(view.heard.ns);
    if (!view.connected) told_lag_ = {};
    block.told_lag_ns.store(told_lag_.count(), std::memory_order_relaxed);
    block.lag_ns.store(static_cast<uint64_t>(lag.age.count()), std::memory_order_relaxed);
    const bool damaged =
        shared_.damaged.load() || shared_.fsync_failed.load() || shared_.unreadable.load();
    shared_.whole.store(view.whole && !damaged);
    publish_stalls(view.whole, now);
    // A replica that lags steadily never has the present end.
    if (view.connected && first_end_.epoch != view.primary_end.epoch) first_end_ = view.primary_end;
    const Position& goal = first_end_;
    if (view.connected && view.whole && goal.epoch == view.epoch &&
        view.end.position.epoch == goal.epoch && view.durable >= goal.lsn) {
        shared_.had_all.store(true);
    }
    block.engine_beat_ns.store(now.ns, std::memory_order_relaxed);
    shared_.control.set_captured({.position = view.end.position});
    if (view.refusal != published_refusal_)
        shared_.control.set_notice(Topic::refusal, view.refusal);
    published_refusal_ = view.refusal;
    using enum ReplicaCondition::Link;
    ReplicaCondition condition{view.connected ? connected : view.primary_rests ? at_rest : waiting};
    if (damaged) condition.data = ReplicaCondition::Data::damaged;
    if (view.state == ReplicaState::empty) condition.data = ReplicaCondition::Data::empty;
    if (view.state == ReplicaState::needs_sync) condition.data = ReplicaCondition::Data::syncing;
    block.replica_condition.store(condition, std::memory_order_relaxed);
}

}  // namespace tanist

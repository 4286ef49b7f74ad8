// The replica's net thread. It owns the link and the Receiver, and performs the Receiver's actions.
// The rules of the protocol are in receive/receiver.
#pragma once

#include <string>
#include <thread>

#include "replicator/base/lag_history.h"
#include "replicator/replica/log_writer.h"
#include "replicator/replica/receive/receiver.h"
#include "replicator/replica/replica_state.h"
#include "replicator/replica/tail_check.h"
#include "replicator/wire/link.h"

namespace tanist {

class ReplicaLoop {
  public:
    ReplicaLoop(ReplicaShared& shared, LogWriter& store) : shared_(shared), store_(store) {}
    ~ReplicaLoop() { stop(); }
    Status open();  // before start()
    void start(ReceiverStart start);
    void stop();

  private:
    void run();
    void hear_others();
    void drop_unreadable(LinkId from, const Error& why);
    void receive_all();
    void promise_poll(const Envelope& data);
    JoinHandler::Followed followed() const;
    void step(const ReceiverEvent& event);
    void perform_all(const ReceiverEvent& event);
    void store_or_hand_over();
    template <class Command>
    void act(Command& command);
    void act(receiver_action::Send& action);
    void act(receiver_action::Adopt& action);
    void act(receiver_action::PersistEpoch& action);
    void act(receiver_action::AppendPart& action);
    void act(receiver_action::AppendImages& action);
    void act(receiver_action::AppendFinish& action);
    void act(receiver_action::AppendRun& action);
    void act(receiver_action::CommittedUpTo& action);
    void act(receiver_action::BeginSyncLog& action);
    void act(receiver_action::DropSyncLog& action);
    void act(receiver_action::SyncGotPages& action);
    void act(receiver_action::PrimaryHeard& action);
    void act(receiver_action::Report& action);
    void act(receiver_action::KeepCopy& action);
    void act(receiver_action::Alarm& action);
    Status keep_node(const NodeFile& node);
    void send(LinkId to, const Message& message);
    bool admitted(const Incoming& incoming, const Envelope& envelope, const Body& body);
    void publish_view();
    void publish_stalls(bool is_whole, Instant now);
    void record_primary();
    void record_copies();
    void keep_synced(Position synced);
    void report_diverged();
    void check_tail();
    void take_history(const History& theirs);
    void refuse_sync(const Error& why);
    void go_on_with_sync();

    ReplicaShared& shared_;
    LogWriter& store_;
    Link* link_ = nullptr;           // the host's
    PeerAuth* peer_auth_ = nullptr;  // the host's
    std::unique_ptr<Receiver> receiver_;
    Bytes copies_;              // as in Layout::copies()
    bool owes_copies_ = false;  // record_copies() has failed
    TailCheck tail_check_;
    receiver_action::BeginSyncLog begins_;  // sent once the tail is checked
    std::vector<StoreCommand> to_store_;    // from the event being handled
    Frame frame_;                           // keeps the bytes of the message being handled
    LagHistory history_;                    // of the primary's log
    uint64_t open_session_ = 0;             // whose last heartbeat said that the primary is open
    Position first_end_;                    // of the primary's log, as first heard in its epoch
    Nanos told_lag_{0};                     // by the last heartbeat
    Stall apply_stall_;
    std::string published_refusal_;
    Position synced_;  // see primary_synced.h
    File synced_file_;
    RateLimit synced_opens_{100ms};
    RateLimit file_polls_{500ms};
    bool owes_endpoints_ = false;                    // record_primary() has failed
    std::pair<uint64_t, size_t> diverged_reported_;  // session, sets
    Instant promised_poll_;
    std::thread thread_;
    std::atomic<bool> stopping_{false};
};

}  // namespace tanist

// The ship thread: owns the link and one ReplicaProgress per member, and performs their actions.
// The rules of the protocol are in ship/replica_progress.h.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "replicator/base/lag_history.h"
#include "replicator/config/node_file.h"
#include "replicator/config/state/diverged.h"
#include "replicator/members/member_list.h"
#include "replicator/os/mailbox.h"
#include "replicator/peer/member_list_sender.h"
#include "replicator/peer/role_host.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/primary/pages/sync_worker.h"
#include "replicator/primary/ship/ack_delay.h"
#include "replicator/primary/ship/gathering.h"
#include "replicator/primary/ship/rearm.h"
#include "replicator/primary/ship/record_sender.h"
#include "replicator/primary/ship/replica_progress.h"
#include "replicator/primary/ship/send_window.h"
#include "replicator/primary/witness_links.h"
#include "replicator/wire/link.h"

namespace tanist {

// How this node introduces itself to its replicas.
PrimaryIdentity primary_identity(const NodeFile& node, const NodeKey& key);

struct ShipLoopOptions {
    Layout layout;
    Settings settings;
    PrimaryIdentity self;
    RoleHost* host = nullptr;  // lends its link; null: the loop has its own
    bool ships = true;         // false: serves its endpoint and connects to no member
    // Called on the ship thread if a member refuses our epoch and names a higher one.
    std::function<void(const Superseded&)> superseded = [](const auto&...) {};
    // Called on the ship thread with a replica's answer to the verifier.
    std::function<void(const std::string& endpoint, Lsn at, const SyncPages&)> compared =
        [](const auto&...) {};
    // Called on the ship thread when the state of a member changes.
    std::function<void(const std::string& endpoint, const replica_progress_action::Report&,
                       Lsn received)>
        reported = [](const auto&...) {};
    // The epoch and the log's end before the last boot, or else at the engine's start. Nothing:
    // replicas are allowed to be ahead.
    std::optional<Position> began = {};
    bool is_service = true;  // false: an application or a command has started this engine
};

class ShipLoop {
  public:
    ShipLoop(const SqliteApi& api, ShipLoopOptions options, Log& log, Control& control,
             CaptureLoop& capture);
    ~ShipLoop();
    Status start();
    // Ships what the log holds to streaming members, for at most `patience`. `rests`: nobody uses
    // the database, so replicas need not hear this node to know that they have everything.
    void stop(Nanos patience, bool rests = false);
    void warn_of_replicas_behind() const;  // after stop()
    void log_grew() { wake_.signal(); }
    // Sends a message within the session with a member. If there is no session, the message is
    // lost. NeedSync is not sent: it begins a delta sync. Any thread.
    void send_to(const std::string& endpoint, Body message) {
        posted_.put({endpoint, std::move(message)});
    }
    // The newest version of the signed member list that every member with a key has stored.
    uint64_t members_kept() const { return members_kept_.load(); }
    // Any other thread. Waits for capture, then until each streaming replica has synced the log.
    Status await_durable(Instant give_up) const;
    // Every member has applied everything; true when there is none.
    bool all_shipped() const { return shipped_to_.load() >= log_.end().position.lsn.value; }

  private:
    struct Peer {
        Member member;
        size_t slot = 0;  // in ControlBlock::ack, as long as it is a member
        std::unique_ptr<ReplicaProgress> progress;
        // Each session has a new reader and new deltas, so their caches keep no bad read.
        std::unique_ptr<LogReader> reader;
        SessionDeltas deltas;
        bool takes_deltas = false;
        bool takes_needed = false;
        bool takes_lag = false;
        bool takes_open = false;
        bool takes_verdict = false;
        bool takes_pings = false;
        bool is_held = false;
        bool doubts_primary = false;  // its last refusal was for this node's key or epoch
        LinkId main = 0;
        LinkId sync = 0;
        SyncJob job = 0;
        SendWindow main_window, sync_window;
        std::deque<SyncWorkerAnswer> pages;  // wait for the window
        std::optional<uint64_t> settling;    // the capture barrier a sync waits for at its end
        uint64_t session = 0;
        NodeKey answered_as;                 // in its last WELCOME
        NodeKey server;                      // the key that the present connection expects
        int64_t echo_ns = 0;                 // of the last heartbeat that it has answered...
        std::optional<Nanos> round_trip;     // ...in this session
        Nanos shortest_trip = Nanos::max();  // ...and the shortest one
        AckDelay durable, applied;
        // Not during an operator's degrade, which would end between two slow commits.
        void forget_delays_if_idle(Lsn end, Instant now) {
            durable.forget_if_idle(end, now);
            applied.forget_if_idle(end, now);
        }
        Instant answered_at{0};
        Instant keeps_place_until{0};  // see why_double()

        void note_round_trip(bool has_session);
        SendWindow& window_of(LinkId link) { return link == main ? main_window : sync_window; }
        SendWindow new_window() const {
            return takes_pings ? SendWindow::smallest() : SendWindow();
        }
    };

    void run();
    void open_wake_pipe();
    void ship_what_is_waited_for();
    void expect_next_commit(Lsn received);
    void stop_expecting();
    void ship_what_was_expected();
    void gather_next_batch(Lsn confirmed);
    void ship_what_was_gathered();
    bool receipts_are_wanted() const;
    bool commits_wait() const;
    void reload_members();
    bool is_proved(const MemberList& list, const std::string& listed) const;
    void complete(MemberList& list) const;
    void ship_to(std::vector<Member> members);
    Result<bool> was_set_back(Peer& peer, const Welcome& welcome, Lsn synced) const;
    void keep_diverged();
    std::string why_double(const Peer& peer) const;
    bool reached_by(Peer& peer, const NodeKey& node);
    void send_posted();
    void send_apart(Peer& peer, Body message);
    void maintain_keys();
    void follow_own_key();
    void receive_all();
    bool served_apart(Peer* peer, const Incoming& incoming, const Envelope& envelope);
    bool refuses_epoch(const Peer& peer, const Incoming& incoming, const Envelope& envelope) const;
    void answer_history(Peer& peer, const Incoming& incoming, const Envelope& envelope);
    void tick(Peer& peer);
    void step(Peer& peer, const ReplicaProgressEvent& event);
    void perform(Peer& peer, ReplicaProgressAction&& action);
    void act(Peer& peer, replica_progress_action::Connect& action);
    void act(Peer& peer, replica_progress_action::Disconnect& action);
    void act(Peer& peer, replica_progress_action::Send& action);
    void act(Peer& peer, replica_progress_action::LookUp& action);
    void act(Peer& peer, replica_progress_action::SendRecords& action);
    void act(Peer& peer, replica_progress_action::StartSync& action);
    void act(Peer& peer, replica_progress_action::AnswerSyncAsk& action);
    void act(Peer& peer, replica_progress_action::SettleSync& action);
    void act(Peer& peer, replica_progress_action::StopSync& action);
    void act(Peer& peer, replica_progress_action::Acknowledged& action);
    void act(Peer& peer, replica_progress_action::Report& action);
    void act(Peer& peer, replica_progress_action::CheckLog& action);
    void check_log(Lsn from, Lsn last);
    void fail_link(Peer& peer);
    bool send_in_window(Peer& peer, LinkId to, ByteView envelope, Bytes body);
    bool ping(Peer& peer, LinkId to);
    void take_pong(Peer& peer, LinkId from, const Pong& pong);
    void send_sync_pages();
    void end_settled();
    uint32_t lag_to_tell(const Peer& peer) const;
    void publish_views();
    void resume_risk();
    Lsn skip_records_without_data(Lsn safe);
    void publish_risk(Instant now);
    size_t streaming_peers() const;
    void rearm_when_caught_up(Nanos round_trip);
    bool may_confirm(const Peer& peer) const;
    void note_refusal(Peer& peer, const Incoming& incoming, const Envelope& envelope);
    void show_doubt();
    void narrow_order(ReplicaCounts following, Instant now, Nanos round_trip);
    LogView log_view();
    Result<LogPoint> settled_point(Peer& peer);
    size_t free_slot() const;
    Nanos until_next_deadline() const;

    const SqliteApi& api_;
    ShipLoopOptions options_;
    std::string doubter_;  // the endpoint that the notice names
    Log& log_;
    Control& control_;
    CaptureLoop& capture_;
    Event wake_;
    WakePipe wake_pipe_;
    Mailbox<std::pair<std::string, Body>> posted_;  // endpoint, message
    Link* link_ = nullptr;                          // of peer_auth_
    std::unique_ptr<PeerAuth> own_peer_auth_;
    PeerAuth* peer_auth_ = nullptr;  // ours, or the host's
    std::unique_ptr<MemberListSender> member_list_sender_;
    std::unique_ptr<WitnessLinks> witness_links_;
    std::unique_ptr<SyncWorker> syncs_;
    std::vector<std::unique_ptr<Peer>> peers_;
    std::map<LinkId, Peer*> by_link_;
    std::vector<std::string> endpoints_;
    std::string own_endpoint_;  // the address that members get for this node
    std::vector<Member> witnesses_;
    std::optional<Bytes> members_file_;  // its content when it last needed no change
    bool has_members_ = false;
    DivergedOfMembers diverged_heard_;  // and not in the file yet; here zero is a value
    RateLimit member_polls_{500ms};
    RateLimit key_polls_{10ms};
    Instant news_waits_until_{0};           // see LogView
    Instant settled_at_{0};                 // when a commit that waits was last settled
    bool commits_are_close_ = true;         // the last commit came soon after `settled_at_`
    std::optional<Instant> expects_until_;  // as in the control block
    Lsn unexpected_after_;                  // the last commit after which none was expected
    SyncJob jobs_ = 0;
    // This node has reused positions of that epoch. No further replica may follow them.
    std::optional<Epoch> set_back_in_;
    std::deque<std::pair<Peer*, ReplicaProgressEvent>> pending_;  // events raised by actions
    Rearm rearm_;
    Rearm order_rearm_;
    Gathering gathering_;
    uint64_t earlier_bytes_ = 0;      // of the log, from before this engine; see resume_risk()
    bool has_heard_replica_ = false;  // until then, ControlBlock::safe_lsn is an earlier engine's
    struct {
        Lsn from, to, end;
    } skipped_;           // the last answer of skip_records_without_data(), and the log's end then
    LagHistory history_;  // of the log
    // The log may lack commits: capture is held up, or another node may have the lease.
    std::optional<Instant> log_may_lack_since_;
    uint32_t degraded_logged_ = 0;  // ControlBlock::degraded as it was last noted
    std::atomic<bool> stopping_{false};
    // Every member has applied the log up to here. Zero: some member lacks something. Callers
    // compare the value with the log's present end, so that newer records count.
    std::atomic<uint64_t> shipped_to_{0};
    std::atomic<uint64_t> members_kept_{0};
    // The same, except for members that are being synced, or are away and have the log durably.
    std::atomic<uint64_t> served_to_{0};
    std::atomic<uint64_t> present_served_to_{0};  // the same, except for all that are away
    std::atomic<bool> capture_has_stopped_{false};
    std::thread thread_;
};

}  // namespace tanist

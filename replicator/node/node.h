// This folder is one daemon: roles begin and end here. It may use all of replicator and failover
// but http, sync, store, cli and the subfolders of the roles.
//
// The part of a daemon that serves one database: the engine of a primary, or a replica, and the
// change between these roles while the process runs. The Node owns what outlives a role: the flock
// on ship.lock, the bound endpoints, the admin socket, and the node file.
//
//   primary ── fence ──> fenced ── unfence ──> primary
//   primary, fenced ── a higher epoch is found ──> replica; its own records are kept
//   replica ── promote ──> primary
//   replica ── its log has records that the new primary lacks ──> replica; they are saved
//
// Threads: those of the role, the admin thread, and the node thread. Only the node thread starts
// and stops roles. A role change is durable in the node file before the database serves the new
// role. After a crash the next start completes the change.
#pragma once

#include "replicator/group/saved_copies.h"
#include "replicator/node/admin_commands.h"
#include "replicator/node/handover.h"
#include "replicator/node/role/member_probes.h"
#include "replicator/peer/local/ship_lock.h"

namespace tanist {

class Node final : RoleHost {
  public:
    // Takes the flock, binds the endpoints, and starts the role in the node file. refused: another
    // process serves this database.
    static Result<std::unique_ptr<Node>> start(const SqliteApi& api, NodeOptions options);
    ~Node() override { stop(Nanos(0)); }
    // For a planned stop. If this node is the primary and a replica can take over, that
    // replica does. Returns when this is decided, or after `patience`.
    void hand_over(Nanos patience);
    void stop(Nanos patience);  // ships or applies the records received so far; idempotent
    // True if the node has ended: idle, for a service, or by an error. `reason` says which.
    bool finished(std::string* reason);
    // True if the node's directory was moved, replaced or deleted. Nothing may be written at its
    // old path. The process must end as if it were killed.
    bool lost_its_directory() const { return !ship_lock_.is_in_place(); }
    // The current path of the moved directory's database; "" if there is none.
    std::string new_place() const;
    // True if the node has ended because a sync of its log failed, or a change of role lacked room.
    // A new Node can continue from the state on the disk.
    bool may_start_again() const { return role_.may_start_again(); }
    void wait_finished(int wake_fd);  // returns when finished or wake_fd is readable
    std::shared_ptr<const LogCipher> log_key() const { return options_.settings.log_key; }
    Role role() const { return role_.role(); }
    const std::vector<std::string>& endpoints() const override { return endpoints_; }  // as bound
    // tanist:// addresses with an open invitation, if this node waits to be added to a cluster.
    const std::vector<std::string>& invitations() const { return invitations_; }

  private:
    Node(const SqliteApi& api, NodeOptions options)
        : options_(std::move(options)), site_{api, layout_, options_, control_, *this} {}
    Status open();
    Status open_log_key();
    void check_log_key();
    void check_given_path();
    std::string why_unfit_to_lead() const;
    void check_witness_is_empty();
    void delete_old_copies(Nanos keep);
    Status bind();
    Status start_threads();
    void note_service_settings();
    void open_admin_socket();
    void keep_replica_rule();
    void repeat_failed_steps();
    void show_step(Topic topic, const std::string& effect, const Status& outcome);
    void run();
    Refuse refusal_of(const Hello& hello, Epoch theirs, Epoch ours);

    void handle(node_order::Command& command);
    void handle(node_order::Leave& order) { handover_.carry_out(order); }
    void handle(failover::event::Received& vote) { elections_.take(vote); }
    void handle(MemberList& given) { elections_.adopt(given); }
    void handle(node_order::OfHost& order) {
        if (elections_.is_current(order)) handover_.carry_out(order.action);
    }
    void handle(MemberSaid& said) { elections_.take(said); }
    void handle(Superseded& news) { change_.supersede(news); }
    void handle(Divergence& found) { change_.save_diverged(found); }

    // -- RoleHost
    JoinHandler& join_handler() override { return join_handler_; }
    PeerAuth& peer_auth() override { return peer_auth_; }
    std::string own_endpoint() const override;
    bool serve(const Incoming& incoming, const Envelope& envelope) override;
    int answers_fd() const override { return commands_.answers_fd(); }
    void send_answers() override;
    Instant needs_connections_until() const override { return commands_.needs_connections_until(); }
    EpochGuard& epoch_guard() override { return epoch_guard_; }
    // If this node votes, a higher epoch takes effect only with its token.
    void superseded(const Superseded& news) override {
        epoch_guard_.votes() ? epoch_guard_.hear_of(news.epoch) : orders_.put(news);
    }
    bool seeks_voters() const override { return elections_.seeks_voters(); }
    void heard(MemberSaid said) override { orders_.put(std::move(said)); }
    Status suspect_log() override { return elections_.suspect_log(); }
    void diverged(const Divergence& found) override { orders_.put(found); }
    void answer_status_asks();
    void report_unread_vote(const NodeKey& from, const Error& why);

    NodeOptions options_;  // constant once a thread runs
    const Layout layout_{options_.db_path};
    RemovedCopies removed_copies_{layout_};
    ShipLock ship_lock_;
    LineWatch line_;
    Control control_;
    std::vector<std::string> endpoints_;
    bool path_has_led_here_ = false;  // NodeOptions::given_path
    PeerAuth peer_auth_{layout_, options_.settings};
    JoinHandler join_handler_{peer_auth_};
    std::vector<std::string> invitations_;
    EpochGuard epoch_guard_;
    Mailbox<NodeOrder> orders_;
    std::atomic<bool> key_changed_{false};  // tells the network thread to load the new identity
    RateLimit key_loads_{500ms};            // of the network thread
    RateLimit unread_votes_{1min};          // of the network thread
    std::vector<std::pair<LinkId, uint64_t>> status_asks_;  // with sessions; of the network thread
    const Site site_;
    AdminCommands commands_{layout_, peer_auth_, orders_};
    // Called by the node thread, or before it runs.
    HookRunner hooks_{options_.settings.hooks, [this](const std::string& failure) {
                          control_.set_notice(Topic::hook, failure);
                      }};
    RunningRole role_{site_, hooks_};
    RoleChange change_{site_, role_};
    Elections elections_{site_, role_, orders_, [this] {
                             key_changed_.store(true);
                             commands_.wake_network();
                         }};
    Handover handover_{site_, role_, change_, elections_};
    bool owes_rule_ = true;          // of the node thread
    bool owes_service_note_ = true;  // the same
    MemberProbes probes_;
    RateLimit repeats_{2s};  // of the node thread
    std::atomic<bool> stopping_{false};
    std::thread thread_;  // the node thread
};

// Node::start() for a daemon whose disk is full; `tanist status` shows the reason meanwhile. If a
// node `served_before` in this process, this also waits for a failing disk, and for an engine that
// took its place. Returns null if `stop_fd` became readable. `waits` runs when a wait begins.
Result<std::unique_ptr<Node>> start_when_disk_allows(
    const SqliteApi& api, const NodeOptions& options, bool served_before, int stop_fd,
    const std::function<void()>& waits = [] {});

}  // namespace tanist

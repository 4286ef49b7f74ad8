// This node as a voter: the list of voters, and the FailoverHost that runs while this node votes.
// With manual failover it runs only for an election or a switchover. The failover core decides who
// leads; Handover carries its orders out.
//
// A primary creates the list of voters, changes it by one voter at a time, and an operator can
// force a smaller one. A change closes the gate, and the same primary stands for election under the
// new list (voter_changes.cc).
//
// Thread rule: only the node thread calls these functions, unless stated otherwise. Before it runs,
// the thread that starts the node does.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "replicator/election/authority_change.h"
#include "replicator/node/node_order.h"
#include "replicator/node/role/running_role.h"
#include "replicator/peer/status_poll.h"

namespace tanist {

class Elections {
  public:
    // `key_changed` tells the network thread to load this node's new identity. All references must
    // outlive this object.
    Elections(const Site& site, RunningRole& role, Mailbox<NodeOrder>& orders,
              std::function<void()> key_changed)
        : site_(site), role_(role), orders_(orders), key_changed_(std::move(key_changed)) {}

    // Loads the list of voters. If this node votes, the EpochGuard allows nothing until a host
    // runs. Requires: the endpoints are bound.
    Status open(const NodeKey& self);
    Status start();
    // Marks the hard state as suspect, so that this node helps no candidate that lacks the lost
    // records, too. If a host runs, maintain() does that. A manual node writes `suspect`.
    Status suspect_log();
    // An operator promotes this node. Until that command ends, a log that was set back counts.
    void accept_own_log() { accepts_own_log_ = true; }
    bool manual() const { return !site_.host.epoch_guard().votes(); }
    // Manual failover: starts a new host with the current members and role. Stops a running host
    // first.
    Status start_manual();
    bool may_be_electing() const { return host_ && has_got_message_; }  // with manual failover
    void take(failover::event::Received& vote);
    void take(const MemberSaid& said);
    void stop(bool for_good);  // see FailoverHost
    // Changes the list of voters, restarts the host, and checks the application, if due. `busy`: an
    // operator's command waits for the voters, or the daemon stops, so their list must stay.
    void maintain(bool busy);
    bool watches_application() const;      // maintain() is due again in a moment
    Status ship_commits(Instant give_up);  // see Engine::await_replicas(). Requires: an engine

    FailoverHost* host() const { return host_.get(); }  // null: this node does not vote just now
    Instant host_started() const { return host_started_; }
    // A manual host serves one command, so its orders end with it. With automatic failover the next
    // host continues with the same command and token, and would not repeat a StepDown or Resume.
    bool is_current(const node_order::OfHost& order) const {
        return host_ && order.generation == generation_;
    }
    // Why a node that has voted has no list of voters; "": it has one, or never voted.
    const std::string& missing() const { return missing_; }
    void adopt(const MemberList& received);
    // Another node has led. It may have made a list that this node lacks: see step_towards().
    void forget_own_list() { own_ = {}; }
    // If this leader's list may have a rival, lists the same voters again. True: a new host runs.
    bool outrank_rival();
    // Makes a list of epoch `forced` with this node and the `answering` members only.
    Status force_voters(Epoch forced, const std::vector<Member>& answering);
    // Notes on this node that a member has another address. No quorum is needed: a voter counts by
    // its key.
    Status move(const std::string& name, const std::string& endpoint);

    // Reads the member list again. If this node votes and the file is lost, or has other voters
    // than those in force, the last good list is written back.
    const MemberList& list();
    std::vector<Member> other_members() { return list().others(self_); }
    const NodeKey& self() const { return self_; }
    // Finds the successor by name or endpoint. An empty name selects the best candidate.
    // busy: a replica follows, and may soon be a candidate.
    using IsReady = std::function<bool(const PolledStatus&)>;
    Result<Member> successor(const std::string& name, const IsReady& is_ready);

    // -- network thread
    void deliver(failover::event::Received vote);
    bool seeks_voters() const { return seeks_voters_.load(); }  // see RoleHost
    // Answers with this node's own facts, and passes a newer list to the node thread.
    VotersHave take_voters(const Voters& voters);
    // Compares the log with the position that another voter remembers of it. False: that voter's
    // message must not count, because the log is not open or its loss is not in the hard state yet.
    bool check_log(Position remembered);
    Position synced_log();  // for other voters to remember; zero: unknown
    // False: too few replicas follow for a new epoch to open. An operator's degrade does not count.
    bool can_confirm_barrier() const;

  private:
    bool is_in_force(const MemberList& received);
    Status begin_voting(const failover::Config& list, const NodeKey& founder);
    // `told`: the member list that has these voters; null: this node makes it.
    Status adopt(const failover::Config& voters, const NodeKey& founder,
                 const MemberList* received = nullptr);
    Status refuse_wrong_address(const std::string& name, const std::string& endpoint);
    bool has_taken_address(const std::string& name, const std::string& endpoint);
    bool will_elect_at(const VoterList& next);  // with these addresses
    void follow_addresses();
    void stop_for_new_list();
    Status check_ballot();  // requires: failover is manual, and no host runs
    void show_voting(const Status& outcome);
    void revive();
    Status store_suspicion();
    void end_suspicion_if_repaired();
    std::optional<failover::LogState> log_for_host(bool is_behind) const;  // any thread
    Status suspect_restored_directory(bool votes);
    void suspect_restored_log();
    Status start_host();
    void watch_application();
    void release_without_application();

    // -- voter_changes.cc
    void found_voters_when_due();
    void change_voters_when_due();
    void attempt_change();
    void publish_outcome(const std::string& problem, const Status& done);
    void enter_answers();
    Status check_answer(const Member& member) const;
    Status check_cluster(const Member& member) const;
    Status check_new_voter(const Member& member, const failover::Config& next) const;
    Result<failover::Config> with_new_voter(const failover::Config& now,
                                            const Member& member) const;
    Status found();
    Status announce_list(Epoch epoch);
    Result<std::optional<failover::Config>> next_voters(const failover::NodeView& view,
                                                        const failover::Config& now);
    bool will_elect(const failover::Config& now, const failover::Config& next) const;
    bool lacks_replicas(const failover::Config& list) const;
    bool all_follow(const failover::Config& list, Lsn end) const;
    bool all_hold_the_log(const failover::Config& list, std::optional<Lsn> end = {}) const;
    Status check_change(const failover::NodeView& view, const failover::Config& now,
                        const failover::Config& wanted) const;
    Status change_voters(const failover::NodeView& view, const failover::Config& now,
                         const failover::Config& wanted);

    const Site& site_;
    RunningRole& role_;
    Mailbox<NodeOrder>& orders_;
    const std::function<void()> key_changed_;
    NodeKey self_;
    MemberList list_;
    Bytes file_;        // of list_
    VoterList voters_;  // of the last host
    std::string missing_;
    std::string why_no_vote_;
    AuthorityChange authority_;
    bool was_away_ = false;        // this node voted before its start, and no host has run since
    bool log_is_suspect_ = false;  // and the hard state does not say so yet
    failover::ConfigId at_least_;  // older lists are not accepted
    failover::ConfigId own_;       // the last list that this process made, until another node leads
    std::map<std::string, MemberSaid> answers_;  // the newest, by endpoint
    std::atomic<bool> seeks_voters_{false};
    const Instant began_ = boot_now();
    Instant founds_after_{0};
    RateLimit changes_{2s};                    // attempts to change the list
    std::optional<std::string> last_outcome_;  // why the last one failed
    uint64_t attempts_ = 0;                    // see event::AnnounceList
    Instant host_started_{0};
    std::optional<failover::AuthoritySeries> next_series_;  // for the next host
    std::shared_ptr<VoteLink> next_link_;  // for the next host; null: it connects anew
    uint64_t generation_ = 0;              // the number of manual hosts that have stopped
    Instant needed_{0};                    // when a manual host was last needed
    std::vector<Member> started_with_;     // the members of that host
    bool has_got_message_ = false;         // that host, from another voter
    std::atomic<int> votes_queued_{0};
    // The log has lost records, and the hard state does not say so yet. The host then gets no log.
    std::atomic<bool> host_is_misled_{false};
    std::atomic<uint64_t> set_back_in_{0};  // see read_set_back()
    std::atomic<bool> accepts_own_log_{false};
    bool may_be_deposed_ = false;         // see refuse_maybe_deposed()
    RateLimit status_polls_{2s, 4};       // each may hold this thread for a second
    RateLimit revivals_{2s};              // restarts of the host
    std::optional<Instant> app_gone_at_;  // nothing: no application has used the primary
    std::mutex mutex_;  // guards the fields below; only the node thread changes the first two
    std::unique_ptr<FailoverHost> host_;
    failover::ConfigId list_id_;
    Position log_checked_;    // a remembered position up to here needs no comparison
    Position seen_in_epoch_;  // the first end that was seen in the log's last epoch
};

}  // namespace tanist

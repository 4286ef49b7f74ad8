// Asks several nodes for their status at the same time.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "replicator/base/ids.h"
#include "replicator/base/text/json_text.h"
#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"
#include "replicator/os/layout.h"

namespace tanist {

// The last record of a member's log. Strangers may read a status, so it has only a hash of the
// chain.
struct LastRecord {
    Position position;
    uint64_t chain_hash = 0;
    static LastRecord of(const LogPoint& point);
    bool operator==(const LastRecord&) const = default;
};

struct PolledStatus {
    std::string endpoint;
    bool reached = false;
    bool is_incomplete = false;  // the member could not read its own state
    Status asked = ok_status();  // an error of this node kept it from asking
    bool runs = false;           // a process has greeted, even if it did not admit this node
    std::string obstacle;        // why it was not reached; "": it was silent
    std::string cluster, group;  // hex, as in the status
    std::string role;
    Epoch epoch;
    Position log_end;  // end of the node's log, received or captured
    LastRecord last;   // zero: the log does not count, or the node is of an earlier version
    Lsn durable;
    Lsn applied;
    bool late = false;  // it applies late on purpose
    bool held = false;
    double apply_stalled_seconds = 0;  // for so long no due record has reached one of its databases
    bool suspect = false;              // its log may lack confirmed commits
    bool is_set_back = false;       // a restored primary, also as a replica until it has followed
    bool whole = false;             // its log can bring its database up to log_end
    bool superseded = false;        // it is about to become a replica
    bool open = false;              // it takes writes
    bool opening = false;           // despite `open`, no writes since its last promotion
    bool fence_lacks_mark = false;  // programs without the extension may still write
    bool blocks_election = false;   // its disk fails, and its log may lack its commits
    bool has_unpacked_commits = false;  // a group's files may be ahead of log_end
    bool lacks_commits = false;         // see failover::LogState
    Lsn primary_end;                    // as a replica last heard it
    Position primary_synced;
    // The age of a replica's last message, if an open primary sent it and is not silent yet.
    std::optional<Nanos> heard_open;
    // A replica that was removed, or has heard no primary since its start.
    bool may_be_removed = false;
    std::string database;
    std::vector<std::string> sessions;     // names of the members with which it exchanges records
    std::vector<std::string> unconnected;  // endpoints that a primary dials in vain
    std::string primary_key;               // hex, by its member list
    std::string key;  // hex; "": the node runs a version with member lists of format 1
    std::pair<Epoch, uint64_t> list;  // epoch and version of its member list
    std::string members;              // digest of the names, keys and rights in that list
    std::string differs;              // its problem of that kind; "": none
    std::string engine_problem;       // likewise
    std::string unready;              // why a replica might fail to take over just now
    std::string unfit;                // why programs could not open or write its database
    std::string late_database;  // the problem of a file that lacks commits of a replica's pack
    Json reaches;  // a replica's MemberProbes::results(); null: it is of an earlier version
    std::string stock_connections;  // a replica's warning of programs that may stay read-only
    std::string unmet;              // the rule at which its commits fail; "": none
    AckRule ack;                    // at which they would fail after a promotion
    uint32_t needed = 0;            // replicas, by the connections of the last primary
    bool lacks_archive = false;     // a replica says that it would archive nothing as the primary
    bool lacks_store = false;       // the same, apart from its archive_command
    bool lacks_command = false;     // it has no archive_command
    bool lacks_max_lag = false;     // likewise
    bool lacks_on_promote = false;
    bool lacks_encryption = false;
    bool nofailover = false;  // by a replica's settings, which the member list may lack yet
    std::chrono::milliseconds keep{0};  // its setting; zero: it takes over the primary's
    Json problems;                      // by kind
    std::string archive_problem;        // as its status has it
    Lsn log_first;                      // the first record that its log has, or will get
    std::string cannot_vote;            // why it could not store a vote just now
    bool forgot_voters = false;         // see Layout::forgot_voters()
    // Set only if the node votes.
    bool votes = false;
    Epoch elected;                // epoch of the newest token that the node knows
    std::string holder;           // key of that token's holder, hex
    Nanos withholds{0};           // how long the node will grant no vote (Voter::withholds_until)
    double promise_seconds = 0;   // left of its promise to a leader
    bool leads = false;           // the node holds an epoch
    size_t data_needed = 0;       // data members for a promotion that loses nothing
    bool is_replaceable = false;  // if all other voters run, they can elect and confirm
    std::pair<Epoch, uint64_t> voters;             // epoch and version of its list of voters
    std::map<std::string, std::string> addresses;  // of those voters, by key in hex
    std::pair<Epoch, uint64_t> policy;  // epoch and step of its newest policy; zero: none
    size_t policy_k = 0;
    Position watermark;  // see failover::NodeView
    bool lost_hard_state = false;
    bool leaderless = false;
};

// Reads another node's status. Fields that are absent or of another type stay as they are, and
// `reached` stays false if the text is no status. `epoch`: of the message that had the text.
void read_status(const std::string& status, Epoch epoch, PolledStatus& into);

// What the primary with this `status` does and the replica `name` would not do, with the remedy.
// "": nothing is known.
std::string what_successor_lacks(const Json& status, const Settings& settings,
                                 const std::string& name, const PolledStatus& said);

// Those of `members` that the replica has probed in vain.
std::vector<Member> unreached_by(const PolledStatus& said, std::vector<Member> members);
std::string say_unreached(const std::vector<Member>& members);  // follows that replica's name
std::string remedy_for_unreached(const Layout& layout, const Member& member);

// A node that is down at its removal is never told, and takes its primary for lost. True: the
// primary of `list` may live, and none of the `answers` has heard from it that it is a member.
// `answers` include this node's own status. Only manual failover needs this test.
bool may_all_be_removed(const MemberList& list, std::span<const PolledStatus> answers);

// How long an operator's command waits for a connection to a node.
constexpr Nanos kPollPatience = std::chrono::seconds(1);

// Returns the answers in the order of `members`; uses the keys of this node. A node that refuses
// the connection is given up at once. A node that sends nothing is given up after `patience`. A
// node that accepts the connection gets first_answer_within(), and kPollPatience at least.
std::vector<PolledStatus> poll_status(const Layout& layout, const Settings& settings,
                                      const std::vector<Member>& members, Nanos patience);
// Error: a member is silent only because this node could not ask it.
Status check_asked(std::span<const PolledStatus> answers);

}  // namespace tanist

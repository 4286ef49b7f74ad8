// An operator's command to a node: the body of a `command` message. It is one JSON object with the
// fields below that are not empty or false. Parsing is pure and bounded. An unknown field is
// refused, because it may be the one that makes the command harmless.
//
// Over the network, a command must carry a ticket: a random number that the node gave this key
// shortly before, valid once. So a repeated or late command does nothing.
#pragma once

#include <array>
#include <map>
#include <string>
#include <string_view>

#include "replicator/base/ids.h"
#include "replicator/base/result.h"
#include "replicator/os/clock.h"

namespace tanist {

struct OperatorCommand {
    enum class Kind {
        ticket,  // changes nothing
        fence,
        unfence,
        promote,
        switchover,
        pause,
        resume,
        recover,
        verify,  // changes nothing
        resync,
        hold,
        degrade,
        members_list,  // changes nothing
        members_add,
        members_remove,
        members_allow_lead,
        members_move,  // of this node alone, so not is_about_members()
    };
    Kind kind = Kind::ticket;
    std::string ticket = {};
    std::string who = {};       // admin socket: the local user; else set by the node
    std::string to = {};        // switchover: the member that takes over
    std::string asserted = {};  // promote: the node that the operator declares dead
    std::string node = {};      // members: an endpoint, an address, a key or a name; resync
    std::string name = {};      // members add, members move
    bool dry_run = false;
    bool force = false;
    bool accept_loss = false;
    bool degrade = false;      // promote: the command `degrade` follows
    bool release = false;      // hold: apply again; degrade: wait again
    bool no_lead = false;      // members add
    bool witness = false;      // members add
    bool is_operator = false;  // members add: `node` is an operator's key
    bool operator==(const OperatorCommand&) const = default;
};

const char* to_string(OperatorCommand::Kind kind);
// Returns the target for the audit log, without secrets.
std::string target_of(const OperatorCommand& command);
bool is_about_members(OperatorCommand::Kind kind);

// invalid: the message has the reason.
Result<OperatorCommand> parse_operator_command(std::string_view json);
std::string operator_command_json(const OperatorCommand& command);

// The valid tickets. Pure. If there are too many, the oldest becomes invalid.
class Tickets {
  public:
    using Number = std::array<uint8_t, 16>;
    static constexpr size_t kOutMax = 64;
    static constexpr Nanos kGoodFor = std::chrono::seconds(10);

    // Returns `random` as text.
    std::string give(const NodeKey& to, const Number& random, Instant now);
    // True if the ticket was given to this key within kGoodFor. A ticket works once.
    bool take(const NodeKey& from, const std::string& ticket, Instant now);

  private:
    struct Out {
        NodeKey to;
        Instant given{0};
    };
    std::map<std::string, Out> out_;
};

}  // namespace tanist

// Commands that a node's daemon carries out and answers with JSON. On the node's own machine they
// go through its admin socket, and everybody who may open the socket may command. Over the network
// they go over CURVE and need an operator's key.
#pragma once

#include "failover/cli/commands.h"
#include "failover/cli/output.h"
#include "replicator/members/identity.h"
#include "replicator/members/node_address.h"
#include "replicator/wire/message.h"

namespace tanist {

using Kind = OperatorCommand::Kind;

// The target is a database, whose daemon is asked; the endpoint (ipc://) of an admin socket; or the
// tanist:// address of a node, with `as` for the key (identity_of). If no daemon serves the
// database, some commands start one in the background.
//
// Returns the answer if the daemon carried the command out. `whole`, if given, gets the answer in
// either case. Errors: refused, unreachable, or what the daemon reported. unknown_outcome: the
// daemon got the command and did not answer in time.
Result<Json> command_node(Options ask, Kind kind, Nanos patience, Json* whole = nullptr);
// The same, but repeats the command for up to `patience` while the daemon answers with
// `wait_seconds`: it has changed nothing, and expects the obstacle to pass.
Result<Json> command_node_when_ready(const Options& ask, Kind kind, Nanos patience);

// Loads the identity from an operator's directory, or from a database's node.
Result<Identity> identity_of(const std::string& as);

// command_members.cc

// Replaces a short form in `name` by the whole name of the target's member (members/short_name.h).
Status expand_member_name(const Options& options, std::string& name);

// posix_engine.cc

// Starts `tanistd --engine --db DB` and waits a moment for it to take its lock.
Status start_engine(const std::string& db);

// `self`: as in Call::open(). unreachable: no answer in time.
Result<StatusText> ask_status(const NodeAddress& node, const Identity* self);

}  // namespace tanist

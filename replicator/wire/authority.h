// Decides which message types a sender may send to an endpoint that this node bound. Pure; the link
// has already checked the keys behind a Caller. Answers on a connection that this node opened are
// not judged here: such a connection reaches the holder of one key only.
//
//   message                                  local endpoint        member            stranger
//   hello, data, heartbeat, refuse,          no signed member      right to lead     never
//   sync_begin, sync_ask, sync_pages,          list on this node
//   sync_end, ping
//   history, roster, members, voters         the same as hello
//   vote                                     the same as hello     not an operator   never
//   join                                     never                 right to admit    while inviting
//   status_ask                               unless closed         always            when open
//   command                                  never                 operators only    never
//   everything else                          never                 never             never
//
// Another user of this machine can only act as this node's primary, and must know the cluster id.
// No other message and no page reveals that id to such a user.
//
// An operator is a member whose only right is `operate`: it sends commands and asks for the status.
// A node's key never sends commands, whatever its rights. The admin socket is not judged here:
// every process that can open it may send commands.
#pragma once

#include "replicator/wire/link.h"
#include "replicator/wire/message.h"

namespace tanist {

struct AuthorityPolicy {
    bool keyed = false;  // this node holds a signed member list: streams need a key
    bool inviting = false;
    bool status_local = true;
    bool status_strangers = false;
    bool runs_as_root = false;  // a primary connects only to its own user and to root
};

// Returns "" if the message is allowed, else a short reason.
const char* why_denied(const Caller& caller, MessageType type, const AuthorityPolicy& policy);

// Returns "" unless the message names a node other than the owner of the authenticated key.
const char* why_forged(const Caller& caller, const Body& body);

}  // namespace tanist

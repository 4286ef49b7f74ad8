// This folder has identities, the member list, invitations and set-up. It may use config.
//
// The one document that lists the members of a cluster: <db>-tanist/members. It has the names,
// addresses, keys and rights, and with automatic failover the voters and their rules. Only the
// primary changes it. Every node keeps the same signed text. Format: docs/failover.md.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "replicator/base/limits.h"
#include "replicator/members/identity.h"
#include "replicator/os/layout.h"

namespace tanist {

constexpr size_t kListedNodesMax = limits::kMembersMax + 16;
constexpr size_t kMemberListBytesMax = 60u << 10;  // fits in a control message
// Without a bound on the step, a list with the highest version could never be replaced.
constexpr uint64_t kListVersionStepMax = 1u << 20;
constexpr Rights kPrimaryRights = Rights{}.with(Right::lead).with(Right::admit);

struct Member {
    std::string name = {};      // unique; by default the host name, or HOST:PORT if that is taken
    std::string endpoint = {};  // "": an operator, or a primary that does not listen
    NodeKey key = {};           // zero: a plain member that has not answered yet
    NodeKey old_key = {};       // also accepted during a rotation; zero: none
    Rights rights = {};
    bool plain = false;        // on the primary's machine; its key identifies it and admits nobody
    bool witness = false;      // holds no data
    bool of_settings = false;  // stays only while the primary's setting `replicas` names it
    uint16_t priority = 100;   // this and the next are the member's own settings
    bool nofailover = false;

    bool holds(const NodeKey& asked) const {
        return !asked.is_zero() && (asked == key || asked == old_key);
    }
    NodeKey server_key() const { return plain ? NodeKey{} : key; }  // for PeerAuth::connect()
    bool operator==(const Member&) const = default;
};

struct MemberList {
    ClusterId cluster;
    Epoch epoch;           // in which `author` made this version
    uint64_t version = 0;  // 0: there is no list
    NodeKey author;
    std::vector<Member> nodes;
    Bytes voters;    // an encoded failover::Config; empty: failover is manual
    NodeKey signer;  // the author, unless this node converted the list or noted a new address
    Signature signature;

    const Member* node_of(const NodeKey& key) const;
    Member* node_of(const NodeKey& key);
    Member* named(const std::string& name_or_endpoint);
    // The nodes that `self` can connect to.
    std::vector<Member> others(const NodeKey& self) const;
    bool is_later_than(const MemberList& other) const {
        return std::pair(epoch, version) > std::pair(other.epoch, other.version);
    }
    bool has_keys() const;
    // Whether `self` accepts only the keys of this list. A plain member trusts the local user.
    bool binds(const NodeKey& self) const;
    Rights rights_of(const NodeKey& key) const;
    bool may_lead(const NodeKey& key) const {
        return !has_keys() || rights_of(key).has(Right::lead);
    }
    std::vector<AllowedKey> allowed() const;  // including old keys
    bool operator==(const MemberList&) const = default;
};

bool is_member_name(const std::string& name);
// invalid: a field breaks its limits. refused: the list is full, or has that name, endpoint or key.
Status add_member(MemberList& list, Member member);
// Returns the entry of the node of `layout`, whose key is `self`. Adds it if it is missing.
Member& enter_self(MemberList& list, const Layout& layout, const NodeKey& self);
// Notes that the plain member at `endpoint` answered with `key`, unless another member has it.
void enter_key(MemberList& list, const std::string& endpoint, const NodeKey& key);
// The name that this node was added with, or that of its machine if it began the cluster.
std::string own_name(const Layout& layout, const NodeKey& self);

// Makes the next version, with `identity` as its author.
void sign_list(MemberList& list, const Identity& identity);
// Signs a change that concerns this node alone. The primary's next version replaces it.
void sign_copy(MemberList& list, const Identity& identity);
// Returns "" if `offered` is of the same cluster, and its signer may admit by `held`. So no node
// can give itself a right. If `held` has no keys, the signer must be `first_signer`.
std::string why_list_untrusted(const MemberList& held, const MemberList& offered,
                               const NodeKey& first_signer);
// As why_list_untrusted(); also refuses a list that is not newer than `held`.
std::string why_list_refused(const MemberList& held, const MemberList& offered,
                             const NodeKey& first_signer);

// -- key rotation
//
//   1. The node creates a new identity beside the present one (identity.next).
//   2. The list gets the new key, with the present one as old key. Both are accepted. A node that
//      is not the primary asks for this with a new_key message.
//   3. When every node keeps that list, the node uses the new identity.
//   4. A list without the old key ends the rotation.

// Returns the bytes that both signatures of a new_key message cover.
Bytes new_key_statement(const ClusterId& cluster, const NodeKey& old_key, const NodeKey& new_key);
// Step 2. refused: the node is unknown or in a rotation, or the new key is in use or no public key.
Status begin_rotation(MemberList& list, const NodeKey& old_key, const NodeKey& new_key);

// -- member_file.cc

Bytes encode_member_list(const MemberList& list);
// Pure and bounded. Errors: version; corrupt, also if the signature is not the signer's.
Result<MemberList> decode_member_list(ByteView bytes);
// An absent file gives version 0. The three files of format 1 give an unsigned list.
Result<MemberList> read_member_list(const Layout& layout);
// Requires: the directory's lock.
Status write_member_list(const Layout& layout, const MemberList& list);
// Replaces the files of format 1. Requires: ship.lock, so that no earlier version reads them.
Status convert_member_list(const Layout& layout);
// By name or endpoint.
Result<Member> find_member(const std::vector<Member>& members, const std::string& name);
// The nodes that this one can connect to.
Result<std::vector<Member>> read_other_members(const Layout& layout);
// This node's entry, if the list has an address for it.
std::optional<Member> read_own_address(const Layout& layout);
// Whether this node's group has automatic failover.
bool has_voters(const Layout& layout);
// The same, for a caller that has the result of read_member_list().
bool has_voters(const Layout& layout, const Result<MemberList>& list);

// `self` is this node's key. The list has an entry for it.
using ListChange = std::function<Status(MemberList& list, const NodeKey& self)>;
// For the primary: returns the next version, signed, or the present one if nothing changes.
Result<MemberList> draft_member_list(const Layout& layout, const ListChange& change);
// The same under the directory's lock, and stored.
Status change_member_list(const Layout& layout, const ListChange& change);
// For any node: changes this node's copy alone (sign_copy()).
Status change_own_copy(const Layout& layout, const ListChange& change);

}  // namespace tanist

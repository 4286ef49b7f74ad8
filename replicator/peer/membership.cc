#include "replicator/peer/membership.h"

#include <algorithm>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>

#include "replicator/config/alarm.h"
#include "replicator/config/host_name.h"
#include "replicator/config/primary_endpoint.h"
#include "replicator/members/setup.h"
#include "replicator/peer/join.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;
using Json = nlohmann::ordered_json;

constexpr Nanos kJoinPatience = 8s;
// Rights of the primary, whose identity signs the list, and of members that may become primary.
constexpr Rights kPrimaryRights = Rights{}.with(Right::lead).with(Right::admit);
constexpr Rights kOperatorRights = Rights{}.with(Right::operate);

Result<NodeFile> set_up_node(const Layout& layout) {
    Result<NodeFile> node = read_node_file(layout.node());
    if (node || node.error().code != Errc::not_found) return node;
    return Error{Errc::not_found,
                 layout.db + " is not set up for replication; run: tanist init " + layout.db};
}

Status check_primary(const Layout& layout) {
    Result<NodeFile> node = set_up_node(layout);
    if (!node) return std::move(node).error();
    if (node->role == Role::primary) return ok_status();
    return Error{Errc::refused,
                 layout.db + " is a replica; its members are kept by the primary, run it there"};
}

// The entry of the primary of this directory. It need not be in its members file.
Member own_entry(const Layout& layout, const MemberList& list) {
    const Result<Identity> self = Identity::load(layout.identity());
    const NodeKey key = self ? self->key() : NodeKey{};
    return {.name = own_name(layout, key),
            .endpoint = read_primary_endpoint(layout),
            .key = list.version > 0 ? key : NodeKey{}};
}

bool is_same(const Member& a, const Member& b) {
    return a.name == b.name || (!a.key.is_zero() && a.key == b.key) ||
           (!a.endpoint.empty() && a.endpoint == b.endpoint);
}

using Change = std::function<Status(Membership&)>;

// Applies `change` under the directory's lock and writes both files, the list first. After a crash
// in between, a removed node may still be a member, but its key is not admitted any more.
Result<Membership> change_files(const Layout& layout, const Change& change) {
    TANIST_TRY(check_primary(layout));
    Result<File> lock = lock_directory(layout.directory);
    if (!lock) return std::move(lock).error();
    Result<Membership> membership = read_membership(layout);
    if (!membership) return std::move(membership).error();
    const uint64_t version = membership->list.version;
    TANIST_TRY(change(*membership));
    if (membership->list.version != version) {
        TANIST_TRY(write_member_list(layout.member_list(), membership->list));
    }
    TANIST_TRY(write_members(layout.members(), membership->members));
    return membership;
}

// Requires: the caller holds the directory's lock, or compares the list's version under it later.
Status sign(const Layout& layout, MemberList& list) {
    Result<Identity> self = Identity::load(layout.identity());
    if (!self) return std::move(self).error();
    if (!list.rights_of(self->key()).has(Right::admit)) {
        return Error{Errc::refused,
                     "this node may not admit members; run this on the cluster's primary"};
    }
    sign_list(list, *self);
    return ok_status();
}

// Adds the new node and signs the list. A new list begins with this node.
Status list_new_node(const Layout& layout, const ListedNode& fresh, MemberList& list) {
    if (list.version == 0) {
        Result<NodeFile> node = read_node_file(layout.node());
        if (!node) return std::move(node).error();
        Result<Identity> self = Identity::load(layout.identity());
        if (!self) return std::move(self).error();
        list.cluster = node->cluster;
        TANIST_TRY(add_listed(list, {.name = node->name.empty() ? host_name() : node->name,
                                     .endpoint = "",
                                     .key = self->key(),
                                     .old_key = {},
                                     .rights = kPrimaryRights}));
    }
    TANIST_TRY(add_listed(list, fresh));
    return sign(layout, list);
}

// The new node joins first; this node's files follow. After a crash in between, repeating the
// command is safe: a joined node accepts the list of a member that may admit.
Result<Membership> add_by_address(const Layout& layout, const OperatorCommand& command) {
    Result<NodeAddress> address = parse_node_address(command.node);
    if (!address) return std::move(address).error();
    TANIST_TRY(check_primary(layout));
    Result<Membership> before = read_membership(layout);
    if (!before) return std::move(before).error();
    Result<Identity> self = Identity::load(layout.identity());
    if (!self) return std::move(self).error();
    const Member member{.name = command.name,
                        .endpoint = address->endpoint,
                        .key = address->key,
                        .witness = command.witness};
    std::vector<Member> members = before->members;
    TANIST_TRY(add_member(members, member));
    MemberList list = before->list;
    TANIST_TRY(
        list_new_node(layout,
                      {.name = members.back().name,
                       .endpoint = address->endpoint,
                       .key = address->key,
                       .old_key = {},
                       .rights = command.no_lead || command.witness ? Rights{} : kPrimaryRights},
                      list));
    Status joined = join(*self, *address, list, kJoinPatience);
    if (!joined) {
        if (joined.error().code == Errc::refused &&
            joined.error().message.find("used already") != std::string::npos) {
            raise_alarm(layout, command.who, joined.error().message);
        }
        return std::move(joined).error();
    }
    return change_files(layout, [&](Membership& now) -> Status {
        if (now.list.version != before->list.version) {
            return Error{Errc::busy, "the members were changed meanwhile; run this again"};
        }
        now.list = list;
        return add_member(now.members, member);
    });
}

// An operator runs no daemon, so there is no join: the operator's key is only added to the signed
// list.
Status add_operator(const Layout& layout, const OperatorCommand& command, Membership& membership) {
    if (membership.list.version == 0) {
        return Error{Errc::refused,
                     "this cluster knows nobody by a key yet; add a node by the tanist:// address "
                     "that it prints first"};
    }
    if (command.name.empty()) {
        return Error{Errc::invalid, "an operator needs a name, for the audit log: --name NAME"};
    }
    ListedNode fresh{
        .name = command.name, .endpoint = "", .key = {}, .old_key = {}, .rights = kOperatorRights};
    if (command.node.size() != 2 * sizeof(NodeKey::bytes) ||
        !parse_hex(command.node, fresh.key.bytes.data(), fresh.key.bytes.size())) {
        return Error{Errc::invalid,
                     "an operator's key is 64 hex digits; `tanist keys make DIR` makes one and "
                     "shows it"};
    }
    TANIST_TRY(add_listed(membership.list, std::move(fresh)));
    return sign(layout, membership.list);
}

// Every node that gets the new list closes the removed key's connections.
Status take_off(const Layout& layout, const std::string& name, Membership& membership) {
    NodeKey key;
    for (const ListedNode& node : membership.list.nodes) {
        if (is_operator(node.rights) && node.name == name) key = node.key;
    }
    if (key.is_zero()) {
        const Member self = own_entry(layout, membership.list);
        if (name == self.name || name == self.endpoint) {
            return Error{Errc::refused,
                         name + " is this primary; hand over first: tanist switchover " +
                             layout.db + " --to MEMBER"};
        }
        for (const Member& member : membership.members) {
            if (member.name == name || member.endpoint == name) key = member.key;
        }
        TANIST_TRY(remove_member(membership.members, name));
    }
    if (key.is_zero() || !remove_listed(membership.list, key)) return ok_status();
    return sign(layout, membership.list);
}

// The primary's daemon sends the new list to every member.
Status allow_lead(const Layout& layout, const std::string& name, Membership& membership) {
    const auto named = std::find_if(
        membership.members.begin(), membership.members.end(),
        [&](const Member& member) { return member.name == name || member.endpoint == name; });
    if (named == membership.members.end()) {
        return Error{Errc::not_found, "no member is named " + name};
    }
    auto& nodes = membership.list.nodes;
    const auto listed = std::find_if(
        nodes.begin(), nodes.end(), [&](const ListedNode& node) { return node.holds(named->key); });
    if (listed == nodes.end()) {
        return Error{Errc::refused, name + " is connected to without a key, so it needs no right"};
    }
    if (listed->rights.has(Right::lead) && listed->rights.has(Right::admit)) return ok_status();
    listed->rights = kPrimaryRights;
    return sign(layout, membership.list);
}

}  // namespace

Result<Membership> read_membership(const Layout& layout) {
    Result<NodeFile> node = set_up_node(layout);
    if (!node) return std::move(node).error();
    Result<std::vector<Member>> members = read_members(layout.members());
    if (!members) return std::move(members).error();
    Result<MemberList> list = read_member_list(layout.member_list());
    if (!list) return std::move(list).error();
    return Membership{std::move(members).value(), std::move(list).value()};
}

Result<Membership> change_membership(const Layout& layout, const OperatorCommand& command) {
    using Kind = OperatorCommand::Kind;
    if (command.kind == Kind::members_add && is_node_address(command.node)) {
        return add_by_address(layout, command);
    }
    return change_files(layout, [&](Membership& membership) -> Status {
        if (command.kind == Kind::members_remove) {
            return take_off(layout, command.node, membership);
        }
        if (command.kind == Kind::members_allow_lead) {
            return allow_lead(layout, command.node, membership);
        }
        if (command.is_operator) return add_operator(layout, command, membership);
        if (command.name == own_entry(layout, membership.list).name) {
            return Error{Errc::refused,
                         command.name + " is the name of this primary; choose another --name"};
        }
        return add_member(membership.members, {.name = command.name,
                                               .endpoint = command.node,
                                               .key = {},
                                               .witness = command.witness});
    });
}

std::string membership_json(const Layout& layout, const Membership& membership) {
    Result<Control> control = Control::open(layout.control(), false, false);
    std::vector<Member> all = membership.members;
    const bool is_primary = check_primary(layout).ok();  // else the reports are of an earlier role
    if (is_primary) {
        const Member self = own_entry(layout, membership.list);
        std::erase_if(all, [&](const Member& member) { return is_same(member, self); });
        all.insert(all.begin(), self);
    }
    const std::string primary = read_primary_endpoint(layout);
    Json members = Json::array();
    for (const Member& member : all) {
        std::optional<PeerReport> report;
        if (control && is_primary) report = control->peer_at(member.endpoint);
        members.push_back({{"name", member.name},
                           {"endpoint", member.endpoint},
                           {"witness", member.witness},
                           {"key", member.key.is_zero() ? Json() : Json(to_string(member.key))},
                           {"state", member.endpoint == primary ? "primary"
                                     : member.witness           ? "witness"
                                     : report                   ? to_string(report->state)
                                                                : "unknown"}});
    }
    Json operators = Json::array();
    for (const ListedNode& node : membership.list.nodes) {
        if (!is_operator(node.rights)) continue;
        operators.push_back({{"name", node.name}, {"key", to_string(node.key)}});
    }
    const Json json{{"database", layout.db}, {"members", members}, {"operators", operators}};
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

}  // namespace tanist

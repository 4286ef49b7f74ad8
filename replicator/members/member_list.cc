#include "replicator/members/member_list.h"

#include <algorithm>
#include <utility>

#include "replicator/config/node_file.h"
#include "replicator/config/settings.h"

namespace tanist {
namespace {

constexpr size_t kNameBytesMax = 120;

Status check_member(const Member& member) {
    if (member.plain || !member.endpoint.empty()) {
        TANIST_TRY(member.plain ? check_endpoint(member.endpoint)
                                : check_any_endpoint(member.endpoint));
    }
    if (member.endpoint.size() > limits::kMemberEndpointBytesMax) {
        return invalid("a member's endpoint has at most " +
                       std::to_string(limits::kMemberEndpointBytesMax) +
                       " characters; give its host a shorter name");
    }
    if (member.endpoint.ends_with(":*")) {
        return invalid(member.endpoint +
                       " has no port: a member is connected to, so "
                       "its real port is needed");
    }
    if (!is_member_name(member.name)) {
        return invalid("a member's name has at most " + std::to_string(kNameBytesMax) +
                       " printable characters and no spaces");
    }
    if (!member.plain && !curve_key_of(member.key)) return invalid("a node's key is no public key");
    if ((member.rights.bits & ~kRightsKnown) != 0) return invalid("unknown rights");
    return ok_status();
}

// An earlier version noted no name.
std::string first_name(const Layout& layout) {
    const Result<NodeFile> node = read_node_file(layout.node());
    return node && !node->name.empty() ? node->name : layout.db;
}

}  // namespace

const Member* MemberList::node_of(const NodeKey& key) const {
    for (const Member& node : nodes) {
        if (node.holds(key)) return &node;
    }
    return nullptr;
}

Member* MemberList::node_of(const NodeKey& key) {
    return const_cast<Member*>(std::as_const(*this).node_of(key));
}

Member* MemberList::named(const std::string& name_or_endpoint) {
    if (name_or_endpoint.empty()) return nullptr;
    for (Member& node : nodes) {
        if (node.name == name_or_endpoint || node.endpoint == name_or_endpoint) return &node;
    }
    return nullptr;
}

std::vector<Member> MemberList::others(const NodeKey& self) const {
    std::vector<Member> found = nodes;
    std::erase_if(found, [&](const Member& m) { return m.holds(self) || m.endpoint.empty(); });
    return found;
}

bool MemberList::has_keys() const {
    return std::any_of(nodes.begin(), nodes.end(), [](const Member& m) { return !m.plain; });
}

bool MemberList::binds(const NodeKey& self) const {
    const Member* node = node_of(self);
    return node != nullptr ? !node->plain : has_keys();
}

Rights MemberList::rights_of(const NodeKey& key) const {
    const Member* node = node_of(key);
    return node == nullptr || node->plain ? Rights{} : node->rights;
}

std::vector<AllowedKey> MemberList::allowed() const {
    std::vector<AllowedKey> keys;
    for (const Member& node : nodes) {
        for (const NodeKey& key : {node.key, node.old_key}) {
            if (node.plain || key.is_zero()) continue;
            if (auto curve = curve_key_of(key)) keys.push_back({*curve, key, node.rights});
        }
    }
    return keys;
}

Result<Member> find_member(const std::vector<Member>& members, const std::string& name) {
    for (const Member& member : members) {
        if (member.name == name || member.endpoint == name) return member;
    }
    return Error{Errc::not_found, "no member is named " + name + "; see: tanist members list"};
}

bool is_member_name(const std::string& name) {
    return !name.empty() && name.size() <= kNameBytesMax &&
           std::ranges::all_of(name, [](char c) { return c > ' ' && c < 0x7f; });
}

Status add_member(MemberList& list, Member member) {
    const size_t scheme = member.endpoint.find("://");
    if (member.name.empty() && scheme != std::string::npos)
        member.name = member.endpoint.substr(scheme + 3);
    TANIST_TRY(check_member(member));
    std::erase_if(list.nodes, [&](const Member& other) {
        return other.of_settings && other.endpoint == member.endpoint;
    });
    for (const Member* other :
         {list.named(member.name), list.named(member.endpoint), list.node_of(member.key)}) {
        if (other == nullptr) continue;
        if (other->endpoint.empty() && !is_operator(other->rights) && !other->holds(list.author))
            return refused("member " + other->name +
                           " is there already, without an address; give it one with `tanist "
                           "members move`, or remove it first if it lost its directory");
        return refused("member " + other->name + " (" + other->endpoint +
                       ") is there already; remove it first if it lost its directory");
    }
    const bool full =
        !member.endpoint.empty() && list.others(list.author).size() >= limits::kMembersMax;
    if (full || list.nodes.size() >= kListedNodesMax) {
        return refused("there are already " + std::to_string(list.nodes.size()) +
                       " members, which is the most");
    }
    list.nodes.push_back(std::move(member));
    return ok_status();
}

Member& enter_self(MemberList& list, const Layout& layout, const NodeKey& self) {
    if (Member* known = list.node_of(self)) return *known;
    const std::string name = first_name(layout);
    Member* own = list.named(name);
    if (own == nullptr || !own->plain) {
        own = &*list.nodes.insert(list.nodes.begin(),
                                  {.name = own == nullptr ? name : to_string(self), .plain = true});
    }
    own->key = self;
    return *own;
}

void enter_key(MemberList& list, const std::string& endpoint, const NodeKey& key) {
    Member* member = list.named(endpoint);
    if (member != nullptr && member->plain && list.node_of(key) == nullptr) member->key = key;
}

std::string own_name(const Layout& layout, const NodeKey& self) {
    const Result<MemberList> list = read_member_list(layout);
    const Member* listed = list ? list->node_of(self) : nullptr;
    return listed != nullptr ? listed->name : first_name(layout);
}

Bytes new_key_statement(const ClusterId& cluster, const NodeKey& old_key, const NodeKey& new_key) {
    constexpr std::string_view kContext = "tanist new key 1\n";
    Bytes bytes(kContext.begin(), kContext.end());
    ByteWriter(bytes).fields(cluster, old_key, new_key);
    return bytes;
}

Status begin_rotation(MemberList& list, const NodeKey& old_key, const NodeKey& new_key) {
    Member* node = list.node_of(old_key);
    if (node == nullptr || node->key != old_key)
        return refused("the member list has no node with key " + to_string(old_key));
    if (!node->old_key.is_zero())
        return refused("a rotation of " + node->name + " is going on already");
    if (list.node_of(new_key) != nullptr || !curve_key_of(new_key))
        return refused("the new key is in use already, or is none");
    node->old_key = std::exchange(node->key, new_key);
    return ok_status();
}

void sign_list(MemberList& list, const Identity& identity) {
    ++list.version;
    list.author = identity.key();
    sign_copy(list, identity);
}

std::string why_list_untrusted(const MemberList& held, const MemberList& offered,
                               const NodeKey& first_signer) {
    if (!held.has_keys() && offered.signer != first_signer) {
        return "the member list is not signed by the node that holds the invitation";
    }
    if (held.has_keys() && offered.cluster != held.cluster)
        return "the member list is of another cluster";
    if (!(held.has_keys() ? held : offered).rights_of(offered.signer).has(Right::admit)) {
        return "the member list is signed by " + to_string(offered.signer) +
               ", which may not admit members";
    }
    if (offered.version > held.version + kListVersionStepMax) {
        return "the member list has version " + std::to_string(offered.version) +
               ", which no later list could exceed";
    }
    return "";
}

std::string why_list_refused(const MemberList& held, const MemberList& offered,
                             const NodeKey& first_signer) {
    const std::string why = why_list_untrusted(held, offered, first_signer);
    if (!why.empty() || offered.is_later_than(held) || !held.has_keys()) return why;
    return "the member list has version " + std::to_string(offered.version) +
           ", this node holds version " + std::to_string(held.version) + " of epoch " +
           std::to_string(held.epoch.value);
}

}  // namespace tanist

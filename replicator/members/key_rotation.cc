#include "replicator/members/key_rotation.h"

#include <utility>

namespace tanist {

Bytes new_key_statement(const ClusterId& cluster, const NodeKey& old_key, const NodeKey& new_key) {
    constexpr std::string_view kContext = "tanist new key 1\n";
    Bytes bytes(kContext.begin(), kContext.end());
    ByteWriter(bytes).fields(cluster, old_key, new_key);
    return bytes;
}

Status begin_rotation(MemberList& list, const NodeKey& old_key, const NodeKey& new_key) {
    Member* node = list.node_of(old_key);
    if (node == nullptr || node->key != old_key) {
        return refused("the member list has no node with key " + to_string(old_key));
    }
    if (!node->old_key.is_zero()) {
        return refused("a rotation of " + node->name + " is going on already");
    }
    if (list.node_of(new_key) != nullptr || !curve_key_of(new_key)) {
        return refused("the new key is in use already, or is none");
    }
    node->old_key = node->key;
    node->key = new_key;
    return ok_status();
}

bool end_rotation(MemberList& list, const NodeKey& new_key) {
    Member* node = list.node_of(new_key);
    return node != nullptr && node->key == new_key && !std::exchange(node->old_key, {}).is_zero();
}

}  // namespace tanist

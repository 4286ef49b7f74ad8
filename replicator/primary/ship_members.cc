// The ship thread reads its peers from the member list, and completes that list.
#include <algorithm>
#include <utility>

#include "replicator/base/hash.h"
#include "replicator/base/text/host_port.h"
#include "replicator/config/host_name.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/members/setup.h"
#include "replicator/os/random.h"
#include "replicator/primary/ship_loop.h"

namespace tanist {

PrimaryIdentity primary_identity(const NodeFile& node, const NodeKey& key) {
    // All ship loops of this process use the same number.
    static const uint64_t random = random_u64() % (1 << kProcessBits) | 1;
    const uint64_t instance = hash64(view_of(to_string(boot_id()) + node.place));
    return {.cluster = node.cluster,
            .group = node.group,
            .node = key,
            .name = {},  // see ShipLoop::start()
            .epoch = node.epoch,
            .process = static_cast<uint32_t>(instance << kProcessBits | random)};
}

// True if this node's `listed` address is more likely to work than its own endpoint.
bool ShipLoop::is_proved(const MemberList& list, const std::string& listed) const {
    if (listed.empty()) return false;
    // Other voters have reached that address. The address of a wildcard is a guess.
    const auto voters = config_of(list);
    if (!voters || voters->members.size() >= 2 || endpoints_.empty()) return true;
    if (options_.settings.advertise.empty() && is_wildcard(endpoints_.front())) return true;
    const auto serves = [&](const std::string& own) {
        return own == listed || (is_wildcard(own) && HostPort(own).port == HostPort(listed).port);
    };
    // A former primary has reached `listed`, and this node has not moved since.
    return std::ranges::any_of(endpoints_, serves) &&
           read_reached_at(options_.layout) == own_endpoint_;
}

// Adds the facts that only the running primary knows: its address, the replicas of its settings,
// and the keys that plain members answered with.
void ShipLoop::complete(MemberList& list) const {
    const auto has = [](const std::vector<std::string>& all, const std::string& one) {
        return std::find(all.begin(), all.end(), one) != all.end();
    };
    const std::vector<std::string>& replicas = options_.settings.replicas;
    for (const std::string& endpoint : replicas) {
        if (list.named(endpoint) != nullptr) continue;
        list.nodes.push_back(
            {.name = endpoint, .endpoint = endpoint, .plain = true, .of_settings = true});
    }
    const NodeKey& key = peer_auth_->identity().key();
    // Any program may start an engine, also one without the service's options or environment.
    const bool own_settings = enter_self(list, options_.layout, key).holds(list.author) &&
                              (options_.is_service || !replicas.empty());
    std::erase_if(list.nodes, [&](const Member& m) {
        if (!m.plain || m.holds(key) || m.endpoint.empty()) return false;
        const bool may_be_self = m.key.is_zero() || m.of_settings;
        return (may_be_self && m.endpoint == own_endpoint_) || has(endpoints_, m.endpoint) ||
               (own_settings && m.of_settings && !has(replicas, m.endpoint));
    });
    Member& self = *list.node_of(key);
    if (list.named(own_endpoint_) == nullptr && !is_proved(list, self.endpoint))
        self.endpoint = own_endpoint_;
    self.priority = options_.settings.failover.priority;
    self.nofailover = options_.settings.failover.nofailover;
    for (const auto& peer : peers_) {
        if (!peer->answered_as.is_zero()) enter_key(list, peer->member.endpoint, peer->answered_as);
    }
}

// A new primary signs the list again, so that it outranks the lists of earlier primaries. The
// second call does that, because writers wait for this engine during the first.
void ShipLoop::reload_members() {
    // After a late mount, the paths lead to the files of another node.
    if (!member_polls_.allows(boot_now()) || control_.was_removed()) return;
    keep_diverged();
    show_doubt();
    const Layout& layout = options_.layout;
    const Result<Bytes> bytes = read_file(layout.members(), kMemberListBytesMax);
    if (bytes && *bytes == members_file_) return;
    const Result<MemberList> held = read_member_list(layout);
    // Somebody has removed or emptied the file.
    const auto is_lost = [&](const Result<MemberList>& list) {
        return list ? list->version == 0 : is_missing_or_empty(layout.members());
    };
    if (is_lost(held) && has_members_ && peer_auth_->list().version != 0) {
        const Result<File> lock = lock_directory(layout.directory);
        if (lock && is_lost(read_member_list(layout)))
            show_list_write(layout, write_member_list(layout, peer_auth_->list()));
        return;
    }
    // The status reports the error. A node that was just elected must ship, or it holds its lease
    // and never takes writes.
    if (!held && peers_.empty()) ship_to(peer_auth_->list().others(peer_auth_->identity().key()));
    if (!held) return;
    MemberList list = *held;
    complete(list);
    const Member* owner = list.named(own_endpoint_);
    if (owner != nullptr && !owner->holds(peer_auth_->identity().key())) {
        control_.set_notice(Topic::event,
                            own_endpoint_ + " is the address of the member " + owner->name +
                                ", so this node does not announce it; correct `advertise` or "
                                "`listen`, or run: tanist members move");
    }
    const bool current = list == *held && list.epoch >= options_.self.epoch;
    if (current && bytes) members_file_ = *bytes;
    if (current) control_.set_problem(Topic::member_list, "");  // a command may have written it
    if (options_.ships && !current && (has_members_ || list != *held)) {
        const auto stored = change_member_list(layout, [&](MemberList& next, const NodeKey&) {
            complete(next);
            return ok_status();
        });
        show_list_write(layout, stored);
        // The list has this node's own address, which no primary has proved.
        const Member& self = *list.node_of(peer_auth_->identity().key());
        if (stored && self.endpoint == own_endpoint_ && read_reached_at(layout) != own_endpoint_)
            static_cast<void>(remove_path(layout.reached_at()));
    }
    peer_auth_->reload();
    if (peer_auth_->list().version < list.version) members_file_.reset();  // its read failed
    has_members_ = true;
    ship_to(list.others(peer_auth_->identity().key()));
}

// A write costs syncs on this thread, so it does not follow each report. After an error the next
// call writes the reports.
void ShipLoop::keep_diverged() {
    if (diverged_heard_.empty()) return;
    const Result<DivergedOfMembers> kept = read_diverged_of_members(options_.layout);
    if (!kept) return;
    DivergedOfMembers next = diverged_heard_;
    next.insert(kept->begin(), kept->end());
    std::erase_if(next, [](const auto& member) { return member.second == 0; });
    if (next == *kept || keep_diverged_of_members(options_.layout, next)) diverged_heard_.clear();
}

// A member that left the list is disconnected, and its slot in the control block stays empty.
void ShipLoop::ship_to(std::vector<Member> members) {
    witnesses_ = members;
    std::erase_if(witnesses_, [](const Member& member) { return !member.witness; });
    std::erase_if(members, [&](const Member& member) { return member.witness || !options_.ships; });
    std::erase_if(peers_, [&](std::unique_ptr<Peer>& peer) {
        // The answers of a peer do not hold for another member at its address.
        const Member& known = peer->member;
        const auto same = std::ranges::find_if(members, [&](const Member& m) {
            return m.endpoint == known.endpoint &&
                   (m.plain || known.plain || m.holds(known.key) || known.holds(m.key));
        });
        if (same != members.end()) {
            peer->member = *same;
            members.erase(same);
            return false;
        }
        perform(*peer, replica_progress_action::Disconnect{});
        options_.reported(peer->member.endpoint, {PeerState::connecting, ""}, Lsn(0));
        control_.set_ack(peer->slot, {});
        has_heard_replica_ = true;  // safe_lsn may have been this one's
        return true;
    });
    for (const Member& member : members) {
        if (peers_.size() >= limits::kMembersMax) break;
        auto peer = std::make_unique<Peer>();
        peer->member = member;
        peer->progress = std::make_unique<ReplicaProgress>(options_.self, random_u64());
        peer->slot = free_slot();
        control_->acks.store(
            std::max(control_->acks.load(), static_cast<uint32_t>(peer->slot) + 1));
        peers_.push_back(std::move(peer));
    }
    control_->peers.store(static_cast<uint32_t>(peers_.size()));
}

}  // namespace tanist

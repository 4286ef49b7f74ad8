#include "replicator/peer/find_newer_epoch.h"

#include <algorithm>
#include <utility>

#include "replicator/config/trust.h"
#include "replicator/members/member_list.h"
#include "replicator/os/mount/mount.h"
#include "replicator/os/notes.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/peer/status_poll.h"

namespace tanist {
namespace {

// A primary's start waits this long for machines that are off. A connection takes one round trip.
constexpr Nanos kPatience = 400ms;

Nanos patience_of(const MemberList& list, const Settings& settings) {
    return are_members_far(list, settings) ? kPollPatience : kPatience;
}

}  // namespace

Position Furthest::expected_of(const Layout& layout, const NodeFile& self) const {
    return !self.moved && self.boot != to_string(boot_id_of(layout.directory)) ? synced : end;
}

bool are_members_far(const MemberList& list, const Settings& settings) {
    const Result<failover::Config> voters = config_of(list);
    return settings.failover.profile == FailoverSettings::Profile::wan ||
           (voters &&
            voters->timing.lease == failover::timing_of(failover::TimingProfile::wan).lease);
}

Result<std::optional<Superseded>> find_newer_epoch(const Layout& layout, const Settings& settings,
                                                   const NodeFile& self, Furthest* furthest,
                                                   Nanos patience) {
    auto members = TANIST_TRY(read_other_members(layout));
    for (const std::string& endpoint : settings.replicas) {
        members.push_back({.name = endpoint, .endpoint = endpoint, .plain = true});
    }
    MemberList list = TANIST_TRY(read_member_list(layout));
    // Only nodes that may lead are believed: PeerAuth::may_lead().
    std::erase_if(members, [&](const Member& member) { return !list.may_lead(member.key); });
    const Result<Identity> identity = Identity::load(layout.identity());
    std::optional<Superseded> highest;
    const bool is_moved =
        self.moved || TANIST_TRY(place_of(layout.directory, self.place)) != self.place;
    if (furthest != nullptr) furthest->is_moved = is_moved;
    const bool is_urgent = !is_moved && self.role != Role::fenced;
    const auto answers =
        poll_status(layout, settings, members, is_urgent ? patience_of(list, settings) : patience);
    TANIST_TRY(check_asked(answers));
    for (size_t i = 0; i < answers.size(); ++i) {
        const PolledStatus& answer = answers[i];
        if (furthest != nullptr && !answer.reached && !members[i].witness)
            furthest->silent.push_back(answer);
        if (!answer.reached || answer.cluster != to_string(self.cluster) ||
            answer.group != to_string(self.group)) {
            continue;
        }
        if (furthest != nullptr) furthest->answers.push_back(answer);
        if (furthest != nullptr && answer.log_end.epoch >= self.epoch) {
            // During a rotation a member answers under one of its two keys.
            if (answer.key == to_string(members[i].old_key)) members[i].key = members[i].old_key;
            if (answer.log_end > furthest->end) furthest->member = members[i];
            furthest->end = std::max(furthest->end, answer.log_end);
            const Position synced = std::min(answer.log_end, answer.primary_synced);
            if (synced.epoch >= self.epoch) furthest->synced = std::max(furthest->synced, synced);
            furthest->led_later |= answer.log_end.epoch > self.epoch &&
                                   answer.log_end.epoch == answer.elected && identity &&
                                   answer.holder == to_string(identity->key());
        }
        if (answer.epoch <= self.epoch) continue;
        if (!highest || answer.epoch > highest->epoch) {
            highest = Superseded{answer.epoch, answer.endpoint};
        }
    }
    return highest;
}

bool fence_if_rejected(NodeFile& node, const Furthest& heard) {
    const auto member = std::ranges::find_if(heard.silent, &PolledStatus::runs);
    // A member that answers would tell of a newer epoch.
    if (!heard.is_moved || member == heard.silent.end() || heard.end != Position{}) return false;
    node.awaits_member = std::exchange(node.role, Role::fenced) == Role::primary;
    note(NoteLevel::error,
         "fenced: this primary was moved or restored, and a member runs but does not answer it; "
         "`tanist unfence` asks again",
         {{"member", member->endpoint}});
    return true;
}

Status refuse_maybe_deposed(const Layout& layout, const Furthest& heard, bool begins_epoch) {
    if (TANIST_TRY(stat_if_there(layout.forgot_voters())).bytes == 0) return ok_status();
    if (heard.silent.empty()) return replace_file(layout.forgot_voters(), {});
    if (!begins_epoch) return ok_status();
    return refused("this node has booted since it led, and " + heard.silent.front().endpoint +
                   " may have been elected meanwhile; start that member first, or if no member "
                   "has led since, repeat: tanist members forget-voters " +
                   layout.argument());
}

Status refuse_second_instance(const Layout& layout, const Settings& settings, const NodeKey& self,
                              Control& control) {
    const MemberList list = TANIST_TRY(read_member_list(layout));
    const Member* own = list.node_of(self);
    if (own == nullptr || own->endpoint.empty()) return ok_status();
    const auto answers = poll_status(layout, settings, {*own}, patience_of(list, settings));
    if (answers[0].key != to_string(self)) return check_asked(answers);
    std::string why = layout.db + " is a copy of the member " + own->name + ", which runs at " +
                      own->endpoint + "; to use the copy, remove " + layout.directory;
    Result<NodeFile> node = read_node_file(layout.node());
    if (!node) why += "; it may take writes, because its fence failed: " + node.error().message;
    if (node &&
        (std::exchange(node->role, Role::fenced) == Role::primary ||
         std::exchange(node->awaits_member, false)) &&
        !has_voters(layout)) {
        auto shown = static_cast<uint32_t>(Role::primary);
        control->role.compare_exchange_strong(shown, static_cast<uint32_t>(Role::fenced));
        const Status written = write_node_file(layout.node(), *node);
        why += written
                   ? "; if this is the original, stop that node and run `tanist unfence`"
                   : "; it may take writes, because its fence failed: " + written.error().message;
    }
    control.reset_problems(Topic::other, why);
    return refused(why);
}

Result<NodeFile> enter_epoch(const Layout& layout, NodeFile node, Lsn end, bool elected,
                             bool log_failed) {
    std::string boot = to_string(boot_id_of(layout.directory));
    // With elections, only a token begins an epoch. Until then commits belong to the last one.
    if (elected && node.epoch.value != 0) return node;
    if (node.epoch.value == 0 || node.boot != boot || log_failed) {
        bool first_start = node.epoch.value != 0 && node.boot.empty();
        node.before_boot = node.boot.empty() ? Position{} : Position{node.epoch, end};
        if (!first_start) node.epoch = node.epoch.next();
        node.boot = boot;
        TANIST_TRY(write_node_file(layout.node(), node));
    }
    return node;
}

}  // namespace tanist

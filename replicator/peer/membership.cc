#include "replicator/peer/membership.h"

#include "replicator/base/text/json_text.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/node_address.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/peer/call.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/peer/status_poll.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

// A removed node is cut off at once, and loses its vote only by an election.
Status check_voters_can_elect(const MemberList& rest, const Member& removed) {
    const Result<failover::Config> config = config_of(rest);
    if (!config || !has_vote(*config, removed)) return ok_status();
    std::vector<NodeKey> voters = config->voters();
    const size_t leaving = std::erase_if(voters, [&](const NodeKey& voter) {
        return !failover::is_authority(voter) && rest.node_of(voter) == nullptr;
    });
    if (leaving < 2 || failover::can_elect(*config, voters)) return ok_status();
    return Error{Errc::busy,
                 "an earlier member still has its vote, and without both no election "
                 "would succeed; see the notice in `tanist status`, and try again (--force for a "
                 "leaked key)"};
}

// Without a lease the primary could not even give a new member its vote.
Status check_lease_stays(const Layout& layout, const MemberList& rest, const Member& removed) {
    const Result<Control> control = Control::open(layout.control(), false, false);
    if (!control && control.error().code != Errc::not_found) return control.error();
    const Result<failover::Config> config = config_of(rest);
    if (!control || !config) return ok_status();
    const Json elections = parse_json(control->failover());
    size_t staying = config->authority() && !flag(at(elections, "authority"), "fails") ? 1 : 0;
    bool supports_lease = false;
    for (const Json& voter : at(elections, "voters")) {
        const Instant heard{static_cast<int64_t>(number(voter, "heard_ns"))};
        if (!flag(voter, "self") && boot_now() - heard > config->timing.lease) continue;
        if (text(voter, "name") == removed.name)
            supports_lease = true;
        else
            ++staying;
    }
    if (!supports_lease || staying * 2 > config->members.size()) return ok_status();
    if (config->members.size() == 2 && rest.others(rest.author).empty()) {
        return refused(
            "without " + removed.name +
            " the last voter has no majority, and writes would stop; add a member first, or stop "
            "all daemons and run `tanist members forget-voters` (--force for a leaked key)");
    }
    return Error{Errc::busy, "without " + removed.name +
                                 " too few voters answer, and writes would stop; first start the "
                                 "others or add a member; a lone node needs `tanist members "
                                 "forget-voters` (--force for a leaked key)"};
}

bool holds_lease(const Layout& layout) {
    const Result<Control> control = Control::open(layout.control(), false, false);
    const uint64_t until_ns =
        control ? number(parse_json(control->failover()), "lease_until_ns") : 0;
    return boot_now() < Instant{static_cast<int64_t>(until_ns)};
}

// A primary without a lease must be elected again, without the removed voter. A running one needs
// an election to take that vote away, and with keys it no longer hears that voter. So a silent
// member must go first.
Status check_rest_elects(const Layout& layout, const MemberList& rest, const Member& removed,
                         const NodeKey& self, bool runs) {
    const Result<failover::Config> config = config_of(rest);
    if (!config || rest.voters.empty() || removed.endpoint.empty() || (runs && !rest.has_keys()))
        return ok_status();
    std::vector<Member> asked = rest.others(self);
    asked.push_back(removed);
    const std::vector<PolledStatus> answers = poll_status(layout, Settings{}, asked, kPollPatience);
    TANIST_TRY(check_asked(answers));
    if (runs && std::ranges::all_of(answers, &PolledStatus::reached)) return ok_status();
    // The next election has the list without that voter only if this process has made the present
    // one.
    const Result<Control> control = Control::open(layout.control(), false, false);
    const bool drops_vote =
        runs && control && !flag(parse_json(control->failover()), "list_is_inherited");
    failover::Config next = *config;
    std::erase_if(next.members,
                  [&](const auto& voter) { return drops_vote && removed.holds(voter.node); });
    const auto can_elect = [&](std::span<const PolledStatus> present, failover::NodeSet suspects) {
        std::vector<NodeKey> voters = config->voters();
        std::erase_if(voters, [&](const NodeKey& voter) {
            return voter != self && !failover::is_authority(voter) &&
                   std::ranges::count(present, to_string(voter), &PolledStatus::key) == 0;
        });
        const bool is_gone = present.size() < answers.size();
        return failover::can_elect(is_gone ? next : *config, voters, suspects);
    };
    const auto is_needed = [&](failover::NodeSet suspects) {
        return can_elect(answers, suspects) &&
               !can_elect(std::span(answers).first(answers.size() - 1), suspects);
    };
    std::vector<NodeKey> suspects = config->voters();
    std::erase_if(suspects, [&](const NodeKey& voter) {
        const auto said = std::ranges::find(answers, to_string(voter), &PolledStatus::key);
        return said == answers.end() || !said->suspect;
    });
    if (!is_needed(suspects) && !is_needed({})) return ok_status();
    if (runs) {
        return Error{Errc::busy, "without " + removed.name +
                                     " too few voters answer to elect a primary; first start or "
                                     "remove the others (--force for a leaked key)"};
    }
    return refused("this node is stopped or has no lease, and without " + removed.name +
                   " too few voters answer to elect it; first start it and the others; a lone node "
                   "needs `tanist members forget-voters` (--force for a leaked key)");
}

// The voters lower k only by an election whose first record k replicas confirm.
Status check_majority_can_shrink(const Layout& layout, const MemberList& rest,
                                 const NodeKey& self) {
    const Result<Control> control = Control::open(layout.control(), false, false);
    if (!control && control.error().code != Errc::not_found) return control.error();
    if (!control || !unpack_commit_policy((*control)->commit_policy).rule.majority)
        return ok_status();
    const int64_t k = int64_t{(*control)->confirmations} - 1;
    if (k < 2 || std::ranges::count(rest.others(self), false, &Member::witness) >= k)
        return ok_status();
    return Error{Errc::busy, "the voters still count on " + std::to_string(k) +
                                 " replicas, and lower that only while all members follow; start "
                                 "them, or add a replica first"};
}

// Call it again under the list's lock. A list that a former primary signs has the epoch and the
// version of its successor's next list, which this node would then refuse.
Status check_is_primary(const Layout& layout) {
    const NodeFile node = TANIST_TRY(read_set_up_node(layout));
    if (node.role == Role::primary) return ok_status();
    if (node.role == Role::fenced)
        return refused(layout.named() +
                       " changes no members while it is fenced; see: tanist status " +
                       layout.argument());
    return refused(layout.named() + " is a " + to_string(node.role) +
                   "; its members are kept by the primary, run it there");
}

// With automatic failover, a new member is of no use unless it can vote.
Status check_voters_take(const MemberList& list, bool has_key) {
    if (list.voters.empty()) return ok_status();
    const failover::Config voters = TANIST_TRY(config_of(list));
    const size_t authorities = voters.authority() != nullptr;
    // A node with keys takes no vote of a node without, so the primary would lose its lease.
    if (has_key && !list.has_keys() && voters.members.size() > 1 + authorities)
        return refused(
            "the voters of this cluster have no keys, and could not vote with a member that has "
            "one; see docs/security.md, \"From one machine to several\"");
    if (list.others(list.author).size() + 1 + authorities < failover::kMembersMax)
        return ok_status();
    return refused("with automatic failover a cluster has at most " +
                   std::to_string(failover::kMembersMax) + " members; first remove one");
}

constexpr Nanos kJoinPatience = std::chrono::seconds(8);

// Hands `list` to a node that printed an invitation. There is no second attempt: the node may have
// handled the first.
Result<Joined> join(const Layout& layout, const std::string& who, const NodeAddress& address,
                    const MemberList& list) {
    const Result<Identity> self = Identity::load(layout.identity());
    Call call = TANIST_TRY(self ? Call::open(address.endpoint, &*self, address.key) : self.error());
    call.ask(Join{address.invite.value_or(InviteSecret{}), self->key(), encode_member_list(list)});
    Result<Joined> joined = call.answer<Joined>(
        kJoinPatience,
        "no answer from a node with that key on " + address.endpoint +
            "; does its tanistd run there, is the port open, is its invitation still "
            "good? Then run the same command again, which is safe");
    if (call.refusal() == RefuseCode::invitation_used)
        raise_alarm(layout, who, joined.error().message);
    return joined;
}

// The new node joins first; this node's file follows. After a crash in between, repeating the
// command is safe: a joined node accepts the list of a member that may admit.
Status add_by_address(const Layout& layout, const OperatorCommand& command) {
    const NodeAddress address = TANIST_TRY(parse_node_address(command.node));
    const auto add = [&](MemberList& list, const NodeKey& self) -> Status {
        TANIST_TRY(check_voters_take(list, true));
        if (!list.has_keys()) list.node_of(self)->rights = kPrimaryRights;
        list.node_of(self)->plain = false;
        return add_member(list,
                          {.name = command.name,
                           .endpoint = address.endpoint,
                           .key = address.key,
                           .rights = command.no_lead || command.witness ? Rights{} : kPrimaryRights,
                           .witness = command.witness});
    };
    MemberList list = TANIST_TRY(draft_member_list(layout, add));
    const Joined joined = TANIST_TRY(join(layout, command.who, address, list));
    return change_member_list(layout, [&](MemberList& next, const NodeKey& self) -> Status {
        TANIST_TRY(check_is_primary(layout));
        TANIST_TRY(add(next, self));
        // An earlier version answers with a path.
        if (!command.name.empty() || !is_member_name(joined.name) || joined.name[0] == '/' ||
            next.named(joined.name) != nullptr)
            return ok_status();
        next.nodes.back().name = joined.name;
        ++next.version;  // the node holds a version without that name
        return ok_status();
    });
}

// An operator runs no daemon, so there is no join.
Status add_operator(const OperatorCommand& command, MemberList& list) {
    if (!list.has_keys()) {
        return refused(
            "this cluster knows nobody by a key yet; add a node by the tanist:// address "
            "that it prints first");
    }
    if (command.name.empty()) {
        return invalid("an operator needs a name, for the audit log: --name NAME");
    }
    Member fresh{.name = command.name, .rights = Rights{}.with(Right::operate)};
    if (!parse_hex(command.node, fresh.key.bytes.data(), fresh.key.bytes.size())) {
        return invalid(
            "an operator's key is 64 hex digits; `tanist keys make DIR` makes one and "
            "shows it");
    }
    return add_member(list, std::move(fresh));
}

Error comes_back(const std::string& endpoint) {
    return refused(endpoint +
                   " stays a member while the setting `replicas` names it; remove it there, "
                   "restart the primary's daemon, and repeat this if it is still listed");
}

// Neither this process nor an application's engine has the options of the service.
Status check_stays_away(const Layout& layout, const std::string& endpoint) {
    if (TANIST_TRY(is_replica_of_service(layout, endpoint))) return comes_back(endpoint);
    if (TANIST_TRY(is_ship_lock_held(layout.ship_lock()))) return ok_status();
    const Settings file = TANIST_TRY(read_settings(layout.settings()));
    if (std::ranges::count(file.replicas, endpoint) != 0) return comes_back(endpoint);
    return ok_status();
}

Status apply_command(const Layout& layout, const OperatorCommand& command, MemberList& list,
                     const NodeKey& self) {
    if (command.kind == OperatorCommand::Kind::members_add) {
        if (command.is_operator) return add_operator(command, list);
        if (command.name == list.node_of(self)->name) {
            return refused(command.name + " is the name of this primary; choose another --name");
        }
        if (command.no_lead && !command.witness) {
            return invalid(
                "--no-lead needs a member with a key; give its tanist:// address, or set "
                "nofailover = true on " +
                command.node);
        }
        TANIST_TRY(check_voters_take(list, false));
        return add_member(list, {.name = command.name,
                                 .endpoint = command.node,
                                 .plain = true,
                                 .witness = command.witness});
    }
    const bool removes = command.kind == OperatorCommand::Kind::members_remove;
    Member* member = list.named(command.node);
    if (member == nullptr || (!removes && is_operator(member->rights)))
        return Error{Errc::not_found, "no member is named " + command.node};
    if (!removes) {
        if (member->plain)
            return refused(command.node +
                           " is connected to without a key, so it can have no right");
        if (member->witness)
            return refused(command.node + " is a witness, so it can have no right");
        member->rights = kPrimaryRights;
        return ok_status();
    }
    if (member->holds(self)) {
        return refused(command.node + " is this primary; hand over first: tanist switchover " +
                       layout.argument() + " --to MEMBER");
    }
    if (member->plain && !command.force) TANIST_TRY(check_stays_away(layout, member->endpoint));
    const Member removed = *member;
    std::erase(list.nodes, removed);
    if (command.force) return ok_status();
    TANIST_TRY(check_voters_can_elect(list, removed));
    const bool runs = TANIST_TRY(is_ship_lock_held(layout.ship_lock()));
    if (runs) TANIST_TRY(check_lease_stays(layout, list, removed));
    TANIST_TRY(check_rest_elects(layout, list, removed, self, runs && holds_lease(layout)));
    const bool has_data = !removed.witness && !is_operator(removed.rights);
    return has_data ? check_majority_can_shrink(layout, list, self) : ok_status();
}

Status change_as_primary(const Layout& layout, const OperatorCommand& command) {
    TANIST_TRY(check_is_primary(layout));
    if (command.kind == OperatorCommand::Kind::members_add && is_node_address(command.node))
        return add_by_address(layout, command);
    return change_member_list(layout, [&](MemberList& list, const NodeKey& self) -> Status {
        TANIST_TRY(check_is_primary(layout));
        return apply_command(layout, command, list, self);
    });
}

constexpr Nanos kListSpreadsWithin = 3s;
constexpr Nanos kListPoll = 50ms;

// Returns one who has yet to obey `list`: the engine, or a member that streams. "": nobody.
// `all`: a member without a session counts, too.
std::string who_lacks(const MemberList& list, const std::vector<Member>& members,
                      const Layout& layout, const Control& control, bool all) {
    std::vector<Member> streaming;
    for (const Member& member : members) {
        const std::optional<PeerReport> report = control.peer_at(member.endpoint);
        if (!report && !member.witness) return "the daemon";
        if (all || (report && report->state == PeerState::streaming)) streaming.push_back(member);
    }
    if (control->peers.load() != std::ranges::count(members, false, &Member::witness))
        return "the daemon";
    for (const PolledStatus& said : poll_status(layout, Settings{}, streaming, kPollPatience)) {
        if (said.reached ? said.list < std::pair(list.epoch, list.version) : all)
            return said.endpoint;
    }
    return "";
}

// A failover undoes a change that only the primary's file has.
// Until a member hears of a removal, it would follow the removed node, or vote for it.
std::string await_list(const Layout& layout, const Control& control, bool removes,
                       const std::function<void()>& start_engine) {
    const Result<MemberList> list = read_member_list(layout);
    Result<std::vector<Member>> members = read_other_members(layout);
    if (!list || !members) return "the daemon";
    std::erase_if(*members, [&](const Member& m) { return m.witness && list->voters.empty(); });
    const bool must_tell = removes && !members->empty();
    // An application's engine leaves by itself. A service was stopped on purpose.
    if (must_tell && start_engine && control->rule_follows_files.load() &&
        !engine_lives(layout.ship_lock()))
        start_engine();
    const Instant give_up = boot_now() + kListSpreadsWithin;
    for (; engine_lives(layout.ship_lock()); pause_for(kListPoll)) {
        const std::string late = who_lacks(*list, *members, layout, control, must_tell);
        if (late.empty() || boot_now() >= give_up) return late;
    }
    return must_tell ? "the daemon" : "";
}

// Without this, the node would take its primary for lost, and could be promoted beside it.
// Returns the name of a remaining member with the same key, or "" if the node was told.
Result<std::string> tell_of_removal(const Layout& layout, const Member& removed) {
    if (removed.endpoint.empty()) return Error{Errc::unreachable, "it has no address"};
    const PolledStatus said = poll_status(layout, Settings{}, {removed}, kPollPatience)[0];
    if (!said.reached) return Error{Errc::unreachable, "it does not answer"};
    const MemberList list = TANIST_TRY(read_member_list(layout));
    if (said.list.second == 0) return std::string();  // it knows no cluster
    for (const Member& member : list.nodes) {
        if (said.key == to_string(member.key)) return member.name;
    }
    const Identity self = TANIST_TRY(Identity::load(layout.identity()));
    const NodeKey key = said.key == to_string(removed.old_key) ? removed.old_key : removed.key;
    Call call = TANIST_TRY(Call::open(removed.endpoint, removed.plain ? nullptr : &self, key));
    call.ask(Removal{encode_member_list(list)});
    TANIST_TRY(call.answer<MembersHave>(
        kFirstAnswerPatience, "it runs and does not confirm; its version may be too old"));
    return std::string();
}

// The command may end before it has told the node. So the list with that node is kept until then.
// Returns that list if this command repeats such a removal.
std::optional<MemberList> begin_removal(const Layout& layout, const Result<MemberList>& list,
                                        const std::string& node) {
    if (!list || !check_is_primary(layout)) return {};
    if (const Result<Member> member = find_member(list->nodes, node)) {
        // A full disk must not keep a leaked key in the list. An operator has no node to tell.
        if (!is_operator(member->rights))
            static_cast<void>(replace_file(layout.untold(), encode_member_list(*list)));
        return {};
    }
    const Result<Bytes> bytes = read_file(layout.untold(), kMemberListBytesMax);
    const Result<MemberList> earlier = bytes ? decode_member_list(*bytes) : bytes.error();
    if (!earlier || earlier->cluster != list->cluster) return {};
    // A member that has another address by now was not removed.
    const Result<Member> former = find_member(earlier->nodes, node);
    if (!former || find_member(list->nodes, former->name) || list->node_of(former->key) != nullptr)
        return {};
    return *earlier;
}

}  // namespace

Result<Json> change_membership(const Layout& layout, const OperatorCommand& command,
                               const std::function<void()>& start_engine) {
    if (command.kind == OperatorCommand::Kind::members_list) return Json::object();
    Result<MemberList> before = read_member_list(layout);
    if (!before && before.error().code == Errc::io) return before.error();
    const bool removes = command.kind == OperatorCommand::Kind::members_remove;
    const Result<Bytes> untold = read_file(layout.untold(), kMemberListBytesMax);
    const auto repeated = removes ? begin_removal(layout, before, command.node) : std::nullopt;
    if (repeated) before = *repeated;
    const Status changed = repeated ? ok_status() : change_as_primary(layout, command);
    audit_outcome(layout, to_string(command.kind), target_of(command), changed, command.who);
    // A list that is in place spreads, even if it is not durable here.
    if (!changed && changed.error().code != Errc::unknown_outcome) {
        // The note must still name the previous removal.
        if (removes && untold) static_cast<void>(replace_file(layout.untold(), *untold));
        return changed.error();
    }
    const Result<Control> control = Control::open(layout.control(), false, false);
    // The removed member may have been the only replica with the records up to safe_lsn.
    if (removes && control) (*control)->safe_lsn = 0;
    const std::string late = control ? await_list(layout, *control, removes, start_engine)
                             : removes && path_exists(layout.log()) ? "the daemon"
                                                                    : "";
    if (!check_is_primary(layout)) {
        return Error{
            Errc::unknown_outcome,
            layout.named() +
                " has lost its role meanwhile; check `tanist members list` on the primary"};
    }
    // Only the engine knows its options and its environment.
    Result<MemberList> list = read_member_list(layout);
    const Member* removed = removes && before ? before->named(command.node) : nullptr;
    const std::string& address =
        removed != nullptr && removed->plain ? removed->endpoint : command.node;
    const Member* again = removes && list ? list->named(address) : nullptr;
    if (again != nullptr && again->of_settings) return comes_back(again->endpoint);
    Json lacking = Json::object();
    if (!late.empty()) lacking["not_taken_by"] = late;
    if (removed != nullptr && !is_operator(removed->rights)) {
        const Result<std::string> same = tell_of_removal(layout, *removed);
        if (!same) lacking["not_told"] = same.error().message;
        if (same && !same->empty()) lacking["same_key_as"] = *same;
    }
    TANIST_TRY(changed);
    // A note that stays only lets a repeated command succeed.
    if (removes && !lacking.contains("not_told")) static_cast<void>(remove_path(layout.untold()));
    return lacking;
}

// The list changes first. After a crash the remaining files keep the node from voting.
Status forget_voters(const Layout& layout) {
    const NodeFile node = TANIST_TRY(read_set_up_node(layout));
    const ShipLock stopped = TANIST_TRY(ShipLock::take(layout.ship_lock()));
    TANIST_TRY(convert_member_list(layout));
    const bool is_leader = node.role == Role::primary || node.role == Role::fenced;
    const bool has_led = is_leader && has_voters(layout);
    // The voter's stop has run on_fence, and now no election will run on_promote.
    if (has_led && node.role == Role::primary) TANIST_TRY(replace_file(layout.missed_hook(), {}));
    const std::string led = has_led ? "has led\n" : "";  // see refuse_maybe_deposed()
    TANIST_TRY(replace_file(layout.forgot_voters(), view_of(led)));
    TANIST_TRY(change_own_copy(layout, [](MemberList& list, const NodeKey& self) {
        // Each member signs its own copy here. A rotation waits until all have the primary's again.
        if (list.author == self && !list.voters.empty()) ++list.version;
        list.voters.clear();
        return ok_status();
    }));
    for (const char* name : {"/token", "/ballot", "/promise", "/voter-logs"})
        TANIST_TRY(remove_path(layout.directory + name));
    return sync_directory(layout.directory);
}

}  // namespace tanist

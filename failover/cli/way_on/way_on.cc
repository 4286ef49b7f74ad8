#include "failover/cli/way_on/way_on.h"

#include <algorithm>
#include <cctype>

#include "failover/cli/way_on/new_member.h"
#include "failover/core/values/epoch_parts.h"
#include "replicator/base/ack_rule.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/node_file.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/members/identity.h"
#include "replicator/members/member_list.h"
#include "replicator/peer/status_poll.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

// An elected primary opens by itself, unless it waits for a node that has a problem.
Json way_to_stuck_node(const std::vector<Asked>& answering) {
    for (const Asked& node : answering) {
        if (node.said.engine_problem.empty()) continue;
        return way("no node takes writes, and " + node.name + " says: " + node.said.engine_problem,
                   node, "doctor", "");
    }
    for (const Asked& node : answering) {
        if (!node.said.leads || node.said.unconnected.empty()) continue;
        return way(
            node.name + " is elected, and does not reach " + node.said.unconnected.front() +
                "; if that lasts, repair that link, or stop this daemon so that another is elected",
            node, "doctor", "");
    }
    return {};
}

// Pure. Requires: `answering` has this node. `missing`: the names of the other members.
Json way_if_left_behind(const std::vector<Asked>& answering,
                        const std::vector<std::string>& missing, const Json& authority) {
    const Json& record = at(authority, "record");
    const std::string holder = text(record, "holder");
    if (number(record, "epoch") <= best_of(answering)->said.epoch.value ||
        std::ranges::count(missing, holder) != 0 ||
        std::ranges::count(answering, holder, &Asked::name) != 0)
        return {};
    return way(
        "the authority names a later primary that this node does not know, so force nothing; stop "
        "this node, copy `members` from a present member, and start it",
        answering.front(), "status", "");
}

// False if a node has more of the history than `best`, or has heard of more.
bool is_longest(const Asked& best, const std::vector<Asked>& answering) {
    return std::ranges::none_of(answering, [&](const Asked& node) {
        const bool heard_more =
            !node.said.whole && node.said.epoch >= best.said.epoch &&
            std::max(node.said.primary_end, node.said.applied) > best.said.log_end.lsn;
        return heard_more || std::max({node.said.log_end, node.said.watermark,
                                       node.said.primary_synced}) > best.said.log_end;
    });
}

// A copy has only the commits that the node has applied. A group's copy is made from its pack.
Json way_to_copy(std::string why, const Asked& best) {
    if (best.said.whole && best.said.held) return way(why + ", first", best, "hold --release", "");
    if (!best.said.whole) why += ", at the risk of losing commits that only its files have";
    if (best.said.whole && best.said.late)
        why += ", start " + best.name + " without its apply_delay, and when it has applied its log";
    return way(why + ", begin a new cluster with a copy", best, "backup", " new.db");
}

// `move`: the way on if this voter does not answer at its own address, else null.
Json choose_way(const std::vector<Asked>& answering, const std::vector<std::string>& missing,
                const Json& failover, const Json& move, bool may_be_removed) {
    const Json& authority = at(failover, "authority");
    const bool has_authority = flag(authority, "votes");
    const bool authority_elects = has_authority && flag(authority, "would_elect");
    // A removed member may still be a voter.
    const size_t all =
        std::max(answering.size() + missing.size(), at(failover, "voters").size()) + has_authority;
    size_t data = 0;
    size_t data_needed = 0;
    std::vector<const Asked*> without_ballot;
    for (const Asked& node : answering) {
        if (node.said.open) return {};
        data += node.has_vote && node.said.role != "witness" && !node.said.suspect;
        data_needed = std::max(data_needed, node.said.votes ? node.said.data_needed : all - 1);
        if (node.said.lost_hard_state) without_ballot.push_back(&node);
    }
    if (Json left = way_if_left_behind(answering, missing, authority); left.is_object())
        return left;
    for (const Asked& node : answering) {
        if (node.said.blocks_election)
            return way(
                "no node takes writes; make room on the disk of " + node.name + ", or repair it",
                node, "doctor", "");
    }
    std::string why = advise_to_start(missing);
    if (!missing.empty() && has_authority && flag(authority, "fails"))
        why += " or repair the authority";
    if (!missing.empty()) why += ", or if that cannot be done";
    if (!without_ballot.empty()) {
        if (missing.empty() && has_authority == authority_elects && without_ballot.size() * 2 < all)
            return {};
        // The voter may have forgotten a degrade.
        return way(why + ", at the risk of losing commits", *without_ballot.front(), "recover",
                   " --accept-suspect");
    }
    const Asked& best = *best_of(answering);
    if (best.said.role == "witness")
        return {
            {"why", why + ", restore it"}, {"on", "any node"}, {"command", "tanist restore -h"}};
    if (!best.may_lead || !best.said.whole) return way_to_copy(why, best);
    if (best.said.late)
        why += " (this ends the lag of " + best.name + "; `tanist backup` there saves that state)";
    if (best.said.held) return way(why + ", first", best, "hold --release", "");
    const size_t votes = std::ranges::count_if(answering, &Asked::has_vote);
    const bool safe = is_longest(best, answering) && (votes + authority_elects) * 2 > all &&
                      data >= data_needed && best.has_vote && knows_members(best, answering) &&
                      !may_be_removed && !best.said.problems.contains("removed") &&
                      best.said.primary_end <= best.said.log_end.lsn;
    // Behind some NATs a node cannot reach its own address. So that address is named only if
    // nothing else explains why the voters do not elect.
    if (safe && missing.empty() && move.is_object()) return move;
    const auto replicas = std::ranges::count_if(answering, [&](const Asked& node) {
        return &node != &best && node.said.role != "witness";
    });
    const auto others = static_cast<uint32_t>(replicas + missing.size());
    uint32_t needed = replicas_needed(best.said.ack, others);
    for (const Asked& node : answering) needed = std::max(needed, node.said.needed);
    if (safe && best.said.leads) return way_to_stuck_node(answering);
    if (safe && replicas >= needed) return way(why, best, "promote", "");
    // Any silent member may be the last primary.
    std::string silent;
    for (const std::string& name : missing) silent += (silent.empty() ? "" : ",") + name;
    const std::string force =
        " --force --accept-loss --assert-fenced " + shell_word(silent.empty() ? "none" : silent);
    // Only its connections may know that the commits of a last survivor would wait.
    return way(why + ", at the risk of losing commits", best, "promote",
               (safe ? "" : force) + (replicas < std::max(needed, 1u) ? " --degrade" : ""));
}

// The members with data, and the witnesses that vote.
std::vector<Member> members_to_ask(const MemberList& list, const Json& failover) {
    std::vector<Member> members = list.others({});
    std::erase_if(members,
                  [&](const Member& one) { return one.witness && !is_voter(failover, one); });
    return members;
}

// Without voters only the primary dials, so only its list counts.
Json way_to_move(const Asked& self, const Asked* primary, const std::string& listed,
                 const std::string& address) {
    const bool is_for_all = self.said.votes || primary == nullptr;
    Json move = way("the members look for this node at " + listed, is_for_all ? self : *primary,
                    "members move", " " + shell_word(self.name) + " " + shell_word(address));
    if (is_for_all) move["on"] = "every node";
    return move;
}

struct AddressAdvice {
    Json way = {};
    bool comes_first = false;  // false: only if nothing else explains the state
};

// For a node that does not answer at its `listed` address. `answering` begins with that node.
AddressAdvice advise_address(const Layout& layout, const Json& status, const Member& listed,
                             const std::vector<Asked>& answering) {
    const Asked& self = answering.front();
    const auto open = std::ranges::find(answering, true, [](auto& one) { return one.said.open; });
    const Asked* primary = open == answering.end() ? nullptr : &*open;
    const std::string listens = text(status, "endpoint");
    // A voter must advertise its address. Another node may be behind a NAT.
    const std::string before = self.said.votes ? listed.endpoint : read_reached_at(layout);
    if (listens != listed.endpoint && listens != before && !before.empty())
        return {way_to_move(self, primary, listed.endpoint, listens), true};
    const bool is_left_out = !self.said.votes && primary != nullptr && listens == listed.endpoint;
    const bool may_elect = self.said.votes && !flag(at(at(status, "failover"), "policy"), "paused");
    if (!is_left_out && !may_elect) return {};
    return {way_to_move(self, primary, listens + ", where it does not answer; correct `advertise`",
                        "ADDRESS"),
            is_left_out};
}

Json way_of_copy(const Asked& self) {
    return way(
        "the members hear another node with this key; if that lasts, this one is a copy: "
        "stop it, or begin a new cluster with its data",
        self, "backup", " new.db");
}

// A vote belongs to a key. After a lost disk or an interrupted rotation, a member has another one.
bool has_vote(const Json& failover, const PolledStatus& node) {
    const auto is_it = [&](const Json& voter) { return voter["key"] == node.key; };
    return !failover.is_object() || (node.votes && node.key.empty()) ||
           std::ranges::any_of(at(failover, "voters"), is_it);
}

// The cluster may have gone on without this node, in a way that it cannot follow.
Json way_to_rejoin(const Layout& layout, const MemberList& list, const Asked& self,
                   const Asked& other) {
    if (self.said.votes && !other.said.votes && other.said.open) {
        return way(other.name + " leads without voters; stop this tanistd, and before its start",
                   self, "members forget-voters", "");
    }
    for (const auto& [old, forced] : {std::pair(&self, &other), std::pair(&other, &self)}) {
        if (old->said.votes && !forced->said.votes &&
            failover::is_of_later_generation(
                forced->said.log_end.epoch, std::max(old->said.log_end.epoch, old->said.elected))) {
            return way(forced->name + " has gone on without voters; stop the tanistd of " +
                           old->name + ", and before its start",
                       *old, "members forget-voters", "");
        }
    }
    if (other.said.role != "replica" || other.said.sessions.empty() || !other.may_lead ||
        !list.has_keys() || other.said.list <= self.said.list)
        return {};
    // A node may have been added again under its name, with another key.
    const std::string& primary = other.said.sessions.front();
    const std::optional<NodeKey> key = from_hex<NodeKey>(other.said.primary_key);
    if (!key || list.node_of(*key) != nullptr) return {};
    return {{"why",
             other.name + " follows " + primary +
                 ", whose key this node lacks; stop this tanistd, fetch the file `members` from " +
                 other.name + ", and before the start"},
            {"on", self.name},
            {"command", "cp members " + shell_word(layout.members())}};
}

// This voter has missed a list of voters, so its own count of a majority means nothing.
Json way_to_later_list(const Layout& layout, const MemberList& list, const Asked& self,
                       const Asked& other) {
    if (!self.said.votes || other.said.open || other.said.voters <= self.said.voters) return {};
    const auto is_unknown = [&](const auto& voter) {
        const std::optional<NodeKey> key = from_hex<NodeKey>(voter.first);
        return key && list.node_of(*key) == nullptr;
    };
    if (!list.has_keys() || std::ranges::none_of(other.said.addresses, is_unknown))
        return way(other.name + " has a later list of voters", other, "status", "");
    return {{"why", other.name +
                        " has a later list, with a voter whose key this node lacks; stop this "
                        "tanistd, fetch the file `members` from " +
                        other.name + ", and before the start"},
            {"on", self.name},
            {"command", "cp members " + shell_word(layout.members())}};
}

// A voter that was away during `members move` sends its votes to the old address.
Json way_to_repeat_move(const Asked& self, const Asked& other) {
    const auto own = self.said.addresses.find(self.said.key);
    const auto known = other.said.addresses.find(self.said.key);
    if (own == self.said.addresses.end() || known == other.said.addresses.end() ||
        own->second == known->second)
        return {};
    return way(other.name + " looks for this node at " + known->second, other, "members move",
               " " + shell_word(self.name) + " " + shell_word(own->second));
}

// A member is heard, and does not answer at its listed address.
Json way_to_moved_voter(const Member& moved, const std::vector<Asked>& answering) {
    const std::string lookup = resolve(moved.endpoint).failure;
    const std::string why = moved.name + " was heard just now, and " +
                            (lookup.empty() ? "does not answer at " + moved.endpoint : lookup);
    std::string address = "ADDRESS";
    for (const Asked& node : answering) {
        const auto known = node.said.addresses.find(to_string(moved.key));
        if (known != node.said.addresses.end() && known->second != moved.endpoint)
            address = shell_word(known->second);
    }
    return way(why + "; open that port, or if it has moved and its own status names no way on",
               answering.front(), "members move", " " + shell_word(moved.name) + " " + address);
}

// A primary needs no address, but its successor must dial it. A list without keys has dropped it.
Json way_to_get_address(const MemberList& list, const Asked& self, const std::string& listens,
                        const Asked& other) {
    const Result<Member> own = find_member(list.nodes, self.name);
    if (!other.said.open || !own || !own->endpoint.empty()) return {};
    const std::string name = shell_word(self.name);
    const std::string address = listens.empty() ? "ADDRESS" : shell_word(listens);
    return way(other.name + " is the primary, and has no address of this node", other,
               own->plain ? "members add" : "members move",
               own->plain ? " " + address + " --name " + name : " " + name + " " + address);
}

// A vote needs both directions of a link, so a voter that answers may still give none.
void warn_of_cut_link(Json& way, const MemberList& list, const std::vector<Asked>& answering) {
    const std::string candidate = text(way, "on");
    for (const Asked& node : answering) {
        for (const Member& missed : unreached_by(node.said, list.others({}))) {
            const bool runs = std::ranges::count(answering, missed.name, &Asked::name) != 0;
            if (!node.said.votes || !runs || (node.name != candidate && missed.name != candidate))
                continue;
            way["why"] = node.name + " does not reach " + missed.name + " at " + missed.endpoint +
                         ", which an election may need; open that port, or stop the one that shall "
                         "not lead; if the link works, " +
                         text(way, "why");
            return;
        }
    }
}

// A voter may hear a primary that this node cannot reach. No promotion is safe or possible then.
Json way_to_unreached_primary(const std::vector<Asked>& answering) {
    // An elected primary sends heartbeats also without a lease.
    const bool heartbeats_count = std::ranges::none_of(answering, [](const Asked& node) {
        return node.said.votes || node.said.role == "primary";
    });
    for (const Asked& voter : answering) {
        const auto holds = [&](const Asked& node) { return node.said.key == voter.said.holder; };
        const bool follows_absent = voter.said.promise_seconds > 0 && !voter.said.holder.empty() &&
                                    std::ranges::none_of(answering, holds);
        const bool hears_manual =
            heartbeats_count && voter.said.heard_open && !voter.said.sessions.empty();
        if (!follows_absent && !hears_manual) continue;
        return way(voter.name +
                       " still hears a primary that this node cannot reach; if that lasts, repair "
                       "the network or stop that primary",
                   voter, "status", "");
    }
    return {};
}

// Only the primary dials, and it may not reach an address at which this node reaches itself.
Json way_to_be_reached(const MemberList& list, const Asked& self, const Asked& other) {
    const Result<Member> own = find_member(list.nodes, self.name);
    if (!other.said.open || !own || std::ranges::count(other.said.unconnected, own->endpoint) == 0)
        return {};
    return way(other.name + " is the primary, and does not reach this node at " + own->endpoint +
                   "; if that lasts, open that port, or give another address",
               other, "members move", " " + shell_word(self.name) + " ADDRESS");
}

// One member may explain the state without a promotion. `answering` begins with this node.
Json way_to_mend_link(const Layout& layout, const MemberList& keys, const std::string& listens,
                      bool misplaced, const std::vector<Asked>& answering) {
    const Asked& self = answering.front();
    for (const Asked& node : answering) {
        if (Json rejoin = way_to_rejoin(layout, keys, self, node); rejoin.is_object())
            return rejoin;
        if (Json later = way_to_later_list(layout, keys, self, node); later.is_object())
            return later;
        if (Json repeat = way_to_repeat_move(self, node); repeat.is_object() && !misplaced)
            return repeat;
        if (Json tell = way_to_get_address(keys, self, listens, node); tell.is_object())
            return tell;
        const bool reaches_itself = !misplaced && !listens.empty();
        if (Json dial = way_to_be_reached(keys, self, node); dial.is_object() && reaches_itself)
            return dial;
        if (node.said.role == "fenced" && !node.said.votes && !node.said.superseded &&
            node.said.log_end >= best_of(answering)->said.log_end)
            return way(node.said.suspect ? "start the replicas, or to set their commits aside"
                                         : "the primary is fenced",
                       node, "unfence", "");
    }
    return {};
}

Json way_without_primary(const Layout& layout, const Json& status, const MemberList& keys,
                         const Asked& self) {
    const Json& failover = at(status, "failover");
    const std::vector<Member> members = members_to_ask(keys, failover);
    std::vector<PolledStatus> answers = poll_status(layout, Settings{}, members, kPollPatience);
    if (const Status asked = check_asked(answers); !asked)
        return way(asked.error().message, self, "doctor", "");
    if (Json repair = way_to_unreadable(members, answers); repair.is_object()) return repair;
    const std::string listens = text(status, "endpoint");
    const bool is_copy =
        self.said.sessions.empty() && std::ranges::any_of(answers, [&](const PolledStatus& other) {
            return std::ranges::count(other.sessions, self.name) != 0;
        });
    std::vector<Asked> answering = {self}, new_members;
    std::vector<std::string> missing;
    const Member* misplaced = nullptr;  // this node, if it does not answer at its listed address
    const Member* moved = nullptr;
    for (size_t i = 0; i < members.size(); ++i) {
        const Member& member = members[i];
        answers[i].reached &= answers[i].group == self.said.group;
        const bool reached = answers[i].reached;
        if (member.name == self.name) {
            if (!reached && !listens.empty()) misplaced = &member;
            continue;
        }
        const bool may_lead = keys.may_lead(member.key);
        if (failover.is_object() && !is_voter(failover, member)) {
            if (reached) new_members.push_back({member.name, may_lead, answers[i], false});
            continue;
        }
        if (reached)
            answering.push_back({member.name, may_lead, answers[i], has_vote(failover, answers[i]),
                                 member.holds(keys.author)});
        if (!reached) missing.push_back(member.name);
        if (!reached && is_heard(failover, member.name)) moved = &member;
    }
    if (members.empty()) missing.push_back("the primary");
    Json move;
    if (misplaced != nullptr) {
        if (listens != misplaced->endpoint && is_copy) return way_of_copy(self);
        const AddressAdvice advice = advise_address(layout, status, *misplaced, answering);
        if (advice.comes_first) return advice.way;
        move = advice.way;
    }
    if (Json link = way_to_mend_link(layout, keys, listens, misplaced != nullptr, answering);
        link.is_object())
        return link;
    for (const Asked& node : new_members) {
        if (Json rejoin = way_to_rejoin(layout, keys, self, node); rejoin.is_object())
            return rejoin;
    }
    answers.push_back(self.said);
    Json chosen = choose_way(answering, missing, failover, move,
                             !self.said.votes && may_all_be_removed(keys, answers));
    if (Json longer = way_to_new_member(chosen, answering, new_members, missing);
        longer.is_object())
        chosen = std::move(longer);
    if (chosen.is_object() && moved != nullptr) return way_to_moved_voter(*moved, answering);
    if (Json cut = way_to_unreached_primary(answering); chosen.is_object() && cut.is_object())
        return cut;
    if (chosen.is_object()) warn_of_cut_link(chosen, keys, answering);
    if (chosen.is_object() && keys.has_keys()) warn_if_shut_out(chosen, self, answers);
    // A primary that does not listen cannot be asked.
    if (chosen.is_object() && self.said.role == "replica" && !self.said.votes && missing.empty() &&
        std::ranges::none_of(answering, &Asked::is_last_primary))
        chosen["why"] = "the primary is not heard; start it; if it is lost, " + text(chosen, "why");
    return chosen;
}

// The commits of an open primary may wait for replicas that are gone.
Json way_of_primary(const Asked& primary) {
    if (primary.said.role == "fenced" && !primary.said.superseded)
        return way("the primary is fenced", primary, "unfence", "");
    if (!primary.said.open || primary.said.unmet.empty()) return {};
    const char* election =
        !primary.said.votes
            ? "; if a silent replica was promoted, stop this node's programs; otherwise"
        : !primary.said.is_replaceable
            ? ";"
            : "; if the replicas run and only this node misses them, stop "
              "its tanistd, so that they elect; otherwise";
    return way("too few replicas follow for " + primary.said.unmet + election +
                   " start, add, release or wait for one, or at the risk of losing commits with "
                   "this node",
               primary, "degrade", "");
}

// Only the primary knows whether it takes writes.
Json way_of_replica(const Layout& layout, const Json& status, const MemberList& keys,
                    const Asked& self) {
    if (self.said.role != "replica" || self.said.sessions.empty()) return {};
    const Result<Member> primary = find_member(keys.others({}), self.said.sessions.front());
    if (!primary) return {};
    const PolledStatus said = poll_status(layout, Settings{}, {*primary}, kPollPatience)[0];
    if (said.leaderless || said.suspect) return way_without_primary(layout, status, keys, self);
    return way_of_primary({primary->name, true, said});
}

}  // namespace

Json find_way_on(const Layout& layout, const Json& status) {
    if (!flag(at(status, "engine"), "answers") || at(status, "problems").contains("removed"))
        return {};  // see `problem`
    const Result<Identity> identity = Identity::load(layout.identity());
    const Result<MemberList> keys = read_member_list(layout);
    if (!identity || !keys) return {};
    Asked self{own_name(layout, identity->key()), keys->may_lead(identity->key()), {}};
    self.is_last_primary = keys->author == identity->key();
    read_status(json_line(status), Epoch{}, self.said);
    self.has_vote = !self.said.votes || has_vote(at(status, "failover"), self.said);
    if (self.said.open) {
        const Json vote = way_to_give_vote(at(status, "failover"), *keys, self);
        return vote.is_object() ? vote : way_of_primary(self);
    }
    const Result<NodeFile> node = read_node_file(layout.node());
    if (node && node->behind) return way_without_primary(layout, status, *keys, self);
    if (self.said.role == "fenced") return way_of_primary(self);
    const bool has_data = text(status, "data") != "empty" && path_exists(layout.db);
    const bool leaderless =
        self.said.votes ? self.said.leaderless : text(status, "link") == "waiting" && has_data;
    if (leaderless && !self.said.votes && has_voters(layout))
        return way_of_new_member(layout, *keys, self);
    return (leaderless ? way_without_primary : way_of_replica)(layout, status, *keys, self);
}

}  // namespace tanist

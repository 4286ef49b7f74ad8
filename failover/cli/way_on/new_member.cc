#include "failover/cli/way_on/new_member.h"

#include <algorithm>

#include "replicator/base/text/printable.h"

namespace tanist {
namespace {

// A new member gets its vote by an election. Until then it can lead only without the voters.
Json way_without_voters(const std::string& why, const Asked& node) {
    return way(why + "; stop the tanistd of " + node.name + ", and before its start", node,
               "members forget-voters", "");
}

}  // namespace

Json way_to_new_member(const Json& chosen, const std::vector<Asked>& voters,
                       const std::vector<Asked>& new_members,
                       const std::vector<std::string>& missing) {
    const std::string command = text(chosen, "command");
    if (new_members.empty() || missing.empty() ||
        (command.find("--force") == std::string::npos && !command.starts_with("tanist restore")))
        return {};
    const Asked& best = *best_of(new_members);
    if (!best.may_lead || !best.said.whole || best.said.log_end <= best_of(voters)->said.log_end)
        return {};
    return way_without_voters(advise_to_start(missing) +
                                  ", or if that cannot be done, go on with " + best.name +
                                  ", which has most of the history and no vote",
                              best);
}

Json way_of_new_member(const Layout& layout, const MemberList& keys, const Asked& self) {
    std::vector<Member> members = keys.others({});
    std::erase_if(members, [&](const Member& member) { return member.name == self.name; });
    const auto answers = poll_status(layout, Settings{}, members, kPollPatience);
    if (Json repair = way_to_unreadable(members, answers); repair.is_object()) return repair;
    if (!check_asked(answers) || std::ranges::any_of(answers, &PolledStatus::open)) return {};
    std::vector<std::string> missing;
    std::vector<Asked> without_vote = {self};
    for (size_t i = 0; i < members.size(); ++i) {
        if (!answers[i].reached || answers[i].group != self.said.group) {
            missing.push_back(members[i].name);
        } else if (answers[i].votes) {
            return answers[i].leaderless
                       ? way("no node takes writes, and this node has no vote yet",
                             {members[i].name, true, answers[i]}, "status", "")
                       : Json();
        } else {
            without_vote.push_back({members[i].name, keys.may_lead(members[i].key), answers[i]});
        }
    }
    if (missing.empty()) return {};
    Json chosen = way_without_voters(advise_to_start(missing) + ", or if all voters are lost",
                                     *best_of(without_vote));
    if (keys.has_keys()) warn_if_shut_out(chosen, self, answers);
    return chosen;
}

Json way_to_give_vote(const Json& failover, const MemberList& keys, const Asked& primary) {
    const auto waits = [&](const Member& member) {
        return std::ranges::count(primary.said.sessions, member.name) != 0 &&
               !is_voter(failover, member);
    };
    const auto member = std::ranges::find_if(keys.nodes, waits);
    if (primary.said.unmet.empty() || !failover.is_object() || member == keys.nodes.end())
        return {};
    const std::string why = member->name + " confirms nothing until it has its vote";
    if (flag(at(failover, "policy"), "paused"))
        return way(why + ", and elections are paused", primary, "resume", "");
    for (const Json& voter : at(failover, "voters")) {
        const std::string name = text(voter, "name");
        if (flag(voter, "self") || is_heard(failover, name) || !find_member(keys.nodes, name))
            continue;
        return way(why + "; start " + name + ", or if it is lost", primary, "members remove",
                   " " + shell_word(name));
    }
    return {};
}

}  // namespace tanist

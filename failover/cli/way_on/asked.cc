#include "failover/cli/way_on/asked.h"

#include <algorithm>
#include <tuple>

#include "replicator/base/text/printable.h"

namespace tanist {
namespace {

// If the last primary answers as a replica, its successor has not begun, and may fail again.
bool has_handed_over(const Asked& node) {
    return node.is_last_primary && !node.said.votes && node.said.role == "replica";
}

// An incomplete answer has no lease, so a gate that the voters have closed looks open.
bool takes_writes(const PolledStatus& said) { return said.open && !said.is_incomplete; }

}  // namespace

Json way(const std::string& why, const Asked& on, const std::string& verb,
         const std::string& rest) {
    return {{"why", why},
            {"on", on.name},
            {"command", "tanist " + verb + " " + shell_word(on.said.database) + rest}};
}

Json way_to_unreadable(const std::vector<Member>& members,
                       const std::vector<PolledStatus>& answers) {
    const auto found = std::ranges::find_if(answers, &PolledStatus::is_incomplete);
    if (found == answers.end() || std::ranges::any_of(answers, takes_writes)) return {};
    const std::string& name = members[static_cast<size_t>(found - answers.begin())].name;
    return way(name +
                   " runs, and cannot read its state, so it may lead or have more of the history; "
                   "repair it, or stop it",
               {name, true, *found}, "doctor", "");
}

bool knows_members(const Asked& node, const std::vector<Asked>& answering) {
    return node.said.votes ||
           std::none_of(answering.begin(), answering.end(), [&](const Asked& other) {
               return other.said.list > node.said.list && other.said.members != node.said.members;
           });
}

const Asked* best_of(const std::vector<Asked>& answering) {
    const auto rank = [&](const Asked& node) {
        return std::tuple(node.said.whole && node.may_lead, node.said.log_end, node.said.leads,
                          node.said.role != "replica" || node.said.differs.empty(),
                          knows_members(node, answering), !node.said.late, !node.said.suspect,
                          node.has_vote, !node.said.superseded, has_handed_over(node));
    };
    return &*std::min_element(answering.begin(), answering.end(),
                              [&](const auto& a, const auto& b) {
                                  return rank(a) != rank(b) ? rank(a) > rank(b) : a.name < b.name;
                              });
}

std::string advise_to_start(const std::vector<std::string>& missing) {
    std::string why = "no node takes writes";
    for (const std::string& name : missing)
        why += (&name == &missing.front() ? "; start " : ", ") + name;
    return why;
}

bool is_voter(const Json& failover, const Member& member) {
    return std::ranges::any_of(at(failover, "voters"),
                               [&](const Json& voter) { return voter["name"] == member.name; });
}

bool is_heard(const Json& failover, const std::string& name) {
    return std::ranges::any_of(at(failover, "voters"), [&](const Json& voter) {
        return voter["name"] == name && real(voter, "heard_seconds_ago").value_or(1e9) < 3;
    });
}

void warn_if_shut_out(Json& way, const Asked& self, const std::vector<PolledStatus>& answers) {
    const auto silent = std::ranges::find_if(
        answers, [](const PolledStatus& answer) { return answer.runs && !answer.reached; });
    if (silent != answers.end()) {
        way["why"] = silent->endpoint +
                     " runs and gives no answer, so see there whether this node was removed, or "
                     "whether either node was away and needs the other's file `members`; if not, " +
                     text(way, "why");
    } else if (self.said.may_be_removed &&
               text(way, "command").find("--force") != std::string::npos) {
        way["why"] =
            "this node has heard no primary since its start, so it would not know members that "
            "were added meanwhile; if there are none, " +
            text(way, "why");
    }
}

}  // namespace tanist

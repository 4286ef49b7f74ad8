// The links and addresses that only a change of the primary would try.
#include "failover/cli/doctor/findings.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/host_name.h"
#include "replicator/peer/status_poll.h"

namespace tanist {
namespace {

constexpr Nanos kProbedAgainWithin = 4s;  // a member may just have started

// `running` are the primary and the members that answer it. A member that may not lead needs only
// the link by which it votes.
Findings judge_links(const Layout& layout, const Json& status, const MemberList& list,
                     const std::vector<Member>& running, const std::vector<PolledStatus>& answers) {
    const bool has_authority = flag(at(at(status, "failover"), "authority"), "votes");
    const size_t voters = at(at(status, "failover"), "voters").size() + has_authority;
    Findings findings;
    bool has_successor = false;
    for (const PolledStatus& said : answers) {
        const auto self = std::ranges::find(running, said.endpoint, &Member::endpoint);
        if (self == running.end()) continue;
        if (self->witness) {  // it only answers candidates
            std::vector<Member> missed = unreached_by(said, running);
            std::erase_if(missed, [](const Member& member) { return member.witness; });
            if (voters != 0 && !missed.empty())
                findings.warns("links", self->name + " " + say_unreached(missed),
                               remedy_for_unreached(layout, missed.front()));
            continue;
        }
        const bool may_lead = list.may_lead(self->key) && !self->nofailover;
        const std::vector<Member> missed = unreached_by(said, running);
        const bool misses_primary = !missed.empty() && missed.front() == running.front();
        const size_t votes = running.size() - 1 - (missed.size() - misses_primary) + has_authority;
        has_successor |= may_lead && (missed.empty() || 2 * votes > voters);
        if (missed.empty() || (!may_lead && voters == 0)) continue;
        findings.warns("links", self->name + " " + say_unreached(missed),
                       remedy_for_unreached(layout, missed.front()));
    }
    for (Finding& finding : findings) {
        if (voters != 0 && !has_successor) finding.level = FindingLevel::fail;
    }
    return findings;
}

}  // namespace

void find_links(const Layout& layout, const Json& status, std::vector<PolledStatus> answers,
                Findings& findings) {
    const Result<std::vector<Member>> others = read_other_members(layout);
    const Result<MemberList> list = read_member_list(layout);
    if (!list || !others || !flag(at(status, "engine"), "answers")) return;
    std::vector<Member> running = {read_own_address(layout).value_or(Member{})};
    for (const Member& member : *others) {
        const auto said = std::ranges::find(answers, member.endpoint, &PolledStatus::endpoint);
        if (said != answers.end() && said->reached) running.push_back(member);
    }
    if (text(status, "endpoint").empty()) running.front() = {};  // it does not listen
    if (judge_links(layout, status, *list, running, answers).empty()) return;
    pause_for(kProbedAgainWithin);
    answers = poll_status(layout, Settings{}, *others, kPollPatience);
    for (const Finding& finding : judge_links(layout, status, *list, running, answers))
        findings.push_back(finding);
}

// The voters keep a listed address as long as it answers.
void find_own_address(const Layout& layout, const Json& status, Findings& findings) {
    const std::string own = text(status, "endpoint");
    if (own.starts_with("tcp://" + host_name() + ":")) return;  // may be the guess for a wildcard
    for (const Json& voter : at(at(status, "failover"), "voters")) {
        if (!flag(voter, "self") || own.empty() || text(voter, "endpoint") == own) continue;
        findings.warns(
            "address",
            "this node advertises " + own + ", and the voters dial " + text(voter, "endpoint"),
            "unless that is meant, run on the primary: tanist members move " + layout.argument() +
                " " + shell_word(text(voter, "name")) + " " + shell_word(own));
    }
}

}  // namespace tanist

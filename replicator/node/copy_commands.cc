#include "replicator/node/copy_commands.h"

#include "replicator/apply/intent.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/members/member_list.h"
#include "replicator/primary/verifier.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

using Kind = OperatorCommand::Kind;

Error not_the_primary(const Site& site) {
    const std::string primary = read_primary_endpoint(site.layout);
    return {Errc::refused, site.layout.named() + " is not the primary; run this on its machine" +
                               (primary.empty() ? "" : ": " + primary)};
}

// Answers with the report of the comparison.
std::function<void(Result<std::string>)> answer_to(const Site& site, node_order::Command& command) {
    return [layout = site.layout, asked = command.asked,
            answer = command.answer](const Result<std::string>& report) {
        Json json = report ? success() : failure(report.error());
        if (report) json.update(Json::parse(*report));
        if (asked.kind == Kind::resync) audit_answer(layout, asked, json);
        answer(json);
    };
}

Result<Member> replica_to_resync(const Layout& layout, const std::string& name) {
    MemberList list = TANIST_TRY(read_member_list(layout));
    const NodeKey self = TANIST_TRY(Identity::load(layout.identity())).key();
    const Member* named = list.named(name);
    if (named != nullptr && named->holds(self))
        return invalid(name + " is this primary, whose data a resync copies; name a replica");
    if (named != nullptr && named->witness)
        return invalid(name + " is a witness and holds no data; name a replica");
    return find_member(list.others(self), name);
}

Json hold(const Site& site, const RunningRole& role, bool held) {
    if (role.replica() == nullptr) {
        return failure(
            {Errc::refused, site.layout.named() + " is no replica, so it applies nothing"});
    }
    const bool already = (site.control->held.load() != 0) == held;
    const Result<Lsn> at = role.replica()->hold(held);
    if (!at) return failure(at.error());
    Json json = success();
    json["already"] = already;
    json["applied"] = at->value;
    std::string warning;
    const auto warn = [&](const std::string& sentence) {
        warning += (warning.empty() || sentence.empty() ? "" : "; also, ") + sentence;
    };
    warn(site.control.notice(Topic::lag));  // the hold may come too late
    if (const auto last = peek_intent(site.layout.intent()); last && last->is_open())
        warn("the next start completes a commit that has failed; copy your data first");
    if (site.layout.is_group() && site.control->group.pending.load() != 0) {
        warn(
            "some databases lack commits that the pack has, and still get those; see: tanist "
            "status " +
            site.layout.argument());
    }
    if (held && !warning.empty()) json["warning"] = warning;
    return json;
}

Json degrade(const Site& site, const RunningRole& role, bool ordered) {
    if (role.engine() == nullptr) return failure(not_the_primary(site));
    // An operator's degrade does not count for the barrier, or for the lease.
    if (ordered && lease_gate(*site.control, boot_now()) != LeaseGate::open) {
        return failure(
            refused("the voters allow no writes here just now, so a degrade cannot help; see: "
                    "tanist status " +
                    site.layout.argument()));
    }
    if (!ordered) release_degrade(site.control);
    const Status done = ordered ? order_degrade(site.control) : ok_status();
    return done ? success() : failure(done.error());
}

}  // namespace

bool take_copy_command(const Site& site, const RunningRole& role, node_order::Command& command) {
    const Kind kind = command.asked.kind;
    if (kind == Kind::hold || kind == Kind::degrade) {
        const Json answer =
            (kind == Kind::hold ? hold : degrade)(site, role, !command.asked.release);
        audit_answer(site.layout, command.asked, answer);
        command.answer(answer);
        return true;
    }
    if (kind != Kind::verify && kind != Kind::resync) return false;
    const auto answer = answer_to(site, command);
    if (role.engine() == nullptr) {
        answer(not_the_primary(site));
    } else if (kind == Kind::verify) {
        role.engine()->verifier().order({"", answer});
    } else {
        const Result<Member> member = replica_to_resync(site.layout, command.asked.node);
        member ? role.engine()->verifier().order({member->endpoint, answer})
               : answer(member.error());
    }
    return true;
}

}  // namespace tanist

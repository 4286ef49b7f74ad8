// Only one voter changes at a time: majorities of two lists that differ by one voter share a voter,
// which votes once per epoch. If another leader made the current list, it is first made anew
// without a change; see step_towards() in voter_list.h. A removal, and a higher k, wait until all
// remaining data members hold the whole log. So no commit depends on the removed voter, or on too
// few copies.
#include "failover/core/epoch_parts.h"
#include "replicator/config/audit.h"
#include "replicator/config/reachable.h"
#include "replicator/election/failover_status.h"
#include "replicator/node/elections.h"
#include "replicator/node/own_voters.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;
constexpr Nanos kFoundEvery = 1s;
constexpr Nanos kChangeEvery = 2s;
// A new connection needs five round trips until the answer. The node thread does not block
// meanwhile.
constexpr Nanos kAskPatience = 3s;
constexpr Nanos kCompareEvery = 10s;  // voters are asked for their keys
constexpr Nanos kHoldPatience = 1s;   // writers wait at most this long for a change
constexpr Nanos kVoterChangeLook = 1ms;

// An operator who commands a data member's daemon may order its promotion.
void name_operators(failover::Config& config) {
    config.operators.clear();
    for (const failover::Member& member : config.members) {
        if (member.witness || config.operators.size() >= failover::kOperatorsMax) continue;
        config.operators.push_back(member.node);
    }
}

void remove_voter(VoterList& list, const NodeKey& node) {
    std::erase_if(list.config.members, [&](const auto& member) { return member.node == node; });
    std::erase_if(list.addresses, [&](const auto& address) { return address.node == node; });
    name_operators(list.config);
}

void add_voter(VoterList& list, const VoterFacts& facts) {
    list.config.members.push_back({.node = facts.address.node,
                                   .priority = facts.priority,
                                   .witness = facts.witness,
                                   .nofailover = facts.nofailover});
    list.addresses.push_back(facts.address);
    std::sort(list.config.members.begin(), list.config.members.end(),
              [](const auto& a, const auto& b) { return a.node < b.node; });
    std::sort(list.addresses.begin(), list.addresses.end(),
              [](const auto& a, const auto& b) { return a.node < b.node; });
    name_operators(list.config);
}

// Combines a member's own answer with this node's record of it. unreachable: the member does not
// answer.
Result<VoterFacts> facts_of(const MemberList& keys, const Member& member,
                            const std::optional<VotersHave>& answer) {
    if (!answer) return Error{Errc::unreachable, member.name + " does not answer"};
    if (const Member* same = keys.node_of(answer->node);
        same == nullptr || same->name != member.name) {
        return Error{
            Errc::refused,
            member.name + " answers with the key of another member; remove one of the two"};
    }
    if (answer->witness != member.witness) {
        return Error{Errc::refused,
                     member.name + (answer->witness ? " is a witness; add it with --witness"
                                                    : " holds data; add it without --witness")};
    }
    return VoterFacts{.address = {answer->node, !member.plain, member.name, member.endpoint},
                      .priority = answer->priority,
                      .witness = answer->witness,
                      .nofailover = answer->nofailover || !keys.may_lead(answer->node)};
}

}  // namespace

void Elections::tell(const std::string& problem, const Status& done) {
    const std::string why = done ? "" : problem + ": " + done.error().message;
    if (std::exchange(told_, why) == why) return;
    if (!manual()) {
        site_.control.set_notice(why);
    } else {
        site_.control.set_failover(founding_status(why));
    }
    if (!why.empty()) note(NoteLevel::warning, why);
}

// -- founding

// Returns nothing while the members are being asked; call again.
std::optional<VoterAnswers> Elections::answers_of(const std::vector<Member>& members) {
    if (!inquiry_ || inquiry_->members() != members) {
        inquiry_.emplace(site_.layout, site_.settings, members, kAskPatience);
    }
    auto answers = inquiry_->take();
    if (!answers) return answers;
    inquiry_.reset();
    // A plain member that lost its disk has a new key. Its old key is then no member's, and loses
    // its vote.
    static_cast<void>(change_member_list(site_.layout, [&](MemberList& next, const NodeKey&) {
        for (size_t i = 0; i < members.size(); ++i) {
            if ((*answers)[i]) enter_key(next, members[i].endpoint, (*answers)[i]->node);
        }
        return ok_status();
    }));
    list();
    return answers;
}

Result<std::optional<VoterList>> Elections::gather_voters() {
    const std::vector<Member> members = other_members();
    if (members.empty()) return Error{Errc::refused, "there is no other member yet"};
    const auto heard = answers_of(members);
    if (!heard) return std::optional<VoterList>();
    const VoterAnswers& answers = *heard;
    std::vector<VoterFacts> voters;
    const bool keyed = list_.binds(self_);
    voters.push_back(
        {.address = {self_, keyed, own_name(site_.layout, self_), site_.host.own_endpoint()},
         .priority = site_.settings.failover.priority,
         .witness = false,
         .nofailover = site_.settings.failover.nofailover || !list_.may_lead(self_)});
    for (size_t i = 0; i < members.size(); ++i) {
        auto facts = facts_of(list_, members[i], answers[i]);
        if (!facts) return std::move(facts).error();
        voters.push_back(std::move(facts).value());
    }
    auto list = found_voters(role_.file().cluster, role_.file().group, {Epoch(0), 1},
                             site_.settings, std::move(voters));
    if (!list) return std::move(list).error();
    return std::optional<VoterList>(std::move(list).value());
}

void Elections::found_voters_when_due() {
    const bool wanted = site_.settings.failover.automatic && !site_.host.epoch_guard().votes() &&
                        role_.engine() && role_.file().role == Role::primary;
    if (!wanted && manual()) tell("", ok_status());
    if (!wanted || (!inquiry_ && boot_now() - tried_ < kFoundEvery)) return;
    tried_ = boot_now();
    Status founded = ok_status();
    if (site_.host.endpoints().empty()) {
        founded = Error{Errc::refused, "failover = \"automatic\" needs a tanistd with --listen"};
    } else if (is_wildcard(site_.host.endpoints().front()) && site_.settings.advertise.empty()) {
        founded = Error{Errc::refused, "nobody can connect to " + site_.host.endpoints().front() +
                                           "; set `advertise` to this node's own address"};
    } else if (auto list = gather_voters(); list) {
        if (!*list) return;
        founded = adopt(**list, self_);
        if (founded) own_ = (*list)->config.id;
    } else {
        founded = std::move(list).error();
    }
    tell("failover is not automatic yet", founded);
}

// -- changes

// Returns the list with the first difference to the members applied. Nothing: no difference,
// or members are still being asked.
Result<std::optional<VoterList>> Elections::next_voters(const VoterList& now) {
    const std::vector<Member> members = other_members();
    auto rotated = rotated_voters(list_, now, role_.engine()->members_kept());
    if (rotated && *rotated) return rotated;
    std::vector<Member> missing;
    for (const Member& member : members) {
        if (!now.config.votes(member.key) && !now.config.votes(member.old_key))
            missing.push_back(member);
    }
    VoterList next = now;
    for (const VoterAddress& address : now.addresses) {
        if (failover::is_authority(address.node)) continue;
        if (address.node == self_ || list_.node_of(address.node) != nullptr) continue;
        remove_voter(next, address.node);
        // If commits need this replica, its successor gets a vote first.
        if (failover::why_invalid(next.config).empty() || missing.empty())
            return std::optional<VoterList>(next);
        next = now;
    }
    if (missing.empty()) {
        if (boot_now() - compared_ >= kCompareEvery && answers_of(members)) compared_ = boot_now();
        // A pending key rotation must not block other changes: it may need the removal of a member.
        auto raised = with_k_when_all_follow(now);
        return raised ? raised : std::move(rotated);
    }
    // If commits wait for no replica (k = 0), an election needs the logs of all data members. The
    // member that was added last may still be catching up.
    if (now.config.sync_k == 0 && !all_follow(now, Lsn(0))) {
        return Error{Errc::busy, "an election needs all data members, and not all of them follow"};
    }
    const auto answers = answers_of(missing);
    if (!answers) return std::optional<VoterList>();
    // A member that does not answer must not block the others.
    std::optional<Error> why;
    for (size_t i = 0; i < missing.size(); ++i) {
        auto facts = facts_of(list_, missing[i], (*answers)[i]);
        if (!facts) {
            if (!why) why = std::move(facts).error();
        } else if (now.find(facts->address.node) == nullptr) {
            add_voter(next, *facts);
            return std::optional<VoterList>(next);
        }
    }
    if (auto raised = with_k_when_all_follow(now)) return raised;
    if (why) return std::move(*why);
    return rotated;
}

// Writers wait during this change, so try it only if it can succeed.
std::optional<VoterList> Elections::with_k_when_all_follow(const VoterList& now) const {
    auto raised = with_k_again(now, site_.settings.commit.rule);
    return raised && all_follow(*raised, Lsn(0)) ? raised : std::nullopt;
}

// True if each data member of `list` follows and has everything up to `end` on its disk.
bool Elections::all_follow(const VoterList& list, Lsn end) const {
    for (const failover::Member& member : list.config.members) {
        if (member.witness || member.node == self_) continue;
        const auto report = site_.control.peer_at(list.find(member.node)->endpoint);
        if (!report || report->state != PeerState::streaming || report->durable < end) return false;
    }
    return true;
}

// Requires: writers are held. True if each data member of `list` has every confirmed commit.
bool Elections::all_hold_the_log(const VoterList& list) const {
    const Instant give_up = boot_now() + kHoldPatience;
    for (; boot_now() < give_up; pause_for(kVoterChangeLook)) {
        if (all_follow(list, role_.engine()->log_end().position.lsn)) return true;
    }
    return false;
}

void Elections::change_voters_when_due() {
    const bool due = inquiry_ || boot_now() - tried_ >= kChangeEvery;
    if (!host_ || !role_.engine() || !due) return;
    tried_ = boot_now();
    if (host_->view().leader != failover::LeaderPhase::open) return;
    const VoterList now = host_->list();
    auto next = next_voters(now);
    if (next && !*next && inquiry_) return;
    inquiry_.reset();
    if (!next || !*next) {
        auto other =
            authority_.next(now, site_.settings.failover.authority, all_follow(now, Lsn(0)));
        if (!other || *other) next = std::move(other);
    }
    Status changed = ok_status();
    if (!next) {
        changed = std::move(next).error();
    } else if (*next && host_->view().policy.paused) {
        // The new list needs an election, and an operator wants none.
        changed = Error{Errc::busy, "elections are paused (tanist resume)"};
    } else if (*next) {
        changed = change_voters(now, **next);
    }
    tell("the voters are not changed yet", changed);
}

Status Elections::change_voters(const VoterList& now, const VoterList& wanted) {
    const VoterList next = step_towards(wanted, now, role_.file().epoch, own_);
    if (std::string why = failover::why_invalid(next.config); !why.empty()) {
        return Error{Errc::refused, why};
    }
    auto hold = site_.hold_writers(kHoldPatience);
    if (!hold) return std::move(hold).error();
    const bool removes = next.config.members.size() < now.config.members.size();
    const bool relies_on_more = next.config.sync_k > now.config.sync_k;
    if ((removes || relies_on_more) && !all_hold_the_log(next)) {
        return Error{Errc::busy, removes ? "a removal waits until all others hold the whole log"
                                         : "commits wait for more replicas again as soon as all "
                                           "of them hold the whole log"};
    }
    TANIST_TRY(adopt(next, self_));
    own_ = next.config.id;
    return ok_status();
}

// -- an operator's order instead of a majority

// Only the members that answer keep their vote. A voter that is left out stays a member.
// When it returns, it follows, and gets its vote
// back as a new member does, one at a time.
//
// No voter can help both sides, whichever node returns and when. A list only says which voters are
// asked; a voter counts by its grants. Before its first grant in this generation leaves, the voter
// has promised an epoch of it on its disk (G8). That epoch outranks every epoch that the old list
// can elect. Before the promise the voter counts for the old list only, even if the new list names
// it. After the promise it counts for the new list only: it grants (G2), renews and acknowledges
// nothing lower. All records that it acknowledged earlier are in its log, and a candidate that
// lacks them gets no grant from it (G6). accept_loss only replaces the grants of members that do
// not answer.
Status Elections::force_voters(Epoch forced, const std::vector<Member>& answering) {
    const VoterList now = host_->list();
    VoterList next = now;
    for (const VoterAddress& address : now.addresses) {
        const auto same = [&](const Member& m) { return m.holds(address.node); };
        const bool answers = std::any_of(answering.begin(), answering.end(), same);
        if (address.node != self_ && !answers) remove_voter(next, address.node);
    }
    failover::Config& config = next.config;
    config.id = {forced, 1};
    config.sync_k = std::min(config.sync_k, failover::k_max(config));
    if (config.sync_k == 0) config.lease_mode = failover::LeaseMode::full;
    if (std::string why = failover::why_invalid(config); !why.empty()) {
        return Error{Errc::refused, why};
    }
    stop(false);
    const std::optional<failover::LogState> log = role_.log_state();
    auto store = failover::HardStateStore::open(site_.layout.directory, self_, true,
                                                log ? log->end.position.epoch : Epoch(0));
    if (!store) return std::move(store).error();
    if (!store->found().hard_state.hard_state) {
        return Error{Errc::refused, "this node does not know what it promised: " +
                                        store->found().hard_state.reason};
    }
    failover::HardState hard_state = *store->found().hard_state.hard_state;
    ++hard_state.serial;
    hard_state.promised = std::max(hard_state.promised, forced);
    hard_state.config = config;
    TANIST_TRY(store->write(hard_state, std::nullopt));
    return adopt(next, self_);
}

}  // namespace tanist

// Only one voter changes at a time: majorities of two lists that differ by one voter share a voter,
// which votes once per epoch. failover/core/list_change.h keeps the changes of several leaders
// apart. A removal, and a higher k, wait until k replicas and all other present members hold the
// whole log. So no commit depends on the removed voter, or on too few copies.
#include "failover/core/list_change.h"
#include "replicator/config/host_name.h"
#include "replicator/node/elections.h"
#include "replicator/node/role/own_voters.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

// A voter that has died since its answer could cost the group its majority.
constexpr Nanos kFreshAnswer = 1500ms;
constexpr Nanos kHoldPatience = 1s;     // the longest wait of each step of a change
constexpr Nanos kPackedWithin = 20ms;   // a group's commit, as a rule
constexpr Nanos kFoundAgainAfter = 2s;  // each attempt asks all members for their status
constexpr Nanos kVoterChangePoll = 1ms;

bool degrades(const failover::Config& list) {
    return list.on_unavailable == failover::OnUnavailable::degrade;
}

// Whether the voters that renew the lease are enough. Operators often stop a node just when they
// change the members, so this waits for the next renewals.
bool still_renew(const FailoverHost& host, const auto& are_enough) {
    // After half a lease both sets are the same.
    for (const Instant began = boot_now(); are_enough(host.present_voters(Instant()));
         pause_for(kVoterChangePoll)) {
        if (are_enough(host.present_voters(began))) return true;
    }
    return false;
}

// If the founder got too few votes, another member would take the role from a working primary.
// A witness of an earlier version probes nothing. It makes up only for a replica that may not lead,
// and only if another replica shows that the port is open.
Status check_founder_is_reached(const MemberList& list, const std::string& own,
                                const std::vector<Member>& members,
                                std::span<const PolledStatus> answers) {
    if (is_local_endpoint(own)) return ok_status();
    Status missed = ok_status();
    size_t reaching = 1, unknown = 0;
    bool has_rival = false;
    for (size_t i = 0; i < members.size(); ++i) {
        const Json& reaches = at(answers[i].reaches, own.c_str());
        reaching += reaches == true;
        unknown += answers[i].reaches.is_null();
        if (reaches == true || answers[i].reaches.is_null()) continue;
        has_rival |= list.may_lead(members[i].key) && !members[i].nofailover;
        if (reaches == false)
            missed = refused(members[i].name + " does not reach this node at " + own +
                             "; open that port, or correct `advertise`" + advise_on_family(own));
        if (missed)
            missed = Error{Errc::unreachable,
                           members[i].name + " has not tried this node's address yet"};
    }
    return 2 * (reaching + (has_rival || reaching == 1 ? 0 : unknown)) > members.size() + 1
               ? ok_status()
               : missed;
}

}  // namespace

void Elections::publish_outcome(const std::string& problem, const Status& done) {
    const std::string why = done ? "" : problem + ": " + done.error().message;
    if (!manual()) site_.control.set_notice(Topic::voters, why);
    if (std::exchange(last_outcome_, why) == why) return;
    if (manual()) {
        // Without voters no host runs, so this is the whole status of the elections.
        site_.control.set_failover(
            json_line({{"problem", why}, {"endpoint", site_.host.own_endpoint()}}));
    }
    if (!why.empty()) note(NoteLevel::warning, why);
}

// -- members' answers

void Elections::take(const MemberSaid& said) {
    answers_[said.endpoint] = said;
    if (!voters_.config.votes(said.facts.node)) changes_.reset();
}

// A plain member that lost its disk has a new key. Its old key is then no member's, and loses its
// vote.
void Elections::enter_answers() {
    if (!role_.engine()) return answers_.clear();
    if (answers_.empty()) return;
    // Another node may get the address of a removed one.
    const std::vector<Member> members = other_members();
    std::erase_if(answers_, [&](const auto& one) {
        return std::ranges::count(members, one.first, &Member::endpoint) == 0;
    });
    for (const Member& member : members) {
        const auto said = answers_.find(member.endpoint);
        if (said != answers_.end() && member.witness && !said->second.facts.witness)
            site_.control.set_notice(
                Topic::event,
                member.name +
                    " is a replica, and gets no data; remove it, and add it without --witness");
    }
    const auto enter = [this](MemberList& next, const NodeKey&) {
        for (const auto& [endpoint, said] : answers_) {
            enter_key(next, endpoint, said.facts.node);
            Member* member = next.named(endpoint);
            if (member == nullptr || !member->holds(said.facts.node)) continue;
            member->priority = said.facts.priority;
            member->nofailover = said.facts.nofailover;
        }
        return ok_status();
    };
    if (MemberList next = list(); enter(next, self_) && next != list_) {
        show_list_write(site_.layout, change_member_list(site_.layout, enter));
    } else if (manual() && !seeks_voters()) {
        answers_.clear();
    }
}

Status Elections::check_answer(const Member& member) const {
    if (member.plain && list_.binds(self_))
        return refused(member.name +
                       " has no key, so this node would take no vote of it; see docs/security.md, "
                       "\"From one machine to several\"");
    const auto said = answers_.find(member.endpoint);
    if (said == answers_.end() || boot_now() - said->second.at > kFreshAnswer) {
        // A member that refuses is asked seldom.
        const PeerReport report = site_.control.peer_at(member.endpoint).value_or(PeerReport{});
        return Error{Errc::unreachable,
                     member.name + (report.state == PeerState::refused
                                        ? " refuses this primary; see `tanist status` there"
                                        : " does not answer")};
    }
    if (!member.holds(said->second.facts.node)) {
        return refused(member.name +
                       " answers with the key of another member; remove one of the two");
    }
    if (said->second.facts.witness == member.witness) return check_cluster(member);
    return refused(member.name + (member.witness ? " holds data; add it without --witness"
                                                 : " is a witness; add it with --witness"));
}

// A node of another cluster answers, too. But it ignores the list, so its vote would never come.
Status Elections::check_cluster(const Member& member) const {
    const uint64_t cluster = answers_.at(member.endpoint).cluster_hash;
    if (cluster == hash64(role_.file().cluster.bytes)) return ok_status();
    if (cluster != 0)
        return refused(member.name + " belongs to another cluster; give it a new directory");
    if (member.witness) return ok_status();  // it takes the cluster of its first list
    const PeerReport report = site_.control.peer_at(member.endpoint).value_or(PeerReport{});
    if (report.state == PeerState::syncing || report.state == PeerState::streaming)
        return ok_status();
    return Error{Errc::unreachable, member.name + " does not follow" +
                                        (report.reason.empty() ? "" : ": " + report.reason)};
}

// can_elect_next() counts on a new voter. If its vote is in doubt, the election must not need it.
Status Elections::check_new_voter(const Member& member, const failover::Config& next) const {
    const auto said = poll_status(site_.layout, site_.settings, {member}, kPollPatience)[0];
    if (!said.reached) return Error{Errc::unreachable, member.name + " does not answer"};
    // Such a witness takes a list only from a leader, and no leader runs during that election.
    const bool awaits_leader = said.forgot_voters && member.witness;
    // A vote travels on the voter's own connection. A link to this machine itself is not awaited.
    const std::string own = read_own_address(site_.layout).value_or(Member{}).endpoint;
    const Json& reaches = at(said.reaches, own.c_str());
    const bool is_cut_off = said.reaches.is_object() && reaches != true && !is_local_endpoint(own);
    const bool is_silent = awaits_leader || is_cut_off || !said.cannot_vote.empty();
    if (!is_silent && !said.suspect && !said.lost_hard_state) return ok_status();
    const auto are_enough = [&](const std::vector<NodeKey>& present) {
        return failover::can_elect(next, present, host_->view().suspect_voters) ||
               (!is_silent && present.size() >= voters_.config.members.size());
    };
    if (still_renew(*host_, are_enough)) return ok_status();
    if (!said.cannot_vote.empty())
        return refused(member.name + " could not store its vote: " + said.cannot_vote);
    if (is_cut_off && !awaits_leader) {
        return refused(member.name + " has not reached this node at " + own +
                       ", and the election would need its vote; if that lasts, open that port");
    }
    return refused(member.name + " has " +
                   (awaits_leader ? "run forget-voters" : "lost its ballot or records") +
                   ", and the election would need it; start the silent voters, or give this "
                   "member a new directory");
}

Result<failover::Config> Elections::with_new_voter(const failover::Config& now,
                                                   const Member& member) const {
    TANIST_TRY(check_answer(member));
    failover::Member voter = voter_of(member, list_);
    voter.node = answers_.at(member.endpoint).facts.node;  // its old key, during a rotation
    const failover::Config next = with_voter(now, {}, voter);
    TANIST_TRY(check_new_voter(member, next));
    return next;
}

// -- founding

Status Elections::found() {
    const std::vector<std::string>& own = site_.host.endpoints();
    if (own.empty()) return refused("failover = \"automatic\" needs a tanistd with --listen");
    if (is_wildcard(own.front()) && site_.settings.advertise.empty()) {
        return refused("nobody can connect to " + own.front() +
                       "; set `advertise` to this node's own address");
    }
    // The founder must win the first election, and new voters know of no pause.
    if (site_.settings.failover.nofailover)
        return refused("this primary has nofailover; remove that setting, or switch over");
    if (site_.control->is_paused != 0)
        return Error{Errc::busy, "elections are paused (tanist resume)"};
    const std::vector<Member> members = other_members();
    if (members.empty()) return refused("there is no other member yet");
    for (const Member& member : members) TANIST_TRY(check_answer(member));
    for (const Member& member : members) {
        if (answers_.at(member.endpoint).facts.node != member.key)
            return Error{Errc::busy, member.name + " does not use its new key yet"};
    }
    const auto config =
        TANIST_TRY(found_voters(list_, role_.file().group, role_.file().epoch, site_.settings));
    if (!config.votes(self_))
        return Error{Errc::busy, "the member list lacks this node's address or key"};
    // A probe would reach a host name, but a member without a key dials none.
    if (!list_.has_keys()) TANIST_TRY(check_endpoint(list_.node_of(self_)->endpoint));
    const auto answers = poll_status(site_.layout, site_.settings, members, kPollPatience);
    Status ready =
        check_founder_is_reached(list_, list_.node_of(self_)->endpoint, members, answers);
    for (const PolledStatus& said : answers) {
        // Its list may have the same id as the new one, and other rules.
        if (said.votes)
            ready = refused(said.endpoint +
                            " still has the former voters; stop its tanistd, and run there: tanist "
                            "members forget-voters " +
                            shell_word(said.database));
        if (!said.cannot_vote.empty())
            ready = refused(said.endpoint + " could not store its vote: " + said.cannot_vote);
    }
    if (!ready) founds_after_ = boot_now() + kFoundAgainAfter;
    TANIST_TRY(ready);
    TANIST_TRY(adopt(config, self_));
    own_ = config.id;
    return ok_status();
}

void Elections::found_voters_when_due() {
    const bool wanted = site_.settings.failover.automatic && manual() && role_.engine() &&
                        role_.file().role == Role::primary;
    if (!wanted && manual()) publish_outcome("", ok_status());
    // A stop may hand over, and then the node that got the setting comes back as a replica.
    const bool is_in_vain = site_.settings.failover.automatic && manual() &&
                            role_.role() == Role::replica && list().version != 0 &&
                            list().voters.empty();
    site_.control.set_notice(
        Topic::no_voters,
        is_in_vain ? "failover is not automatic, because only a primary founds the voters; see its "
                     "status, give it that setting, or switch over to this node"
                   : "");
    if (!wanted || boot_now() < founds_after_) return;
    seeks_voters_.store(true);
    const Status founded = found();
    const bool may_answer =
        !founded && founded.error().code == Errc::unreachable && boot_now() - began_ < kFreshAnswer;
    if (!may_answer) publish_outcome("failover is not automatic yet", founded);
}

// -- changes

// Returns the voters with the first difference to the members applied. Nothing: no difference.
Result<std::optional<failover::Config>> Elections::next_voters(const failover::NodeView& view,
                                                               const failover::Config& now) {
    std::vector<Member> missing = other_members();
    auto rotated = rotated_voters(list_, now, role_.engine()->members_kept());
    if (rotated && *rotated) {
        const Status possible = check_change(view, now, **rotated);
        if (possible) return rotated;
        rotated = possible.error();
    }
    std::erase_if(missing, [&](const Member& m) { return has_vote(now, m); });
    std::ranges::stable_sort(missing, {}, &Member::witness);  // commits may wait for a replica
    seeks_voters_.store(!missing.empty());
    for (const failover::Member& voter : now.members) {
        if (voter.node == self_) {
            // This node must win the next election, so its `nofailover` waits for another leader.
            if (voter.nofailover) continue;
            failover::Member wanted = voter;
            wanted.priority = site_.settings.failover.priority;
            if (wanted == voter || !all_follow(now, Lsn(0))) continue;
            return std::optional(with_voter(now, self_, wanted));
        }
        if (failover::is_authority(voter.node)) continue;
        if (const Member* member = list_.node_of(voter.node)) {
            const failover::Member wanted = voter_of(*member, list_);
            const bool same_seat = wanted.node == voter.node && wanted.witness == voter.witness;
            if (same_seat && wanted != voter && answers_.contains(member->endpoint) &&
                all_follow(now, Lsn(0)))
                return std::optional(with_voter(now, voter.node, wanted));
            continue;
        }
        const failover::Config next = with_voter(now, voter.node, {});
        // If commits need this replica, its successor gets a vote first.
        if (!lacks_replicas(next) || missing.empty()) return std::optional(next);
    }
    // If commits wait for no replica (k = 0), an election needs the logs of all data members. The
    // member that was added last may still be catching up.
    if (!missing.empty() && now.sync_k == 0 && !all_follow(now, Lsn(0))) {
        return Error{Errc::busy, "an election needs all data members, and not all of them follow"};
    }
    // Neither a silent member nor a pending key rotation may block other changes.
    for (const Member& member : missing) {
        const Result<failover::Config> next = with_new_voter(now, member);
        if (next) return std::optional(*next);
        rotated = next.error();
    }
    // Writers wait during a change, so try it only if it can succeed.
    const auto raised = with_k_again(now, site_.settings.commit.rule);
    return raised && all_follow(*raised, Lsn(0)) ? raised : rotated;
}

// True if fewer than k data members of `list` follow.
bool Elections::lacks_replicas(const failover::Config& list) const {
    const auto follows = [&](const failover::Member& member) {
        const auto report = site_.control.peer_at(voters_.find(member.node)->endpoint);
        return list_.node_of(member.node) != nullptr && report &&
               report->state == PeerState::streaming;
    };
    return std::ranges::count_if(list.members, follows) < list.sync_k;
}

bool Elections::can_confirm_barrier() const {
    return manual() || degrades(voters_.config) || !lacks_replicas(voters_.config);
}

// True if each data member of `list` follows and has everything up to `end` on its disk.
bool Elections::all_follow(const failover::Config& list, Lsn end) const {
    for (const failover::Member& member : list.members) {
        if (member.witness || member.node == self_) continue;
        const auto report = site_.control.peer_at(voters_.find(member.node)->endpoint);
        if (!report || report->state != PeerState::streaming || report->durable < end) return false;
    }
    return true;
}

// Waits until each data member of `list` has the log up to `end`. Without `end`, writers must be
// held, and the members then have every confirmed commit.
bool Elections::all_hold_the_log(const failover::Config& list, std::optional<Lsn> end) const {
    const Instant give_up = boot_now() + kHoldPatience;
    for (; boot_now() < give_up; pause_for(kVoterChangePoll)) {
        if (all_follow(list, end.value_or(role_.engine()->log_end().position.lsn))) return true;
    }
    return false;
}

// After an error the announcement goes on, so a slow disk only delays the change.
Status Elections::announce_list(Epoch epoch) {
    const uint64_t attempt = ++attempts_;
    host_->post(failover::event::AnnounceList{epoch, attempt});
    const Instant give_up = boot_now() + kHoldPatience;
    for (; boot_now() < give_up; pause_for(kVoterChangePoll)) {
        const failover::NodeView view = host_->view();
        if (view.gate.epoch != epoch || view.role != failover::NodeRole::primary) break;
        if (view.announced == attempt) return ok_status();
    }
    return Error{Errc::busy, "too few voters have stored that a change begins"};
}

// This leader takes no writes. So neither a pause nor a silent voter is a reason to keep its term.
bool Elections::outrank_rival() {
    if (!host_ || !role_.engine()) return false;
    const failover::NodeView view = host_->view();
    const failover::Config& now = voters_.config;
    if (!view.may_have_rival || !may_change_list(view, now, false, boot_now())) return false;
    const failover::Config next = step_towards(now, view, now, own_);
    Status listed = announce_list(next.id.epoch);
    if (listed) listed = adopt(next, self_);
    if (listed) own_ = next.id;
    // The second election may need the operator's order, too, even if the command has timed out.
    // After the lease, another leader may have commits whose loss no operator has accepted.
    const std::optional<failover::OperatorCert>& order = view.token->order;
    if (listed && host_ && order &&
        (order->kind == failover::VoteKind::ordered || boot_now() < view.lease_until))
        host_->post(failover::event::Promote{*order});
    publish_outcome("the voters are not changed yet", listed);
    return listed.ok();
}

void Elections::change_voters_when_due() {
    if (outrank_rival() || !host_ || !role_.engine() || !changes_.allows(boot_now())) return;
    attempt_change();
    // An announcement without a list would cost the next leader a second election. adopt() stops
    // the host before it writes, so a host that has announced has certainly made no list.
    if (!host_ || host_->view().announced == 0 || host_->view().may_have_rival) return;
    host_->post(failover::event::WithdrawList{});
    // A pause that has waited for this thread would be refused while the withdrawal is being
    // stored.
    const Instant give_up = boot_now() + kHoldPatience;
    while (host_->view().policy.id.announces_list() && boot_now() < give_up)
        pause_for(kVoterChangePoll);
}

void Elections::attempt_change() {
    const failover::NodeView view = host_->view();
    const failover::Config now = voters_.config;
    if (!may_change_list(view, now, true, boot_now())) return;
    auto next = next_voters(view, now);
    const bool adds = next && *next && (*next)->members.size() > now.members.size();
    if (!may_change_list(view, now, adds && lacks_replicas(now), boot_now())) return;
    if (!next || !*next) {
        auto other =
            authority_.next(now, site_.settings.failover.authority, all_follow(now, Lsn(0)));
        if (!other || *other) next = std::move(other);
    }
    Status changed = ok_status();
    if ((!next || *next) && view.policy.paused) {
        // The new list needs an election, and an operator wants none.
        changed = Error{Errc::busy, "elections are paused (tanist resume)"};
    } else if (!next) {
        changed = std::move(next).error();
    } else if (*next) {
        changed = change_voters(view, now, **next);
    } else if (voters_of(now, list_, voters_) != voters_) {
        changed = Error{Errc::busy, "a new address needs an election; start the other voters"};
    }
    publish_outcome("the voters are not changed yet", changed);
}

// Each list begins with an election. If that fails, nobody takes writes.
bool Elections::will_elect(const failover::Config& now, const failover::Config& next) const {
    // A voter reports a suspicion before it renews, so the view is read second.
    return still_renew(*host_, [&](std::vector<NodeKey> present) {
        return can_elect_next(host_->view(), now, next, std::move(present));
    });
}

// An error: the next step towards `wanted` would leave the group without a primary that writes.
Status Elections::check_change(const failover::NodeView& view, const failover::Config& now,
                               const failover::Config& wanted) const {
    TANIST_TRY(failover::check(wanted));
    if (!will_elect(now, step_towards(wanted, view, now, own_))) {
        if (!host_->view().suspect_voters.empty()) {
            return Error{Errc::busy,
                         "too few voters could elect while one has lost records; let it catch up, "
                         "or start the others"};
        }
        return Error{Errc::busy,
                     "too few voters answer for an election; start the others, or stop all daemons "
                     "and run `tanist members forget-voters` on each node"};
    }
    if (can_confirm_barrier()) return ok_status();
    // An operator's degrade does not count for the barrier. So that primary goes on until it has
    // enough new replicas.
    const auto streams = [&](const Member& member) {
        const auto report = site_.control.peer_at(member.endpoint);
        return report && report->state == PeerState::streaming;
    };
    const bool would_stop = site_.control->order.load().given != 0 &&
                            std::ranges::count_if(list_.others(self_), streams) < now.sync_k;
    if (!would_stop && failover::k_max(wanted) > failover::k_max(now)) return ok_status();
    return Error{Errc::busy, "too few replicas follow to confirm an election; start or add one"};
}

Status Elections::change_voters(const failover::NodeView& view, const failover::Config& now,
                                const failover::Config& wanted) {
    TANIST_TRY(check_change(view, now, wanted));
    const failover::Config next = step_towards(wanted, view, now, own_);
    const std::vector<NodeKey> present = host_->present_voters(Instant());
    failover::Config staying = next;
    for (const NodeKey& voter : next.voters()) {
        if (std::ranges::count(present, voter) == 0 || list_.node_of(voter) == nullptr)
            staying = with_voter(staying, voter, {});
    }
    const bool removes = next.members.size() < now.members.size();
    const bool needs_copies = failover::needs_copies(now, next);
    const Error too_early{Errc::busy,
                          removes ? "a removal waits until enough replicas hold the whole log"
                                  : "commits wait for more replicas again as soon as all "
                                    "of them hold the whole log"};
    if (needs_copies && failover::k_max(staying) < next.sync_k) return too_early;
    // A replica that hangs or lags must not make the writers wait at each attempt.
    if (needs_copies && !all_hold_the_log(staying, role_.engine()->log_end().position.lsn))
        return too_early;
    TANIST_TRY(announce_list(next.id.epoch));
    const auto change = [&]() -> Status {
        const Result<WriteHold> hold = site_.hold_writers(kHoldPatience);
        // A held-back commit may keep WRITE until the new voter confirms it. The election ends it.
        const bool awaits_voter = !needs_copies && lacks_replicas(now) &&
                                  phase_of(site_.control->prepare.word) == PreparePhase::posted;
        if (!hold && !awaits_voter) return hold.error();
        if (needs_copies && !all_hold_the_log(staying)) return too_early;
        if (!lacks_replicas(now)) await_confirmations(site_.control, kHoldPatience / 2);
        return adopt(next, self_);
    };
    // The hold stops only a group's packer, so the commits of its files must end before that.
    if (site_.layout.is_group() && !lacks_replicas(now)) {
        role_.engine()->pause_files(kHoldPatience / 4);
        await_confirmations(site_.control, kHoldPatience / 2, kPackedWithin);
    }
    const Status changed = change();
    role_.engine()->resume_files();
    if (changed) own_ = next.id;
    return changed;
}

// -- an operator's order instead of a majority

// Only the members that answer keep their vote. A voter that is left out stays a member.
// When it returns, it follows, and gets its vote back as a new member does, one at a time.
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
    failover::Config config = voters_.config;
    const auto answers = [&](const NodeKey& key) {
        return std::ranges::any_of(answering, [&](const Member& m) { return m.holds(key); });
    };
    for (const NodeKey& voter : voters_.config.voters()) {
        if (voter != self_ && !answers(voter)) config = with_voter(config, voter, {});
    }
    // A node may have taken its new key from a list that has lost. It has kept its hard state.
    for (const Member& member : list_.nodes) {
        if (has_vote(config, member)) continue;
        if (member.key == self_ || (answers(member.key) && voters_.config.votes(member.old_key)))
            config = with_voter(config, {}, voter_of(member, list_));
    }
    config.id = {forced, 1};
    config.sync_k = std::min(config.sync_k, failover::k_max(config));
    if (config.sync_k == 0) config.lease_mode = failover::LeaseMode::full;
    TANIST_TRY(failover::check(config));
    stop(false);
    const Epoch log_epoch = role_.log_state().value_or(failover::LogState{}).end.position.epoch;
    const auto amend = [&](failover::HardState& state) {
        state.promised = std::max(state.promised, forced);
        state.config = config;
    };
    if (TANIST_TRY(amend_hard_state(site_.layout, self_, log_epoch, amend)))
        return adopt(config, self_);
    return refused("this node does not know what it promised; see: tanist recover");
}

}  // namespace tanist

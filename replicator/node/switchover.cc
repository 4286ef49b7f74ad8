// A planned change of the primary without loss.
//
// This file checks that it can begin. The steps are in failover/core/leader_handover.cc.
#include "replicator/config/state/moves.h"
#include "replicator/node/handover.h"
#include "replicator/os/notes.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/status/differences.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr Nanos kTakeOverPatience = 10s;
constexpr Nanos kPollAgain = 250ms;
constexpr Nanos kRotationStep = 3s;
constexpr Nanos kReconnectsWithin = 1500ms;
constexpr Nanos kArchivePatience = 2s;

// Returns why a hand-over to `member` would fail now, and when to ask again; "": it would not. A
// member that does not vote for itself loses the election to another candidate.
std::pair<std::string, Nanos> why_not_yet(const PolledStatus& member, Epoch elected,
                                          const MemberList& list) {
    if (list.voters.empty() && member.key.empty())
        return {"cannot read its member list, or runs an earlier version of Tanist; see its status",
                Nanos(0)};
    if (!member.whole) return {"cannot lead with its data as it is; see its status", Nanos(0)};
    if (member.suspect)
        return {"has lost records of its log, and is not sure yet that it has them again",
                kPollAgain};
    if (!member.differs.empty()) return {"may be damaged: " + member.differs, Nanos(0)};
    if (member.held) return {"is held; first run `tanist hold --release DATABASE` there", Nanos(0)};
    if (member.late) return {"has an apply_delay; first start it without that", Nanos(0)};
    // With automatic failover the old primary releases its role before the successor has applied.
    if (member.apply_stalled_seconds > 1) {
        if (!member.engine_problem.empty())
            return {"applies nothing: " + member.engine_problem, Nanos(0)};
        return {"applies nothing to a database just now; if that lasts, see its status",
                kPollAgain};
    }
    if (!member.unready.empty()) return {"cannot take over: " + member.unready, kPollAgain};
    // The successor signs its list anew, which would undo every change that it has missed.
    if (member.list != std::pair(list.epoch, list.version))
        return {"lacks the newest member list; it is told soon", kPollAgain};
    // Without tokens a member accepts a release only from the primary that has greeted it.
    if (list.voters.empty() && member.may_be_removed)
        return {"has not heard this primary since its start, or may be removed; see its status",
                kPollAgain};
    if (list.voters.empty()) return {"", Nanos(0)};
    if (!member.votes) return {"does not vote yet; it is told soon who the voters are", kPollAgain};
    if (member.elected != elected) {
        return {"has not heard yet who the primary is; it is told soon", kPollAgain};
    }
    if (member.withholds <= Nanos(0)) return {"", Nanos(0)};
    const auto tenths = (member.withholds + 99ms) / 100ms;
    return {"votes for nobody, itself included, for another " + std::to_string(tenths / 10) + "." +
                std::to_string(tenths % 10) +
                " s: an earlier promise of it may still bind it; try again then",
            member.withholds};
}

// A hand-over loses its messages if connections close, as they do when a key leaves the list. With
// manual failover a rotation may also change a key at any moment. Each of its steps writes the
// list, so one that is stuck blocks nothing.
bool keys_may_be_changing(const Layout& layout, const RoleHost& host, const MemberList& list) {
    if (list.has_keys() && boot_now() - host.needs_connections_until() < kReconnectsWithin)
        return true;
    const auto rotates = [](const Member& member) { return !member.old_key.is_zero(); };
    const bool is_rotating = list.voters.empty() && std::ranges::any_of(list.nodes, rotates);
    const Result<FileStat> file = stat_path(layout.members());
    return list.has_keys() && file &&
           std::chrono::abs(Nanos(file_clock_ns() - file->modified_ns)) <
               (is_rotating ? kRotationStep : kReconnectsWithin);
}

// Returns the data members that connect or sync, as all do after a start or an election. Those that
// run may follow soon.
std::vector<Member> absent_replicas(const Control& control, std::vector<Member> members) {
    std::erase_if(members, [&](const Member& member) {
        const PeerState state = control.peer_at(member.endpoint).value_or(PeerReport{}).state;
        return member.witness || state == PeerState::streaming || state == PeerState::refused;
    });
    return members;
}

// This node, and the members that work with it just now. A member without a vote confirms nothing.
std::vector<Member> running_members(const Site& site, Elections& elections) {
    const std::vector<NodeKey> silent = elections.host()->view().unanswering_voters;
    std::vector<Member> members = elections.other_members();
    const failover::Config& config = elections.host()->list().config;
    std::erase_if(members, [&](const Member& member) {
        if (!config.manual() && !has_vote(config, member)) return true;
        if (member.witness)
            return elections.manual() || std::ranges::count(silent, member.key) != 0;
        return site.control.peer_at(member.endpoint).value_or(PeerReport{}).state !=
               PeerState::streaming;
    });
    members.insert(members.begin(), read_own_address(site.layout).value_or(Member{}));
    return members;
}

// Whether the successor would lack replicas or votes without `missed`. It is among `running`.
bool are_needed(const std::vector<Member>& missed, const std::vector<Member>& running,
                const PolledStatus& successor, const failover::Config& config) {
    const auto data = [](const std::vector<Member>& members) {
        return static_cast<uint32_t>(std::ranges::count(members, false, &Member::witness));
    };
    const uint32_t by_ack =
        successor.ack.waits() ? replicas_needed(successor.ack, k_max(config)) : 0;
    // The successor opens only when k replicas have confirmed its first record.
    const bool has_barrier =
        !config.manual() && config.on_unavailable != failover::OnUnavailable::degrade;
    const uint32_t needed =
        std::max({by_ack, successor.needed, has_barrier ? config.sync_k : 0u, 1u});
    if (data(missed) != 0 && data(running) - 1 - data(missed) < needed) return true;
    const size_t votes = running.size() - missed.size() + (config.authority() != nullptr);
    return !config.manual() && 2 * votes <= config.members.size();
}

// This node's own apply_delay begins when it follows.
Status check_appliers(const Site& site, const Member& target, const PolledStatus& said,
                      const failover::Config& config) {
    if (said.ack.level != AckLevel::applied || site.settings.apply_delay == 0s) return ok_status();
    uint32_t appliers = 0;
    for (size_t i = 0; i < std::min<size_t>(site.control->peers.load(), limits::kMembersMax); ++i) {
        const PeerReport peer = site.control.peer(i);
        appliers += peer.state == PeerState::streaming && peer.endpoint != target.endpoint &&
                    (site.control->late_peers.load() >> i & 1) == 0;
    }
    if (appliers >= replicas_needed(said.ack, k_max(config))) return ok_status();
    return refused(target.name + " would lack replicas for " + to_string(said.ack) +
                   ", because this node has an apply_delay; first start it without that");
}

// A successor knows nothing of this node's findings, and its archive would let good bases expire.
Status check_differences(const Layout& layout, const Control& control, const Member& target,
                         bool may_choose) {
    const Json verified = TANIST_TRY(verified_json(layout, &control));
    if (is_untold(verified, target.endpoint)) {
        return refused(
            target.name +
            " differs from this node, and either may be damaged; first find the damaged "
            "side, as with PRAGMA integrity_check; if it is the replica, run tanist "
            "resync; if it is this node, mend any disk problem in its status, and remove " +
            layout.verified());
    }
    // As a replica, this node would take the list for its own, and end it when a file equals the
    // pack.
    if (may_choose && layout.is_group() && !TANIST_TRY(read_names(layout.differing())).empty())
        return refused(target.name + " may have a damaged file of this node; first: " +
                       why_node_differs(layout, Role::primary));
    // When the damaged side is known, the operator removes `differs` or `verified`.
    if (!may_choose || !path_exists(layout.differs()) || verified.is_null()) return ok_status();
    return refused(target.name +
                   " may have the pages of this node, which may be damaged; first check both, as "
                   "with PRAGMA integrity_check; if this node is sound, remove " +
                   layout.differs() + "; if only " + target.name + " is, remove " +
                   layout.verified());
}

Status check_may_lead(const Layout& layout, const MemberList& list, const Member& target) {
    if (target.witness)
        return refused(target.name + " is a witness and holds no data; name a replica");
    if (list.may_lead(target.key)) return ok_status();
    if (target.plain) {
        return refused(target.name +
                       " was added without a key, so the members with keys would not follow "
                       "it; choose one of those");
    }
    return refused(target.name +
                   "'s key may not lead this cluster; allow it: tanist members allow-lead " +
                   layout.argument() + " " + target.name);
}

}  // namespace

Status Handover::check_own_role() const {
    const std::string name = site_.layout.named();
    if (!role_.engine()) return refused(name + " is not the primary; run this on its machine");
    // The application writes that other file. If this node became a replica, the advised move of
    // its directory would overwrite the file. After the stop of a voter, the others elect anyway.
    const std::string other_file = site_.control.problem(Topic::path);
    if (!other_file.empty() && (elections_.manual() || !is_leaving())) return refused(other_file);
    if (elections_.host()->view().leader == failover::LeaderPhase::open && !change_.is_opening())
        return ok_status();
    // Such a primary votes like a replica, so it has no epoch to release.
    if (elections_.manual() && change_.is_fenced_by_operator())
        return refused(
            name + " is fenced; run `tanist promote` on its successor, or first: tanist unfence " +
            site_.layout.argument());
    return refused(name + " takes no writes just now; see: tanist status " +
                   site_.layout.argument());
}

// Returns a warning, or "". A link to this machine itself is not awaited.
Result<std::string> Handover::check_links(PendingCommand& begun, const Member& target,
                                          const PolledStatus& said) {
    const std::vector<Member> running = running_members(site_, elections_);
    const std::string& own = running.front().endpoint;
    if (said.reaches.is_object() && !is_local_endpoint(own) && !said.reaches.contains(own))
        return begun.not_yet(target.name + " has not tried this node's address yet");
    const std::vector<Member> missed = unreached_by(said, running);
    if (missed.empty()) return std::string();
    const std::string why = target.name + " " + say_unreached(missed) + "; " +
                            remedy_for_unreached(site_.layout, missed.front());
    if (are_needed(missed, running, said, elections_.host()->list().config))
        return begun.not_yet(why);
    return why;
}

// The engine's report may be old, so the member is asked, too.
Status Handover::check_successor(PendingCommand& begun, const Member& target) {
    const auto said = poll_status(site_.layout, site_.settings, {target}, kPollPatience)[0];
    const MemberList& list = elections_.list();
    const VoterList& voters = elections_.host()->list();
    const Member* voter = voters.at(target.endpoint);
    const PeerState state = site_.control.peer_at(target.endpoint).value_or(PeerReport{}).state;
    if (voter == nullptr && !elections_.manual() && state == PeerState::streaming) {
        if (elections_.host()->view().policy.paused)
            return refused(target.name +
                           " gets no vote while elections are paused; first: tanist resume " +
                           site_.layout.argument());
        return begun.not_yet(target.name + " has no vote yet; see: tanist status " +
                             site_.layout.argument());
    }
    if (voter == nullptr || state != PeerState::streaming || !said.reached) {
        const std::string why = target.name + " does not follow just now; see: tanist status " +
                                site_.layout.argument();
        const bool may_pass = said.role == "replica" && state != PeerState::refused;
        return may_pass ? begun.not_yet(why) : refused(why);
    }
    if (const auto [why, wait] = why_not_yet(said, begun.before, list); !why.empty()) {
        const std::string sentence = target.name + " " + why;
        return wait > Nanos(0) ? begun.not_yet(sentence, wait) : refused(sentence);
    }
    // A stop chooses such a member only if it has no other, so the voters would elect it anyway.
    const bool may_choose = elections_.manual() || !is_leaving();
    if (!said.unfit.empty() && may_choose)
        return refused(target.name + " cannot take over: " + said.unfit);
    if (!said.late_database.empty() && may_choose)
        return begun.not_yet(target.name + " has a database that is behind: " + said.late_database);
    if (!is_leaving()) TANIST_TRY(check_appliers(site_, target, said, voters.config));
    TANIST_TRY(check_differences(site_.layout, site_.control, target, may_choose));
    std::string warning =
        what_successor_lacks(status_document(site_.layout), site_.settings, target.name, said);
    const auto warn = [&](const std::string& more) {
        warning += (warning.empty() ? "" : "; also, ") + more;
    };
    if (const std::string why = TANIST_TRY(check_links(begun, target, said)); !why.empty())
        warn(why);
    if (waived_rule(site_.control, boot_now())) {
        warn("the degrade ends with this node's role; if commits fail on " + target.name +
             ", run `tanist degrade` there");
    }
    if (!describe_changed_file(site_.layout, Role::primary).empty())
        warn("the file was touched or written past SQLite here, and a switchover undoes that");
    if (!said.stock_connections.empty()) warn("on " + target.name + ", " + said.stock_connections);
    NameSet files;
    for (const GroupProblem& problem : read_group_problems(site_.layout)) {
        if (!problem.name.starts_with('.')) files.insert(problem.name);
        if (problem.name == kChangedBehindFence) warn(problem.sentence);
        if (!problem.name.starts_with("./")) continue;
        warn("the directory " + problem.name + " has a problem here, so all nodes go on with " +
             target.name + "'s databases in it");
    }
    if (!files.empty())
        warn("all nodes go on with what " + target.name +
             " has of these files, which have a problem here: " + say_names(files));
    if (const Status alone = refuse_arriving_move(site_.layout); !alone)
        return begun.not_yet(alone.error().message);
    if (const std::string move = describe_interrupted_move(site_.layout); !move.empty())
        warn("only this node knows that " + move);
    if (!warning.empty()) begun.result["warning"] = warning;
    if (elections_.manual() || !voters.config.find(voter->key)->nofailover) return ok_status();
    if (voter_of(target, list).nofailover)
        return refused(target.name +
                       " has nofailover, so the voters would not elect it; remove that setting");
    return begun.not_yet("the voters do not know yet that " + target.name +
                         " may lead; all of them must run for that");
}

Status Handover::begin_switchover(PendingCommand& begun) {
    const OperatorCommand& asked = begun.asked;
    // The target must apply the last commit before it leads, so it must not gather commits now.
    site_.control->applied_wanted_ns.store(boot_now().ns);
    TANIST_TRY(check_own_role());
    if (!asked.dry_run && keys_may_be_changing(site_.layout, site_.host, elections_.list()))
        return begun.not_yet("the members or their keys have changed a moment ago");
    const std::vector<Member> absent = absent_replicas(site_.control, elections_.other_members());
    Result<Member> found = elections_.successor(asked.to, [&](const PolledStatus& said) {
        return why_not_yet(said, begun.before, elections_.list()).first.empty() &&
               said.unfit.empty() && said.late_database.empty() &&
               unreached_by(said, running_members(site_, elections_)).empty();
    });
    const auto refuse_for_absent = [&](const std::string& why) {
        for (const auto& said : poll_status(site_.layout, site_.settings, absent, kPollPatience)) {
            if (said.role == "replica") return begun.not_yet(why);
        }
        return refused(why);
    };
    if (!found && found.error().code == Errc::busy) return begun.not_yet(found.error().message);
    if (!found && asked.to.empty()) return refuse_for_absent(found.error().message);
    const Member target = TANIST_TRY(std::move(found));
    const Member* voter = elections_.host()->list().at(target.endpoint);
    if (site_.host.endpoints().empty()) {
        return refused("this primary listens nowhere, so it could not follow " + target.name +
                       "; start its tanistd with --listen");
    }
    TANIST_TRY(check_may_lead(site_.layout, elections_.list(), target));
    TANIST_TRY(check_successor(begun, target));
    if (!elections_.can_confirm_barrier())
        return refuse_for_absent(
            "too few replicas follow to confirm an election; start or add one");
    // The successor cannot archive records from before its last sync, and it may be stopping, too.
    // A stop whose drain has failed has waited already, and may hold the writers now.
    if (!asked.dry_run && site_.settings.archive.location && failed_drains_.value_or(0) == 0) {
        role_.engine()->await_archive(kArchivePatience);
        TANIST_TRY(check_successor(begun, target));
    }
    const PeerReport report = site_.control.peer_at(target.endpoint).value_or(PeerReport{});
    TANIST_TRY(role_.engine()->may_drain_files());
    const Position position = site_.control.captured().position;
    begun.result["from"] = site_.layout.named();
    begun.result["to"] = begun.target = target.name;
    begun.result["position"] = to_string(position);
    begun.result["behind"] = position.lsn.value - std::min(position.lsn, report.applied).value;
    if (asked.dry_run) return ok_status();
    if (begun.result.contains("warning")) note(NoteLevel::warning, text(begun.result, "warning"));
    TANIST_TRY(audit_begun(begun, ""));
    // The engine may just be closing an unused database. That must not use up the time to drain.
    role_.engine()->keep_open(true);
    begun.node = voter->key;
    begun.give_up = boot_now() + kTakeOverPatience;
    if (elections_.manual()) {
        // The host has just started, and a replica that has everything acknowledges nothing new.
        elections_.host()->post(failover::event::Acknowledged{voter->key, begun.before,
                                                              report.durable, report.applied});
    }
    elections_.host()->post(failover::event::SwitchOver{voter->key});
    return ok_status();
}

}  // namespace tanist

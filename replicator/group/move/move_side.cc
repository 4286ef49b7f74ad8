#include "replicator/group/move/move_side.h"

#include "replicator/base/text/json_text.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/shm/pack_request.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

constexpr Nanos kReconnectsWithin = 10s;
constexpr Nanos kArchiveFailsAfter = 10s;

uint64_t records_stored(const AckPoints& acks, Lsn end) {
    uint64_t sum = 0;
    for (const AckPoint& replica : acks.all()) sum += std::min(replica.durable, end).value;
    return sum;
}

// Under async, any majority of the voters can elect a primary. So each majority with a candidate
// must include a node that has the move. Witnesses enlarge a majority, and store nothing.
size_t replicas_for_async(const Control& control) {
    if (control->lease_deadline_ns.load() == 0) return 1;
    const size_t replicas = control->peers.load();
    const Json elections = parse_json(control.failover());
    const size_t voters =
        at(elections, "voters").size() + flag(at(elections, "authority"), "votes");
    const size_t of_voters = voters == 0 ? replicas : std::min(replicas, (voters - 1) / 2);
    return std::max((replicas + 1) / 2, of_voters);
}

}  // namespace

Status MoveSide::open() {
    Result<Control> opened = Control::open(file.group.control(), false, true);
    if (!opened && opened.error().code == Errc::io) return opened.error();
    if (opened) control = std::move(*opened);
    if (control) epoch = control->epoch.load();
    TANIST_TRY(check());
    follow_rule();
    return ok_status();
}

// The group may get another rule or other replicas during the move. A move that needed a
// replica still needs one.
void MoveSide::follow_rule() {
    const AckRule now = unpack_commit_policy(control->commit_policy.load()).rule;
    const uint32_t before = std::exchange(replicas, control->peers.load());
    if (to_string(now) == ack && replicas == before) return;
    ack = to_string(now);
    const bool waited = std::exchange(rule, now).waits();
    if (waited || rule.waits() || replicas > 0) make_durable();
}

// Elections follow the voters' rule, which may differ from this node's.
void MoveSide::make_durable() {
    const bool voters_assume_async = control->founded_confirmations.load() == 1;
    if (!rule.waits() || voters_assume_async) {
        const size_t own = rule.waits() ? replicas_needed(rule, replicas) : 0;
        rule = {.replicas = static_cast<uint16_t>(std::max(own, replicas_for_async(control)))};
    }
    rule.level = AckLevel::durable;
    rule = raised_for_voters(control, rule);
}

Status MoveSide::check_file() const {
    if (!first) return ok_status();
    const Result<FileStamp> now = stamp_of(path);
    if (!now && now.error().code != Errc::not_found) return now.error();
    if (now && now->identity() == first->identity()) return ok_status();
    return refused(path + " was removed or replaced during the move");
}

Status MoveSide::check() const {
    TANIST_TRY(check_file());
    return check_group();
}

Status MoveSide::check_group() const {
    if (cancelled != nullptr && *cancelled) return refused("a signal has ended the move");
    if (control && static_cast<Role>(control->role.load()) == Role::fenced)
        return refused(file.group.root() + " is fenced; see: tanist status");
    if (control && TANIST_TRY(is_ship_lock_held(file.group.ship_lock())) &&
        control->epoch.load() == epoch &&
        static_cast<Role>(control->role.load()) == Role::primary &&
        lease_gate(*control, boot_now()) == LeaseGate::open) {
        if (control->group.files_lead.load() != 0 || !follows_pack(file.group, file.name))
            return ok_status();
        return refused(file.group.path_of(file.name) + " takes no writes yet; see: tanist status");
    }
    return refused("no primary of " + file.group.root() +
                   " runs here; start it, or switch the group over to here");
}

Status MoveSide::has_replicas() const {
    const uint32_t peers = control->peers.load();
    uint32_t streaming = 0;
    // With automatic failover, a replica without a vote confirms nothing.
    const Json voters = at(parse_json(control.failover()), "voters");
    for (uint32_t i = 0; i < peers; ++i) {
        const PeerReport peer = control.peer(i);
        const auto is_peer = [&](const Json& one) {
            return text(one, "endpoint") == peer.endpoint;
        };
        streaming += peer.state == PeerState::streaming &&
                     (voters.empty() || std::ranges::any_of(voters, is_peer));
    }
    if (!rule.waits() || streaming >= replicas_needed(rule, peers)) return ok_status();
    return refused("too few replicas follow " + file.group.root() +
                   " to protect the database; see: tanist status");
}

Result<Lsn> MoveSide::await(Nanos patience, const Chore& meanwhile) {
    WakePipe pipe;
    PackQuestion question(file.group, control, pipe, {file.name, first->inode});
    std::optional<Lsn> lsn;
    uint64_t last_stored = 0;
    const Instant began = boot_now();
    for (Instant progress_at = began, followed_at = began;
         boot_now() < std::min(began + patience, progress_at + kStalledAfter); pause_for(500us)) {
        if (!lsn) lsn = question.answer(control);
        if (!lsn) TANIST_TRY(refuse_problem(file.group, control, file.name, began));
        const AckPoints acks = control.acks();
        TANIST_TRY(check());
        follow_rule();
        if (lsn && (!rule.waits() || satisfied(rule, acks.all(), control->peers.load(), *lsn)))
            return *lsn;
        // A replica may connect again, but writers must not wait for that.
        const Status followed = has_replicas();
        if (followed) followed_at = boot_now();
        if (patience <= kWritersWaitLongest || boot_now() - followed_at >= kReconnectsWithin)
            TANIST_TRY(followed);
        TANIST_TRY(meanwhile());
        const uint64_t stored = lsn ? records_stored(acks, *lsn) : 0;
        if (std::exchange(last_stored, stored) != stored) progress_at = boot_now();
        if (!lsn) progress_at = std::max(began, Instant{control->group.beat_ns.load()});
    }
    return Error{Errc::busy, path + " was not replicated in time; see: tanist status"};
}

Status MoveSide::await_removal(const SqliteApi& api) {
    const auto late = TANIST_TRY(await_packer(api, file.group, file.name));
    if (!late.empty()) return refused(late.begin()->second);
    const Lsn end = control.captured().position.lsn;
    const Instant give_up = boot_now() + kWritersWaitLongest;
    for (; boot_now() < give_up; pause_for(1ms)) {
        TANIST_TRY(check_group());
        if (!rule.waits() || satisfied(rule, control.acks().all(), replicas, end))
            return ok_status();
    }
    return Error{Errc::busy, "the replicas may still have " + path + "; see: tanist status"};
}

Status MoveSide::await_archive(Nanos patience, const Chore& meanwhile) {
    const Lsn lsn = TANIST_TRY(await(patience, meanwhile));
    const Instant began = boot_now();
    for (Instant worked_at = began; boot_now() < began + patience; pause_for(1ms)) {
        TANIST_TRY(check());
        const ArchiveReport report = control.archive(ArchiveKind::store).value_or(ArchiveReport());
        if (report.base != Lsn() && report.through >= lsn) return ok_status();
        if (report.failing.empty()) worked_at = boot_now();
        if (boot_now() - worked_at >= kArchiveFailsAfter)
            return refused("the archive of " + file.group.root() + " fails: " + report.failing);
        control->group.archive_wanted_lsn.store(lsn.value);
        TANIST_TRY(meanwhile());
    }
    return Error{Errc::busy, path + " was not archived in time; see: tanist status"};
}

}  // namespace tanist

// The last steps before this node takes writes, and the check that no other one was promoted.
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/node/role/role_change.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/shm/waited.h"

namespace tanist {
namespace {

// A member on a busy machine must not lead the operator to `unfence --force`.
constexpr Nanos kUnfencePatience = 5s;
constexpr Nanos kOpeningPatience = 5s;

constexpr uint64_t kRoomForRole = 256u << 10;  // node file, intent, audit, the mark on page 1
constexpr const char* kCannotOpen = "it is the primary, and takes no writes yet: ";

}  // namespace

Status check_room_for_role(const Layout& layout) {
    // If the room is unknown, the writes decide. Otherwise this node could never change its role.
    const Result<uint64_t> room = free_bytes(layout.directory);
    if (!room || *room >= kRoomForRole) return ok_status();
    return Error{Errc::no_space, "the disk of " + layout.directory + " is full"};
}

Status RoleChange::refuse_successor(const Opening& opening) {
    NodeFile self = role_.file();
    self.epoch = std::max(self.epoch, opening.epoch);
    self.role = Role::fenced;  // no writer waits, so the members get the whole patience
    // A voter still needs its lease. Nothing else stops a manual primary.
    const bool needs_answers = opening.needs_answers && !site_.host.epoch_guard().votes();
    Furthest heard;
    auto news = TANIST_TRY(find_newer_epoch(site_.layout, site_.settings, self, &heard,
                                            needs_answers ? kUnfencePatience : kPollPatience));
    if (news) {
        site_.host.superseded(*news);
        return refused(news->by + " knows a primary of epoch " + std::to_string(news->epoch.value) +
                       "; this node becomes its replica");
    }
    for (const PolledStatus& member : heard.silent) {
        const auto report = site_.control.peer_at(member.endpoint);
        const bool follows = member.runs && report && report->state == PeerState::streaming;
        if (follows || !needs_answers) continue;
        return refused(
            member.endpoint +
            " does not answer, and may be the primary by now; start it, or see "
            "whether it knows this node's key; if no member was promoted: tanist unfence --force " +
            site_.layout.argument());
    }
    return ok_status();
}

// While this thread waits, it takes no vote and no news. Between two roles the node does not even
// listen. Another promotion goes on without a node that is silent for kPollPatience.
Result<WriteHold> RoleChange::hold_to_open(const Opening& opening, Nanos patience) {
    if (site_.host.epoch_guard().votes()) return site_.hold_writers(patience);
    if (auto hold = site_.hold_writers(0s); hold && boot_now() - opening.checked < kPollPatience)
        return hold;
    auto hold = TANIST_TRY(site_.hold_writers(patience));
    TANIST_TRY(refuse_successor(opening));
    return hold;
}

// The WAL may have commits that this node has confirmed, so its removal must not go unnoticed.
Status RoleChange::start_promoted_engine(bool database_is_at_log_end, bool holds_epoch) {
    const bool have_commits_waited =
        site_.settings.commit.rule.waits() || site_.control->needed_at_primary.load() != 0;
    TANIST_TRY(role_.start_engine(database_is_at_log_end, holds_epoch));
    if (!have_commits_waited || site_.layout.is_group() || path_exists(site_.layout.waited()))
        return ok_status();
    if (const Status made = make_waited(site_.layout, site_.control); !made) {
        note(NoteLevel::warning, "until a commit waits, a removal of the WAL may go unnoticed",
             {{"reason", made.error().message}});
    }
    return ok_status();
}

// The endpoint is only a hint for people and programs, so writers do not wait for its syncs.
Status RoleChange::open_gate(std::optional<WriteHold> hold) {
    NodeFile next = role_.file();
    next.mark_pending = false;
    TANIST_TRY(role_.write(next));
    role_.stock_connections().mark_has_ended();
    site_.control->primary_lsn.store(0);  // the former primary's later commits are given up
    role_.show(Role::primary);
    hold.reset();
    keep_primary_endpoint(site_.layout, site_.host.own_endpoint());
    return ok_status();
}

// A fence or a demotion shows its role first, so it ends the opening even if its own write fails.
// With automatic failover another election follows instead.
bool RoleChange::is_opening() const {
    return !site_.host.epoch_guard().votes() && role_.engine() &&
           role_.file().role == Role::primary && role_.file().mark_pending &&
           static_cast<Role>(site_.control->role.load()) == Role::replica;
}

// The engine runs meanwhile, so this node answers members and hears of epochs like any primary.
void RoleChange::continue_opening() {
    const Status opened = is_opening() ? open_gate(std::nullopt) : ok_status();
    const std::string problem = opened ? "" : kCannotOpen + opened.error().message;
    if (!opened && site_.control.problem(Topic::opening).empty()) note(NoteLevel::error, problem);
    site_.control.set_problem(Topic::opening, problem);
}

// Completes an interrupted promotion whose node file already says "primary". If the database is
// still marked as a replica's, no process wrote to it since it reached its log's end. Then WRITE is
// held until the engine watches, as in a promotion.
Status RoleChange::finish_opening() {
    std::optional<WriteHold> hold = TANIST_TRY(site_.hold_writers(kOpeningPatience));
    // This node was silent during that wait, so another one may have been promoted.
    if (!site_.host.epoch_guard().votes()) {
        NodeFile self = role_.file();
        self.role = Role::fenced;  // as in refuse_successor()
        const auto news = TANIST_TRY(find_newer_epoch(site_.layout, site_.settings, self, nullptr));
        if (news) {
            hold.reset();
            return demote(*news);
        }
    }
    const bool untouched = role_.was_cut_short() && TANIST_TRY(hold->is_marked());
    TANIST_TRY(hold->set_writable(true));
    if (untouched) TANIST_TRY(start_promoted_engine(true, false));
    hold.reset();
    if (!role_.engine()) TANIST_TRY(start_promoted_engine(false, false));
    return open_gate(std::nullopt);
}

}  // namespace tanist

// A former primary logs its last commits. A replica saves those that its primary lacks, and drops
// them from its log.
#include "failover/core/values/epoch_parts.h"
#include "replicator/apply/intent.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/audit.h"
#include "replicator/group/diverged/diverged_files.h"
#include "replicator/group/whole_group.h"
#include "replicator/node/role/role_change.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/diverged_tail.h"
#include "replicator/peer/local/log_options.h"

namespace tanist {
namespace {

// A file in doubt may be merely touched. If the file was replaced, a copy with the rest of the log
// is wrong.
bool is_doubted_before_end(const Layout& layout, const Log& log) {
    const Result<std::optional<Intent>> last = read_intent(layout.intent());
    return !last ||
           (*last && (*last)->syncing && (*last)->done.position.lsn < log.end().position.lsn);
}

}  // namespace

// While the write lock is held, no further commit can follow the last captured one. Afterwards
// there is no way back to the engine, so the next steps must find room.
Status RoleChange::prepare_demotion(WriteHold& hold, bool hands_over) {
    TANIST_TRY(all_is_captured(hold));
    TANIST_TRY(check_room_for_role(site_.layout));
    const uint64_t successor = role_.file().superseded_by.value;
    const std::string what =
        "epoch " + std::to_string(role_.file().epoch.value) +
        (successor == 0 ? " was given up" : " was superseded by " + std::to_string(successor));
    TANIST_TRY(audit(site_.layout, {"tanistd", "demote", site_.layout.db, what}));
    if (!hands_over) TANIST_TRY(keep_led(site_.layout, role_.engine()->log_end().position.epoch));
    return role_.engine()->check_wal_is_shared();  // those syncs may have taken long
}

void RoleChange::save_diverged(const Divergence& found) {
    if (!role_.replica()) return;
    bool is_saved = false;
    const Status done = save_tail(found, is_saved);
    auto started = role_.start_replica();
    if (!started) role_.end_daemon_without_role(started.error());
    if (done) return;
    const std::string& why = done.error().message;
    if (is_saved) {
        note(NoteLevel::error, "the log keeps its diverged commits", {{"reason", why}});
        return site_.control.set_problem(
            Topic::sync, "diverged commits are saved, but the log cannot drop them: " + why);
    }
    note(NoteLevel::error, "diverged commits are not saved, so nothing is replaced",
         {{"reason", why}});
    site_.control.set_problem(Topic::sync, "diverged commits cannot be saved: " + why);
}

Result<std::unique_ptr<Log>> RoleChange::open_log() const {
    auto wanted = TANIST_TRY(log_options(site_.layout, site_.settings));
    return Log::open(site_.layout.log(), role_.file().group, wanted);
}

// The log keeps the records until they are saved. Without a proved common record it keeps them
// until the sync is installed: some may be confirmed commits, which this node's vote must protect.
Status RoleChange::save_tail(const Divergence& found, bool& is_saved) {
    role_.stop(Nanos(0));
    auto opened = open_log();
    const Status read = opened ? (*opened)->check(found.common.position.lsn.next(), Lsn(UINT64_MAX))
                               : opened.error();
    // Without its log, the restarted replica compares its database with the primary's history.
    if (!read && read.error().code == Errc::corrupt) {
        raise_alarm(site_.layout, "tanistd",
                    "commits after " + to_string(found.common.position) + ", which " +
                        found.primary + " lacks, are in a damaged log; it is kept in " +
                        site_.layout.directory);
        return set_log_aside(site_.layout);
    }
    auto log = TANIST_TRY(std::move(opened));
    // While the finding waited for this thread, the replica may have confirmed commits of a later
    // primary. The log may also have lost its end. The restarted replica then compares again.
    if (log->end() != found.log_end) return ok_status();
    // All logs share the point before the first record, so that point says nothing about later
    // ones.
    const bool cuts = found.proved && found.common != LogPoint{};
    const bool has_files =
        site_.layout.is_group() && TANIST_TRY(has_pack(site_.api, site_.layout.db));
    if (site_.layout.is_group() && !has_files) TANIST_TRY(doubt_files(site_.layout));
    const auto copy_complete = [&](const std::string& path) {
        return copy_at_log_end(site_.api, site_.layout, *log, path);
    };
    const bool is_doubted = has_files && is_doubted_before_end(site_.layout, *log);
    const auto save_files = [&](uint64_t transactions) {
        const Status done = save_changed_files(
            site_.api, site_.layout, {transactions, copy_complete, cuts, found.primary_epoch});
        if (!is_doubted) return done;
        // The copies may be wrong, so the unpacker must save the files, too. A retry mends no wrong
        // pack.
        const bool may_pass =
            !done && !is_damage(done.error()) &&
            (done.error().code == Errc::io || done.error().code == Errc::no_space);
        return may_pass ? done : doubt_files(site_.layout);
    };
    // Without a cut, the saved tail alone marks the end of this work. So the files come first.
    if (has_files && !cuts) TANIST_TRY(save_files(INT64_MAX));
    auto saved =
        TANIST_TRY(save_diverged_tail(site_.api, site_.layout, site_.settings, *log, found));
    if (has_files && cuts)
        TANIST_TRY(save_files(saved.has_all_commits ? saved.commits : INT64_MAX));
    note(NoteLevel::warning, "diverged commits were saved; see `tanist diverged list`",
         {{"name", saved.name},
          {"commits", std::to_string(saved.commits)},
          {"common", to_string(found.common.position)}});
    TANIST_TRY(audit(site_.layout, {"tanistd", "save diverged commits", saved.name,
                                    std::to_string(saved.commits) + " commits saved"}));
    if (site_.layout.is_group() && saved.commits > 0 && (!has_files || is_doubted)) {
        raise_alarm(site_.layout, "tanistd",
                    "the pack was lost or in doubt, so saved databases may be wrong, and some "
                    "diverged commits may be only in the log in diverged/" +
                        saved.name + "; move that away before `tanist diverged drop`");
    }
    const auto own = failover::parts_of(log->end().position.epoch);
    const auto theirs = failover::parts_of(found.primary_epoch);
    if (own.generation == theirs.generation && own.forced_nonce != theirs.forced_nonce) {
        raise_alarm(site_.layout, "tanistd",
                    "two promotions did not know of each other, and that of " + found.primary +
                        " counts; see: tanist diverged list");
    }
    is_saved = true;
    return cuts ? drop_diverged_tail(site_.layout, std::move(log), found.common) : ok_status();
}

}  // namespace tanist

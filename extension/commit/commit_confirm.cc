// The half of CommitWait that waits for a commit that is visible already.
#include <utility>

#include "extension/commit_wait.h"
#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "extension/host/host.h"
#include "replicator/os/file.h"
#include "replicator/shm/failed_wal_sync.h"
#include "replicator/shm/poll_budget.h"
#include "replicator/shm/rules_in_force.h"

namespace tanist {
namespace {

// False: the acknowledgements may be for other files, which have taken the names of these.
bool is_replicated(DatabaseFile& file) {
    if (file.in_group()) return !file.gate.has_lost_index(file);
    const uint64_t found = file.control->database_inode.load();
    return found == file.id.inode || found == 0 || inode_at(file.opened_as) == file.id.inode;
}

}  // namespace

std::optional<Lsn> CommitWait::lsn_of(const DatabaseFile& file, Unconfirmed& commit) const {
    const Control& control = file.control;
    if (commit.lsn.value != 0) return commit.lsn;
    if (commit.question) return commit.question->answer(control);
    if (auto lsn = control.find_commit_lsn(commit.moment)) return lsn;
    // Later commits may have overwritten its entry, or a GAP may cover it. iChange cannot tell
    // whether another WAL is a later one, because each wal-index counts anew.
    const bool has_caught_up = file.is_captured_through(commit.visible_at);
    const CapturedPoint now = control.captured();
    // A replica shows the end of its log there, and that log may have been cut before this commit.
    if (file.role() == Role::replica) return std::nullopt;
    const bool same_wal = commit.moment.frame != 0 &&  // all new WALs have zero salts
                          now.salt1 == commit.moment.salt1 && now.salt2 == commit.moment.salt2;
    if (same_wal ? now.frame < commit.moment.frame : !has_caught_up) return std::nullopt;
    // The entry may have been written between the two looks.
    if (auto lsn = control.find_commit_lsn(commit.moment)) return lsn;
    return now.position.lsn;
}

// In a later epoch, a commit is safe only together with a record of that epoch. False: the
// acknowledgements that were just read prove nothing.
bool CommitWait::follow_epoch(const DatabaseFile& file, Unconfirmed& commit) {
    const Control& control = file.control;
    const uint64_t epoch = control->epoch.load();
    if (epoch == commit.epoch || file.role() == Role::replica) return true;
    const Position captured = control.captured().position;
    if (captured.epoch.value == epoch && commit.lsn.value != 0) {
        commit.epoch = epoch;
        commit.lsn = captured.lsn;
    }
    return false;
}

auto CommitWait::met(const DatabaseFile& file, AckRule rule, Lsn lsn, Instant deadline) const
    -> std::optional<End> {
    const Control& control = file.control;
    const uint32_t replicas = control->peers.load(std::memory_order_acquire);
    const AckPoints points =
        rule.level == AckLevel::applied ? control.acks(file.name_in_group) : control.acks();
    if (satisfied(raised_for_voters(control, rule), points.all(), replicas, lsn))
        return End::confirmed;
    // The number of confirmations that a majority of the voters has stored lets a commit pass.
    const uint32_t stored = control->confirmations.load(std::memory_order_acquire);
    if (stored == 0 || !takes_voters_number(control, deadline)) return {};
    const AckRule lowered{rule.level, static_cast<uint16_t>(stored - 1), false};
    if (stored == 1 || satisfied(lowered, points.all(), replicas, lsn)) return End::unconfirmed;
    return {};
}

int CommitWait::confirm(DatabaseFile& file, sqlite3_file* real) {
    const bool is_empty = std::exchange(is_empty_, false);
    // SQLite ends the files in turn. This wait would keep the locks of the later ones, and its
    // error would roll them back.
    if (is_empty && file.connection != nullptr && writes_several_files(*file.connection))
        return SQLITE_OK;
    // A write that meets a changed schema may leave its lock to the query that reads the schema.
    // An error would end that write before it has run.
    if (is_empty && file.connection != nullptr && runs_only_queries(*file.connection))
        return SQLITE_OK;
    if (is_empty)
        last_ = owes_confirmation_ || degraded_ ? LastCommit::unconfirmed : LastCommit::confirmed;
    if (is_empty && owes_confirmation_ && !file.in_group()) file.control.wake_engine(true);
    const WalMoment moment = unconfirmed_ ? unconfirmed_->moment : WalMoment();
    const GroupSync::Ticket ticket = std::exchange(sync_owed_, 0);
    const Instant visible_at = unconfirmed_ ? unconfirmed_->visible_at : Instant();
    const auto sync_files = [&] { return sync_wal(file, real); };
    const GroupSync::Sync sync = std::ref(sync_files);  // allocates nothing
    // The sync runs in parallel with those of the replicas. If this process has other writers, an
    // earlier sync would miss the rest of the batch.
    const auto help = [&] {
        if (ticket != 0) wal_syncs_->help(ticket, sync);
    };
    if (!is_gathered_ || wal_syncs_.use_count() == 1) help();
    // SQLite makes the name of a new WAL durable at the first sync of the connection that created
    // it. In synchronous = OFF that sync never comes. A failure here loses no write, so it must not
    // fail the commits that share the WAL's sync.
    const Status named = ticket == 0 || wal_name_synced_
                             ? ok_status()
                             : sync_directory(directory_of(file.opened_as));
    const Instant began = boot_now();
    const bool met = await_rule(file, std::ref(help));
    const bool is_synced = ticket == 0 || (wal_syncs_->await(ticket, sync) == 0 &&
                                           !has_failed_sync(file.control, generation_));
    // A commit that fails has held its READ lock, too.
    if (visible_at.ns != 0 && !is_empty) file.gate.commit_waited(boot_now() - visible_at);
    if (!is_synced) {
        last_ = LastCommit::unconfirmed;
        file.last_error = "committed here, not confirmed: the WAL of " + file.opened_as +
                          " cannot be synced; check its disk, and if that lasts run PRAGMA "
                          "wal_checkpoint(RESTART)";
        return kCommittedUnconfirmed;
    }
    if (!named) {
        last_ = LastCommit::unconfirmed;
        file.last_error = "committed here, not confirmed: " + named.error().message;
        return kCommittedUnconfirmed;
    }
    wal_name_synced_ |= ticket != 0;
    // Without a WAL the moment is all zeros, as is that of each new wal-index.
    if (visible_at.ns != 0 && last_ == LastCommit::confirmed && file.gate.region() != nullptr)
        confirmed_ = {moment, policy_.rule};
    if (met) return SQLITE_OK;
    const bool timed_out = boot_now() >= deadline_from(began, file.control);
    file.last_error = sentence(policy_, "committed here, not confirmed by the replicas", timed_out);
    return kCommittedUnconfirmed;
}

// A group may have thousands of waiting commits, so only an event that can confirm them wakes them.
void CommitWait::await_acks(DatabaseFile& file, uint32_t seen_tick, Nanos left,
                            bool for_durable) const {
    const uint32_t bits = !file.in_group() ? 0 : kAckBit | (needs_log_ ? kLocalSyncBit : 0);
    sleep_until_poll(file.control, kEnginePoll, left, [&](Nanos pause) {
        file.control.wait_acks(seen_tick, pause, for_durable, bits);
    });
    after_sleep(file);
}

bool CommitWait::await_rule(DatabaseFile& file, const std::function<void()>& shipped) {
    if (!std::exchange(owes_confirmation_, false)) return true;
    if (!unconfirmed_) return false;
    Unconfirmed commit = *std::exchange(unconfirmed_, std::nullopt);
    Control& control = file.control;
    const Instant deadline = deadline_from(boot_now(), file.control);
    Lsn asked;
    while (true) {
        const uint32_t tick = control->ack_tick.load(std::memory_order_seq_cst);
        const bool gets_no_acks = file.role() == Role::replica;
        // An old commit gets the log's present end as its LSN, which must not move with each look.
        commit.lsn = lsn_of(file, commit).value_or(Lsn(0));
        const bool lacks_log = needs_log_ && Lsn(control->durable_lsn.load()) < commit.lsn;
        // The sync that ending() has asked for covers only the commit's own record.
        if (lacks_log && std::exchange(asked, commit.lsn) != commit.lsn &&
            (commit.question || control.find_commit_lsn(commit.moment) != commit.lsn)) {
            control->local_sync_asked.fetch_add(1);
            control.wake_engine(true);
        }
        auto end = commit.lsn.value != 0 && !lacks_log
                       ? met(file, policy_.rule, commit.lsn, deadline)
                       : std::nullopt;
        // An engine of a later epoch may answer for a file that has lost the commit.
        if (commit.question && control->epoch.load() != commit.epoch) return false;
        if (control->installs.load() != commit.installs) return false;
        if (!follow_epoch(file, commit)) end.reset();
        if (end && !is_replicated(file)) return false;
        if (end == End::confirmed) {
            last_ = LastCommit::confirmed;
            return true;
        }
        if (!end && gets_no_acks) return false;
        const Nanos left = deadline - boot_now();
        const bool degrades = passes_unconfirmed(control, left.count() <= 0);
        if (end || (degrades && file.role_allows_write())) break;
        if (degrades || left.count() <= 0) return false;
        if (commit.lsn.value != 0 || control.batch_is_complete()) shipped();
        if (commit.lsn.value == 0 && commit.question) {
            commit.question->wait(control, tick, left);
            after_sleep(file);
            continue;
        }
        // An engine that finds nothing new in an empty WAL wakes nobody.
        const bool polls = commit.lsn.value == 0 && commit.moment.frame == 0;
        const Nanos pause = polls ? (boot_now() - commit.visible_at) / 2 : left;
        await_acks(file, tick, std::min(left, pause), policy_.rule.level == AckLevel::durable);
    }
    degrade(file);
    control->degraded_commits.fetch_add(1, std::memory_order_relaxed);
    return true;
}

}  // namespace tanist

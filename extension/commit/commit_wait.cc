#include "extension/commit_wait.h"

#include <algorithm>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "extension/host/host.h"
#include "extension/vfs.h"
#include "extension/wrapped_file.h"
#include "replicator/base/bytes.h"
#include "replicator/base/choice.h"
#include "replicator/config/commit_settings.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/shm/bypass.h"
#include "replicator/shm/failed_wal_sync.h"
#include "replicator/shm/prepare_slot.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/shm/waited.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

constexpr Nanos kAbortPatience = 2s;

constexpr auto kDegradeTakes = 1s;

constexpr uint64_t kEarlySyncBytes = 256u << 10;

// The engine asks the replicas for a receipt when it ships the commit.
void want_receipt(const Control& control) {
    control->receipt_wanted_ns.store(boot_now().ns, std::memory_order_relaxed);
}

void want_applied(const Control& control) {
    control->applied_wanted_ns.store(boot_now().ns, std::memory_order_relaxed);
}

// If a replica may lack a confirmed commit, this node's vote must stop that replica's election. A
// vote compares logs. A copy in the WAL is not enough: after a power cut it is captured again,
// maybe at a lower LSN, or as a GAP.
bool is_kept_by_vote(const Control& control, const AckRule& rule) {
    const uint32_t replicas = control->peers.load(std::memory_order_acquire);
    return rule.level != AckLevel::received && control->lease_deadline_ns.load() != 0 &&
           replicas_needed(rule, replicas) != replicas;
}

// `degraded` is the rule that a committer has given up. One that needs fewer replicas may be met.
// A lower level may be met, too: a replica that applies nothing still stores records.
bool is_given_up(const Control& control, uint32_t degraded, const AckRule& rule) {
    if (degraded == 0) return false;
    const uint32_t peers = control->peers.load();
    const AckRule failed = unpack_ack_rule(degraded);
    return replicas_needed(failed, peers) <= replicas_needed(rule, peers) &&
           (failed.level <= rule.level || !control->following.load().meet(rule, peers));
}

uint64_t key_for_bypass(const DatabaseFile& file) {
    return file.in_group() ? file.id.inode : kOnlyFile;
}

// A checkpoint in synchronous=OFF syncs only if `waited` exists. The first confirmed commit builds
// on the earlier ones. The second sync covers a checkpoint that has ended meanwhile.
Status begin_to_wait(DatabaseFile& file, sqlite3_file* real) {
    const auto sync_files = [&]() -> Status {
        int rc = sync_watched(file, real, SQLITE_SYNC_NORMAL);
        if (rc == SQLITE_OK && file.wal) rc = sync_frames(file, file.wal, SQLITE_SYNC_NORMAL);
        if (rc == SQLITE_OK) return ok_status();
        return Error{Errc::io, file.layout.db + " cannot be synced; check its disk"};
    };
    TANIST_TRY(sync_files());
    TANIST_TRY(make_waited(file.layout, file.control));
    return sync_files();
}

// A request that was never sent would pass for a timeout of the replicas, and might degrade the
// group. After any other failure, the wait finds the FIFO of the next daemon.
Status prepare_request(DatabaseFile& file) {
    if (file.wake_pipe.is_open()) return ok_status();
    const ActingAsOwner owner(file.layout.directory);
    Result<WakePipe> found = WakePipe::find(file.layout.requests());
    if (found) file.wake_pipe = std::move(*found);
    if (found || !lacks_descriptors(found.error())) return ok_status();
    return std::move(found).error().in("no commit can wait; raise this program's ulimit -n");
}

}  // namespace

// A group may have thousands of waiting commits, so they believe the sign of a running engine.
void CommitWait::after_sleep(DatabaseFile& file) {
    if (!file.in_group() || engine_sign(*file.control) != EngineSign::at_work)
        file.engine_after_commit(true);
    report_policy(file.control, file.policy(), boot_now());
}

std::string CommitWait::sentence(const CommitPolicy& policy, const std::string& how_it_ended,
                                 bool timed_out) {
    const std::string unmet = how_it_ended + ": " + to_string(policy.rule);
    if (timed_out) return unmet + " was not met within " + duration_text(policy.timeout);
    return unmet + " was not met before a fence, an election or a fault ended the wait";
}

// If the voters decide, their degrade begins after the timeout and takes a moment.
Instant CommitWait::deadline_from(Instant now, const Control& control) const {
    if (policy_.on_timeout == OnTimeout::wait) return Instant{INT64_MAX};
    const bool by_vote = follows_voters(control, policy_);
    return now + (by_vote ? 2 * policy_.timeout + kDegradeTakes : policy_.timeout);
}

// If the voters decide, they lower the number of confirmations, and no committer does.
bool CommitWait::may_degrade(const Control& control) const {
    return policy_.on_timeout == OnTimeout::degrade && !voters_decide(control);
}

// True if the commit may pass with the voters' k. If the node's rule needs more than k, the voters
// never degrade for it, so the commit first waits its timeout. `deadline`: from deadline_from().
bool CommitWait::takes_voters_number(const Control& control, Instant deadline) const {
    if (!follows_voters(control, policy_)) return false;
    return voters_have_degraded(control) || is_given_up(control, control->degraded, policy_.rule) ||
           deadline - boot_now() <= policy_.timeout + kDegradeTakes;
}

bool CommitWait::passes_unconfirmed(const Control& control, bool timed_out) const {
    if (is_waived(control, policy_.rule)) return true;
    return may_degrade(control) &&
           (timed_out || is_given_up(control, control->degraded, policy_.rule));
}

const char* to_string(LastCommit last) {
    constexpr std::array kNames = {"none", "open", "rolled_back", "unconfirmed", "confirmed"};
    return name_in(kNames, last);
}

// -- from the gate

int CommitWait::may_begin(DatabaseFile& file, sqlite3_file* real) {
    file.obey_engine();
    file.of_connection.share(file);
    // The connection may have been opened on a replica. After an error the next write tries again.
    if (file.role() == Role::primary) static_cast<void>(keep_archive_settings(file));
    if (const int rc = start_checks_.await(file); rc != SQLITE_OK) return rc;
    return file.policy().rule.waits() ? may_wait(file, real) : SQLITE_OK;
}

int CommitWait::may_wait(DatabaseFile& file, sqlite3_file* real) {
    if (file.control) report_policy(file.control, file.policy(), boot_now());
    Status possible = check_commit_mode(file.layout, file.policy());
    const bool is_ordered = file.control && is_waived(file.control, file.policy().rule);
    if (possible && file.policy().on_timeout == OnTimeout::fail && !is_ordered)
        possible = file.check_rule(file.policy().rule);
    if (possible.ok() && !file.control) {
        possible = invalid(
            "the control block of " + file.layout.db +
            " is not there, so no commit can wait; see the engine's log, and open it again");
    }
    if (possible.ok() && file.policy().mode == CommitMode::before_visible && file.wal == nullptr) {
        possible = invalid("the WAL of " + file.layout.db +
                           " was opened without the VFS tanist, so no commit can "
                           "be held back");
    }
    if (possible.ok() && !marked_ && !file.in_group() && !path_exists(file.layout.waited()))
        possible = begin_to_wait(file, real);
    if (possible.ok() && file.in_group() && !is_ordered &&
        !is_given_up(file.control, file.control->degraded, file.policy().rule))
        possible = prepare_request(file);
    if (!possible.ok()) {
        file.last_error = possible.error().message;
        log_line(file, file.last_error);
        return kRuleImpossible;
    }
    marked_ = true;
    if (wal_syncs_ == nullptr) wal_syncs_ = GroupSync::of(file.opened_as);
    return SQLITE_OK;
}

void CommitWait::began(DatabaseFile& file) {
    writing_ = true;
    owes_confirmation_ = is_empty_ = false;
    unconfirmed_.reset();
    sync_later_ = 0;
    sync_owed_ = 0;
    ended_ = header_held_ = false;
    header_at_ = 0;
    last_write_ = {};
    new_wal_.reset();
    word_ = 0;
    policy_ = file.policy();
    degraded_ = false;
    withholds_ = urgent_ = is_gathered_ = false;
    if (!file.control) return;
    record_write_begin(file.control, key_for_bypass(file));
    if (phase_of(file.control->prepare.word.load(std::memory_order_acquire)) !=
        PreparePhase::settled) {
        resolve_leftover(file);
    }
    if (!policy_.rule.waits()) return;
    degraded_ = passes_unconfirmed(file.control, false);
    urgent_ = !degraded_;
    needs_log_ = is_kept_by_vote(file.control, policy_.rule);
    withholds_ = urgent_ && policy_.mode == CommitMode::before_visible && file.wal != nullptr;
}

// This connection holds WRITE, so the writer of an unsettled commit is gone or was refused. A
// commit that the wal-index does not show was seen by nobody, and no recovery may find its header.
// If other commits followed, the engine compares their content with its log.
void CommitWait::resolve_leftover(DatabaseFile& file) {
    ControlPrepare& slot = file.control->prepare;
    const uint32_t word = slot.word.load(std::memory_order_acquire);
    // The commit is visible. The engine looks soon, or the next committer calls it.
    if (phase_of(word) == PreparePhase::published) return;
    std::optional<WalMoment> now;
    if (const auto header = read_wal_index_header(file.gate.region()); header) {
        now = {header->change, header->salt.salt1, header->salt.salt2, header->max_frame};
    }
    const Leftover leftover = leftover_of(slot, word, now);
    if (leftover == Leftover::refuse ||
        (leftover == Leftover::take_header_back_and_refuse && take_header_back(file, slot))) {
        refuse_leftover(slot, word);
    }
    file.control.wake_engine(true);
}

void CommitWait::ending(DatabaseFile& file, bool committed) noexcept try {
    if (committed && writing_) complete_unknown_writes(file);
    withholds_ = header_held_ = false;
    if (!std::exchange(writing_, false)) return;
    if (file.control) record_write_end(file.control, key_for_bypass(file));
    if (word_ != 0 && committed) {
        publish_commit(file.control->prepare, word_);
        word_ = 0;
    } else if (word_ != 0) {
        withdraw(file);
    }
    if (committed) last_ = LastCommit::unconfirmed;
    if (!file.control || !policy_.rule.waits()) return;
    committed ? end_commit(file) : end_without_commit(file);
} catch (...) {  // SQLite ignores the error of an unlock, so confirm() reports it
}

bool CommitWait::waits_while_visible() const {
    return policy_.mode == CommitMode::pipelined || policy_.rule.level == AckLevel::applied;
}

void CommitWait::end_commit(DatabaseFile& file) {
    synchronous_full_ = synced_;
    if (degraded_) {
        file.control->degraded_commits.fetch_add(1, std::memory_order_relaxed);
    } else if (!waits_while_visible()) {
        last_ = LastCommit::confirmed;
    } else {
        ask_for_confirmation(file, was_held_back() ? lsn_ : Lsn(0));
    }
}

// A COMMIT that changes no page looks like a ROLLBACK here. Only the first leads to confirm().
void CommitWait::end_without_commit(DatabaseFile& file) {
    const bool has_commits = file.gate.region() != nullptr || file.counter_of_creator;
    is_empty_ = !ended_ && waits_while_visible() && has_commits;
    if (!is_empty_ || degraded_ || confirmed_ == Confirmed{file.gate.moment(), policy_.rule})
        return;
    synced_ = false;  // other connections have written the WAL since
    ask_for_confirmation(file, Lsn(0));
}

// Asks for the state that the wal-index shows. `held_back`: its LSN, if it is durable already.
void CommitWait::ask_for_confirmation(DatabaseFile& file, Lsn held_back) {
    owes_confirmation_ = true;
    const bool has_wal = file.gate.region() != nullptr;  // see wal_mode.h
    const WalMoment moment = file.gate.moment();
    const bool needs_sync = policy_.rule.level != AckLevel::received && held_back.value == 0;
    generation_ = wal_generation(moment.salt1, moment.salt2);
    if (has_wal && needs_sync && !synced_) sync_later_ = SQLITE_SYNC_NORMAL;
    if (sync_later_ != 0 && wal_syncs_ != nullptr) sync_owed_ = wal_syncs_->ask(generation_);
    if (policy_.rule.level == AckLevel::applied) want_applied(file.control);
    if (policy_.rule.level == AckLevel::received) want_receipt(file.control);
    const uint64_t epoch = file.control->epoch.load();
    const uint32_t installs = file.control->installs.load();
    if (file.in_group()) {
        // This process may have stood still since its last frame.
        if (file.follows_pack()) return;
        // Ask under WRITE, so that a drain finds the request.
        unconfirmed_ = Unconfirmed{moment, Lsn(0), file.ask_packer(false), epoch, installs};
    } else if (has_wal && read_wal_index_header(file.gate.region())) {
        unconfirmed_ = Unconfirmed{moment, held_back, {}, epoch, installs};
        if (needs_sync && needs_log_) file.control->local_sync_asked.fetch_add(1);
    }
}

// -- from the -wal file

int CommitWait::choose_mode(DatabaseFile& file, bool has_super_journal) {
    if (!writing_ || !urgent_ || ended_) return SQLITE_OK;
    const bool must_refuse = file.in_group() || policy_.rule.level == AckLevel::applied;
    if (!must_refuse && policy_.mode != CommitMode::pipelined) return SQLITE_OK;
    has_super_journal |=
        file.connection != nullptr && has_unseen_super_journal(*file.connection, is_other_vfs);
    if (must_refuse) {
        if (!has_super_journal) return SQLITE_OK;
        file.last_error = "rolled back: SQLite would not report an unmet " +
                          to_string(policy_.rule) +
                          " in a transaction that also writes two files with rollback journals; "
                          "put those in WAL mode";
        log_line(file, file.last_error);
        return kRuleImpossible;
    }
    if (has_super_journal ||
        (file.connection != nullptr && writes_journal_after(*file.connection, file.opened_as))) {
        policy_.mode = CommitMode::before_visible;
        withholds_ = true;
    }
    return SQLITE_OK;
}

// Neither the sync of a new WAL's header (before any frame) nor a checkpointer's may be postponed.
bool CommitWait::may_sync_later() const {
    return writing_ && ended_ && urgent_ && policy_.mode == CommitMode::pipelined &&
           wal_syncs_ != nullptr;
}

int CommitWait::sync(DatabaseFile& file, sqlite3_file* real, int flags) {
    if (const int rc = write_held_header(real); rc != SQLITE_OK) return rc;
    if (may_sync_later()) {
        sync_later_ = flags;
        synced_ = true;
        return SQLITE_OK;
    }
    const int rc = sync_frames(file, real, flags);
    synced_ = rc == SQLITE_OK;
    wal_sync_is_due_ = false;
    return rc;
}

// Nobody else syncs a file that was copied into a group.
int CommitWait::sync_wal(DatabaseFile& file, sqlite3_file* database) {
    const int rc = sync_frames(file, file.wal, sync_later_);
    if (rc != SQLITE_OK || database_synced_ || !file.in_group()) return rc;
    database_synced_ = sync_watched(file, database, SQLITE_SYNC_NORMAL) == SQLITE_OK;
    return database_synced_ ? SQLITE_OK : SQLITE_IOERR_FSYNC;
}

// A group has no file that tells of other connections' commits.
bool CommitWait::has_confirmed_commits(const DatabaseFile& file) const {
    return marked_ || file.policy().rule.waits() ||
           (!file.in_group() && path_exists(file.layout.waited()));
}

int CommitWait::sync_wal_if_due(DatabaseFile& file) {
    if (!std::exchange(wal_sync_is_due_, false) || file.wal == nullptr) return SQLITE_OK;
    return has_confirmed_commits(file) ? sync_frames(file, file.wal, SQLITE_SYNC_NORMAL)
                                       : SQLITE_OK;
}

// If SQLite has synced the WAL for this checkpoint, it syncs the file next.
int CommitWait::after_write_back(DatabaseFile& file, sqlite3_file* real) {
    if (synced_ || !has_confirmed_commits(file)) return SQLITE_OK;
    return sync_watched(file, real, SQLITE_SYNC_NORMAL);
}

// The transaction is in the WAL except for one header. SQLITE_OK: SQLite makes it visible.
int CommitWait::decide(DatabaseFile& file, sqlite3_file* real, uint32_t page_bytes) {
    // From here on, copies of this header and later checksums are written as SQLite writes them.
    withholds_ = false;
    const Instant deadline = deadline_from(boot_now(), file.control);
    End end = End::refused;
    int synced = SQLITE_OK;
    if (post(file, page_bytes, deadline)) {
        if (synchronous_full_ && held_frames(file) * page_bytes > kEarlySyncBytes) {
            // In parallel with the syncs of the replicas; SQLite's own sync then has only one
            // header left to write. For a small transaction an extra sync takes as long and only
            // delays the replicas.
            synced = sync_frames(file, real, SQLITE_SYNC_NORMAL);
        }
        // The system reports a lost write only once: SQLite's own sync would succeed afterwards.
        if (synced == SQLITE_OK) {
            end = await_grant(file, deadline);
        } else {
            decide_slot(file.control, PreparePhase::refused);
        }
    } else if (file.may_commit() && passes_unconfirmed(file.control, boot_now() >= deadline)) {
        degrade(file);
        end = End::unconfirmed;
    }
    if (end == End::refused) {
        const bool timed_out = boot_now() >= deadline;
        file.control.wake_engine(true);
        const std::string fault = await_abort(file) ? "the loss of this node"
                                                    : "a power cut here, or the loss of this node,";
        file.last_error = sentence(policy_,
                                   "rolled back here; whether it survives " + fault +
                                       " before the replicas hear of that is not known",
                                   timed_out);
        word_ = 0;
        return synced == SQLITE_OK ? kNotConfirmed : synced;
    }
    degraded_ = end == End::unconfirmed;
    // If this write fails, SQLite rolls back, and ending() withdraws the commit.
    return write_header(real, true);
}

uint64_t CommitWait::held_frames(const DatabaseFile& file) {
    const ControlPrepare& slot = file.control->prepare;
    return slot.last_frame.load(std::memory_order_relaxed) -
           slot.first_frame.load(std::memory_order_relaxed) + 1;
}

// False: the engine has not settled an earlier commit, or the wal-index cannot be read.
bool CommitWait::post(DatabaseFile& file, uint32_t page_bytes, Instant deadline) {
    // The same events end this wait as the one in await_grant().
    while (!settle_slot(file, std::min(deadline, boot_now() + kEnginePoll))) {
        if (boot_now() >= deadline || !file.may_commit() || passes_unconfirmed(file.control, false))
            return false;
    }
    const auto header = read_wal_index_header(file.gate.region());
    if (!header) return false;
    HeldFrames frames;
    frames.salt1 = new_wal_ ? new_wal_->salt1 : header->salt.salt1;
    frames.salt2 = new_wal_ ? new_wal_->salt2 : header->salt.salt2;
    frames.first_frame = header->max_frame + 1;
    frames.last_frame =
        static_cast<uint32_t>((static_cast<uint64_t>(header_at_) - kWalHeaderBytes) /
                              (kWalFrameHeaderBytes + page_bytes)) +
        1;
    frames.pgno = load_be32(header_.data());
    frames.db_pages = load_be32(header_.data() + 4);
    frames.page_bytes = page_bytes;
    frames.change = header->change + 1;
    frames.checksum_a = load_be32(header_.data() + 16);
    frames.checksum_b = load_be32(header_.data() + 20);
    if (policy_.rule.level == AckLevel::applied) want_applied(file.control);
    needs_log_ |= has_failed_sync(file.control, wal_generation(frames.salt1, frames.salt2));
    word_ = post_commit(file.control->prepare, frames);
    if (policy_.rule.level == AckLevel::received) {
        want_receipt(file.control);
    } else if (needs_log_ || !synchronous_full_) {
        file.control->local_sync_asked.fetch_add(1, std::memory_order_seq_cst);
    }
    file.call_engine();
    return true;
}

bool CommitWait::settle_slot(DatabaseFile& file, Instant deadline) {
    ControlPrepare& slot = file.control->prepare;
    while (true) {
        const uint32_t word = slot.word.load(std::memory_order_seq_cst);
        if (may_post(*file.control, boot_now())) return true;
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return false;
        file.call_engine();
        futex_wait(&slot.word, word, std::min(left, kEnginePoll));
        file.engine_after_commit(true);
    }
}

// `applied` is decided by as many durable copies. The wait for `applied` comes after the commit,
// because replicas apply only what is visible on the primary.
CommitWait::End CommitWait::await_grant(DatabaseFile& file, Instant deadline) {
    Control& control = file.control;
    AckRule rule = policy_.rule;
    if (rule.level == AckLevel::applied) rule.level = AckLevel::durable;
    const bool local = rule.level != AckLevel::received && (needs_log_ || !synchronous_full_);
    while (true) {
        const uint32_t tick = control->ack_tick.load(std::memory_order_seq_cst);
        const bool logged = control->prepare.logged_word.load(std::memory_order_acquire) == word_;
        lsn_ = Lsn(logged ? control->prepare.lsn.load(std::memory_order_relaxed) : 0);
        // The engine refuses the commit before a GAP or an EPOCH record.
        if (!file.may_commit() || control->prepare.word.load() != word_) {
            decide_slot(control, PreparePhase::refused);
            return End::refused;
        }
        const bool is_here =
            logged &&
            (!local || control->durable_lsn.load(std::memory_order_acquire) >= lsn_.value);
        std::optional<End> end = is_here ? met(file, rule, lsn_, deadline) : std::nullopt;
        const Nanos left = end ? Nanos(0) : deadline - boot_now();
        if (!end && passes_unconfirmed(control, left.count() <= 0)) end = End::unconfirmed;
        if (end) {
            if (!decide_slot(control, PreparePhase::granted)) return End::refused;
            if (end == End::unconfirmed) degrade(file);
            return *end;
        }
        if (left.count() <= 0) {
            decide_slot(control, PreparePhase::refused);
            return End::refused;
        }
        await_acks(file, tick, left, rule.level == AckLevel::durable);
    }
}

// A refused commit may already be durable in this node's log. After a power cut the database is
// brought to the end of that log (recovery/local_log.h). So the ABORT is made durable before the
// application gets the refusal. False: no engine did that in time.
bool CommitWait::await_abort(DatabaseFile& file) {
    if (word_ == 0) return true;  // never posted
    Control& control = file.control;
    const Instant deadline = boot_now() + kAbortPatience;
    if (!settle_slot(file, deadline)) return false;
    const uint64_t aborted = control->committed_lsn.load(std::memory_order_acquire);
    control->local_sync_asked.fetch_add(1, std::memory_order_seq_cst);
    control.wake_engine(true);
    while (true) {
        const uint32_t tick = control->ack_tick.load(std::memory_order_seq_cst);
        if (control->durable_lsn.load(std::memory_order_acquire) >= aborted) return true;
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) return false;
        await_acks(file, tick, left, true);
    }
}

// False: another process has refused the commit meanwhile.
bool CommitWait::decide_slot(Control& control, PreparePhase phase) {
    return decide_commit(control->prepare, word_, phase);
}

// The commit was granted, but SQLite could not make it visible: a write or a sync failed. Its
// header may be in the WAL, where a recovery would find it.
void CommitWait::withdraw(DatabaseFile& file) {
    if (file.wal != nullptr) {
        write_real(file.wal, kNoHeader, header_at_);
        sync_frames(file, file.wal, SQLITE_SYNC_NORMAL);
    }
    withdraw_commit(file.control->prepare, word_);
    file.control.wake_engine(true);
    await_abort(file);  // the result does not matter: the application gets SQLite's own error
    word_ = 0;
}

// Logged once for all commits that degrade, until the engine has seen the replicas catch up.
void CommitWait::degrade(DatabaseFile& file) {
    if (voters_have_degraded(file.control) || is_waived(file.control, policy_.rule)) return;
    if (policy_.on_timeout != OnTimeout::degrade) return;
    uint32_t before = file.control->degraded.load();
    if (is_given_up(file.control, before, policy_.rule) ||
        !file.control->degraded.compare_exchange_strong(before, pack(policy_.rule)))
        return;
    file.control->degradations.fetch_add(1, std::memory_order_relaxed);
    log_line(file, file.layout.db + ": " + sentence(policy_, "degraded") +
                       "; commits are no longer confirmed until enough replicas have caught up");
    file.control.wake_engine(true);
}

}  // namespace tanist

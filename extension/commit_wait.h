// A synchronous commit, seen from the application. CommitWait holds it back or makes it visible,
// and waits until its rule is met. The commit ends in one of three ways: confirmed; rolled back
// here; committed here and not confirmed. One CommitWait per connection's open main database.
//
// before_visible. SQLite completes a transaction with two writes: the header of its last frame, 24
// bytes that name the new size of the database, and that frame's page. CommitWait writes the page,
// and zeros for the header, so that no recovery can find a commit there. It posts the position of
// the frames in the control block. The engine takes them into its log as a prepared record and
// ships it. When enough replicas have acknowledged it, CommitWait writes the header and SQLite goes
// on. Otherwise the write fails, and SQLite rolls back. SQLite holds WRITE meanwhile: readers and
// passive checkpoints go on, other writers wait.
//
// pipelined. The commit waits in COMMIT_PHASETWO, after WRITE was released. If the rule asks for
// durable copies, the WAL is also synced there, in NORMAL as in FULL, and many commits share one
// sync. Until then the WAL is as durable as it always is in NORMAL, and COMMIT has not returned.
//
// An empty commit changes no page, as the retry of an unconfirmed commit may. Its caller still
// takes the success as a promise. So wherever commits wait while they are visible, an empty one
// waits for the state that it has seen.
//
// A commit that is held back never blocks others for good. The next holder of WRITE finds an
// abandoned commit in the control block and settles it (ControlPrepare).
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "extension/start_checks.h"
#include "replicator/base/ack_rule.h"
#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/os/this_process/group_sync.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/pack_request.h"

struct sqlite3_file;

namespace tanist {

struct DatabaseFile;

// How this connection's last attempt to write ended. `tanist_last_commit()` returns these words.
enum class LastCommit {
    none,         // it has not written yet
    open,         // its transaction has not ended
    rolled_back,  // here; see `last_error` for the replicas
    unconfirmed,  // committed here; no replica was asked, or too few have answered
    confirmed,    // committed here, and the rule was met
};
const char* to_string(LastCommit last);

class CommitWait {
  public:
    // -- called by the gate; SQLite holds a READ slot.
    //
    // A writer asks for WRITE, and may not get it.
    void asked() {
        last_ = LastCommit::rolled_back;
        asked_at_ = boot_now();
    }
    void failed() { failed_at_ = boot_now(); }  // this file has failed a COMMIT
    Instant asked_at() const { return asked_at_; }
    Instant failed_at() const { return failed_at_; }
    // Call before a writer takes WRITE. SQLITE_OK; kRuleImpossible; or SQLITE_BUSY while the engine
    // has not yet compared the database with its log in this boot.
    int may_begin(DatabaseFile& file, sqlite3_file* real);
    // WRITE is held.
    void began(DatabaseFile& file);
    // WRITE is still held. `committed`: the wal-index shows the transaction.
    void ending(DatabaseFile& file, bool committed) noexcept;
    // A thread waits for this commit, so the engine must be woken at once.
    bool urgent() const { return urgent_; }
    // Call after the release of WRITE. False: the engine ships this commit with later ones.
    bool completes_batch(const Control& control) {
        is_gathered_ = !control.count_waiting();
        return !is_gathered_;
    }
    // The engine must settle this commit.
    bool was_held_back() const { return urgent_ && policy_.mode == CommitMode::before_visible; }

    // -- called by the -wal file; a writer holds WRITE, or a checkpointer syncs.
    //
    // SQLite writes a frame's header and its page apart. Since 3.55 the page may come first, frame
    // by frame (walWriteOneFrame). If the header comes first, it is held until the page comes.
    int write(DatabaseFile& file, sqlite3_file* real, ByteView bytes, int64_t offset);
    // Call before a read: a VFS above this one may read the header between the two writes.
    int write_held_header(sqlite3_file* real);
    int sync(DatabaseFile& file, sqlite3_file* real, int flags);
    // Call before each write. Holds a pipelined commit back if COMMIT_PHASETWO must not fail. With
    // a super-journal SQLite ignores that error. Otherwise the error rolls back each later file
    // that has a journal. kRuleImpossible: the error would be ignored, and the commit cannot be
    // held back.
    int choose_mode(DatabaseFile& file, bool has_super_journal);

    // -- called by the database file in a checkpoint. In synchronous=OFF SQLite syncs nothing, so a
    // power cut could take confirmed commits. These functions and write() add the syncs of NORMAL.
    void checkpoint_begins() { wal_sync_is_due_ = !synced_; }
    int before_write_back(DatabaseFile& file) { return sync_wal_if_due(file); }  // for each page
    int after_write_back(DatabaseFile& file, sqlite3_file* real);

    // -- called in COMMIT_PHASETWO; WRITE is free again. Returns SQLITE_OK or
    // kCommittedUnconfirmed.
    int confirm(DatabaseFile& file, sqlite3_file* real);

    // Call when the connection has opened a WAL. `is_on_unix`: no other VFS lies beneath ours.
    void wal_opened(bool is_on_unix) {
        wal_name_synced_ = database_synced_ = false;
        joins_writes_ = is_on_unix;
    }

    bool has_waited() const { return marked_; }
    void forget_waited() { marked_ = false; }
    LastCommit last() const { return writing_ ? LastCommit::open : last_; }

    // Call before PRAGMA synchronous changes the level.
    void forget_synchronous() { synchronous_full_ = synced_ = false; }

  private:
    enum class End { confirmed, refused, unconfirmed };
    struct Unconfirmed {  // visible, but its rule is not known to be met
        WalMoment moment;
        Lsn lsn;                                    // zero until it is known
        std::optional<PackQuestion> question = {};  // in a group
        uint64_t epoch = 0;                         // of `lsn`
        uint32_t installs = 0;                      // ControlBlock::installs at the commit
        Instant visible_at = boot_now();            // or earlier
    };
    struct Confirmed {
        WalMoment moment;
        AckRule rule;
        bool operator==(const Confirmed&) const = default;
    };
    struct Written {
        int64_t at = 0;
        size_t bytes = 0;
    };

    // How often a waiter checks that the engine runs: no other process would restart it.
    static constexpr Nanos kEnginePoll = 100ms;

    void await_acks(DatabaseFile& file, uint32_t seen_tick, Nanos left, bool for_durable) const;
    static void after_sleep(DatabaseFile& file);
    static std::string sentence(const CommitPolicy& policy, const std::string& how_it_ended,
                                bool timed_out = true);
    int may_wait(DatabaseFile& file, sqlite3_file* real);
    bool waits_while_visible() const;
    void end_commit(DatabaseFile& file);
    void end_without_commit(DatabaseFile& file);
    void ask_for_confirmation(DatabaseFile& file, Lsn held_back);
    bool has_confirmed_commits(const DatabaseFile& file) const;
    int sync_wal_if_due(DatabaseFile& file);
    bool may_sync_later() const;
    int may_end(DatabaseFile& file) const;
    bool is_page_of(const Written& write, int64_t header_at) const;
    void complete_unknown_writes(DatabaseFile& file);
    int write_header(sqlite3_file* real, bool is_valid) const;  // `header_`, or zeros in its place
    static bool take_header_back(DatabaseFile& file, const ControlPrepare& slot);
    int write_frame(sqlite3_file* real, ByteView header, ByteView page) const;
    int decide(DatabaseFile& file, sqlite3_file* real, uint32_t page_bytes);
    bool post(DatabaseFile& file, uint32_t page_bytes, Instant deadline);
    static uint64_t held_frames(const DatabaseFile& file);  // of the posted attempt
    bool settle_slot(DatabaseFile& file, Instant deadline);
    End await_grant(DatabaseFile& file, Instant deadline);
    bool await_abort(DatabaseFile& file);
    bool decide_slot(Control& control, PreparePhase phase);
    void withdraw(DatabaseFile& file);
    void resolve_leftover(DatabaseFile& file);
    std::optional<Lsn> lsn_of(const DatabaseFile& file, Unconfirmed& commit) const;
    static bool follow_epoch(const DatabaseFile& file, Unconfirmed& commit);
    // Nothing: the commit must wait.
    std::optional<End> met(const DatabaseFile& file, AckRule rule, Lsn lsn, Instant deadline) const;
    // Calls `shipped` before each sleep once the commit is on its way.
    bool await_rule(DatabaseFile& file, const std::function<void()>& shipped);
    int sync_wal(DatabaseFile& file, sqlite3_file* database);
    Instant deadline_from(Instant now, const Control& control) const;
    bool may_degrade(const Control& control) const;
    bool takes_voters_number(const Control& control, Instant deadline) const;
    bool passes_unconfirmed(const Control& control, bool timed_out) const;
    void degrade(DatabaseFile& file);

    LastCommit last_ = LastCommit::none;
    Instant asked_at_;
    Instant failed_at_;
    StartChecks start_checks_;
    bool marked_ = false;           // the file Layout::waited() exists
    bool writing_ = false;          // between began() and ending()
    CommitPolicy policy_;           // of this transaction
    bool withholds_ = false;        // this transaction's commit will be held back
    bool degraded_ = false;         // by its policy, this transaction does not wait
    bool urgent_ = false;           // this transaction's commit waits for replicas
    bool is_gathered_ = false;      // it waits for the rest of its batch, too
    bool needs_log_ = false;        // it also waits for this node's log, even if the WAL is synced
    bool synced_ = false;           // SQLite's last operation on the WAL was a sync
    bool wal_sync_is_due_ = false;  // in NORMAL, SQLite would sync before its next write
    bool ended_ = false;            // this transaction's last frame is written
    bool is_empty_ = false;         // if this transaction commits, that is an empty commit
    int sync_later_ = 0;  // flags of a sync that SQLite asked for and that is still to be done
    // Ticket of that sync, once the transaction is committed; 0: none
    GroupSync::Ticket sync_owed_ = 0;
    bool wal_name_synced_ = false;  // its directory was synced since the WAL was opened
    bool database_synced_ = false;  // likewise; only in a group
    uint64_t generation_ = 0;       // salts of the WAL, as last seen
    std::shared_ptr<GroupSync> wal_syncs_;
    // SQLite synced after the last commit of this connection: synchronous is FULL or EXTRA. False
    // is always safe: the engine then syncs this node's log for a commit that is held back.
    bool synchronous_full_ = false;
    // Another VFS beneath ours may tell a page from a header by the length of a write.
    bool joins_writes_ = false;
    bool header_held_ = false;  // `header_` waits for its page
    std::array<uint8_t, 24> header_{};
    int64_t header_at_ = 0;             // 0: this transaction has no frame yet
    Written last_write_;                // empty after a header, and after a held header's page
    std::optional<WalMoment> new_wal_;  // salts of a WAL that this transaction began
    uint32_t word_ = 0;                 // slot word of the posted attempt; 0: none
    Lsn lsn_;                           // of the granted commit
    // The rule is not met yet. If `unconfirmed_` could not be made, the commit stays unconfirmed.
    bool owes_confirmation_ = false;
    std::optional<Unconfirmed> unconfirmed_;
    std::optional<Confirmed> confirmed_;  // an empty commit of this state need not ask again
};

}  // namespace tanist

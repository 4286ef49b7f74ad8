// The gate in SQLite's WAL locks. It decides who may write and when the WAL may be restarted, and
// sees when a commit has happened. It stands between SQLite and the unix VFS's xShmLock of one
// connection.
//
// Locks that SQLite holds at each call:
//
//   a writer      takes WRITE while it holds a READ slot and not CHECKPOINT;
//   recovery      takes WRITE without READ, or CHECKPOINT..RECOVER, and must always pass;
//   a restart     asks for READ1..READ4 at once, holding WRITE (a writer, or a RESTART or TRUNCATE
//                 checkpoint, which holds CHECKPOINT as well).
//
// A restart beside the pin. The engine's pin is a SHARED lock on a slot whose mark is "not used"
// (primary/capture/wal_pin.h). When the control block says that the log has every frame, the pin
// protects nothing more. The restart then locks the other three slots exclusively and shares the
// pinned one. A shared lock keeps readers off that slot as well as an exclusive one would, and a
// restart leaves its mark "not used" anyway. The engine never releases the pin for this. So no
// frame is unprotected at any moment, and nobody waits for the engine.
#pragma once

#include <cstdint>
#include <memory>

#include "extension/drain/commit_drain.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/write_streak.h"
#include "replicator/shm/writer_turn.h"

struct sqlite3_file;

namespace tanist {

struct DatabaseFile;

class WalGate {
  public:
    // Replaces the real file's xShmLock.
    int lock(DatabaseFile& file, sqlite3_file* real, int first, int count, int flags);
    // Role, lease, ack rule and max_lag. SQLITE_OK: a write transaction may begin.
    int may_write(DatabaseFile& file, sqlite3_file* real);
    // Call before the header of a new WAL is written. Requires: WRITE.
    void wal_begins(DatabaseFile& file, const void* header) const;
    // Call when a visible commit has waited for its replicas.
    void commit_waited(Nanos duration) { drain_.waited(moment(), duration); }
    // The WAL's end; zeros without a wal-index. Without WRITE, only the salts belong together.
    WalMoment moment() const;
    // Call before PRAGMA wal_checkpoint. That checkpoint does not count as an automatic one.
    void checkpoint_is_asked_for() {
        drain_.forget_commit();
        streak_.end();
    }
    // Call in COMMIT_PHASETWO, which a rollback lacks.
    void commit_is_complete() { has_stale_size_ = false; }
    // Region 0 of the wal-index, or null when it is unmapped.
    void set_region(volatile void* region0) {
        region0_ = static_cast<volatile uint8_t*>(region0);
        if (region0 == nullptr) index_inode_.reset();
    }
    // Of the mapped -shm; 0: none.
    uint64_t index_inode() const { return index_inode_ ? *index_inode_ : 0; }
    // True if that file was removed. No other process finds this connection's commits then.
    bool has_lost_index(DatabaseFile& file);
    // The same for a write, with few system calls. In a group the answer may be a second old.
    bool has_lost_wal(DatabaseFile& file);
    // Writes check whether the file was emptied. After this call, the next read does, too.
    void check_next_read() { checks_read_ = true; }
    bool has_snapshot() const { return shared_ != 0; }
    // True inside a read transaction that began before the last commit.
    bool reads_old_snapshot() const;
    // If the node was set up anew, takes its new control block. A transaction that may write keeps
    // the former one.
    void follow_control_to_read(DatabaseFile& file) const;
    // False: the connection has no control block, or may leave a removed one. If that block refuses
    // the connection, it stays, because no other block knows the reason.
    bool keeps_control(DatabaseFile& file);
    // Also reads the role anew. Empty: the connection stays with the block that it has.
    std::optional<Control> open_present_control(DatabaseFile& file);
    // Call with a new control block, whose counters begin anew.
    void forget_node() {
        node_is_own_at_.reset();
        node_checked_ns_ = 0;
    }
    volatile void* region() const { return region0_; }
    // Call before each read. The first call dates the schema that SQLite may parse.
    bool has_outdated_schema(DatabaseFile& file);

  private:
    bool has_own_index(DatabaseFile& file) const;
    bool was_emptied(DatabaseFile& file, sqlite3_file* real);
    bool has_stale_control(DatabaseFile& file);
    bool has_lost_node(DatabaseFile& file);
    int may_keep_write(DatabaseFile& file, bool writer) noexcept;
    int take_write(DatabaseFile& file, sqlite3_file* real);
    ControlTurn& turn_of(const DatabaseFile& file);  // requires: control
    void wait_for_writer(DatabaseFile& file, sqlite3_file* real);
    int wait_for_engine(DatabaseFile& file, sqlite3_file* real);
    int ask_lease(DatabaseFile& file) const;
    int unlock_write(DatabaseFile& file, sqlite3_file* real);
    int take_checkpoint(DatabaseFile& file, sqlite3_file* real);
    int take_restart(DatabaseFile& file, sqlite3_file* real);
    int unlock_restart(DatabaseFile& file, sqlite3_file* real);
    void record_begun(DatabaseFile& file, uint32_t salt1, uint32_t salt2) const;
    int lock_for_restart(DatabaseFile& file, sqlite3_file* real);
    int lock_beside_pin(sqlite3_file* real);
    bool share_pin(sqlite3_file* real, int mark);
    bool wal_is_captured(const DatabaseFile& file) const;
    bool captured_before(const DatabaseFile& file, Instant deadline) const;
    bool log_is_durable(DatabaseFile& file);
    bool restart_granted(DatabaseFile& file, bool for_checkpoint);
    bool engine_must_mark(DatabaseFile& file);
    bool refused_lately() const;
    void remember_refusal(bool engine_answers);
    uint64_t wal_bytes() const;
    void let_engine_catch_up(const DatabaseFile& file, sqlite3_file* real);
    int64_t writer_patience_ns(const DatabaseFile& file) const;
    uint32_t word(uint32_t offset) const;

    volatile uint8_t* region0_ = nullptr;
    // A process's connections share one mapping, even if its name means another file by now.
    std::shared_ptr<uint64_t> index_inode_;
    uint64_t wal_inode_ = 0;          // not in a group
    int64_t index_check_due_ns_ = 0;  // coarse clock
    int64_t size_checked_ns_ = 0;     // coarse clock
    uint32_t snapshot_ = 0;           // iChange of the state that the connection reads
    uint32_t shared_ = 0;             // slots held, one bit each
    uint32_t exclusive_ = 0;
    WalMoment at_lock_;                // end of the WAL when WRITE was taken
    bool at_lock_is_settled_ = false;  // false: WRITE was taken to recover, at_lock_ says nothing
    bool has_committed_ = false;       // a commit happened, and its read lock is still held
    bool checkpoint_is_ours_ = false;  // CHECKPOINT was taken for a restart and ends with it
    int pin_slot_ = 0;              // READ slot that a restart shares with the engine's pin, or 0
    int64_t refused_ns_ = 0;        // coarse clock; last refusal of a restart
    int64_t refusal_holds_ns_ = 0;  // how long the engine is not asked again after it
    // Coarse clock; since when this checkpoint waits for the mark, or 0
    int64_t waits_for_mark_ns_ = 0;
    int64_t wal_is_long_since_ns_ = 0;  // boot clock; since when the WAL is too long, or 0
    bool overrun_noted_ = false;
    bool checks_read_ = false;
    bool was_emptied_ = false;
    std::string why_control_is_stale_;           // "": no transient error hides the present block
    int64_t node_checked_ns_ = coarse_now_ns();  // the open has found the node
    std::optional<uint32_t> node_is_own_at_;     // rules_published when the node was last found
    bool has_other_node_ = false;
    // SQLite has rolled a visible commit back, and the snapshot lasts (host/connection.h). No
    // interrupt ends it if a plain file has failed, or another connection shares the cache.
    bool has_stale_size_ = false;
    WriterTurn turn_;
    WriteStreak streak_;
    CommitDrain drain_;
    Instant first_read_{0};  // SQLite has parsed no schema before
};

}  // namespace tanist

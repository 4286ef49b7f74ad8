// State of one connection's open main database: settings, role, control block, and the locks that
// SQLite holds through it. One per sqlite3_file. SQLite never calls one file from two threads at
// once. Connections share only the control block.
//
// Functions here may throw. Callers in vfs.cc catch, so nothing is thrown across the C boundary.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "extension/commit_wait.h"
#include "extension/connection_choices.h"
#include "extension/host/engine_starter.h"
#include "extension/wal_file.h"
#include "extension/wal_gate.h"
#include "extension/write_version.h"
#include "replicator/config/settings.h"
#include "replicator/members/member_list.h"
#include "replicator/os/event.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/group/unpacked_files.h"
#include "replicator/shm/pack_request.h"

struct sqlite3;
struct sqlite3_file;

namespace tanist {

// The directory `/`, which a chroot changes.
FileId root_of_process();

// The moments at which a connection may wait for its group's packer.
enum class PackerWait {
    checkpoint,    // before any checkpoint but that of the last close
    restart,       // before a checkpoint restarts the WAL
    closing,       // before a close asks for EXCLUSIVE
    last_close,    // before the checkpoint of the last close
    written_back,  // after that checkpoint
    // After any close. The WAL stays if the packer is connected, or if two programs close at once.
    // The packer then writes it back, so that a copy of the file is complete.
    closed,
};

struct DatabaseFile {
    explicit DatabaseFile(const std::string& path) : layout(path), opened_as(path) {}
    ~DatabaseFile();
    DatabaseFile(const DatabaseFile&) = delete;
    DatabaseFile& operator=(const DatabaseFile&) = delete;

    Layout layout;              // of the node: for a database of a group, that of the pack
    std::string name_in_group;  // "": it is replicated by itself
    // The engine of a group needs no help with the WAL, so SQLite restarts and deletes it freely.
    bool in_group() const { return !name_in_group.empty(); }
    PackQuestion ask_packer(bool release);  // requires: in_group(), control
    const std::string opened_as;            // SQLite derives the WAL's name from it
    // Expires with this object. Any thread may read `wal_name`, also while another closes `file`.
    struct Reference {
        DatabaseFile* file;
        std::string wal_name;
        // The thread that has locked the file without a WAL. Only that thread may use `file`.
        std::atomic<const void*> locker = nullptr;
    };
    const std::shared_ptr<Reference> self = std::make_shared<Reference>(this, opened_as + "-wal");
    Settings settings;
    bool is_copy = false;  // its directory was copied here: read-only, and the settings are ignored
    bool only_if_main = false;     // only the environment asks for its replication
    std::string why_not_attached;  // refuses an ATTACH whose URI counts on replication
    bool is_main = false;          // a connection was opened on it; it was not attached
    bool gives_replicas = false;   // the URI or the environment names them
    // Those of kArchiveSettings that the URI or the environment has, until they are stored.
    std::vector<const char*> given_for_archive;
    std::string own_archive;    // the archive, if the URI or the environment names it
    bool not_restored = false;  // it is missing, and the archive has a database of another path
    bool writable = false;
    bool active = false;  // set up; the control block is mapped if that was possible
    bool elects = false;  // its group elects the primary: no writes without a lease
    int without_wal = 0;  // result code of a write outside WAL mode: see wal_mode.h
    // Outside WAL mode. `barred`: SQLite may have kept its EXCLUSIVE lock, so no gate would run.
    enum class Journal { none, first_transaction, barred } journal = Journal::none;
    // The file's counter of changes, while the connection keeps the lock of a first transaction.
    std::optional<uint32_t> counter_of_creator;
    int lock_level = 0;                    // lock on the database file: SQLITE_LOCK_...
    std::shared_ptr<void> exclusive_lock;  // while it has that lock without a WAL: see expect_wal()
    Role node_role = Role::unknown;
    ClusterId cluster;  // of the node file that gave `node_role`
    Control control;
    // Only the control block tells what a replica's daemon has done to the file and its schema.
    // Without it, a node whose epoch is above this one may have been a replica since the open.
    Epoch leads_through;
    bool may_have_followed = false;
    bool sees_other_boot = false;  // than the control block's users; so it must not make one
    WalGate gate;
    // Values of kCommitSettings that this process or connection chose itself, by name.
    std::map<std::string, std::string> chosen;
    ConnectionChoices of_connection;
    CommitPolicy policy() const { return of_connection.policy_of(*this); }  // of the next commit
    uint64_t obeyed_commit = 0;  // the control block's words that `settings` follows
    uint64_t obeyed_lag = 0;
    std::optional<uint32_t> outdated_rule;  // rules_published, if `settings` has a newer rule
    CommitWait commits;
    UnpackedEntry unpacked;
    UnsummedFrames unsummed;
    WriteVersion write_version;
    sqlite3_file* real_file = nullptr;  // the database in the VFS beneath
    sqlite3_file* wal = nullptr;  // the real -wal file while SQLite has it open through our VFS
    StartingDaemon daemon_of_open;
    WakePipe wake_pipe;  // of the engine, or of a group's packer; open once a commit has waited
    // The connection's busy handler, in the form of SQLITE_FCNTL_BUSYHANDLER: a function and its
    // argument. Null: not known.
    void** busy_handler = nullptr;
    sqlite3** connection = nullptr;  // the one that uses the file now, from SQLITE_FCNTL_PDB
    std::string last_error;
    std::string last_logged;  // last sentence written to the engine's log
    std::string refusal;      // not "": the reason why the open is refused

    // The role that the gate obeys: from the control block if it has one, else from the node file.
    Role role() const;
    // For the gate: whether this node is the primary, and whether its lease, if it needs one,
    // lasts.
    bool role_allows_write() const;
    LeaseGate lease() const;
    bool has_lost_name();                 // its name now means another file, or none
    std::optional<uint32_t> in_place_at;  // name_changes or file_changes at the last check
    std::string why_replaced() const;
    bool follows_pack() const;       // the pack will overwrite this file, and any commit to it
    mutable FileStat not_behind_in;  // see tanist::follows_pack()
    bool is_left_behind();           // follows_pack() on a primary whose promotion has ended
    bool group_pauses() const;       // a change of role has not ended: group/packer/
    // Checked at the moment a commit completes. A writer that began before a hand-over may still
    // finish.
    bool may_commit() const;
    // Call between transactions. If the control block's file was removed, maps the present one.
    void follow_control();
    // A read-only or attached database is not active, but must learn of a new schema or file, too.
    void open_control_to_read();
    // Forgets what this connection knew by its former control block.
    void take_control(Control next);
    // Without a control block, takes role, voters and rule from the files. Call it for each write.
    void follow_files();
    // Takes over the engine's settings for commits, except those that this connection chose itself.
    // While no engine runs, a rule of the files that waits goes first.
    void obey_engine();
    // invalid: the rule can never be met; the message says why.
    Status check_rule(const AckRule& rule);
    // Requires: a primary. Checks the engine's lock, because the engine may have been killed since
    // its last heartbeat. Starts an engine if none runs or waits in line. True: an engine runs, or
    // is about to.
    bool ensure_engine();
    // Call after each commit: the application may never commit again. Reads in shared memory
    // whether an engine is at work. Calls ensure_engine() if it is not, if the last check is old,
    // or if the wake word woke nobody.
    void engine_after_commit(bool woke_engine);
    // Wakes the engine's ship thread, which captures a waiting commit itself. Pipelined commits
    // call it once per batch, so that they are captured together. Requires: control.
    void call_engine();
    // False also while an engine starts or ends. The control block may then be out of date.
    bool engine_runs() const;
    // True: the log has all commits that this wal-index showed at `moment`. Requires: `control`.
    bool is_captured_through(Instant moment) const;
    // True while the engine's heartbeat is fresh. A stopped process lives but does not answer.
    bool engine_answers() const;
    // Waits for at most 2 s until the engine watches the database that this connection has open.
    void wait_for_engine_to_watch();
    // Call before the first lock. The last program may have left a WAL, and a restore may have
    // followed. So the first connection reports a last close, and waits for at most 2 s until the
    // engine has checked the file. The engine also switches a restored file to WAL mode.
    void wait_for_file_check(bool is_in_wal_mode);
    bool file_is_checked = false;
    // For a large database of a group, waits briefly until the packer has read it, if that helps.
    void wait_for_packer(PackerWait why);
    bool has_awaited_packer = false;
    // Call after the connection was closed, without any lock left. If it was the last one, waits
    // for at most 1 s until the engine has written the WAL back, as SQLite would have done. A copy
    // of the database file is then complete. If no engine can start, this process may do that.
    void has_closed();
    // True if the path leads to another file than the one that this connection has open.
    bool is_replaced(sqlite3_file* real) const;
    // Calls the connection's busy handler, which sleeps. False: its timeout is over, or there is
    // none.
    bool application_waits() const;

    FileId id;                        // of the open file
    FileId root = root_of_process();  // at the open
    int opened_by = own_process();
    int64_t control_checked_ns = 0;  // coarse clock
    int64_t rule_checked_ns = 0;     // coarse clock
    int64_t engine_checked_ns = 0;   // last check of the engine, coarse clock
    // Start times of the last engines; the oldest is at `engine_starts` modulo the array's size.
    std::array<int64_t, 3> engine_started_ns = {};
    size_t engine_starts = 0;
};

// The parameters of a URI.
class UriSource {
  public:
    // `name`: a file name that SQLite has made, or null. It must outlive this object.
    explicit UriSource(const char* name);
    std::optional<std::string> operator()(std::string_view key) const;  // the first value
    const auto& all() const { return parameters_; }

  private:
    std::vector<std::pair<std::string_view, std::string_view>> parameters_;
};

// The sources that ask for replicas or an archive, whether or not the database is set up.
struct Asked {
    bool in_uri;
    bool in_environment;  // counts only for a main database
};
Asked asked_to_replicate(const UriSource& uri);
// The refusal of a database that is not set up. `asked`: what the program has opened it with.
Error not_set_up(const std::string& path, const std::string& asked);
// For a database that is not set up. refused: its URI counts on replication.
Status refuse_unmet_uri(const std::string& path, const UriSource& uri);
// The environment overrides the settings file, and the URI overrides both.
Status apply_choices(DatabaseFile& file, const UriSource& uri);

// Sets the rule of `file`, except for what its connection chose itself.
void take_rule(DatabaseFile& file, const CommitPolicy& commit, const LagBound& max_lag);
// The settings file may be newer than the control block's rule. Unless a service runs, a rule of
// the file that waits counts until an engine publishes again. A file without one may be half
// written.
void prefer_rule_of_files(DatabaseFile& file);

// Call with a name as the program gave it, before find_database() on the same thread.
void record_given_name(const char* name);

// The database at `path`, if it has a node file or replicas are given. Null: pass through. Errors:
// a setting is wrong, or this process cannot read or trust the files.
Result<std::unique_ptr<DatabaseFile>> find_database(const std::string& path, const UriSource& uri);

// Meets the errors of the next two functions before an open writes anything. An open that fails
// must make no database, because the replicas would follow it.
Status check_given(const DatabaseFile& file);
// On a primary, enters the connection's `replicas` into the member list, if `held` lacks them.
Status add_given_replicas(const DatabaseFile& file, const MemberList& held);
// On a primary, stores the connection's kArchiveSettings, once. refused: they would replace the
// node's key by a file that does not exist.
Status keep_archive_settings(DatabaseFile& file);

// Sets up everything that the first use needs without SQL: directory, node file, members, control
// block, engine. Idempotent.
Status activate_files(DatabaseFile& file);
// Opens the WAL through `db`, the newly opened connection, then calls activate_files().
Status activate(sqlite3* db, DatabaseFile& file);

// Calls `use` with the DatabaseFile of a connection's schema. False: there is none. The connections
// of a shared cache have one file, and SQLite holds the cache's mutex only during this call.
using DatabaseUse = std::function<void(DatabaseFile&)>;
bool with_database(sqlite3* db, const char* schema, DatabaseUse use);

// Tells the operator: through sqlite3_log, and through the engine's log, which the status shows.
void log_line(DatabaseFile& file, const std::string& sentence);
// Only to engine.log, and so to the status. Does nothing without a trusted directory.
void write_to_engine_log(const DatabaseFile& file, const std::string& sentence);

}  // namespace tanist

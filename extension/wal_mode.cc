#include "extension/wal_mode.h"

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "extension/vfs.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

bool is_in_wal_mode(sqlite3_file* real) {
    unsigned char version = 0;
    const int rc = real->pMethods->xRead(real, &version, 1, int64_t{kReadVersionAt});
    return rc == SQLITE_OK && version == kWalModeVersion;
}

bool is_new_in_group(const DatabaseFile& file, sqlite3_file* real) {
    sqlite3_int64 bytes = 0;
    return file.in_group() && real->pMethods->xFileSize(real, &bytes) == SQLITE_OK && bytes == 0;
}

// Each commit with a rollback journal raises this counter, and a rollback restores it.
// Nothing: the read has failed.
std::optional<uint32_t> change_counter(sqlite3_file* real) {
    constexpr int64_t kChangeCounterAt = 24;
    uint32_t counter = 0;
    const int rc = real->pMethods->xRead(real, &counter, sizeof counter, kChangeCounterAt);
    return rc == SQLITE_OK ? std::optional(counter) : std::nullopt;
}

// After a failed read, the transaction must still pass the gate and wait for the replicas.
bool has_written(const DatabaseFile& file, sqlite3_file* real) {
    if (is_new_in_group(file, real)) return false;
    const std::optional<uint32_t> counter = change_counter(real);
    return !counter || counter != file.counter_of_creator;
}

int first_column(void* out, int count, char** values, char**) {
    if (count > 0 && values[0] != nullptr) *static_cast<std::string*>(out) = values[0];
    return 0;
}

struct OwnConnection {
    sqlite3* db = nullptr;
    int rc;
    explicit OwnConnection(const std::string& path) {
        rc = sqlite3_open_v2(path.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_PRIVATECACHE,
                             root_vfs_name());
    }
    ~OwnConnection() { sqlite3_close(db); }
    OwnConnection(const OwnConnection&) = delete;
    OwnConnection& operator=(const OwnConnection&) = delete;

    // Returns the journal mode, or SQLite's error message.
    std::string mode(const char* pragma) {
        std::string answer;
        if (rc == SQLITE_OK) rc = sqlite3_exec(db, pragma, first_column, &answer, nullptr);
        return rc == SQLITE_OK ? answer : sqlite3_errmsg(db);
    }
};

int keeps_journal(DatabaseFile& file, int code, const std::string& why) {
    const std::string sentence = file.opened_as +
                                 " is not in WAL mode, which replication needs: " + why +
                                 "; it takes no writes until it can be switched";
    // In a group no line reports the later switch, so the status would keep this one.
    const bool passes = file.in_group() && code == SQLITE_BUSY;
    if (file.last_error != sentence && !passes) log_line(file, sentence);
    file.last_error = sentence;
    return code;
}

}  // namespace

int turn_to_wal(DatabaseFile& file, sqlite3_file* real) {
    file.wait_for_file_check(is_in_wal_mode(real));
    if (is_in_wal_mode(real)) return SQLITE_BUSY;
    if (!file.writable || file.role() == Role::replica) return kUnreplicated;
    if (file.group_pauses() || is_new_in_group(file, real)) return SQLITE_BUSY;
    if (!file.active) {
        const ActingAsOwner owner(file.layout.db);
        const Status place = check_place(file.layout);
        if (!place.ok()) return keeps_journal(file, kUnreplicated, place.error().message);
    }
    DatabaseHeader header{};
    real->pMethods->xRead(real, header.data(), static_cast<int>(header.size()), 0);
    if (may_have_checksums(header)) return keeps_journal(file, kUnreplicated, kSwitchWithChecksums);
    OwnConnection own(file.opened_as);
    const std::string before = own.mode("PRAGMA journal_mode");
    const std::string now = own.mode("PRAGMA journal_mode=WAL");
    if ((own.rc & 0xff) == SQLITE_BUSY) return keeps_journal(file, SQLITE_BUSY, now);
    if (own.rc != SQLITE_OK || now != "wal") return keeps_journal(file, kUnreplicated, now);
    if (file.in_group()) return SQLITE_BUSY;  // no log line: this is usual in a group
    log_line(file, file.opened_as + " was switched from journal_mode=" + before +
                       " to WAL, which replication needs");
    return SQLITE_BUSY;
}

// After a power cut, `waited` makes the engine search the log for the WAL's place. The WAL must
// stay until that is done. Afterwards the synced file has every commit, and needs no such search.
void remove_wal(DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    const Result<FileStat> wal = stat_path(file.opened_as + "-wal");
    const Result<FileStat> found = stat_path(file.opened_as);
    if (!wal || wal->bytes == 0) return;
    // The WAL must not be written into a file that has taken the database's place.
    if (!found || found->id() != file.id || path_exists(file.layout.changed())) return;
    const bool is_compared = static_cast<Role>(file.control->role.load()) != Role::unknown;
    if (!file.writable || (!is_compared && file.elects) || may_lack_replay(file)) return;
    // Without this lock, a starting daemon would take this process for a foreign writer.
    Result<File> closes = File::open(file.layout.close_lock(), File::Mode::create);
    if (closes) static_cast<void>(closes->try_lock(false));
    OwnConnection own(file.opened_as);
    // The first read takes a lock that keeps other connections out until the close.
    own.mode("PRAGMA locking_mode=EXCLUSIVE; PRAGMA schema_version");
    // The next PRAGMAs load the schema. With writable_schema, SQLite skips what it cannot parse.
    own.mode("PRAGMA writable_schema=ON; PRAGMA synchronous=FULL");
    const std::string answer = own.mode("PRAGMA wal_checkpoint");
    if ((own.rc & 0xff) == SQLITE_BUSY) return;  // the other connection closes last
    Status done = answer == "0" ? remove_path(file.layout.waited()) : Error{Errc::io, answer};
    if (done) done = sync_directory(file.layout.directory);
    if (done) return;
    log_line(file, file.opened_as + " was not closed cleanly: " + done.error().message +
                       "; start tanistd before you copy or restore the file");
}

int begin_without_wal(DatabaseFile& file, sqlite3_file* real) {
    if (!file.counter_of_creator && !is_new_in_group(file, real)) return file.without_wal;
    int rc = file.gate.may_write(file, real);
    if (rc == SQLITE_OK) rc = real->pMethods->xLock(real, SQLITE_LOCK_RESERVED);
    if (rc != SQLITE_OK) return rc;
    file.lock_level = SQLITE_LOCK_RESERVED;
    file.journal = DatabaseFile::Journal::first_transaction;
    file.commits.began(file);
    return SQLITE_OK;
}

int check_sync_without_wal(DatabaseFile& file, sqlite3_file* real, bool has_super_journal) {
    using Journal = DatabaseFile::Journal;
    // A hot journal was played back. In locking_mode=EXCLUSIVE, SQLite keeps its lock afterwards.
    if (file.journal == Journal::none && file.gate.region() == nullptr &&
        file.lock_level == SQLITE_LOCK_EXCLUSIVE)
        file.journal = Journal::barred;
    // A rollback has restored the file. If it failed now, its journal would stay hot.
    if (file.journal != Journal::first_transaction || !has_written(file, real)) return SQLITE_OK;
    // A drain takes an empty file for absent, so it does not wait for this writer. But the pages
    // are written by now, and any later drain sees them. A pause ends after the role has changed,
    // so the role is read last.
    if (file.group_pauses() || !file.may_commit()) return kReadOnlyHere;
    if (file.has_lost_name()) return SQLITE_READONLY_DBMOVED;
    // With a super-journal, SQLite would ignore that the commit is not confirmed.
    if (!has_super_journal || !file.policy().rule.waits()) return SQLITE_OK;
    file.last_error = file.opened_as +
                      " is new, so a commit that waits cannot write it together with another file "
                      "without a WAL; run PRAGMA journal_mode=WAL for each new file first";
    log_line(file, file.last_error);
    return kRuleImpossible;
}

int end_first_transaction(DatabaseFile& file, sqlite3_file* real) {
    file.journal = DatabaseFile::Journal::barred;
    const bool is_written = has_written(file, real);
    if (is_written) file.counter_of_creator = change_counter(real);
    // The engine reads no locked file. A transaction that turns to WAL mode has no open cursor.
    real->pMethods->xUnlock(real, is_in_wal_mode(real) ? SQLITE_LOCK_NONE : SQLITE_LOCK_SHARED);
    file.commits.ending(file, is_written);
    file.engine_after_commit(true);
    const bool is_durable = !file.commits.has_waited() ||
                            (real->pMethods->xSync(real, SQLITE_SYNC_NORMAL) == SQLITE_OK &&
                             sync_directory(directory_of(file.opened_as)));
    return is_durable ? file.commits.confirm(file, real) : kCommittedUnconfirmed;
}

}  // namespace tanist

#include "replicator/sqlite/sqlite_handle.h"

#include <algorithm>
#include <utility>

#include "replicator/base/text/printable.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/os/running_sync.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/integrity.h"
#include "replicator/sqlite/shared_lock.h"
#include "replicator/sqlite/sqlite_query.h"

namespace tanist {

namespace {

constexpr uint64_t kShortWalBytes = 4u << 20;
// unixWrite and unixRead support only lengths below 128 KiB (os_unix.c masks with 0x1ffff).
constexpr size_t kTransferBytesMax = 126976;
constexpr uint64_t kRoomToCreate = 1u << 20;
constexpr const char* kReadWithoutSchema = "PRAGMA schema_version";
constexpr int kIoErrorCorruptFs = SQLITE_IOERR | 33 << 8;  // a read's EIO, since SQLite 3.34

Errc code_of(int rc) {
    switch (rc & 0xff) {
        case SQLITE_BUSY:
        case SQLITE_LOCKED:
            return Errc::busy;
        case SQLITE_FULL:
            return Errc::no_space;
        case SQLITE_CORRUPT:
            return Errc::corrupt;
        case SQLITE_NOTADB:
        case SQLITE_READONLY:
        case SQLITE_ERROR:
        case SQLITE_PERM:
            return Errc::invalid;
        default:
            return Errc::io;
    }
}

Error error_of(int rc, const std::string& what) {
    if (rc == SQLITE_FULL) return {Errc::no_space, what + ": the disk is full; make room there"};
    if (rc == SQLITE_IOERR_READ || rc == kIoErrorCorruptFs)
        return {.code = Errc::io, .message = what + ": a block is unreadable", .is_bad_read = true};
    return Error{code_of(rc), what + " (SQLite code " + std::to_string(rc) + ")" +
                                  (rc == SQLITE_IOERR_WRITE ? file_size_advice() : "")};
}

Error refusal(int rc, const std::string& path, const std::string& sqlite_says) {
    switch (rc & 0xff) {
        case SQLITE_NOTADB:
            return {Errc::corrupt, not_a_database(path)};
        case SQLITE_BUSY:
        case SQLITE_PROTOCOL:
            return {Errc::busy,
                    path +
                        " is locked by another process; let its transactions end, or if it uses "
                        "PRAGMA locking_mode=EXCLUSIVE, end it or set it to NORMAL"};
        case SQLITE_READONLY:
        case SQLITE_CANTOPEN:
        case SQLITE_PERM:
            if (const Status room = check_room_for_descriptors(3); !room)
                return Error(room.error()).in("cannot open " + path);
            if (is_mounted_read_only(directory_of(path)))
                return {Errc::invalid, path + " is on a read-only file system; " + kMountAgain};
            // A full xfs cannot create the WAL, and SQLite reports that like a missing permission.
            if (const auto room = free_bytes(directory_of(path)); room && *room < kRoomToCreate)
                return {Errc::no_space, "the disk of " + path + " is full; make room there"};
            return {Errc::invalid,
                    "this user has no permission to write " + path +
                        " or its directory, which WAL mode needs; run this as their owner"};
        case SQLITE_CORRUPT:
            if (!is_missing_or_empty(path + "-wal"))
                return corrupt(
                    "cannot read " + path + ": " + sqlite_says +
                    "; if you restored it, end its programs and move the former -wal away");
            [[fallthrough]];
        default:
            return error_of(rc, "cannot read " + path + ": " + sqlite_says);
    }
}

// Outside a transaction, a rollback journal is closed.
bool has_open_wal(const SqliteApi& api, sqlite3* db) {
    sqlite3_file* journal = nullptr;
    api.file_control(db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &journal);
    return journal != nullptr && journal->pMethods != nullptr;
}

// Every level but 0 syncs a checkpoint. False also if this SQLite does not list its defaults.
bool syncs_by_default(const SqliteApi& api, sqlite3* db) {
    const QueryResult options = query(api, db, "PRAGMA compile_options");
    const auto is_on = [&](std::string_view name) {
        return std::ranges::any_of(options.rows, [&](const auto& row) {
            return row[0].starts_with(name) && std::atoi(row[0].c_str() + name.size()) > 0;
        });
    };
    return is_on("DEFAULT_SYNCHRONOUS=") && is_on("DEFAULT_WAL_SYNCHRONOUS=");
}

// SQLite does not lend its descriptors. If the open fails, the kernel writes the file back later.
void begin_write_back(File& file, const std::string& path) {
    if (!file.is_open()) {
        Result<File> opened = File::open_unchecked(path, File::Mode::read);
        if (!opened) return;
        file = std::move(*opened);
    }
    file.begin_write_back();
}

// A longer recovery could outlast the retries of other connections.
bool has_short_wal(const std::string& path) {
    const Result<FileStat> wal = stat_if_there(path + "-wal");
    return wal && wal->bytes <= kShortWalBytes;
}

// While this exists, the connection builds a wal-index under the locks of a PoliteWriteLock, and
// without RECOVER. That lock excludes nothing that WRITE allows. It only makes other connections
// report SQLITE_BUSY, where they would otherwise retry for about 10 s.
class PoliteRecovery : sqlite3_io_methods {
  public:
    explicit PoliteRecovery(sqlite3_file* file)
        : sqlite3_io_methods(*file->pMethods), file_(file), real_(file->pMethods) {
        xShmLock = lock;
        file->pMethods = this;
    }
    ~PoliteRecovery() { file_->pMethods = real_; }

  private:
    static constexpr int kFirstRead = kLockRecover + 1;
    static constexpr int kReads = SQLITE_SHM_NLOCK - kFirstRead;

    static int lock(sqlite3_file* file, int first, int count, int flags) {
        const auto& self = *static_cast<const PoliteRecovery*>(file->pMethods);
        const auto real = self.real_->xShmLock;
        if ((flags & SQLITE_SHM_EXCLUSIVE) == 0) return real(file, first, count, flags);
        if (first >= kFirstRead && self.has_reads_) return SQLITE_OK;
        if (first == kLockCheckpoint && self.has_reads_) count = 1;
        if (first != kLockWrite) return real(file, first, count, flags);
        const bool locks = (flags & SQLITE_SHM_LOCK) != 0;
        if (locks) self.has_reads_ = real(file, kFirstRead, kReads, flags) == SQLITE_OK;
        const int rc = real(file, first, count, flags);
        if ((!locks || rc != SQLITE_OK) && std::exchange(self.has_reads_, false))
            real(file, kFirstRead, kReads, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE);
        return rc;
    }

    sqlite3_file* const file_;
    const sqlite3_io_methods* const real_;
    mutable bool has_reads_ = false;  // false: a reader had a slot, so SQLite's own locks apply
};

}  // namespace

// The I/O methods of one file with replaced xShmLock and xWrite. SQLite passes the file to every
// method; the file's pMethods points to this object.
struct SqliteHandle::SharedLocks : sqlite3_io_methods {
    const sqlite3_io_methods* real = nullptr;
    const SqliteHandle* owner = nullptr;
    sqlite3_int64 least_bytes = 0;  // minimum file size until the checkpoint ends
    bool was_cut = false;

    static int lock(sqlite3_file* file, int first, int count, int flags) {
        const auto& self = *static_cast<const SharedLocks*>(file->pMethods);
        const uint32_t slots = ((1u << count) - 1) << first;
        const bool exclusive = (flags & SQLITE_SHM_EXCLUSIVE) != 0;
        if (exclusive && (self.owner->held_exclusive_ & slots) == slots) return SQLITE_OK;
        return self.real->xShmLock(file, first, count, flags);
    }
    // A checkpoint shortens the file only at its end. An earlier cut comes from another program.
    static int write(sqlite3_file* file, const void* data, int bytes, sqlite3_int64 at) {
        auto& self = *const_cast<SharedLocks*>(static_cast<const SharedLocks*>(file->pMethods));
        sqlite3_int64 now = 0;
        const int rc = self.real->xFileSize(file, &now);
        if (rc != SQLITE_OK) return rc;
        self.was_cut = self.was_cut || now < self.least_bytes;
        return self.was_cut ? SQLITE_IOERR_WRITE : self.real->xWrite(file, data, bytes, at);
    }
};

bool SqliteHandle::take_cut() {
    return shared_locks_ != nullptr && std::exchange(shared_locks_->was_cut, false);
}

SqliteHandle::SqliteHandle() = default;

void SqliteHandle::share_exclusive_locks_of(const SqliteHandle& owner) {
    if (shared_locks_ == nullptr) {
        shared_locks_ = std::make_unique<SharedLocks>();
        shared_locks_->real = db_file_->pMethods;
        static_cast<sqlite3_io_methods&>(*shared_locks_) = *db_file_->pMethods;
        shared_locks_->xShmLock = SharedLocks::lock;
        shared_locks_->xWrite = SharedLocks::write;
        db_file_->pMethods = shared_locks_.get();
    }
    shared_locks_->owner = &owner;
}

Result<std::unique_ptr<SqliteHandle>> SqliteHandle::open(const SqliteApi& api,
                                                         const std::string& path,
                                                         const Options& options) {
    if (!options.create && !path_exists(path)) {
        return Error{Errc::not_found, "there is no database at " + path};
    }
    // This open would fail anyway, but SQLite would delete the WAL and its commits first.
    if (!options.switch_to_wal && is_missing_or_empty(path) && !is_missing_or_empty(path + "-wal"))
        return invalid(path + " was emptied while its WAL was in use; end its programs");
    // SQLite would fall back to a read-only connection, which outlasts a chmod.
    const bool is_protected = is_read_only_by_mode(path);
    if (is_protected && !options.leaves_wal_as_found && acting_user() != 0 &&
        !path_exists(path + "-shm"))
        return Error{Errc::io, path + " is read-only; run: chmod u+w " + shell_word(path)};
    const bool finds_wal = options.leaves_wal_as_found && TANIST_TRY(is_there(path + "-wal"));
    std::unique_ptr<SqliteHandle> handle(new SqliteHandle);
    handle->api_ = &api;
    handle->path_ = path;
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_PRIVATECACHE |
                      (options.create ? SQLITE_OPEN_CREATE : 0);
    const int rc = api.open_v2(path.c_str(), &handle->db_, flags, api.stock_vfs());
    if (rc != SQLITE_OK) return refusal(rc, path, "it cannot be opened");
    api.busy_timeout(handle->db_, options.busy_timeout_ms);
    std::optional<PoliteRecovery> polite;
    if (sqlite3_file* file = nullptr;
        has_short_wal(path) &&
        api.file_control(handle->db_, "main", SQLITE_FCNTL_FILE_POINTER, &file) == SQLITE_OK &&
        file->pMethods != nullptr && file->pMethods->iVersion == 3)
        polite.emplace(file);
    const Status entered = handle->enter_wal_mode(options);
    polite.reset();
    if (is_protected) let_owner_write_wal(path);
    // A file may look damaged only through another file's WAL. A checkpoint would make that true.
    const bool looks_damaged = !entered && entered.error().code == Errc::corrupt;
    if (!options.checkpoints_at_close || finds_wal || looks_damaged)
        api.db_config(handle->db_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, static_cast<int*>(nullptr));
    TANIST_TRY(entered);
    handle->spares_index_users_ = options.spares_index_users;
    TANIST_TRY(handle->configure());
    if (options.leaves_wal_as_found && !finds_wal) handle->leave_no_wal();
    TANIST_TRY(handle->find_files());
    return handle;
}

// Reads once, so that SQLite opens the WAL, recovers it if needed, and maps the wal-index.
Status SqliteHandle::enter_wal_mode(const Options& options) {
    // The pragmas `synchronous` and `journal_mode` parse the schema, and are seldom needed.
    // An auto-extension that has set `synchronous` has opened the WAL for that.
    if (!options.parses_schema && !has_open_wal(*api_, db_) && syncs_by_default(*api_, db_)) {
        const int rc = query(*api_, db_, kReadWithoutSchema).rc;
        if (rc == SQLITE_OK && has_open_wal(*api_, db_)) return ok_status();
        // The next read would wait for the same lock again.
        if (code_of(rc) == Errc::busy) return refusal(rc, path_, api_->errmsg(db_));
    }
    const LoadedSchema schema = load_schema(*api_, db_, path_);
    if (schema.rc != SQLITE_OK) return refusal(schema.rc, path_, schema.complaint);
    // Compile options and the application's auto-extensions may have set another value.
    TANIST_TRY(run("PRAGMA synchronous=FULL"));
    QueryResult mode = query(*api_, db_, "PRAGMA journal_mode");
    if (mode.rc != SQLITE_OK) return refusal(mode.rc, path_, api_->errmsg(db_));
    if (mode.first() != "wal" && options.switch_to_wal) {
        DatabaseHeader header;
        api_->file_control(db_, "main", SQLITE_FCNTL_FILE_POINTER, &db_file_);
        TANIST_TRY(read_db(0, header));
        if (may_have_checksums(header))
            return refused(path_ + " is not switched to WAL mode: " + kSwitchWithChecksums);
        if (!schema.is_empty) switched_from_ = mode.first();
        mode = query(*api_, db_, "PRAGMA journal_mode=WAL");
        if (mode.rc != SQLITE_OK) return refusal(mode.rc, path_, api_->errmsg(db_));
    }
    if (mode.first() != "wal") {
        if (is_missing_or_empty(path_))
            return invalid(path_ + " is missing or empty; see: tanist status " + shell_word(path_));
        return invalid(path_ + " is in journal mode '" + mode.first() +
                       "', not WAL; run: tanist init " + shell_word(path_));
    }
    // After a switch to WAL, this read opens the WAL.
    const QueryResult again = query(*api_, db_, kReadWithoutSchema);
    if (again.rc != SQLITE_OK) return refusal(again.rc, path_, api_->errmsg(db_));
    return ok_status();
}

// This connection must checkpoint only on request, and read through the same calls as
// SqliteHandle.
Status SqliteHandle::configure() {
    TANIST_TRY(
        run("PRAGMA journal_size_limit=-1; PRAGMA wal_autocheckpoint=0; PRAGMA mmap_size=0"));
    int persist = 1;
    api_->file_control(db_, "main", SQLITE_FCNTL_PERSIST_WAL, &persist);
    return ok_status();
}

void SqliteHandle::checkpoint_at_close(bool does) {
    api_->db_config(db_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, does ? 0 : 1,
                    static_cast<int*>(nullptr));
}

void SqliteHandle::leave_no_wal() {
    int persist = 0;
    api_->file_control(db_, "main", SQLITE_FCNTL_PERSIST_WAL, &persist);
}

void SqliteHandle::skip_syncs() {
    intercept_writes();
    skips_syncs_ = true;
    wal_methods_ = *wal_file_->pMethods;
    db_methods_.xSync = wal_methods_.xSync = [](sqlite3_file*, int) { return SQLITE_OK; };
    wal_file_->pMethods = &wal_methods_;
}

// sqlite3_interrupt() would need another thread that knows how long this connection lives.
void SqliteHandle::interrupt_checkpoints_at(const std::atomic<bool>& flag) {
    intercept_writes();
    interrupted_ = &flag;
}

void SqliteHandle::intercept_writes() {
    if (std::exchange(db_methods_.owner, this) != nullptr) return;
    static_cast<sqlite3_io_methods&>(db_methods_) = *db_file_->pMethods;
    db_methods_.real_write = db_methods_.xWrite;
    db_methods_.xWrite = [](sqlite3_file* file, const void* data, int bytes, sqlite3_int64 at) {
        return static_cast<const DatabaseMethods*>(file->pMethods)
            ->owner->intercept_write(data, bytes, at);
    };
    db_file_->pMethods = &db_methods_;
}

// Only a checkpoint writes the database.
int SqliteHandle::intercept_write(const void* data, int bytes, sqlite3_int64 at) {
    if (interrupted_ != nullptr && interrupted_->load()) return SQLITE_INTERRUPT;
    if (skips_syncs_ && ends_write_back_step(checkpointed_bytes_, bytes))
        begin_write_back(own_descriptor_, path_);
    checkpointed_bytes_ += bytes;
    return db_methods_.real_write(db_file_, data, bytes, at);
}

Status SqliteHandle::find_files() {
    char* name = nullptr;
    api_->file_control(db_, "main", SQLITE_FCNTL_VFSNAME, &name);
    const std::string vfs = name == nullptr ? "" : name;
    api_->free(name);
    if (vfs != "unix") {
        return invalid("the VFS of " + path_ + " is '" + vfs +
                       "'; only SQLite's own 'unix' VFS can be replicated");
    }
    api_->file_control(db_, "main", SQLITE_FCNTL_FILE_POINTER, &db_file_);
    api_->file_control(db_, "main", SQLITE_FCNTL_JOURNAL_POINTER, &wal_file_);
    if (db_file_ == nullptr || db_file_->pMethods == nullptr || db_file_->pMethods->iVersion < 2 ||
        wal_file_ == nullptr || wal_file_->pMethods == nullptr) {
        return invalid(path_ +
                       " has no shared-memory WAL; it may lie on a file system"
                       " that cannot share memory");
    }
    volatile void* memory = TANIST_TRY(region(0, false));
    if (memory == nullptr) {
        return invalid(path_ +
                       " has no wal-index in shared memory; a connection in "
                       "locking_mode=EXCLUSIVE keeps it to itself");
    }
    // A writer may be between the two header copies now. Then the next reader of the header detects
    // another version, because such a header never passes read_wal_index_header().
    const std::optional<WalIndexHeader> now = read_wal_index_header(memory);
    if (now && now->version != kWalIndexVersion) {
        return invalid("the wal-index of " + path_ + " has version " +
                       std::to_string(now->version) + ", this program knows " +
                       std::to_string(kWalIndexVersion));
    }
    return ok_status();
}

SqliteHandle::~SqliteHandle() {
    for (int slot = 0; slot < 8; ++slot) {
        if ((held_shared_ & (1u << slot)) != 0) unlock(slot, 1, false);
        if ((held_exclusive_ & (1u << slot)) != 0) unlock(slot, 1, true);
    }
    // SQLite does the same since 3.51.0 (unixIsSharingShmNode).
    if (spares_index_users_ && is_index_used_by_others(path_)) checkpoint_at_close(false);
    // All statements are finalised, so close() cannot fail.
    if (db_ != nullptr) api_->close(db_);
}

Status SqliteHandle::run(const std::string& sql) {
    const int rc = api_->exec(db_, sql.c_str(), nullptr, nullptr, nullptr);
    if (rc != SQLITE_OK) return error_of(rc, path_ + ": " + sql + ": " + api_->errmsg(db_));
    return ok_status();
}

Error SqliteHandle::last_error() const {
    return error_of(api_->extended_errcode(db_), path_ + ": " + api_->errmsg(db_));
}

Status SqliteHandle::touch() { return run(kReadWithoutSchema); }

Result<SqliteHandle::Checkpointed> SqliteHandle::checkpoint_passive() {
    const RunningSync running(path_);
    Checkpointed done;
    checkpointed_bytes_ = 0;
    if (shared_locks_ != nullptr) {
        shared_locks_->was_cut = false;
        shared_locks_->real->xFileSize(db_file_, &shared_locks_->least_bytes);
    }
    const int rc = api_->wal_checkpoint_v2(db_, "main", SQLITE_CHECKPOINT_PASSIVE, &done.wal_frames,
                                           &done.backfilled);
    if (rc == SQLITE_OK) return done;
    const int extended = rc == SQLITE_IOERR ? api_->extended_errcode(db_) : rc;
    if (extended == SQLITE_IOERR_FSYNC) {
        sync_failed_ = true;
        static_cast<void>(forget_backfill());
    }
    return error_of(extended, path_ + ": checkpoint: " + api_->errmsg(db_));
}

Status SqliteHandle::forget_backfill() {
    volatile void* index = TANIST_TRY(region(0, true));
    TANIST_TRY(lock(kLockCheckpoint, 1, true));
    store_backfilled(index, 0);
    unlock(kLockCheckpoint, 1, true);
    return ok_status();
}

Status SqliteHandle::lock(int first, int count, bool exclusive) {
    const int flags = SQLITE_SHM_LOCK | (exclusive ? SQLITE_SHM_EXCLUSIVE : SQLITE_SHM_SHARED);
    const int rc = db_file_->pMethods->xShmLock(db_file_, first, count, flags);
    if (rc != SQLITE_OK) return error_of(rc, path_ + ": lock slot " + std::to_string(first));
    const uint32_t mask = ((1u << count) - 1) << first;
    exclusive ? held_exclusive_ |= mask : held_shared_ |= mask;
    return ok_status();
}

void SqliteHandle::unlock(int first, int count, bool exclusive) {
    const int flags = SQLITE_SHM_UNLOCK | (exclusive ? SQLITE_SHM_EXCLUSIVE : SQLITE_SHM_SHARED);
    const uint32_t mask = ((1u << count) - 1) << first;
    exclusive ? held_exclusive_ &= ~mask : held_shared_ &= ~mask;
    db_file_->pMethods->xShmLock(db_file_, first, count, flags);
}

void SqliteHandle::barrier() { db_file_->pMethods->xShmBarrier(db_file_); }

Result<volatile void*> SqliteHandle::region(uint32_t index, bool extend) {
    void volatile* memory = nullptr;
    const int rc = db_file_->pMethods->xShmMap(
        db_file_, static_cast<int>(index), static_cast<int>(kWalIndexRegionBytes), extend, &memory);
    if (rc != SQLITE_OK) return error_of(rc, path_ + ": map region " + std::to_string(index));
    return memory;
}

Result<std::optional<WalIndexHeader>> SqliteHandle::header() {
    volatile void* memory = TANIST_TRY(region(0, false));
    if (memory == nullptr) return std::optional<WalIndexHeader>{};
    return read_wal_index_header(memory);
}

Result<WalCheckpointInfo> SqliteHandle::checkpoint_info() {
    volatile void* memory = TANIST_TRY(region(0, false));
    if (memory == nullptr) return Error{Errc::io, path_ + ": the wal-index is gone"};
    return read_checkpoint_info(memory);
}

Result<bool> SqliteHandle::is_wal_kept_by_reader() {
    constexpr uint64_t kLongBacklogFrames = 4000;
    const std::optional<WalIndexHeader> now = TANIST_TRY(header());
    const WalCheckpointInfo info = TANIST_TRY(checkpoint_info());
    if (!now || now->max_frame <= info.backfilled + kLongBacklogFrames) return false;
    return TANIST_TRY(frames_to_write_back()) == 0;
}

Result<uint32_t> SqliteHandle::frames_to_write_back() {
    const std::optional<WalIndexHeader> now = TANIST_TRY(header());
    const WalCheckpointInfo info = TANIST_TRY(checkpoint_info());
    uint32_t last = now ? now->max_frame : 0;
    for (int mark = 0; mark < kReadMarks; ++mark) {
        if (info.read_mark[mark] >= last) continue;
        if (lock(lock_read(mark), 1, true))
            unlock(lock_read(mark), 1, true);
        else
            last = info.read_mark[mark];
    }
    return last - std::min(last, info.backfilled);
}

Result<size_t> SqliteHandle::read(sqlite3_file* file, uint64_t offset, MutableBytes out) {
    size_t done = 0;
    while (done < out.size()) {
        const size_t part = std::min(out.size() - done, kTransferBytesMax);
        const int rc = file->pMethods->xRead(file, out.data() + done, static_cast<int>(part),
                                             static_cast<sqlite3_int64>(offset + done));
        if (rc == SQLITE_IOERR_SHORT_READ) {
            std::fill(out.begin() + static_cast<std::ptrdiff_t>(done + part), out.end(), uint8_t{});
            const uint64_t bytes = TANIST_TRY(file_bytes(file));
            const uint64_t found = bytes > offset ? bytes - offset : 0;
            return static_cast<size_t>(std::min<uint64_t>(found, out.size()));
        }
        if (rc != SQLITE_OK)
            return error_of(rc, path_ + (file == wal_file_ ? "-wal: read" : ": read"));
        done += part;
    }
    return done;
}

Result<uint64_t> SqliteHandle::file_bytes(sqlite3_file* file) {
    sqlite3_int64 bytes = 0;
    const int rc = file->pMethods->xFileSize(file, &bytes);
    if (rc != SQLITE_OK) return error_of(rc, path_ + ": size");
    return static_cast<uint64_t>(bytes);
}

Result<size_t> SqliteHandle::read_db(uint64_t offset, MutableBytes out) {
    return read(db_file_, offset, out);
}

Status SqliteHandle::write_db(uint64_t offset, ByteView page) {
    const int rc = db_file_->pMethods->xWrite(db_file_, page.data(), static_cast<int>(page.size()),
                                              static_cast<sqlite3_int64>(offset));
    return rc == SQLITE_OK ? ok_status() : error_of(rc, path_ + ": checkpoint");
}

Result<uint64_t> SqliteHandle::db_bytes() { return file_bytes(db_file_); }

Result<size_t> SqliteHandle::read_wal(uint64_t offset, MutableBytes out) {
    return read(wal_file_, offset, out);
}

Status SqliteHandle::write_wal(uint64_t offset, ByteView bytes) {
    for (size_t done = 0; done < bytes.size();) {
        const size_t part = std::min(bytes.size() - done, kTransferBytesMax);
        const int rc =
            wal_file_->pMethods->xWrite(wal_file_, bytes.data() + done, static_cast<int>(part),
                                        static_cast<sqlite3_int64>(offset + done));
        if (rc != SQLITE_OK) return error_of(rc, path_ + "-wal: write");
        done += part;
    }
    if (File wal; skips_syncs_ && ends_write_back_step(offset, bytes.size()))
        begin_write_back(wal, path_ + "-wal");
    return ok_status();
}

Status SqliteHandle::truncate_wal(uint64_t bytes) {
    const int rc = wal_file_->pMethods->xTruncate(wal_file_, static_cast<sqlite3_int64>(bytes));
    if (rc != SQLITE_OK) return error_of(rc, path_ + "-wal: truncate");
    return ok_status();
}

Status SqliteHandle::sync_wal() {
    const RunningSync running(path_);
    const int rc = wal_file_->pMethods->xSync(wal_file_, SQLITE_SYNC_NORMAL);
    if (rc != SQLITE_OK) sync_failed_ = true;
    if (rc != SQLITE_OK) return error_of(rc, path_ + "-wal: sync");
    return ok_status();
}

Status SqliteHandle::sync_db() {
    const RunningSync running(path_);
    const int rc = db_file_->pMethods->xSync(db_file_, SQLITE_SYNC_NORMAL);
    if (rc != SQLITE_OK) sync_failed_ = true;
    if (rc != SQLITE_OK) return error_of(rc, path_ + ": sync");
    return ok_status();
}

}  // namespace tanist

#include "extension/wal_file.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <new>
#include <string_view>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "extension/wrapped_file.h"
#include "replicator/os/this_process/shared_by_key.h"
#include "replicator/sqlite/wal_format.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

const sqlite3_io_methods& real_methods(sqlite3_file* file) { return *real_of(file)->pMethods; }

// Of the super-journal that this thread has open; null: none. It is open during the first phase of
// one COMMIT, and SQLite ignores all errors of that COMMIT's second phase.
thread_local const sqlite3_io_methods* super_journal_methods = nullptr;

constexpr int kChecksumBytes = 8;  // the end of the WAL's header, and of each frame header

void note_frame_header(UnsummedFrames& frames, ByteView header, int64_t offset) {
    const WalFrameHeader frame = decode_wal_frame_header(header);
    if (frame.salt != WalSalt{}) return;
    frames.first = std::min(frames.first, offset);
    frames.commit = frame.db_pages != 0 ? offset : 0;
}

// After a transaction has overwritten one of its frames, SQLite writes frames without checksums. At
// COMMIT it reads the checksum before the overwritten frame, and computes all later ones. If
// ROLLBACK TO has dropped that frame, older versions start too late, and no recovery finds this
// commit or a later one (findings/savepoint-leaves-commits-without-a-checksum.sh).
//
// So this completes the frames before `offset`, and puts their last checksum in `checksum`.
int complete_checksums(DatabaseFile& db, uint8_t* checksum, int64_t offset) noexcept try {
    const UnsummedFrames frames = std::exchange(db.unsummed, {});
    if (frames.commit == 0 || frames.first > offset || db.gate.region() == nullptr)
        return SQLITE_OK;
    const sqlite3_io_methods& io = *db.wal->pMethods;
    Bytes frame(kWalHeaderBytes);
    if (const int rc = io.xRead(db.wal, frame.data(), kWalHeaderBytes, 0)) return rc;
    const Result<WalHeader> wal = decode_wal_header(frame);
    const std::optional<WalIndexHeader> committed = read_wal_index_header(db.gate.region());
    if (!wal || !committed) return SQLITE_IOERR_READ;
    frame.resize(kWalFrameHeaderBytes + wal->page_bytes);
    const int frame_bytes = static_cast<int>(frame.size());
    WalChecksum sum = committed->max_frame == 0 ? wal->checksum : committed->frame_checksum;
    auto at = static_cast<int64_t>(wal_frame_offset(committed->max_frame + 1, wal->page_bytes));
    for (; at <= std::min(offset, frames.commit); at += frame_bytes) {
        if (const int rc = io.xRead(db.wal, frame.data(), frame_bytes, at)) return rc;
        const WalFrameHeader header = decode_wal_frame_header(frame);
        encode_wal_frame_header(header.pgno, header.db_pages, wal->salt, wal->big_endian_checksums,
                                ByteView(frame).subspan(kWalFrameHeaderBytes), sum, frame);
        if (header.checksum == sum) continue;
        if (const int rc = io.xWrite(db.wal, frame.data(), kWalFrameHeaderBytes, at)) return rc;
    }
    store_be32(checksum, sum.a);
    store_be32(checksum + 4, sum.b);
    return SQLITE_OK;
} catch (...) {
    return SQLITE_NOMEM;
}

int wal_close(sqlite3_file* file) noexcept {
    wrapped(file)->database->wal = nullptr;
    file->pMethods = nullptr;
    return real_methods(file).xClose(real_of(file));
}
int wal_read(sqlite3_file* file, void* out, int count, sqlite3_int64 offset) noexcept {
    DatabaseFile& db = *wrapped(file)->database;
    int rc = db.commits.write_held_header(real_of(file));
    if (rc == SQLITE_OK) rc = real_methods(file).xRead(real_of(file), out, count, offset);
    if (rc == SQLITE_OK && count == kChecksumBytes)
        return complete_checksums(db, static_cast<uint8_t*>(out), offset);
    if (rc == SQLITE_OK) db.write_version.show_from_wal(out, count);
    return rc;
}
int wal_write(sqlite3_file* file, const void* in, int count, sqlite3_int64 offset) noexcept {
    DatabaseFile& db = *wrapped(file)->database;
    const int written = guarded(SQLITE_NOMEM, [&] {
        const int rc = db.commits.choose_mode(db, super_journal_methods != nullptr);
        if (rc != SQLITE_OK) return rc;
        if (offset == 0 && count >= static_cast<int>(kWalHeaderBytes)) db.gate.wal_begins(db, in);
        const ByteView bytes(static_cast<const uint8_t*>(in), static_cast<size_t>(count));
        if (bytes.size() == kWalFrameHeaderBytes) note_frame_header(db.unsummed, bytes, offset);
        return db.commits.write(db, real_of(file), bytes, offset);
    });
    return commit_step_ended(db, written);
}
int wal_sync(sqlite3_file* file, int flags) noexcept {
    DatabaseFile& db = *wrapped(file)->database;
    const int rc = db.commits.sync(db, real_of(file), flags);
    // A checkpoint syncs, too. In a close, its connection is half gone.
    return db.commits.last() == LastCommit::open ? commit_step_ended(db, rc) : rc;
}

// SQLite uses shared memory and memory maps only through the main database file.
constexpr sqlite3_io_methods kWalMethods = {
    1,
    wal_close,
    wal_read,
    wal_write,
    pass<&sqlite3_io_methods::xTruncate>,
    wal_sync,
    pass<&sqlite3_io_methods::xFileSize>,
    pass<&sqlite3_io_methods::xLock>,
    pass<&sqlite3_io_methods::xUnlock>,
    pass<&sqlite3_io_methods::xCheckReservedLock>,
    pass<&sqlite3_io_methods::xFileControl>,
    pass<&sqlite3_io_methods::xSectorSize>,
    pass<&sqlite3_io_methods::xDeviceCharacteristics>,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
    nullptr,
};

// The database that this thread locked last without a WAL. A connection locks its database right
// before it opens the WAL. An exit handler may use SQLite after the thread's destructors have run,
// so the pointer is only emptied then.
std::weak_ptr<DatabaseFile::Reference>& last_locked() {
    using Weak = std::weak_ptr<DatabaseFile::Reference>;
    alignas(Weak) thread_local char room[sizeof(Weak)];
    thread_local Weak* const weak = new (room) Weak;
    thread_local const std::unique_ptr<Weak, void (*)(Weak*)> emptied(
        weak, [](Weak* at) { at->reset(); });
    return *weak;
}

// In locking_mode=EXCLUSIVE a connection may open its WAL long after its last lock. So the process
// knows which replicated files have that lock, by the names of their WALs.
struct ExclusiveLock {
    std::atomic<bool> is_held = false;
};

}  // namespace

int expect_wal(DatabaseFile& database) noexcept {
    return guarded(SQLITE_NOMEM, [&] {
        last_locked() = database.self;
        database.self->locker = &last_locked();
        if (database.lock_level != SQLITE_LOCK_EXCLUSIVE) return SQLITE_OK;
        const auto lock = shared_by_key<ExclusiveLock>(database.self->wal_name);
        lock->is_held = true;
        database.exclusive_lock = lock;
        return SQLITE_OK;
    });
}

// SQLite's own function for this reads memory before the name, which is not there if a VFS above
// this one made the name.
int find_database_of_wal(const std::string& name, DatabaseFile** database) {
    const auto last = last_locked().lock();
    const void* thread = &last_locked();
    const bool awaits_wal = last != nullptr && last->wal_name == name &&
                            last->locker.compare_exchange_strong(thread, nullptr);
    *database = awaits_wal ? last->file : nullptr;
    const bool is_safe = awaits_wal || !shared_by_key<ExclusiveLock>(name)->is_held;
    return is_safe ? SQLITE_OK : refuse_unseen_wal(name);
}

int refuse_unseen_wal(const std::string& name) noexcept {
    return guarded(SQLITE_CANTOPEN, [&] {
        log_with_code(SQLITE_CANTOPEN,
                      name + " is replicated; open the database again, in locking_mode=NORMAL");
        return SQLITE_CANTOPEN;
    });
}

void watch_super_journal(sqlite3_file* file) {
    thread_local sqlite3_io_methods watching;
    super_journal_methods = std::exchange(file->pMethods, &watching);
    watching = *super_journal_methods;
    watching.xClose = [](sqlite3_file* closed) noexcept {
        closed->pMethods = std::exchange(super_journal_methods, nullptr);
        return closed->pMethods->xClose(closed);
    };
}

int open_wal_file(sqlite3_vfs* root, const char* name, sqlite3_file* file, int flags,
                  int* out_flags, DatabaseFile& database) {
    // locking_mode=EXCLUSIVE was set while another database was the main one. The wal-index would
    // be private to this connection.
    if (database.lock_level == SQLITE_LOCK_EXCLUSIVE) {
        database.last_error = database.opened_as +
                              " is replicated and cannot be opened in locking_mode=EXCLUSIVE; set "
                              "the connection to locking_mode=NORMAL before ATTACH";
        log_line(database, database.last_error);
        return SQLITE_CANTOPEN;
    }
    real_of(file)->pMethods = nullptr;
    const int rc = root->xOpen(root, name, real_of(file), flags, out_flags);
    if (rc != SQLITE_OK) {
        if (real_of(file)->pMethods != nullptr) real_methods(file).xClose(real_of(file));
        return rc;
    }
    wrapped(file)->database = &database;
    file->pMethods = &kWalMethods;
    database.wal = real_of(file);
    database.commits.wal_opened(std::string_view(root->zName) == "unix");
    return SQLITE_OK;
}

}  // namespace tanist

#include "extension/vfs.h"

#include <array>
#include <cstring>
#include <memory>
#include <new>
#include <optional>
#include <string_view>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "extension/pragmas.h"
#include "extension/wal_file.h"
#include "extension/wal_mode.h"
#include "extension/wrapped_file.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/members/setup.h"
#include "replicator/os/owner.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/shared_lock.h"
#include "replicator/sqlite/vfs_name.h"

namespace tanist {
namespace {

using Journal = DatabaseFile::Journal;

// Two names of one VFS. An application names the first in its URI; SQLite takes the second if none
// is named. So an open that asked for replication, and does not get it, can be refused.
sqlite3_vfs named_vfs;
sqlite3_vfs default_vfs;
sqlite3_vfs root_renamed;  // if default_vfs has taken the root's name

sqlite3_vfs* root_vfs() { return static_cast<sqlite3_vfs*>(named_vfs.pAppData); }

int file_close(sqlite3_file* file) noexcept {
    const int rc = real_of(file)->pMethods->xClose(real_of(file));
    guarded(rc, [&] {
        database(file).has_closed();
        deliver_notes();
        return rc;
    });
    forget_database(file);
    return rc;
}

int refuse_barred(DatabaseFile& db, int code) noexcept {
    return guarded(code, [&] {
        log_line(db, db.last_error = db.opened_as +
                                     " is replicated and cannot be used in locking_mode=EXCLUSIVE; "
                                     "open it again, in locking_mode=NORMAL");
        return code;
    });
}

int file_read(sqlite3_file* file, void* out, int count, sqlite3_int64 offset) noexcept {
    if (database(file).journal == Journal::barred)
        return refuse_barred(database(file), SQLITE_IOERR_READ);
    const int rc = real_of(file)->pMethods->xRead(real_of(file), out, count, offset);
    if (rc == SQLITE_OK) WriteVersion::show_from_database(out, count, offset);
    return rc;
}
// The environment names replicas for databases on which connections are opened. Databases that are
// attached, or written by VACUUM INTO, get these methods at their first lock and are not
// replicated.
constexpr sqlite3_io_methods kPlainMethods = {
    3,
    file_close,
    pass<&sqlite3_io_methods::xRead>,
    pass<&sqlite3_io_methods::xWrite>,
    pass<&sqlite3_io_methods::xTruncate>,
    pass<&sqlite3_io_methods::xSync>,
    pass<&sqlite3_io_methods::xFileSize>,
    pass<&sqlite3_io_methods::xLock>,
    pass<&sqlite3_io_methods::xUnlock>,
    pass<&sqlite3_io_methods::xCheckReservedLock>,
    pass<&sqlite3_io_methods::xFileControl>,
    pass<&sqlite3_io_methods::xSectorSize>,
    pass<&sqlite3_io_methods::xDeviceCharacteristics>,
    pass<&sqlite3_io_methods::xShmMap>,
    pass<&sqlite3_io_methods::xShmLock>,
    pass<&sqlite3_io_methods::xShmBarrier>,
    pass<&sqlite3_io_methods::xShmUnmap>,
    pass<&sqlite3_io_methods::xFetch>,
    pass<&sqlite3_io_methods::xUnfetch>,
};

// In WAL mode only checkpoints write to the database file. A refusal must be an I/O error: after
// another one, SQLite may report the next commit as done without writing it.
int file_write(sqlite3_file* file, const void* in, int count, sqlite3_int64 offset) noexcept {
    if (database(file).journal == Journal::barred) {
        database(file).commits.asked();
        return refuse_barred(database(file), kNotConfirmed);
    }
    return guarded(SQLITE_IOERR, [&] {
        if (const int rc = database(file).commits.before_write_back(database(file));
            rc != SQLITE_OK)
            return rc;
        const void* bytes = database(file).write_version.restore(in, count, offset);
        return real_of(file)->pMethods->xWrite(real_of(file), bytes, count, offset);
    });
}

// A complete checkpoint ends here.
int file_truncate(sqlite3_file* file, sqlite3_int64 bytes) noexcept {
    DatabaseFile& db = database(file);
    if (db.journal == Journal::barred) return kNotConfirmed;
    const int rc = real_of(file)->pMethods->xTruncate(real_of(file), bytes);
    if (rc != SQLITE_OK) return rc;
    return guarded(SQLITE_IOERR, [&] { return db.commits.after_write_back(db, real_of(file)); });
}

int file_sync(sqlite3_file* file, int flags) noexcept {
    return sync_watched(database(file), real_of(file), flags);
}

void await_packer(DatabaseFile& db, PackerWait why) noexcept {
    guarded(SQLITE_OK, [&] {
        db.wait_for_packer(why);
        return SQLITE_OK;
    });
}

// The gate makes these checks at each lock of the wal-index, but a new file has none. For an empty
// file, SQLite would delete the WAL of the database that has this name now.
bool is_outdated(DatabaseFile& db, sqlite3_file* real) noexcept {
    return guarded(true, [&] {
        if (db.in_group()) return db.has_lost_name() || db.gate.has_outdated_schema(db);
        sqlite3_int64 bytes = 0;
        if (real->pMethods->xFileSize(real, &bytes) != SQLITE_OK || bytes != 0) return false;
        const Result<FileStat> found = stat_path(db.opened_as);
        return found && found->id() != db.id;
    });
}

// In WAL mode SQLite asks for more than a SHARED lock only to delete the WAL. That is refused: the
// engine may not have read its end yet. Outside WAL mode SQLite asks for RESERVED to write, which
// nothing would capture. It asks for EXCLUSIVE to play back a hot journal, which must pass.
int file_lock(sqlite3_file* file, int level) noexcept {
    DatabaseFile& db = database(file);
    if (db.only_if_main && !db.is_main) {
        if (db.writable && !db.why_not_attached.empty()) {
            return guarded(kUnreplicated, [&] {
                log_with_code(SQLITE_WARNING, db.why_not_attached);
                return kUnreplicated;
            });
        }
        file->pMethods = &kPlainMethods;
        return real_of(file)->pMethods->xLock(real_of(file), level);
    }
    if (db.gate.region() != nullptr) {
        if (level == SQLITE_LOCK_EXCLUSIVE && !db.in_group()) return SQLITE_BUSY;
        if (level == SQLITE_LOCK_EXCLUSIVE) await_packer(db, PackerWait::closing);
    } else if (level <= SQLITE_LOCK_RESERVED && is_outdated(db, real_of(file))) {
        return SQLITE_READONLY_DBMOVED;
    } else if (level == SQLITE_LOCK_SHARED && db.lock_level == SQLITE_LOCK_NONE) {
        if (guarded(true, [&] { return db.is_left_behind(); })) return SQLITE_BUSY;
        db.without_wal = guarded(kUnreplicated, [&] { return turn_to_wal(db, real_of(file)); });
    } else if (level == SQLITE_LOCK_RESERVED) {
        return guarded(kUnreplicated, [&] { return begin_without_wal(db, real_of(file)); });
    }
    int rc = real_of(file)->pMethods->xLock(real_of(file), level);
    if (rc == SQLITE_OK) db.lock_level = level;
    if (rc == SQLITE_OK && db.wal == nullptr) rc = expect_wal(db);
    await_packer(db, PackerWait::last_close);
    return rc;
}
int file_unlock(sqlite3_file* file, int level) noexcept {
    DatabaseFile& db = database(file);
    db.lock_level = level;
    db.exclusive_lock.reset();
    if (level == SQLITE_LOCK_NONE) {
        db.self->locker = nullptr;
        db.counter_of_creator.reset();
    }
    if (std::exchange(db.journal, Journal::none) == Journal::first_transaction)
        db.commits.ending(db, false);
    return real_of(file)->pMethods->xUnlock(real_of(file), level);
}

int file_control(sqlite3_file* file, int op, void* argument) noexcept {
    DatabaseFile& db = database(file);
    switch (op) {
        case kFileControlDatabase:
            return run_use(db, argument);
        case SQLITE_FCNTL_PERSIST_WAL:
            // Whatever the program asks for: an engine needs the WAL after the last close, and a
            // group's daemon would take it for that of a killed program.
            *static_cast<int*>(argument) = db.in_group() ? 0 : 1;
            return SQLITE_OK;
        case SQLITE_FCNTL_SYNC:
            if (const int rc = guarded(
                    SQLITE_IOERR,
                    [&] { return check_sync_without_wal(db, real_of(file), argument != nullptr); });
                rc != SQLITE_OK)
                return commit_step_ended(db, rc);
            break;
        case SQLITE_FCNTL_CHUNK_SIZE:
            if (db.in_group()) break;
            // SQLite takes the file's length for the database's size. A replica of an earlier
            // version cannot checkpoint such a commit.
            return SQLITE_OK;
        case SQLITE_FCNTL_LOCK_TIMEOUT:
            // With blocking locks SQLite takes WRITE before READ, so a writer would pass for a
            // recovery. After this answer it uses its busy handler.
            return SQLITE_NOTFOUND;
        case SQLITE_FCNTL_CKPT_START:
            db.commits.checkpoint_begins();
            break;
        case SQLITE_FCNTL_PDB:
            db.connection = static_cast<sqlite3**>(argument);
            break;
        case SQLITE_FCNTL_BUSYHANDLER:
            db.busy_handler = static_cast<void**>(argument);
            break;
        case SQLITE_FCNTL_PRAGMA: {
            auto** words = static_cast<char**>(argument);
            const int rc = guarded(SQLITE_ERROR, [&] { return run_pragma(db, words); });
            if (rc != SQLITE_NOTFOUND) return rc;
            break;
        }
        case SQLITE_FCNTL_COMMIT_PHASETWO: {
            db.gate.commit_is_complete();
            const int rc = real_of(file)->pMethods->xFileControl(real_of(file), op, argument);
            if (rc != SQLITE_OK && rc != SQLITE_NOTFOUND) return rc;
            const int confirmed = guarded(SQLITE_IOERR, [&] {
                return db.journal == Journal::first_transaction
                           ? end_first_transaction(db, real_of(file))
                           : db.commits.confirm(db, real_of(file));
            });
            // The commit is visible. SQLITE_NOMEM would invite the application to repeat it.
            return confirmed == SQLITE_OK ? rc : commit_step_ended(db, kCommittedUnconfirmed);
        }
        case SQLITE_FCNTL_VFSNAME: {
            const int rc = real_of(file)->pMethods->xFileControl(real_of(file), op, argument);
            if (rc == SQLITE_OK) {
                auto** name = static_cast<char**>(argument);
                *name = sqlite3_mprintf("tanist/%z", *name);
            }
            return rc;
        }
        default:
            break;
    }
    return real_of(file)->pMethods->xFileControl(real_of(file), op, argument);
}

int file_shm_map(sqlite3_file* file, int region, int bytes, int extend,
                 void volatile** out) noexcept {
    if (database(file).wal == nullptr) return refuse_unseen_wal(database(file).self->wal_name);
    const int rc = real_of(file)->pMethods->xShmMap(real_of(file), region, bytes, extend, out);
    if (region == 0 && rc == SQLITE_OK) database(file).gate.set_region(*out);
    return rc;
}
int file_shm_lock(sqlite3_file* file, int first, int count, int flags) noexcept {
    DatabaseFile& db = database(file);
    return guarded(SQLITE_IOERR,
                   [&] { return db.gate.lock(db, real_of(file), first, count, flags); });
}
int file_shm_unmap(sqlite3_file* file, int remove) noexcept {
    DatabaseFile& db = database(file);
    await_packer(db, PackerWait::written_back);
    if (db.in_group()) db.journal = Journal::barred;
    db.gate.set_region(nullptr);
    return real_of(file)->pMethods->xShmUnmap(real_of(file), remove);
}
int file_fetch(sqlite3_file* file, sqlite3_int64 offset, int count, void** out) noexcept {
    if (!WriteVersion::may_map(offset)) {
        *out = nullptr;
        return SQLITE_OK;
    }
    return real_of(file)->pMethods->xFetch(real_of(file), offset, count, out);
}

constexpr sqlite3_io_methods kMethods = {
    3,
    file_close,
    file_read,
    file_write,
    file_truncate,
    file_sync,
    pass<&sqlite3_io_methods::xFileSize>,
    file_lock,
    file_unlock,
    pass<&sqlite3_io_methods::xCheckReservedLock>,
    file_control,
    pass<&sqlite3_io_methods::xSectorSize>,
    pass<&sqlite3_io_methods::xDeviceCharacteristics>,
    file_shm_map,
    file_shm_lock,
    pass<&sqlite3_io_methods::xShmBarrier>,
    file_shm_unmap,
    file_fetch,
    pass<&sqlite3_io_methods::xUnfetch>,
};

// Whether an open with these flags may lead to a write. Only such an open must be refused.
bool may_write(const char* name, int flags) {
    if ((flags & SQLITE_OPEN_READWRITE) == 0) return false;
    int exists = 0;
    int writable = 0;
    root_vfs()->xAccess(root_vfs(), name, SQLITE_ACCESS_EXISTS, &exists);
    root_vfs()->xAccess(root_vfs(), name, SQLITE_ACCESS_READWRITE, &writable);
    return exists == 0 || writable != 0;
}

// If the program does not let SQLite read URIs, SQLite would create a file with this literal name.
// Returns why the open is refused; "" if the name is a path, or a URI without Tanist's parameters.
std::string why_literal(const std::string& name) {
    const size_t scheme = name.find("/file:");
    const size_t query = name.find('?', scheme == std::string::npos ? name.size() : scheme);
    if (query == std::string::npos) return "";
    const std::string parameters = name.substr(query);
    if (parameters.find("vfs=tanist") == std::string::npos &&
        parameters.find("archive=") == std::string::npos &&
        parameters.find("replicas=") == std::string::npos) {
        return "";
    }
    const std::string path = name.substr(scheme + 6, query - scheme - 6);
    return "this program does not read URIs and would write to a file named \"" +
           name.substr(scheme + 1) + "\"; run `tanist init " + shell_word(path) +
           "` once and open \"" + path + "\", which needs no parameters";
}

std::unique_ptr<DatabaseFile> refused_database(const char* name, std::string why) {
    auto database = std::make_unique<DatabaseFile>(name);
    database->refusal = std::move(why);
    return database;
}

bool names_key(const char* uri) {
    return std::ranges::any_of(std::array{"key", "hexkey", "textkey"}, [&](const char* name) {
        const char* key = sqlite3_uri_parameter(uri, name);
        return key != nullptr && *key != 0;
    });
}

int read_only(int flags) {
    return (flags & ~(SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE)) | SQLITE_OPEN_READONLY;
}

// Null: not replicated. If `refusal` is set, the database cannot be replicated. An open that cannot
// write needs no refusal. But access(2) misses some rights, so `flags` then become read-only.
//
// A VFS above this one may open files by names that it made itself. SQLite's functions for URI
// parameters read memory around a name, which only SQLITE_OPEN_URI guarantees. ("unix" follows the
// same rule.)
std::unique_ptr<DatabaseFile> database_for(const char* name, int& flags) {
    if ((flags & SQLITE_OPEN_MAIN_DB) == 0 || name == nullptr) return nullptr;
    if (std::string why = why_literal(name); !why.empty())
        return refused_database(name, std::move(why));
    const char* uri = (flags & SQLITE_OPEN_URI) != 0 ? name : nullptr;
    auto found = find_database(name, UriSource(uri));
    if (found.ok() && *found == nullptr) return nullptr;
    std::string refusal;
    if (!found.ok()) {
        refusal = found.error().message;
    } else if (sqlite3_uri_boolean(uri, "nolock", 0) != 0) {
        refusal = std::string(name) + " cannot be replicated with nolock=1; take it out";
    } else if (names_key(uri) && has_codec()) {
        refusal = kNoKey;
    }
    if (!refusal.empty() && !may_write(name, flags)) {
        flags = read_only(flags);
        return nullptr;
    }
    auto database = found.ok() ? std::move(*found) : std::make_unique<DatabaseFile>(name);
    database->refusal = std::move(refusal);
    return database;
}

// Names of the VFSes that serve a file, topmost first: "multipleciphers-unix/unix".
std::string vfs_names(sqlite3_file* real) {
    char* names = nullptr;
    real->pMethods->xFileControl(real, SQLITE_FCNTL_VFSNAME, &names);
    std::string out = names != nullptr ? names : "";
    sqlite3_free(names);
    return out;
}

// Why the file's database cannot be replicated, or "".
std::string why_refused(const std::string& path, sqlite3_file* real) {
    const std::string names = vfs_names(real);
    if (names.substr(names.rfind('/') + 1) != "unix") {
        return path + " cannot be replicated over the VFS \"" + names +
               "\"; only \"unix\" shares its locks with the engine";
    }
    // That VFS changes pages in a checkpoint, and would take this one's files for its own.
    if (sqlite3_vfs_find("tmstmpvfs") != nullptr)
        return path + " cannot be replicated beside the VFS tmstmpvfs; do not load it";
    std::array<char, kDatabaseMagic.size()> first{};
    const int rc = real->pMethods->xRead(real, first.data(), static_cast<int>(first.size()), 0);
    const bool plain = std::string_view(first.data(), first.size()) == kDatabaseMagic;
    return rc == SQLITE_OK && !plain ? not_a_database(path) : "";
}

// For a database that is open for writing, and not set up under this name.
std::string why_other_name(const std::string& path) {
    if (!is_served_by_another_name(path)) return "";
    return path +
           " is replicated under another name, and commits by this one would be lost; open that "
           "name, or mount the whole directory";
}

std::string why_mark_stays(const std::string& path) {
    return path +
           " is marked read-only, and may be a replica or fenced under another name; to write, "
           "make a copy with cp";
}

int open_unreplicated(const char* name, sqlite3_file* file, int flags, int* out_flags) noexcept {
    const auto has = [](int all, int wanted) { return (all & wanted) == wanted; };
    int opened_flags = flags;
    int rc = root_vfs()->xOpen(root_vfs(), name, file, flags, &opened_flags);
    if (rc != SQLITE_OK) return rc;
    if (out_flags != nullptr) *out_flags = opened_flags;
    if (has(flags, SQLITE_OPEN_SUPER_JOURNAL | SQLITE_OPEN_CREATE)) watch_super_journal(file);
    if (name == nullptr || !has(flags, SQLITE_OPEN_MAIN_DB) ||
        !has(opened_flags, SQLITE_OPEN_READWRITE))
        return SQLITE_OK;
    std::unique_ptr<DatabaseFile> refused;
    rc = guarded(SQLITE_CANTOPEN, [&] {
        // The file's directory may have been absent at the first look, as before a mount.
        const std::unique_ptr<DatabaseFile> late = database_for(name, flags);
        std::string why = late ? late->refusal : why_other_name(name);
        if (late && why.empty()) why = "the database was mounted or set up just now; open it again";
        if (!why.empty()) refused = refused_database(name, std::move(why));
        if (late || !has_read_only_mark(file)) return SQLITE_OK;
        if (may_have_other_name(name)) {
            log_with_code(SQLITE_WARNING, why_mark_stays(name));
        } else {
            mend_copy_of_replica(file);
        }
        return SQLITE_OK;
    });
    if (rc == SQLITE_OK && refused == nullptr) return SQLITE_OK;
    file->pMethods->xClose(file);
    file->pMethods = nullptr;
    return rc != SQLITE_OK ? rc : open_refused(file, std::move(refused));
}

int vfs_open(sqlite3_vfs*, const char* name, sqlite3_file* file, int flags,
             int* out_flags) noexcept {
    file->pMethods = nullptr;
    DatabaseFile* of_wal = nullptr;
    std::unique_ptr<DatabaseFile> db;
    int rc = guarded(SQLITE_CANTOPEN, [&] {
        if ((flags & SQLITE_OPEN_WAL) != 0 && name != nullptr)
            return find_database_of_wal(name, &of_wal);
        db = database_for(name, flags);
        // Without a directory, root cannot learn the owner. Programs expect SQLite's own answer.
        const bool has_no_place = db != nullptr && !db->refusal.empty() &&
                                  !path_exists(directory_of(name)) && why_literal(name).empty();
        return has_no_place ? SQLITE_CANTOPEN : SQLITE_OK;
    });
    if (rc != SQLITE_OK) return rc;
    if (of_wal != nullptr) return open_wal_file(root_vfs(), name, file, flags, out_flags, *of_wal);
    if (out_flags != nullptr) *out_flags = flags;
    if (db != nullptr && !db->refusal.empty()) return open_refused(file, std::move(db));
    if (db != nullptr && db->is_copy) {
        guarded(SQLITE_OK, [&] {
            log_with_code(SQLITE_WARNING,
                          db->layout.directory +
                              " was copied here, so nothing in it is obeyed and the database is "
                              "read-only; if it was moved here, run `tanist init --keep " +
                              db->layout.db + "`; for a new cluster, leave --keep out");
            return SQLITE_OK;
        });
        flags = read_only(flags);
        db.reset();
    }
    if (db == nullptr) return open_unreplicated(name, file, flags, out_flags);
    int opened_flags = flags;
    real_of(file)->pMethods = nullptr;
    rc = guarded(SQLITE_CANTOPEN, [&] {
        // A database that root creates in a user's directory belongs to that user, as the files
        // beside it will.
        std::optional<ActingAsOwner> owner;
        if (!path_exists(db->opened_as)) owner.emplace(db->opened_as);
        return root_vfs()->xOpen(root_vfs(), name, real_of(file), flags, &opened_flags);
    });
    if (out_flags != nullptr) *out_flags = opened_flags;
    if (rc != SQLITE_OK) {
        if (real_of(file)->pMethods != nullptr) real_of(file)->pMethods->xClose(real_of(file));
        return rc;
    }
    rc = guarded(SQLITE_CANTOPEN, [&] {
        db->refusal = why_refused(db->opened_as, real_of(file));
        const bool sets_up =
            db->node_role == Role::unknown && (opened_flags & SQLITE_OPEN_READWRITE) != 0;
        if (sets_up && db->refusal.empty()) db->refusal = why_other_name(db->opened_as);
        if (sets_up && db->refusal.empty() && has_read_only_mark(real_of(file)) &&
            may_have_other_name(db->opened_as))
            db->refusal = why_mark_stays(db->opened_as);
        if (auto found = stat_path(db->opened_as); found.ok()) db->id = found->id();
        return SQLITE_OK;
    });
    if (rc != SQLITE_OK || !db->refusal.empty()) {
        real_of(file)->pMethods->xClose(real_of(file));
        return rc != SQLITE_OK ? rc : open_refused(file, std::move(db));
    }
    db->writable = (opened_flags & SQLITE_OPEN_READWRITE) != 0;
    db->real_file = real_of(file);
    wrapped(file)->database = db.release();
    file->pMethods = &kMethods;
    return SQLITE_OK;
}

// The root VFS finds its data through its first argument, so it gets its own pointer.
template <auto kMethod>
struct PassToRoot;
template <class Answer, class... Arguments,
          Answer (*sqlite3_vfs::*kMethod)(sqlite3_vfs*, Arguments...)>
struct PassToRoot<kMethod> {
    static Answer call(sqlite3_vfs*, Arguments... arguments) noexcept {
        return (root_vfs()->*kMethod)(root_vfs(), arguments...);
    }
};

int vfs_full_pathname(sqlite3_vfs*, const char* name, int bytes, char* out) noexcept {
    return guarded(SQLITE_CANTOPEN, [&] {
        record_given_name(name);
        return root_vfs()->xFullPathname(root_vfs(), name, bytes, out);
    });
}

sqlite3_vfs passing_to(sqlite3_vfs* root, const char* name) {
    sqlite3_vfs vfs{};
    vfs.iVersion = root->iVersion < 3 ? root->iVersion : 3;
    vfs.szOsFile = root->szOsFile;
    vfs.mxPathname = root->mxPathname;
    vfs.zName = name;
    vfs.pAppData = root;
    vfs.xOpen = PassToRoot<&sqlite3_vfs::xOpen>::call;
    vfs.xDelete = PassToRoot<&sqlite3_vfs::xDelete>::call;
    vfs.xAccess = PassToRoot<&sqlite3_vfs::xAccess>::call;
    vfs.xFullPathname = PassToRoot<&sqlite3_vfs::xFullPathname>::call;
    vfs.xDlOpen = PassToRoot<&sqlite3_vfs::xDlOpen>::call;
    vfs.xDlError = PassToRoot<&sqlite3_vfs::xDlError>::call;
    vfs.xDlSym = PassToRoot<&sqlite3_vfs::xDlSym>::call;
    vfs.xDlClose = PassToRoot<&sqlite3_vfs::xDlClose>::call;
    vfs.xRandomness = PassToRoot<&sqlite3_vfs::xRandomness>::call;
    vfs.xSleep = PassToRoot<&sqlite3_vfs::xSleep>::call;
    vfs.xCurrentTime = PassToRoot<&sqlite3_vfs::xCurrentTime>::call;
    vfs.xGetLastError = PassToRoot<&sqlite3_vfs::xGetLastError>::call;
    vfs.xCurrentTimeInt64 = PassToRoot<&sqlite3_vfs::xCurrentTimeInt64>::call;
    vfs.xSetSystemCall = PassToRoot<&sqlite3_vfs::xSetSystemCall>::call;
    vfs.xGetSystemCall = PassToRoot<&sqlite3_vfs::xGetSystemCall>::call;
    vfs.xNextSystemCall = PassToRoot<&sqlite3_vfs::xNextSystemCall>::call;
    return vfs;
}

sqlite3_vfs vfs_over(sqlite3_vfs* root, const char* name) {
    sqlite3_vfs vfs = passing_to(root, name);
    vfs.szOsFile += kRealFileAt;
    vfs.xOpen = vfs_open;
    vfs.xFullPathname = vfs_full_pathname;
    return vfs;
}

// A third party's VFS keeps its name, because its library may find it by that name.
bool takes_name_of(const sqlite3_vfs* root) { return std::string_view(root->zName) == "unix"; }

}  // namespace

int register_vfs() {
    if (sqlite3_vfs_find("tanist") == nullptr) {
        sqlite3_vfs* root = sqlite3_vfs_find(nullptr);
        if (root == nullptr) return SQLITE_ERROR;
        named_vfs = vfs_over(root, "tanist");
        default_vfs = vfs_over(root, takes_name_of(root) ? "unix" : "tanist-default");
        root_renamed = passing_to(root, kUnixWithoutTanist);
    } else if (named_vfs.pAppData == nullptr) {
        return SQLITE_ERROR;  // another library has registered this name
    }
    const bool takes_name = takes_name_of(root_vfs());
    int rc = sqlite3_vfs_register(&named_vfs, 0);
    // If another VFS was made the default over ours, it stays the default.
    if (rc != SQLITE_OK || sqlite3_vfs_find(nullptr) != root_vfs()) return rc;
    if (takes_name) rc = sqlite3_vfs_register(&root_renamed, 0);
    if (rc == SQLITE_OK) rc = sqlite3_vfs_register(&default_vfs, 1);
    return rc == SQLITE_OK && takes_name ? sqlite3_vfs_unregister(root_vfs()) : rc;
}

bool is_other_vfs(const sqlite3_vfs* vfs) { return vfs->xOpen != vfs_open; }

const char* root_vfs_name() {
    return takes_name_of(root_vfs()) ? kUnixWithoutTanist : root_vfs()->zName;
}

bool was_taken_for_attached(const sqlite3_file* file) { return file->pMethods == &kPlainMethods; }

bool is_named_vfs(const sqlite3_vfs* vfs) { return vfs == &named_vfs; }

}  // namespace tanist

// SQLite allocates for each of our files this struct, then the real file of the VFS beneath.
#pragma once

#include <memory>
#include <new>

#include "extension/host/host.h"

namespace tanist {

struct DatabaseFile;

struct WrappedFile {
    sqlite3_file base;
    DatabaseFile* database;  // owned by the main database's file; a -wal file only refers to it
};
constexpr int kRealFileAt = (sizeof(WrappedFile) + 15) / 16 * 16;

inline WrappedFile* wrapped(sqlite3_file* file) { return reinterpret_cast<WrappedFile*>(file); }
inline sqlite3_file* real_of(sqlite3_file* file) {
    return reinterpret_cast<sqlite3_file*>(reinterpret_cast<char*>(file) + kRealFileAt);
}

inline DatabaseFile& database(sqlite3_file* file) { return *wrapped(file)->database; }

// Runs `body`. An exception becomes `failed`, or SQLITE_NOMEM.
template <class Body>
int guarded(int failed, Body body) noexcept {
    try {
        return body();
    } catch (const std::bad_alloc&) {
        return SQLITE_NOMEM;
    } catch (...) {
        return failed;
    }
}

// Returns `rc`. Each method that can fail a COMMIT gives its result to this function.
int commit_step_ended(DatabaseFile& db, int rc) noexcept;
// Answers kFileControlDatabase.
int run_use(DatabaseFile& db, void* use) noexcept;
// Deletes the DatabaseFile of a main database's file that is being closed.
int forget_database(sqlite3_file* file) noexcept;
// Makes `file` answer each use with db->refusal. Returns SQLITE_OK.
int open_refused(sqlite3_file* file, std::unique_ptr<DatabaseFile> db);

// A method that only calls the same method of the real file.
template <auto kMethod>
struct Pass;
template <class Answer, class... Arguments,
          Answer (*sqlite3_io_methods::*kMethod)(sqlite3_file*, Arguments...)>
struct Pass<kMethod> {
    static Answer call(sqlite3_file* file, Arguments... arguments) noexcept {
        return (real_of(file)->pMethods->*kMethod)(real_of(file), arguments...);
    }
};
template <auto kMethod>
constexpr auto pass = Pass<kMethod>::call;

// Syncs the database or its WAL. If the call does not return, the engine reports that.
int sync_watched(DatabaseFile& db, sqlite3_file* real, int flags) noexcept;
// Every sync of the WAL goes through here, because only this call may learn of a lost write.
int sync_frames(DatabaseFile& file, sqlite3_file* wal, int flags);

}  // namespace tanist

// The host's SQLite, called through the function table that it hands to extensions. Every file here
// that calls SQLite includes this header and no other header of SQLite. A second SQLite linked into
// the process would break the POSIX locks of the first.
#pragma once

#include <sqlite3ext.h>

#include <string>

#include "replicator/os/notes.h"
SQLITE_EXTENSION_INIT3

namespace tanist {

// A file control. Files of the VFS `tanist` call and clear its argument, a DatabaseUse.
constexpr int kFileControlDatabase = 0x5441'4E01;

// Extended codes of a refused write. `tanist_status` tells more about the reason.
constexpr int kReadOnlyHere = SQLITE_READONLY | (84 << 8);  // not the primary, or fenced
constexpr int kUnreplicated = SQLITE_READONLY | (85 << 8);  // the write would not be replicated
// A synchronous commit whose rule was not met. Never SQLITE_BUSY: SQLite would then allow another
// COMMIT, and the WAL's checksums would no longer fit.
constexpr int kNotConfirmed = SQLITE_IOERR | (84 << 8);  // rolled back here; unknown on other nodes
constexpr int kCommittedUnconfirmed = SQLITE_IOERR | (85 << 8);  // committed here
// The rule can never be met; nothing was begun
constexpr int kRuleImpossible = SQLITE_READONLY | (86 << 8);

// Calls sqlite3_log, and shortens the sentence to what that function passes on.
void log_with_code(int code, const std::string& sentence);

// The sink for notes: sqlite3_log, because the application's stderr is not ours.
void log_to_sqlite(NoteLevel level, const std::string& line);

// The sink for the notes of an engine in this process. A program with one thread may have a log
// callback that no other thread may call, so the notes wait for deliver_notes(). Any thread.
void queue_note(NoteLevel level, const std::string& line);
// Call on a thread of the application.
void deliver_notes();

}  // namespace tanist

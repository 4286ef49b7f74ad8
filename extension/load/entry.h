// This folder loads the library and registers its SQL functions. It may use extension, and what
// that may use.
//
// Registers Tanist with the SQLite of this process. Repeated calls do no harm, from any threads.
#pragma once

struct sqlite3_api_routines;

namespace tanist {

// Registers the VFS and the hook for new connections. Returns an SQLite result code.
int start_in_process(const sqlite3_api_routines* api);

}  // namespace tanist

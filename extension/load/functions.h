// SQL functions with the names of the PRAGMAs, and the table-valued tanist_replicas.
#pragma once

struct sqlite3;

namespace tanist {

// Registers them on one connection. Returns an SQLite result code.
int register_functions(sqlite3* db);

}  // namespace tanist

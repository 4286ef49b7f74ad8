// Tanist's own PRAGMAs, and those of SQLite that would end a database's replication.
#pragma once

#include <optional>
#include <string>

#include "replicator/base/result.h"
#include "replicator/base/text/json_text.h"

namespace tanist {

struct DatabaseFile;

// `words`: as in SQLITE_FCNTL_PRAGMA. [0] result or error text (out), [1] name, [2] value or null.
// SQLITE_NOTFOUND: SQLite handles the PRAGMA.
int run_pragma(DatabaseFile& file, char** words);

// Position of this database's last commit, once it is captured (on a replica: applied).
// unreachable: no engine captured it in time. In a group, this function, role_text() and
// wait_position() let a main database answer for the attached ones, too.
Result<std::string> position_text(DatabaseFile& file);
std::string role_text(DatabaseFile& file);
// Endpoint of the primary, as this node last knew it; "" if unknown.
std::string primary_text(const DatabaseFile& file);
// Waits until the position `wanted` ("epoch:lsn") is readable here. Returns the position reached.
// unreachable: not within the connection's ack_timeout.
Result<std::string> wait_position(DatabaseFile& file, const std::string& wanted);

// Returns `ack`, `commit_mode`, `ack_timeout` or `on_timeout` of this connection. If there is a
// value, sets it first, for the next transaction on.
Result<std::string> commit_setting(DatabaseFile& file, const std::string& name,
                                   const std::optional<std::string>& value);

// The fields of status/status.h, and "last_error" of this connection.
Json status_of(const DatabaseFile& file);
inline std::string status_text(const DatabaseFile& file) { return json_line(status_of(file)); }

}  // namespace tanist

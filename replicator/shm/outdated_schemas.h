// Tells the connections of a replica that their parsed schema may be wrong, although SQLite will
// not notice (sync/cached_schema.h). A VFS cannot make SQLite read the schema again, so the
// extension refuses such a connection. Any thread may call.
#pragma once

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// Concerns every connection that has read the database at `path` so far. Call it before the commit,
// and again after it. `is_open`: a program has the database open, so the status gets a notice.
Status outdate_schemas(const Layout& layout, const std::string& path, bool is_open);
// If many databases of a group were outdated, this may be true for some others, too.
bool is_schema_outdated(const ControlBlock& block, uint64_t inode, Instant first_read);

}  // namespace tanist

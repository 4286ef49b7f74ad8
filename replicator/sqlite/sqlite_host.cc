#include "replicator/sqlite/sqlite_host.h"

// The header redefines every sqlite3_x as a member of a global pointer. Only the struct is needed
// here.
#define SQLITE_CORE 1
#include <sqlite3ext.h>

namespace tanist {

SqliteApi host_sqlite(const sqlite3_api_routines* routines) {
    return {.open_v2 = routines->open_v2,
            .close = routines->close,
            .exec = routines->exec,
            .free = routines->free,
            .errmsg = routines->errmsg,
            .extended_errcode = routines->extended_errcode,
            .prepare_v2 = routines->prepare_v2,
            .step = routines->step,
            .finalize = routines->finalize,
            .column_int64 = routines->column_int64,
            .column_text = routines->column_text,
            .busy_timeout = routines->busy_timeout,
            .file_control = routines->file_control,
            .wal_checkpoint_v2 = routines->wal_checkpoint_v2,
            .libversion_number = routines->libversion_number,
            .reset = routines->reset,
            .bind_int64 = routines->bind_int64,
            .bind_blob = routines->bind_blob,
            .column_blob = routines->column_blob,
            .column_bytes = routines->column_bytes,
            .db_config = routines->db_config,
            .vfs_find = routines->vfs_find};
}

}  // namespace tanist

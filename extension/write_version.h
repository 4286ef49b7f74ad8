// On a replica and on a fenced node, byte 18 of page 1 (the write version) is 3. Stock SQLite then
// opens the database read-only. It reads the byte only once, so such a connection never writes
// again.
//
// Connections through this VFS see the ordinary 2, and the gate checks the role at each
// transaction. So a connection that was opened on a replica can write after its promotion. A
// checkpoint copies page 1 from the WAL into the database, so the true byte is put back before that
// write.
#pragma once

#include <cstdint>
#include <vector>

#include "extension/host/host.h"

namespace tanist {

class WriteVersion {
  public:
    // Call after a read from the WAL into `out`. If `out` begins with page 1, it shows 2. Whole
    // frames, as recovery reads them, stay unchanged.
    void show_from_wal(void* out, int count);
    // Call after a read of the database file.
    static void show_from_database(void* out, int count, int64_t offset);
    // Call before a write to the database file. Returns `in`, or a copy with the true byte that is
    // valid until the next call.
    const void* restore(const void* in, int count, int64_t offset);
    // A memory map of page 1 would show the true byte.
    static bool may_map(int64_t offset) { return offset != 0; }

  private:
    bool hidden_ = false;  // page 1 was last read from the WAL, with 3, and shown with 2
    std::vector<uint8_t> copy_;
};

bool has_read_only_mark(sqlite3_file* file);  // in the database file itself
// A copy of a replica keeps write version 3 without any files beside it that explain it. It is an
// ordinary database, so it gets its 2 back, unless another connection uses the file. Requires:
// `file` was just opened for writing, has the mark, and is no replica here.
void mend_copy_of_replica(sqlite3_file* file);

}  // namespace tanist

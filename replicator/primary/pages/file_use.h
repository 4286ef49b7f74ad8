// The capture thread and the thread that reads pages agree here on the use of the database file.
// SQLite shares locks and the wal-index among the connections of a process. So neither thread can
// leave a file that the other still reads. A reader opens only a file that capture has open, so
// nothing in this process has the file open at rest. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>

#include "replicator/base/result.h"

namespace tanist {

struct FileUse {
    std::atomic<uint32_t> readers{0};  // connections beside capture's own
    // How often another file took the database's path. Readers of the earlier file must close it.
    std::atomic<uint32_t> replaced{0};
    // Waits until capture has the file open, counts the reader, and returns `replaced`.
    // busy: capture cannot open the file now. refused: its WAL was removed.
    std::function<Result<uint32_t>()> admit_reader;
    std::function<void()> reader_has_closed = [] {};
};

}  // namespace tanist

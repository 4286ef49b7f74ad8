// Checks at a start that a primary's database file is the one that its WAL was written for.
// SQLite joins a WAL to any file of the right name, such as a backup that came after a crash.
//
// A checkpoint writes only pages that the WAL has. So the file must have each other page as the log
// has it. The log reaches back to the WAL before (wal_floor.h), and it outlives a boot.
#pragma once

#include <functional>
#include <set>

#include "replicator/log/log.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_layout.h"

namespace tanist {

// The pages that `read` does not give as the log has them at `last`. Walks back to a gap, to the
// log's start, or to a commit for which `goes_on` is false. corrupt: the log is damaged.
Result<std::set<Pgno>> find_other_pages(LogReader& log, Lsn last,
                                        const std::function<bool(const RecordHeader&)>& goes_on,
                                        const std::function<Status(Pgno, MutableBytes)>& read);
// The same for the database file alone, without its WAL.
Result<std::set<Pgno>> find_other_pages_of_file(
    const std::string& db, LogReader& log, Lsn last,
    const std::function<bool(const RecordHeader&)>& goes_on);

// Runs a comparison, and repeats it after an error. What is absent or damaged both times proves
// nothing, and must not stop every start. io: a file cannot be opened or examined just now.
Result<bool> is_proved(const std::function<Result<bool>()>& compare);

// corrupt: the file lacks a logged page. Layout::changed() then exists, so the extension's last
// close writes nothing back. Only the pages that were logged last are compared. io: as is_proved().
// A pack is also compared if it was written since a clean stop; it gets no Layout::changed().
// Opens no connection, and other programs may use the database meanwhile.
Status check_file_fits_wal(const Layout& layout, Log& log, const ControlPrimaryFile& seen);
// corrupt: the file is as a clean stop has left it, and its WAL seems to be from before that stop.
// SQLite would put the old pages over the newer ones. Layout::misfit() records the refusal.
// io: as is_proved(). Opens no connection.
Status refuse_earlier_wal(const Layout& layout, Log& log);
// Until this call, a refused file stays refused if a program writes it.
Status forget_misfit(const Layout& layout);

}  // namespace tanist

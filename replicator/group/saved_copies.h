// Whole copies of databases: how they are written, named and deleted. Those in Layout::removed()
// expire, and those in Layout::diverged_files() wait for an operator. Any thread may call.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "replicator/base/instant.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// Fills a file at unfinished_path(), and puts it in the place of any database at `path`.
// A file that appears there meanwhile stays, and the call fails.
Status write_new_file(const std::string& path, bool synced,
                      const std::function<Status(File&)>& fill);
std::string unfinished_path(const std::string& path);
// After a kill at any step, the database has its WAL beside it. The WAL also stays at `from`.
// A failure leaves no second copy.
Status move_with_wal(const std::string& from, const std::string& to);
// The same for a file that programs have open for writing, without a lock. Their next statement
// would join it to the WAL of the next database of that name. So `to` is a copy, and the file that
// they keep is emptied. False: nothing was done, as without room.
bool move_from_idle_writers(const std::string& from, const std::string& to);
void report_former_file(const Layout& layout,
                        const std::string& happened);  // a log line and a notice

// An unused path for the database `name` in `folder`, which is created. It begins with the time.
Result<std::string> dated_path(const std::string& folder, const std::string& name);
std::string flat_name(std::string name);  // as in such a path: % for each slash
bool is_copy_of(const std::string& path, const std::string& name);  // for such a path
// The name in such a path. Of an earlier version's copy, it has % for each slash.
std::string name_of_copy(const std::string& path);
// Deletes the halves of saved copies that a kill has left. Requires: nobody writes such a copy.
void delete_unfinished_copies(const Layout& layout);

// Lets the copies in Layout::removed() expire. One thread at a time.
class RemovedCopies {
  public:
    explicit RemovedCopies(Layout layout);
    Status delete_older_than(Nanos keep);  // returns the last failure

  private:
    void date(const std::vector<std::string>& files);

    const Layout layout_;
    int64_t booted_unix_ns_;               // at the last look
    std::map<std::string, Instant> made_;  // by the name of the copy
};

}  // namespace tanist

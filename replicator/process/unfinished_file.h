// A database copy that is being written as `<out>.part-…`. It is renamed to `out` when it is
// complete and durable.
//
// The destructor removes an unfinished copy, and so do SIGINT, SIGTERM and SIGHUP. A copy that
// SIGKILL leaves is removed by the next copy to the same name. For programs that have no other use
// for these signals. One object at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "replicator/os/file.h"

namespace tanist {

// Those signals end the program from now on, also if it is process 1. Ignored ones stay ignored.
void end_on_signals();

// refused: `out` exists, or a WAL or journal that SQLite would replay into it.
Status refuse_taken_name(const std::string& out);

// Calls `fill` with a new directory `<out>.unfinished-…`, and then removes what is left there.
// Those signals remove it, too, and end the program. `fill` may rename the directory or its files.
Status with_unfinished_directory(const std::string& out,
                                 const std::function<Status(const std::string& directory)>& fill);

class UnfinishedFile {
  public:
    // Errors: as refuse_taken_name(); io. `replaces_empty`: an empty file that nobody has open does
    // not count.
    static Result<std::unique_ptr<UnfinishedFile>> create(const std::string& out,
                                                          bool replaces_empty = false);
    ~UnfinishedFile();
    File& file() { return file_; }
    Status finish();  // never replaces a file that counts

  private:
    explicit UnfinishedFile(std::string out);
    const std::string out_;
    const std::string path_;
    File file_;
    bool replaces_empty_ = false;
};

}  // namespace tanist

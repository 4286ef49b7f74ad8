// Holds a connection's write back while a starting engine checks whether this node may write.
// The engine compares the database with its log, and asks the members about this node.
#pragma once

namespace tanist {

struct DatabaseFile;

// True if no engine has compared the database in this boot, and commits have waited or a replay is
// owed. The engine's replay needs WRITE, even if the engine starts late. Requires: the file has a
// control block.
bool may_lack_replay(const DatabaseFile& file);

// One for each connection.
class StartChecks {
  public:
    // Call before a writer takes WRITE. SQLITE_BUSY: no engine has compared the database in this
    // boot. kReadOnlyHere: the engine has fenced this node.
    int await(DatabaseFile& file);

  private:
    bool is_first_ = true;
    bool has_let_ask_ = false;  // since this connection last saw an engine run
};

}  // namespace tanist

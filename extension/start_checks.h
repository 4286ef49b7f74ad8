// Holds a connection's write back while a starting engine checks whether this node may write.
// The engine compares the database with its log, and asks the members about this node.
#pragma once

namespace tanist {

struct DatabaseFile;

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

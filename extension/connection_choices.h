// The choices of a connection for its commits. SQLite shows a URI or a PRAGMA to only one file. In
// a group, the main database therefore shares its choices with the attached ones.
//
// One object for each DatabaseFile, with that file's thread rule. A file in a shared cache belongs
// to the first connection that uses it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>

#include "replicator/base/ack_rule.h"

namespace tanist {

struct DatabaseFile;

class ConnectionChoices {
  public:
    // The file's URI or a PRAGMA has set this one of kCommitSettings.
    void record(std::string_view name);
    // Call after record(), and before each write. Does nothing outside a group.
    void share(const DatabaseFile& file);
    // Returns the file's policy, with the main database's choices where the file has made none.
    // No such choice weakens the file's rule, because a choice may be meant for `main` alone.
    CommitPolicy policy_of(const DatabaseFile& file) const;

  private:
    enum Choice : uint8_t { kAck = 1, kAckTimeout = 2, kOnTimeout = 4 };
    struct OfMain {
        std::atomic<uint64_t> policy{0};  // packed
        std::atomic<uint8_t> choices{0};
    };

    uint8_t choices_ = 0;
    std::shared_ptr<OfMain> of_main_;
};

}  // namespace tanist

// Decides which files may be trusted. Files beside a database may come from an archive or from
// another user of the machine. They are used only if neither can have written them.
#pragma once

#include <string>

#include "replicator/base/bytes.h"
#include "replicator/base/result.h"

namespace tanist {

// Reads a file that the operator names. It must pass File::check_trusted(), and may lie in any
// directory. Errors: as read_file().
Result<Bytes> read_trusted_file(const std::string& path, uint64_t bytes_max);

// The same for a key. refused: also if another user can read the file.
Result<Bytes> read_secret_file(const std::string& path, uint64_t bytes_max);

// The same rule for a directory, which may be absent. refused: another user can put files there, or
// has made the link that leads to it.
Status check_trusted_directory(const std::string& path);

// How far the directory beside a database is trusted, before any file in it is read.
enum class DirectoryTrust {
    absent,
    ours,     // created by root or our user, and only they can write to it
    refused,  // the database was set up, but other users may have written to it
    foreign,  // a third user's, in a sticky directory: planted, or the database's owner changed
};
struct DirectoryJudgement {
    DirectoryTrust trust = DirectoryTrust::absent;
    std::string why;  // reason for refused and foreign, one sentence
};
// Also makes our user's directory private, unless other users may have written to it.
DirectoryJudgement judge_directory(const std::string& db, const std::string& directory);

// Returns `refused` unless the directory is absent or ours. A program calls this before it reads
// anything in the directory.
Status check_directory(const std::string& db, const std::string& directory);

// True if the directory has nothing in it, or only what a new file system has.
bool is_new_directory(const std::string& directory);

// Text for the node file that identifies a directory, and that no other user can compute in
// advance. Returns `recorded` if that is still valid. io: as is_place().
Result<std::string> place_of(const std::string& directory, const std::string& recorded = "");
// True if `directory` is the one for which place_of() returned `recorded`. It may have been
// renamed, moved with its disk, or restored in place. False: it was copied or unpacked.
// io: the directory cannot be examined just now.
Result<bool> is_place(const std::string& directory, const std::string& recorded);
// True if two results of place_of() are of different directories, as after a restore. A rename
// keeps the directory.
bool is_other_directory(const std::string& place, const std::string& later_place);

}  // namespace tanist

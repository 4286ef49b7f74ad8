// This folder writes a database's history to a store and restores from it. It may use store, log,
// sqlite, sync, shm, config, members and process. Format: docs/archive-format.md.
//
// A restore reads two kinds of files. A log file has the records after `from`, through `last`. A
// base has all pages, each as it was at some moment between `from` and `last`; replaying these
// records over it makes it exact. Files never change, and their names say all that planning needs.
// Pure.
#pragma once

#include <optional>
#include <string>

#include "replicator/base/ids.h"
#include "replicator/base/text/utc_time.h"

namespace tanist {

// A LogPoint with the first 8 bytes of its chain, so that it fits into a name.
struct ArchivePoint {
    Position position;
    uint64_t chain = 0;

    static ArchivePoint of(const LogPoint& point);
    Lsn lsn() const { return position.lsn; }
    auto operator<=>(const ArchivePoint&) const = default;
};

struct ArchivedFile {
    // hashes: of the pages of a base that a replica made, until the primary has compared them.
    enum class Kind { base, log, hashes };
    Kind kind = Kind::log;
    ArchivePoint from;
    ArchivePoint last;
    UtcTime time;  // log: of its last record; base: when its last page was read
    // Log: more than each sequence that its writer knew, and at least its clock's milliseconds.
    // Orders the branches of one epoch. Base: the id of its file of hashes; 0 if the primary made
    // it.
    uint64_t sequence = 0;
    uint64_t bytes = 0;  // of the content, uncompressed
    uint64_t key = 0;    // LogCipher::id(); 0: not encrypted
    uint64_t id = 0;     // names the parts; files that were begun later have higher ones
    uint64_t parts = 0;  // at least 1

    // A log file whose first record is a GAP continues no other file.
    bool begins_with_gap() const { return kind == Kind::log && from.chain == 0; }
    // Begins with the folder of its kind: "log/…".
    std::string name() const;
    // The last part has the file's own name and is written last. So a listed file is complete.
    std::string part_name(uint64_t index) const;
    bool operator==(const ArchivedFile&) const = default;
};

// Nothing: ArchivedFile::name() did not make this name.
std::optional<ArchivedFile> parse_archived_name(const std::string& name);
// The id in a name within the folder "part".
std::optional<uint64_t> id_of_part(const std::string& name);
// The beginnings of names, within their folders. Names sort as these values do.
std::string name_prefix(Position last);
std::string part_prefix(uint64_t id);

}  // namespace tanist

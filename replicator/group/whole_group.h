// Operations on a whole group, outside the packer and the unpacker.
#pragma once

#include <map>

#include "replicator/base/instant.h"
#include "replicator/group/pack/pack.h"

namespace tanist {

// The names of the files that the group's patterns or `more` match, once `suffix` is taken off.
// With a name `beside`, only its directory is read, so a fault of another one does not count.
Result<std::vector<std::string>> list_files(const Layout& layout, std::string_view suffix = "",
                                            const Patterns& more = {},
                                            const std::string& beside = "");
// Makes the pack of a primary from its files, unless it has one. The pack gets its name when it is
// complete, so no replica ever takes a part of it for the whole. Requires: the group's directory.
Status make_pack(const SqliteApi& api, const Layout& layout);
// invalid: it is missing. version: it is some other database.
Status check_pack(const SqliteApi& api, const std::string& path);
// False: the file is missing, empty, damaged or no pack. An error says nothing about the pack.
Result<bool> has_pack(const SqliteApi& api, const std::string& path);
// Returns the file's patterns and the pack's patterns that were not dropped, and writes the file.
// If that file is lost or damaged, or the node was just promoted, only the pack's patterns count.
Result<Patterns> patterns_of_primary(const SqliteApi& api, const Layout& layout);
// For a primary that may follow another one. Takes back what `tanist init` has changed since the
// last round. Returns the patterns that it had added.
Result<Patterns> keep_packed_patterns(const SqliteApi& api, const Layout& layout);
// invalid: the patterns reach into another group, or take a file for a directory.
Status check_directories_of(const Layout& layout, const Patterns& patterns);
// refused: the replicas would delete a database that the new patterns leave out.
Status change_patterns(const SqliteApi& api, const Layout& layout, const Patterns& patterns);
// The same, but a database that they leave out counts as deleted.
Status replace_patterns(const SqliteApi& api, const Layout& layout, const Patterns& patterns);
// For a daemon's start. Another primary may have added patterns since the configuration was
// written, so no pattern is removed.
Status add_patterns(const SqliteApi& api, const Layout& layout, const Patterns& configured);
// not_found: the pack has no database of this name. refused: it was moved.
Result<uint64_t> packed_bytes(const SqliteApi& api, const Layout& layout, const std::string& name);
// refused: the directory has a database that a replica or a restore would displace.
Status refuse_databases(const Layout& layout, const std::optional<Patterns>& configured = {});
// The same beside a replica's pack, whose own databases have the read-only mark.
Status refuse_unmarked_databases(const SqliteApi& api, const Layout& layout,
                                 const std::optional<Patterns>& configured);

// refused: the pack has a database whose file is missing. A new primary would delete it.
Status refuse_pack_with_missing_file(const SqliteApi& api, const Layout& layout);
// Call before a new cluster makes the files the truth. A replica's pack may have commits that its
// files lack. If all databases of that pack are missing, extracts them. refused: a database differs
// from the pack.
Status check_files_of_former_replica(const SqliteApi& api, const Layout& layout);
Status write_patterns_of_copy(const Patterns& patterns, const std::string& directory);

// Writes the databases of a pack into a directory, as plain, writable and durable files. `only`:
// one name, or "" for all. Replaces no file. Returns the names.
Result<std::vector<std::string>> extract_all(const SqliteApi& api, const std::string& pack,
                                             const std::string& directory, const std::string& only);
// A sentence about the databases whose changes had waited long when the primary wrote this state of
// the pack. `only`: as above. "": there is none. An error only changes the sentence.
std::string describe_unpacked(const SqliteApi& api, const std::string& pack,
                              const std::string& only);
// For a new primary whose pack comes from an archive, before the pack has its name. Writes the
// patterns and the databases. A second try writes the missing ones, and leaves the others to the
// packer, as a promotion does. make_pack() ends the restore.
Status extract_restored(const SqliteApi& api, const std::string& pack, const Layout& layout);

// True for the pack and the databases of a replica or of a fenced node. A damaged file has no mark.
Result<bool> is_marked_file(const SqliteApi& api, const std::string& path);
// Compares the files of this machine with its pack, while both may change. `only`: as above.
// The files of `left_out` are not opened.
struct FilesCompared {
    std::vector<std::string> names;
    std::map<std::string, std::string> differing;  // name and reason
    NameSet locked;  // those of `differing` that were too busy to be read
};
Result<FilesCompared> compare_files(const SqliteApi& api, const Layout& layout,
                                    const std::string& only, const NameSet& left_out = {});

// True if a primary's file has lost commits with its WAL, and its pack has them.
bool lacks_packed_wal(const SqliteApi& api, const Layout& layout, const std::string& name);
// Waits until the pack has the commits that the files have now. Returns the names of those for
// which it has not, with the reason. On a replica the pack is never behind. `only`: one name, or
// "".
Result<std::map<std::string, std::string>> await_packer(const SqliteApi& api, const Layout& layout,
                                                        const std::string& only);

}  // namespace tanist

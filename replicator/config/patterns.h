// Patterns select the files of a group. A file's name is its path below the group's directory. A
// pattern is such a name with the shell's wildcards in its last part: "*.db", "tenants/*.sqlite".
//
// Names and patterns also come from other nodes and from archives. Use one in a path only after
// check_name() has accepted it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replicator/base/result.h"
#include "replicator/config/toml_text.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {

// invalid: the name leaves the directory, is hidden or too long, or is that of a file which SQLite
// or Tanist keeps beside a database.
Status check_name(const std::string& name);
inline std::string directory_part(const std::string& name) {  // "" or "tenants/"
    return name.substr(0, name.rfind('/') + 1);
}

inline bool lies_in(const std::string& directory, const std::string& name) {  // and not below it
    return name.starts_with(directory) && name.find('/', directory.size()) == name.npos;
}

// A durable set of names, one a line. An empty set has no file.
using NameSet = std::set<std::string>;
std::string say_names(const NameSet& names);  // the first ten, and how many more
Result<NameSet> read_names(const std::string& path);
Result<bool> is_among_names(const std::string& path, const std::string& name);  // builds no set
// For a set whose loss would lose commits. corrupt: the file is empty, zeroed or cut in a line.
Result<NameSet> read_whole_names(const std::string& path, const std::string& remedy);
Result<NameSet> read_behind(const Layout& group);  // Layout::behind(), for a primary; as above
// True while the group's pack is the truth for this database: on a replica, and on a new primary
// until the file has caught up. Also true if that cannot be read.
// `lacked_in` remembers a list that lacks the name, and spares later calls the reading of it.
bool follows_pack(const Layout& group, const std::string& name, FileStat* lacked_in = nullptr);
Status write_names(const std::string& path, const NameSet& names);

class Patterns {
  public:
    static Result<Patterns> of(std::vector<std::string> patterns);
    static Result<Patterns> parse(const std::string& lines);
    // The defaults if none were written. corrupt: the file is empty or cut.
    static Result<Patterns> read(const Layout& group);
    // Also moves the marks from the former patterns' directories to the present ones, if it can.
    Status write(const Layout& group) const;
    Status restore(const Layout& group) const;  // write(), unless the file has exactly these
    // Puts a mark into one of directories(), for refuse_hidden_group(). The group's own directory
    // needs none.
    Status mark(const Layout& group, const std::string& directory) const;
    static std::string path_of_mark(const Layout& group, const std::string& directory);

    // The file with the patterns of a backup or a restore. They apply until others are written.
    static constexpr const char* kOfCopy = "/.group-patterns";

    std::string lines() const;
    bool match(const std::string& name) const;
    NameSet names_with(const std::string& base_name) const;      // that match, in any directory
    std::string first_missing_in(const Patterns& others) const;  // "": they cover all of these
    // The patterns that match none of the names, except the default ones.
    std::vector<std::string> unused_by(const std::vector<std::string>& names) const;
    Result<Patterns> with(const Patterns& more) const;
    Patterns without(const NameSet& lines) const;
    NameSet as_set() const { return {patterns_.begin(), patterns_.end()}; }
    std::set<std::string> directories() const;  // "" or "tenants/"
    bool operator==(const Patterns&) const = default;

  private:
    std::vector<std::string> patterns_;
};

struct GroupFile {
    Layout group;
    std::string name;
};
// False: neither the file nor a link on the way from `given_name` is near any file of Tanist. This
// opens nothing, so root need not act as the owner.
bool may_be_set_up(const Layout& file, const std::string& given_name);
// The group whose patterns match the file, which need not exist. A file that is a node
// itself belongs to no group.
std::optional<GroupFile> find_group(const Layout& file);

// For a file whose group find_group() has not found. refused: the file's directory has a group's
// mark for it, and does not lie below the group's directory. A writer there would obey no rule.
Status refuse_hidden_group(const Layout& file);

// For a file of a primary's group. "" unless its directory lacks the group's mark, and the daemon
// has recorded another directory under that name.
std::string describe_unseen_directory(const Layout& group, const std::string& name);

// For a file without a group or a node. refused: the name that a program gave is in a group's
// patterns, and leads to the file by a link. The program expects a replication that it does not
// get.
Status refuse_link_out_of_group(const std::string& given_name, const Layout& file);

// The command that would replicate a file which is no node and belongs to no group.
std::string advise_set_up(const Layout& layout);

// A database has only one node. refused: the file belongs to a group. Also refused: the directory
// is no node yet, and a group has patterns in it or below it.
Status refuse_part_of_group(const Layout& layout);

// If the entries of `tanistd --config` describe a group, turns them into one [[database]] table
// with the group's directory and settings. Returns the patterns, if the file names any.
// `given_root` gets that directory as the file writes it, with its links.
Result<std::optional<Patterns>> take_group(const std::string& path, std::vector<TomlEntry>& entries,
                                           std::string& given_root);

}  // namespace tanist

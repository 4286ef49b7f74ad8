// The additional steps of commands whose target is a group.
#pragma once

#include <functional>

#include "failover/cli/commands.h"
#include "failover/cli/output.h"
#include "replicator/os/layout.h"

namespace tanist {

Status set_up_group(const Layout& layout, const Options& options);
void print_patterns(const Layout& layout);
// Compares this machine's files with its pack. Without --json, also prints the result.
Result<Json> verify_files(const Layout& layout, const Options& options);
// The paths of what this node has saved; with `only`, of that database.
Result<std::vector<std::string>> select_saved(const Options& options);
// False while this former primary has yet to compare its commits with those of its successor.
bool is_list_complete(const Layout& layout, const Json& status);
// Prints the result of `diverged list`.
Exit print_saved(const Options& options, const Json& list, const std::string& shown);
// The list of `diverged list --json` for a group: name, saved_unix_ns, path, deleted.
Result<Json> read_saved_databases(const Options& options);
Exit list_saved_databases(const Options& options);
// As await_packer(). refused: the pack lacks commits of the databases that the message names.
Status refuse_stale_pack(const Layout& layout, const std::string& only);

struct GroupCopy {
    std::string out;   // a new directory; with `only`, a new file
    std::string only;  // "": all databases
    bool check = false;
};
struct CopyFindings {
    std::string unchecked;  // which databases could not be checked, and why; "": none
    std::string moved;      // which ones are empty, because they had been moved; "": none
    std::string unpacked;   // see describe_unpacked()
};
// `write_pack` makes a pack at the given path. `out` gets all its databases, also damaged ones,
// or does not appear.
Result<CopyFindings> unpack_copy(GroupCopy copy,
                                 const std::function<Status(const std::string&)>& write_pack);
// The same, with the result of `write_pack`.
template <class Write>
auto copy_group(const GroupCopy& copy, Write write_pack, CopyFindings& found)
    -> decltype(write_pack("")) {
    decltype(write_pack("")) written = Error{};
    found = TANIST_TRY(unpack_copy(copy, [&](const std::string& pack) {
        written = write_pack(pack);
        return written ? ok_status() : written.error();
    }));
    return written;
}

}  // namespace tanist

#include "replicator/config/node_file.h"

#include <map>

#include "replicator/base/bytes.h"
#include "replicator/config/toml_text.h"
#include "replicator/config/trust.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"

namespace tanist {
namespace {

constexpr int64_t kNodeFileVersion = 1;
// A value of `moved`, because earlier versions refuse an unknown field.
constexpr int64_t kAwaitsMember = 3;

// All fields by name. An absent one is "" or 0.
using NodeFields = std::map<std::string, TomlValue>;

Result<NodeFields> read_node_fields(const std::string& path) {
    NodeFields fields;
    for (const char* name : {"role", "name", "cluster", "group", "place", "boot", "before_boot"})
        fields[name] = std::string();
    for (const char* name :
         {"version", "epoch", "superseded_by", "mark_pending", "moved", "made_anew", "behind"})
        fields[name] = int64_t{0};
    const std::vector<TomlEntry> entries = TANIST_TRY(read_toml(path));
    for (const TomlEntry& entry : entries) {
        const auto field = fields.find(entry.key);
        if (!entry.table.empty() || field == fields.end())
            return toml_error(path, entry.line, "unknown field " + entry.key);
        if (field->second.index() != entry.value.index())
            return toml_error(path, entry.line, entry.key + " has a value of the wrong kind");
        field->second = entry.value;
    }
    return fields;
}

template <class Id>
Result<Id> parse_id(const std::string& path, const std::string& key, const std::string& text) {
    if (const std::optional<Id> id = text.empty() ? Id() : from_hex<Id>(text)) return *id;
    return corrupt(path + ": " + key + " is not 32 hex digits");
}

}  // namespace

Result<NodeFile> read_node_file(const std::string& path) {
    // A set-up writes this file before the log, so the log is looked for first.
    const bool has_log = path_exists(directory_of(path) + Layout::kLog);
    if (!path_exists(path)) {
        if (!has_log) return Error{Errc::not_found, path + " does not exist"};
        return corrupt(
            path +
            " is missing, so this node's role is unknown; put that file back, or stop "
            "tanistd, move " +
            directory_of(path) +
            " away, and set the node up again: as a replica, if another member can lead");
    }
    const NodeFields fields = TANIST_TRY(read_node_fields(path));
    const auto text = [&](const char* name) { return std::get<std::string>(fields.at(name)); };
    const auto number = [&](const char* name) { return std::get<int64_t>(fields.at(name)); };
    if (number("version") != kNodeFileVersion) {
        return Error{Errc::version, path + " has version " + std::to_string(number("version")) +
                                        ", this Tanist knows version " +
                                        std::to_string(kNodeFileVersion)};
    }
    const Result<Role> role = parse_choice<Role>(kRoleNames, text("role"));
    if (!role || *role == Role::unknown)
        return corrupt(path +
                       ": role is none of \"primary\", \"replica\", \"fenced\", \"witness\"");
    if (number("epoch") < 0 || number("superseded_by") < 0)
        return corrupt(path + ": epoch is negative");
    NodeFile node;
    node.role = *role;
    node.name = text("name");
    node.cluster = TANIST_TRY(parse_id<ClusterId>(path, "cluster", text("cluster")));
    node.group = TANIST_TRY(parse_id<GroupId>(path, "group", text("group")));
    node.epoch = Epoch(static_cast<uint64_t>(number("epoch")));
    node.superseded_by = Epoch(static_cast<uint64_t>(number("superseded_by")));
    node.mark_pending = number("mark_pending") != 0;
    node.awaits_member = number("moved") == kAwaitsMember;
    node.moved = number("moved") != 0 && !node.awaits_member;
    node.made_anew = number("made_anew") != 0;
    node.behind = number("behind") != 0;
    node.before_boot = parse_position(text("before_boot")).value_or(Position{});
    node.place = text("place");
    node.boot = text("boot");
    return node;
}

Status write_node_file(const std::string& path, const NodeFile& node) {
    std::string text = "# Written by Tanist. Do not edit.\n";
    text += "version = " + std::to_string(kNodeFileVersion) + "\n";
    text += std::string("role = \"") + to_string(node.role) + "\"\n";
    if (!node.name.empty()) text += "name = " + toml_quote(node.name) + "\n";
    text += "cluster = \"" + to_string(node.cluster) + "\"\n";
    text += "group = \"" + to_string(node.group) + "\"\n";
    text += "epoch = " + std::to_string(node.epoch.value) + "\n";
    if (node.superseded_by.value != 0) {
        text += "superseded_by = " + std::to_string(node.superseded_by.value) + "\n";
    }
    if (node.mark_pending) text += "mark_pending = 1\n";
    const bool awaits_member = node.awaits_member && node.role == Role::fenced && !node.behind &&
                               node.superseded_by.value == 0;
    if (node.moved || awaits_member)
        text += "moved = " + std::to_string(awaits_member ? kAwaitsMember : 1) + "\n";
    if (node.made_anew) text += "made_anew = 1\n";
    if (node.behind) text += "behind = 1\n";
    if (node.before_boot != Position{})
        text += "before_boot = " + toml_quote(to_string(node.before_boot)) + "\n";
    text += "place = " + toml_quote(node.place) + "\n";
    text += "boot = " + toml_quote(node.boot) + "\n";
    return replace_file(path, view_of(text));
}

Result<bool> is_copy(const Layout& layout, const NodeFile& node) {
    return !TANIST_TRY(is_place(layout.directory, node.place));
}

std::string describe_copy(const Layout& layout, const NodeFile& node) {
    const Result<bool> copy = is_copy(layout, node);
    if (!copy) return copy.error().message;
    if (!*copy) return "";
    const std::string keep =
        "; if it was moved here or restored, or an earlier version made it: tanist init --keep " +
        layout.argument();
    const std::string copied = layout.directory + " was copied here, so Tanist ignores it";
    if (node.role == Role::replica) {
        return copied + "; to begin a new replica with this file: tanistd --db " +
               layout.argument() + " --listen ENDPOINT" + keep;
    }
    return copied + "; if the original " + to_string(node.role) +
           " is lost, promote a replica; to begin a new cluster with this file: tanist init " +
           layout.argument() + keep;
}

}  // namespace tanist

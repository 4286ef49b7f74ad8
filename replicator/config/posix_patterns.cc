#include <fnmatch.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <clocale>
#include <filesystem>
#include <map>
#include <utility>

#include "replicator/base/limits.h"
#include "replicator/config/patterns.h"
#include "replicator/config/trust.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr const char* kPatternsTooLong = "the patterns of a group exceed 64 KiB; use wildcards";

// Lines: birth and subvolume of this directory, birth of the group's, the group's patterns here.
constexpr const char* kMark = ".group-part";

constexpr std::array kDefaults{"*.db", "*.sqlite", "*.sqlite3"};

constexpr int kLinksMax = 40;  // as in Linux
constexpr size_t kPatternsBytesMax = 64u << 10;
constexpr size_t kNamesBytesMax = 1u << 30;

bool is_beside_database(const std::string& name) {
    return name.ends_with("-wal") || name.ends_with("-shm") || name.ends_with("-journal") ||
           name.ends_with("-tanist") || name.find("-tanist/") != std::string::npos;
}

// The real path with a final slash. The directory and its parents may be absent.
std::string as_directory(std::string path) {
    std::string absent = "/";
    for (; path.size() > 1 && !path_exists(path); path = directory_of(path)) {
        if (!path.ends_with('/')) absent = "/" + base_name(path) + absent;
    }
    path = real_path(path);
    return (path == "/" ? "" : path) + absent;
}

// True if `given` passes a link below `root`. A change of that link would take the databases out of
// the patterns.
bool passes_link_below(const std::string& root, const std::string& given) {
    const std::string absolute = given.starts_with('/') ? given : as_directory(".") + given;
    const std::string path = std::filesystem::path(absolute + "/").lexically_normal();
    for (size_t end = 0; end != std::string::npos; end = path.find('/', end + 1)) {
        if (as_directory(path.substr(0, end + 1)) == root)
            return as_directory(path) != root + path.substr(end + 1);
    }
    return false;
}

// The pattern that matches only this name.
std::string literal(std::string name) {
    for (size_t at = 0; (at = name.find_first_of("*?[\\", at)) != std::string::npos; at += 2)
        name.insert(at, 1, '\\');
    return name;
}

std::vector<std::string> split_lines(const std::string& text) {
    std::vector<std::string> lines;
    for (size_t at = 0; at < text.size(); at += lines.back().size() + 1)
        lines.push_back(text.substr(at, text.find('\n', at) - at));
    return lines;
}

// False for a list that is empty, cut within a line, or zero-filled.
bool has_whole_lines(ByteView text) {
    return as_text(text).ends_with('\n') && as_text(text).find('\0') == std::string::npos;
}

// A group may have thousands of patterns. Their directories have no wildcards, so most differ
// early. The extension must match the same names as the daemon, whatever the application's locale.
bool fits(const std::string& pattern, const std::string& name) {
    const size_t file_at = name.rfind('/') + 1;
    if (pattern.compare(0, file_at, name, 0, file_at) != 0) return false;
    const locale_t bytes = ::newlocale(LC_ALL_MASK, "C", nullptr);  // libc has this one ready
    const locale_t before = ::uselocale(bytes);
    const bool is_match = ::fnmatch(pattern.c_str(), name.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0;
    ::uselocale(before);
    if (bytes != nullptr) ::freelocale(bytes);
    return is_match;
}

// True only if `wide` matches every name that `narrow` matches. Only a "*" of `wide` may match the
// text of a wildcard.
bool covers(const std::string& wide, std::string narrow) {
    if (narrow.find_first_of("*?[\\") == std::string::npos) return fits(wide, narrow);
    const size_t open = narrow.find('['), close = narrow.rfind(']');
    if (open < close && close != std::string::npos) narrow.replace(open, close + 1 - open, "*");
    return wide.find_first_of("?[\\") == std::string::npos && fits(wide, narrow);
}

bool matches(const Patterns& patterns, const std::string& name) { return patterns.match(name); }

// A daemon that has a pack writes the patterns. If they are gone, the defaults may not be the
// group's.
Result<Patterns> read_unless_lost(const Layout& group) {
    if (path_exists(group.patterns()) || !path_exists(group.log()) || !path_exists(group.db))
        return Patterns::read(group);
    return Error{Errc::not_found, group.patterns() + " does not exist"};
}

// The file kMark, which Patterns::mark() writes.
struct Mark {
    std::string place;  // birth and subvolume of its directory
    std::string group;  // birth of the group's directory
    std::vector<std::string> patterns;
};

// Nothing: the file is absent.
Result<std::optional<Mark>> read_mark(const std::string& path) {
    const Result<Bytes> text = read_unchecked_file(path, 2 * kPatternsBytesMax);
    if (!text && text.error().code == Errc::not_found) return std::optional<Mark>();
    if (!text) return text.error();
    const std::vector<std::string> lines = split_lines(std::string(as_text(*text)));
    if (lines.size() < 3 || !has_whole_lines(*text)) {
        return corrupt(path +
                       " is damaged; restart its group's daemon, or if this directory has "
                       "left the group, remove that file");
    }
    return std::optional(Mark{lines[0], lines[1], {lines.begin() + 2, lines.end()}});
}

// For a process that cannot read the patterns: whether `path` may be a file of this group. In a
// shared directory, a planted group or mark must not stop the files of others.
Result<bool> may_be_in_group(const Layout& group, const std::string& path) {
    if (directory_of(path) == directory_of(group.db)) return true;
    const uint32_t owner = TANIST_TRY(stat_path(group.directory)).owner;
    const uint32_t owner_here = TANIST_TRY(stat_path(directory_of(path))).owner;
    if (owner_here == owner) return true;
    const std::string name = directory_part(path) + kMark;
    const FileStat file = TANIST_TRY(stat_if_there(name));
    if (file.inode == 0 || (file.owner != owner_here && file.owner != owner)) return false;
    const std::optional<Mark> mark = TANIST_TRY(read_mark(name));
    const std::string birth = birth_of(group.root());
    return mark && (birth.empty() || mark->group == birth);
}

// A link counts even if its target is missing, as in a container that lacks a mount.
bool is_named(const std::string& directory) {
    return !link_target(directory).empty() || path_exists(directory);
}

// The innermost group above `path` for which `covers` is true. A group without a node file comes
// last, because the daemon of an outer group packs the files there.
std::optional<GroupFile> find_group_above(const std::string& path,
                                          bool (*covers)(const Patterns&,
                                                         const std::string& name)) {
    std::optional<GroupFile> without_node;
    for (size_t end = path.rfind('/'); end != 0 && end != std::string::npos;
         end = path.rfind('/', end - 1)) {
        const std::string pack = path.substr(0, end) + Layout::kPack;
        if (!is_named(pack + "-tanist")) continue;
        GroupFile found{Layout::of_group(path.substr(0, end)), path.substr(end + 1)};
        // No group is set up in a shared directory. A planted one must not stop all its files.
        if (judge_directory(path, found.group.directory).trust == DirectoryTrust::foreign) continue;
        // A process that cannot read the patterns must not bypass the group's gate.
        const Result<Patterns> patterns = read_unless_lost(found.group);
        const Result<bool> is_in =
            patterns ? covers(*patterns, found.name) : may_be_in_group(found.group, path);
        if (is_in ? !*is_in : is_in.error().code == Errc::not_found) continue;
        if (path_exists(found.group.node())) return found;
        if (!without_node) without_node = std::move(found);
    }
    return without_node;
}

// The absolute names that lead from `name` to its file, link by link. The last one is the real
// path. The file may be absent.
std::vector<std::string> names_on_the_way(std::string name) {
    std::vector<std::string> names;
    if (!name.starts_with('/')) name = as_directory(".") + name;
    for (int links = 0; links <= kLinksMax; ++links) {
        const std::string directory = as_directory(directory_of(name));
        const std::string as_written = std::filesystem::path(name).lexically_normal();
        // The written name may pass a linked directory. A ".." after such a link leads elsewhere.
        if (as_directory(directory_of(as_written)) == directory) names.push_back(as_written);
        names.push_back(directory + base_name(name));
        const std::string target = link_target(name);
        if (target.empty()) break;
        name = target.starts_with('/') ? target : directory + target;
    }
    return names;
}

// Whether the mark at `path` is true of its directory, and covers `file`. A process that cannot
// read or check the mark must not bypass the group's gate.
Result<bool> is_marked_apart(const std::string& path, const Layout& file) {
    const Result<std::optional<Mark>> read = read_mark(path);
    if (!read && read.error().code == Errc::corrupt) return read.error();
    if (!read || !*read) return !read;
    const Mark& mark = **read;
    std::string above = directory_of(path);
    const std::string birth = birth_of(above);
    const Result<std::string> subvolume = subvolume_of(above);
    if (!birth.empty() && subvolume && mark.place != birth + *subvolume) return false;  // a copy
    const std::string part = directory_part(mark.patterns.front());
    for (auto levels = std::ranges::count(part, '/'); levels > 0; --levels)
        above = directory_of(above);
    if (mark.group == birth_of(above)) return false;  // the group would be visible, so it is gone
    const Result<Patterns> patterns = Patterns::of(mark.patterns);
    return file.is_group() || (patterns && patterns->match(part + base_name(file.db)));
}

bool names_several_files(const std::string& path) {
    std::error_code absent;
    return path.ends_with('/') || std::filesystem::is_directory(path, absent) ||
           (base_name(path).find_first_of("*?[") != std::string::npos && !path_exists(path));
}

bool has_line(const Bytes& list, const std::string& name) {
    const std::string line = "\n" + name + "\n";
    return as_text(list).starts_with(line.substr(1)) ||
           (!list.empty() &&
            ::memmem(list.data(), list.size(), line.data(), line.size()) != nullptr);
}

}  // namespace

// Each commit of the group asks this while any file is behind, so it builds no set of names.
bool follows_pack(const Layout& group, const std::string& name, FileStat* lacked_in) {
    constexpr int64_t kSettledNs = 2'000'000'000;  // some file systems keep only whole seconds
    if (path_exists(group.follows())) return true;
    const int64_t clock_ns = file_clock_ns();
    const Result<FileStat> file = stat_path(group.behind());
    if (!file) return file.error().code != Errc::not_found;
    if (lacked_in && *lacked_in == *file) return false;
    const Result<Bytes> list = read_file(group.behind(), kNamesBytesMax);
    if (!list) return list.error().code != Errc::not_found;
    if (!has_whole_lines(*list) || has_line(*list, name)) return true;
    // The next list may reuse the inode. Only a later time of change then tells it from this one.
    if (lacked_in && file->changed_ns < clock_ns - kSettledNs) *lacked_in = *file;
    return false;
}

std::string say_names(const NameSet& names) {
    constexpr size_t kNamedMax = 10;
    std::string text;
    size_t named = 0;
    for (const std::string& name : names) {
        if (named == kNamedMax)
            return text + " and " + std::to_string(names.size() - named) + " more";
        text += (named++ == 0 ? "" : ", ") + name;
    }
    return text;
}

Result<NameSet> read_names(const std::string& path) {
    const Bytes text = TANIST_TRY(read_state_file(path, kNamesBytesMax));
    const std::vector<std::string> lines = split_lines({text.begin(), text.end()});
    return NameSet(lines.begin(), lines.end());
}

Result<bool> is_among_names(const std::string& path, const std::string& name) {
    return has_line(TANIST_TRY(read_state_file(path, kNamesBytesMax)), name);
}

Result<NameSet> read_behind(const Layout& group) {
    return read_whole_names(group.behind(),
                            "promote another node, or remove that file, which may give up commits "
                            "that only the pack has");
}

Result<NameSet> read_whole_names(const std::string& path, const std::string& remedy) {
    const Result<Bytes> text = read_file(path, kNamesBytesMax);
    if (!text) return empty_if_absent<NameSet>(path, text.error());
    if (!has_whole_lines(*text)) return corrupt(path + " is damaged; " + remedy);
    const std::vector<std::string> lines = split_lines({text->begin(), text->end()});
    return NameSet(lines.begin(), lines.end());
}

Status write_names(const std::string& path, const NameSet& names) {
    std::string text;
    for (const std::string& name : names) text += name + "\n";
    if (!names.empty()) return replace_file(path, view_of(text));
    if (!path_exists(path)) return ok_status();
    TANIST_TRY(remove_path(path));
    return sync_directory(directory_of(path));
}

Status check_name(const std::string& name) {
    const std::string path = "/" + name + "/";
    const bool is_plain = path.find("/.") == std::string::npos &&
                          path.find("//") == std::string::npos &&
                          std::ranges::none_of(name, [](uint8_t c) { return c < ' '; });
    if (is_plain && name.size() <= limits::kNameBytesMax && !is_beside_database(name))
        return ok_status();
    return invalid("\"" + name.substr(0, limits::kNameBytesMax) +
                   "\" cannot name a database of a group; use a path below its directory, of at "
                   "most 200 bytes, without hidden parts and control characters");
}

Result<Patterns> Patterns::of(std::vector<std::string> patterns) {
    for (const std::string& pattern : patterns) {
        TANIST_TRY(check_name(pattern));
        if (directory_part(pattern).find_first_of("*?[\\") == std::string::npos) continue;
        return invalid("the pattern " + pattern +
                       " has a wildcard in a directory; give each directory its own pattern");
    }
    Patterns made;
    made.patterns_ = std::move(patterns);
    if (made.lines().size() <= kPatternsBytesMax) return made;
    return invalid(kPatternsTooLong);
}

Result<Patterns> Patterns::parse(const std::string& lines) {
    if (lines.size() > kPatternsBytesMax) return invalid(kPatternsTooLong);
    return of(split_lines(lines));
}

Result<Patterns> Patterns::read(const Layout& group) {
    const std::string of_copy = group.root() + kOfCopy;
    const bool is_copy = !path_exists(group.patterns()) && path_exists(of_copy);
    const std::string path = is_copy ? of_copy : group.patterns();
    const Result<Bytes> lines = read_file(path, kPatternsBytesMax);
    if (lines && !has_whole_lines(*lines))
        return corrupt(path + " is damaged; start the daemon, or remove that file");
    if (lines) return parse({lines->begin(), lines->end()});
    if (lines.error().code != Errc::not_found) return lines.error();
    return of({kDefaults.begin(), kDefaults.end()});
}

Status Patterns::write(const Layout& group) const {
    const Result<Patterns> before = read(group);
    if (!before || *before != *this || !path_exists(group.patterns()))
        TANIST_TRY(replace_file(group.patterns(), view_of(lines())));
    std::set<std::string> all = directories();
    if (before) all.merge(before->directories());
    // A directory may come later. The daemon's scan marks it then, or reports why it cannot.
    for (const std::string& directory : all) static_cast<void>(mark(group, directory));
    return ok_status();
}

Status Patterns::restore(const Layout& group) const {
    const Result<Bytes> found = read_file(group.patterns(), kPatternsBytesMax);
    return found && as_text(*found) == lines() ? ok_status() : write(group);
}

Status Patterns::mark(const Layout& group, const std::string& directory) const {
    if (directory.empty()) return ok_status();
    const std::string path = group.path_of(directory);
    if (real_path(path) + "/" != path) return ok_status();  // a group follows no link
    std::string text;
    for (const std::string& pattern : patterns_) {
        if (lies_in(directory, pattern)) text += pattern + "\n";
    }
    if (text.empty()) return remove_path(path + kMark);
    TANIST_TRY(check_trusted_directory(path));
    const std::string subvolume = TANIST_TRY(subvolume_of(path));
    // On overlayfs the first write copies the directories, which changes their birth.
    for (int writes = 0; writes < 2; ++writes) {
        const std::string birth = birth_of(path), root = birth_of(group.root());
        if (birth.empty() || root.empty())
            return Error{Errc::io, "cannot mark " + path + ", because statx fails"};
        const std::string whole = birth + subvolume + "\n" + root + "\n" + text;
        const Result<Bytes> before = read_file(path + kMark, whole.size());
        if (before && std::ranges::equal(*before, view_of(whole))) break;
        TANIST_TRY(replace_file(path + kMark, view_of(whole)));
        ::chmod((path + kMark).c_str(), 0644);  // so that every user can tell a copy
    }
    return ok_status();
}

std::string Patterns::path_of_mark(const Layout& group, const std::string& directory) {
    return group.path_of(directory) + kMark;
}

std::string Patterns::lines() const {
    std::string lines;
    for (const std::string& pattern : patterns_) lines += pattern + "\n";
    return lines;
}

bool Patterns::match(const std::string& name) const {
    return !is_beside_database(name) &&
           std::ranges::any_of(patterns_, [&](const auto& one) { return fits(one, name); });
}

NameSet Patterns::names_with(const std::string& base_name) const {
    NameSet names;
    for (const std::string& one : patterns_) {
        if (fits(one, directory_part(one) + base_name))
            names.insert(directory_part(one) + base_name);
    }
    return is_beside_database(base_name) ? NameSet() : names;
}

std::vector<std::string> Patterns::unused_by(const std::vector<std::string>& names) const {
    std::vector<std::string> unused = patterns_;
    std::erase_if(unused, [&](const std::string& one) {
        return std::ranges::find(kDefaults, one) != kDefaults.end() ||
               std::ranges::any_of(names, [&](const auto& name) { return fits(one, name); });
    });
    return unused;
}

std::string Patterns::first_missing_in(const Patterns& others) const {
    const NameSet known(others.patterns_.begin(), others.patterns_.end());
    const auto missing = std::ranges::find_if(patterns_, [&](const auto& one) {
        const auto covers_it = [&](const auto& other) { return covers(other, one); };
        return !known.contains(one) && std::ranges::none_of(others.patterns_, covers_it);
    });
    return missing == patterns_.end() ? "" : *missing;
}

Result<Patterns> Patterns::with(const Patterns& more) const {
    std::vector<std::string> all = patterns_;
    for (const std::string& pattern : more.patterns_) {
        if (std::ranges::find(all, pattern) == all.end()) all.push_back(pattern);
    }
    return of(std::move(all));
}

Patterns Patterns::without(const NameSet& lines) const {
    Patterns rest = *this;
    std::erase_if(rest.patterns_, [&](const std::string& one) { return lines.contains(one); });
    return rest;
}

std::set<std::string> Patterns::directories() const {
    std::set<std::string> directories;
    for (const std::string& pattern : patterns_) directories.insert(directory_part(pattern));
    return directories;
}

bool may_be_set_up(const Layout& file, const std::string& given_name) {
    if (is_named(file.directory)) return true;
    const std::vector<std::string> on_the_way = names_on_the_way(given_name);
    NameSet names(on_the_way.begin(), on_the_way.end());
    names.insert(file.db);
    for (const std::string& name : names) {
        if (path_exists(name + "-tanist") || path_exists(directory_part(name) + kMark)) return true;
        for (size_t end = 0; (end = name.find('/', end + 1)) != std::string::npos;) {
            if (is_named(name.substr(0, end) + Layout::kPack + "-tanist")) return true;
        }
    }
    return path_exists(given_name + "-tanist");
}

std::optional<GroupFile> find_group(const Layout& file) {
    // A failing disk must not take the file out of its group, and so out of the group's rule.
    const Result<FileStat> node = stat_path(file.node());
    if (file.is_group() || node || node.error().os_code == EACCES) return {};
    return find_group_above(file.db, matches);
}

Status refuse_hidden_group(const Layout& file) {
    const std::string directory = directory_of(file.db);
    const std::string path = directory_part(file.db) + kMark;
    const Result<FileStat> mark = stat_path(path);
    if (!mark) return may_be_transient(mark.error()) ? mark.error() : ok_status();
    const Result<bool> is_set_up = is_there(file.node());
    if (!is_set_up && may_be_transient(is_set_up.error())) return is_set_up.error();
    if (!is_set_up || *is_set_up) return ok_status();
    // In a shared directory, a planted mark must not stop the files of others.
    if (TANIST_TRY(stat_path(directory)).owner != mark->owner ||
        !TANIST_TRY(is_marked_apart(path, file)))
        return ok_status();
    return refused(directory + " was mounted or moved apart from its group; use it below the " +
                   "group's directory, or, if it has left the group, remove " + path);
}

std::string describe_unseen_directory(const Layout& group, const std::string& name) {
    const std::string directory = directory_part(name), path = group.path_of(directory);
    if (directory.empty() || path_exists(path + kMark)) return "";
    const Result<NameSet> recorded = read_names(group.directories());
    const std::string here = directory + birth_of(path);
    const auto is_other = [&](const std::string& entry) {
        return directory_part(entry) == directory && !entry.starts_with(here);
    };
    if (!recorded || std::ranges::none_of(*recorded, is_other)) return "";
    return "this program sees another " + path +
           " than the daemon did; unless that directory was just replaced, its commits reach no "
           "replica: give both the same mounts";
}

Status refuse_link_out_of_group(const std::string& given_name, const Layout& file) {
    const std::vector<std::string> names = names_on_the_way(given_name);
    if (names.back() != file.db) return ok_status();  // the name of some other open
    for (const std::string& name : names) {
        if (name == file.db) continue;
        const std::optional<GroupFile> found = find_group_above(name, matches);
        if (!found || !path_exists(found->group.node())) continue;
        return refused(name + " leads by a link to " + file.db +
                       ", which its group does not replicate; put the real file or a mount there");
    }
    return ok_status();
}

std::string advise_set_up(const Layout& layout) {
    const auto around = find_group_above(layout.db, [](const Patterns&, const std::string& name) {
        return !is_beside_database(name);
    });
    if (!around || layout.is_group()) return "tanist init " + layout.argument();
    return "tanist init " + around->group.argument() +
           " with one more --pattern, because that group's patterns leave the file out";
}

Status refuse_part_of_group(const Layout& layout) {
    if (layout.is_group() && layout.root().size() <= 1)
        return invalid(
            "/ cannot be a group, because the extension looks for none there; put the databases "
            "below one directory");
    if (const std::optional<GroupFile> found = find_group(layout)) {
        return refused(layout.db +
                       " belongs to a group; name its directory: " + found->group.root());
    }
    if (!layout.is_group() || path_exists(layout.node())) return refuse_hidden_group(layout);
    const auto outer =
        find_group_above(layout.db, [](const Patterns& patterns, const std::string& pack) {
            const std::string inner = directory_part(pack);
            return !inner.empty() &&
                   std::ranges::any_of(patterns.directories(),
                                       [&](const auto& one) { return one.starts_with(inner); });
        });
    // A group that has lost its patterns matches its own pack.
    if (!outer || outer->group.db == layout.db) return refuse_hidden_group(layout);
    return refused(layout.root() + " is in the patterns of a group; name that group's directory: " +
                   outer->group.root());
}

Result<std::optional<Patterns>> take_group(const std::string& path, std::vector<TomlEntry>& entries,
                                           std::string& given_root) {
    std::optional<Patterns> patterns;
    const auto is_of_group = [](const TomlEntry& e) {
        return e.table == "group" || e.table == "directory";
    };
    if (std::ranges::none_of(entries, is_of_group)) return patterns;
    struct Source {
        std::string directory;
        std::string pattern = "*.db";
        std::string given = {};  // the directory with its links
    };
    std::map<std::pair<std::string, size_t>, Source> sources;
    Source root;
    for (TomlEntry& entry : std::exchange(entries, {})) {
        const auto* text = std::get_if<std::string>(&entry.value);
        const std::string key = text == nullptr ? "" : entry.table + "." + entry.key;
        if (entry.table == "group" && entry.table_index > 0)
            return toml_error(path, entry.line,
                              "one tanistd serves one group; start another for this one");
        if (key == "group.path") {
            root = {.directory = as_directory(*text), .given = *text};
        } else if (key == "directory.path") {
            sources[{entry.table, entry.table_index}].directory = as_directory(*text);
            sources[{entry.table, entry.table_index}].given = *text;
        } else if (key == "directory.pattern") {
            sources[{entry.table, entry.table_index}].pattern = *text;
        } else if (key == "database.path") {
            if (names_several_files(*text)) {
                return toml_error(path, entry.line,
                                  "in a group, [[database]] names one file; use [[directory]] for "
                                  "a directory, and its `pattern` for wildcards");
            }
            sources[{entry.table, entry.table_index}] = {
                as_directory(directory_of(*text)), literal(base_name(*text)), directory_of(*text)};
        } else if (entry.table == "group") {
            entry.table = "database";
            entries.push_back(std::move(entry));
        } else {
            return toml_error(path, entry.line,
                              "in a group, [[database]] has only a path, and [[directory]] a path "
                              "and a pattern; settings belong in [group]");
        }
    }
    if (root.directory.empty() && sources.empty()) return invalid(path + " names no database");
    const auto directory_in = [](const auto& entry) { return entry.second.directory; };
    if (root.directory.empty()) root = std::ranges::min_element(sources, {}, directory_in)->second;
    std::vector<std::string> all;
    for (const auto& [table, source] : sources) {
        if (passes_link_below(root.directory, source.given)) {
            return invalid(path + ": " + source.given +
                           " passes a link, which a group does not follow; mount the directory "
                           "there instead, or name the real one");
        }
        if (root.directory.empty() || !source.directory.starts_with(root.directory)) {
            return invalid(
                path + ": the databases of a group lie in one directory or below it" +
                (source.directory.empty() ? "" : ", unlike " + source.directory) +
                "; give each table a path, and name that directory as `path` in [group]");
        }
        all.push_back(source.directory.substr(root.directory.size()) + source.pattern);
    }
    entries.push_back({"database", 0, "path", root.directory, 0});
    given_root = root.given;
    Result<Patterns> made = Patterns::of(std::move(all));
    if (!made) return std::move(made).error().in(path);
    if (!sources.empty()) patterns = std::move(*made);
    return patterns;
}

}  // namespace tanist

#include "replicator/members/setup.h"

#include <algorithm>
#include <thread>

#include "replicator/base/bytes.h"
#include "replicator/base/instant.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/host_name.h"
#include "replicator/config/state/hold.h"
#include "replicator/config/toml_text.h"
#include "replicator/config/trust.h"
#include "replicator/members/identity.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr auto kSetUpPatience = 5s;
constexpr auto kSetUpRetry = 2ms;

// The node file is written last, so that an interrupted set-up starts again.
Result<NodeFile> finish(const Layout& layout, NodeFile node) {
    node.place = TANIST_TRY(place_of(layout.directory));
    TANIST_TRY(load_or_create_identity(layout.identity()));
    if (!path_exists(layout.settings()))
        TANIST_TRY(replace_file(layout.settings(), view_of(default_settings_file())));
    TANIST_TRY(write_node_file(layout.node(), node));
    return node;
}

// This node serves the directory from now on, so record its present place (config/trust.h).
Result<NodeFile> settle(const Layout& layout, NodeFile node) {
    // On overlayfs the first write copies the directory, which changes its place again.
    for (int writes = 0; writes < 2; ++writes) {
        const std::string place = TANIST_TRY(place_of(layout.directory, node.place));
        if (node.place == place) break;
        node.made_anew |= is_other_directory(node.place, place) && has_voters(layout);
        node.place = place;
        node.moved = node.role == Role::primary && !node.boot.empty();
        TANIST_TRY(write_node_file(layout.node(), node));
    }
    return node;
}

NodeFile new_node(Role role) {
    NodeFile fresh;
    fresh.role = role;
    if (role != Role::primary) return fresh;
    fresh.name = host_name();
    fresh.cluster = random_id<ClusterId>();
    fresh.group = random_id<GroupId>();
    fresh.epoch = Epoch(1);
    return fresh;
}

// Only a service listens.
bool has_had_service(const Layout& layout) {
    const Result<Identity> self = Identity::load(layout.identity());
    const Result<MemberList> list = read_member_list(layout);
    const Member* own = self && list ? list->node_of(self->key()) : nullptr;
    return own != nullptr && !own->endpoint.empty();
}

bool must_record(const Layout& layout, const NodeFile& node, const std::string& place, Viewer by) {
    return node.place != place &&
           (node.place.empty() || is_other_directory(node.place, place) || by == Viewer::service ||
            (by == Viewer::engine && !has_had_service(layout)));
}

// The lock prevents two processes that first use a database at the same time from creating two
// group ids.
Result<NodeFile> settle_or_found(const Layout& layout, Viewer by) {
    Result<NodeFile> node = read_node_file(layout.node());
    // Most opens change nothing. With the lock, one stopped program would hold up all others.
    if (node &&
        !must_record(layout, *node, TANIST_TRY(place_of(layout.directory, node->place)), by))
        return node;
    File lock = TANIST_TRY(lock_directory(layout.directory));
    node = read_node_file(layout.node());
    if (node) return settle(layout, std::move(*node));
    return node.error().code == Errc::not_found ? finish(layout, new_node(Role::primary)) : node;
}

// Whether the file belongs to a set-up that was cut short.
bool is_of_set_up(const Layout& layout, const std::string& name) {
    if (name == "tanist.toml") {
        const std::string made = default_settings_file();
        const Result<Bytes> found = read_file(layout.settings(), made.size());
        return found && std::equal(found->begin(), found->end(), made.begin(), made.end());
    }
    return name == "identity" || name == "engine.log" || name == "restore.lock" ||
           name == "lost+found" || name.find(".new-") != std::string::npos;
}

// For a directory without a node file. Any file that a set-up does not create is foreign, for
// example from an unpacked archive.
Result<NodeFile> begin_anew(const Layout& layout) {
    const std::vector<std::string> names = TANIST_TRY(list_directory(layout.directory));
    for (const std::string& name : names) {
        if (is_of_set_up(layout, name)) continue;
        return refused(layout.directory + "/" + name +
                       " was not made by Tanist here, so it is not obeyed. Remove it, or, if it is "
                       "yours: tanist init --keep " +
                       layout.argument() + " (for a replica: tanistd --config FILE)");
    }
    TANIST_TRY(remove_path(layout.identity()));  // the directory's creator may know the key
    return NodeFile{};
}

// A new replica would sync at once, without the hold, the delay or the encryption of the old one.
Status refuse_to_drop_orders(const Layout& layout) {
    const Result<std::vector<TomlEntry>> settings = read_toml(layout.settings());
    const bool has_hold = TANIST_TRY(is_held(layout));
    const Result<Settings> remembered = read_settings_with_rule(layout);
    const Result<ServiceWords> service = read_service_words(layout);
    const bool has_settings = !settings || !settings->empty() || !remembered ||
                              remembered->encrypt_at_rest || !service ||
                              !service->environment.empty();
    if (!has_hold && !has_settings) return ok_status();
    return refused(layout.directory + " was copied here, and a new replica would lack its " +
                   (has_hold ? "hold" : "settings") +
                   "; if it was moved here: tanist init --keep " + layout.argument() +
                   "; to begin a new replica, remove that directory");
}

}  // namespace

std::string why_commits_are_hidden(const std::string& db) {
    const std::string index = db + "-tshm";
    if (!path_exists(index)) return "";
    return "Turso keeps the index of this database's WAL in " + index +
           ", where SQLite does not see its commits; open the database without multiprocess_wal "
           "there, and remove that file when no program has it open";
}

Status refuse_copy(const Layout& layout, const NodeFile& node) {
    const std::string why = describe_copy(layout, node);
    return why.empty() ? ok_status() : refused(why);
}

Result<std::string> set_copy_aside(const Layout& layout) {
    std::string aside = layout.directory + "-copied";
    for (int more = 2; path_exists(aside); ++more) {
        aside = layout.directory + "-copied-" + std::to_string(more);
    }
    const Status renamed = rename_path(layout.directory, aside);
    if (renamed) return aside;
    // A mount point, or a directory of an image (overlayfs).
    return refused(layout.directory + " was copied here and cannot be set aside (" +
                   renamed.error().message + "); empty it, or keep it: tanist init --keep " +
                   layout.argument());
}

Status refuse_link_to_nothing(const Layout& layout) {
    const std::string target = link_target(layout.db);
    if (target.empty()) return ok_status();
    return invalid(layout.db + " is a link to " + target +
                   ", which was missing; mount its disk, or name that file itself");
}

Status check_place(const Layout& layout) {
    TANIST_TRY(refuse_link_to_nothing(layout));
    std::string unsafe = why_file_system_is_unsafe(layout.db);
    if (unsafe.empty()) unsafe = why_commits_are_hidden(layout.db);
    if (!unsafe.empty()) return invalid(unsafe);
    Status made = make_directory(layout.directory);
    if (!made) {
        return invalid("Tanist keeps its files in " + layout.directory +
                       ", which cannot be made: " + made.error().message);
    }
    return check_directory(layout.db, layout.directory);
}

// set_copy_aside() may move the directory away while this function waits for its lock.
Result<File> lock_directory(const std::string& directory) {
    for (auto waited = 0ms; waited < kSetUpPatience; waited += kSetUpRetry) {
        Result<File> file = File::open(directory + "/.", File::Mode::read);
        if (!file) return file;
        const bool locked = TANIST_TRY(file->try_lock(true));
        const Result<FileStat> here = stat_path(directory);
        const FileStat opened = TANIST_TRY(file->stat());
        if (locked && here && here->id() == opened.id()) return file;
        std::this_thread::sleep_for(kSetUpRetry);
    }
    return Error{Errc::busy, directory + " is being set up by another process"};
}

// Copies of a primary stay where they are: describe_copy() says what to do with them.
Result<NodeFile> find_node(const Layout& layout) {
    TANIST_TRY(check_directory(layout.db, layout.directory));
    Result<NodeFile> node = read_node_file(layout.node());
    if (node && describe_copy(layout, *node).empty()) return node;
    if (!node && (node.error().code != Errc::not_found || !path_exists(layout.directory))) {
        return node.error().code == Errc::not_found ? NodeFile{} : node;
    }
    // Another process may be setting the directory up.
    File lock = TANIST_TRY(lock_directory(layout.directory));
    node = read_node_file(layout.node());
    if (node && !TANIST_TRY(is_copy(layout, *node))) return node;
    if (!node) return begin_anew(layout);
    const bool follows = node->role == Role::replica || node->role == Role::witness;
    if (!follows || node->place.empty()) return refuse_copy(layout, *node).error();
    TANIST_TRY(refuse_to_drop_orders(layout));
    std::string aside = TANIST_TRY(set_copy_aside(layout));
    note(NoteLevel::warning, "a copied directory is not obeyed",
         {{"directory", layout.directory},
          {"now", aside},
          {"remedy",
           "if it was moved here: stop tanistd, replace the new directory by that one, and run "
           "tanist init --keep " +
               layout.argument()}});
    return NodeFile{};
}

Result<NodeFile> keep_directory(const Layout& layout, Viewer by) {
    TANIST_TRY(check_directory(layout.db, layout.directory));
    return settle_or_found(layout, by);
}

Result<NodeFile> set_up_primary(const Layout& layout, Viewer by) {
    const NodeFile node = TANIST_TRY(find_node(layout));
    if (node.role == Role::replica || node.role == Role::witness) {
        return refused(layout.db + " is a " + to_string(node.role) +
                       "; writes belong on its primary");
    }
    TANIST_TRY(check_place(layout));
    return settle_or_found(layout, by);
}

Result<NodeFile> set_up_replica(const Layout& layout, bool replace) {
    const NodeFile node = TANIST_TRY(find_node(layout));
    // The consent is for the file that is there, and not for one that a program makes later.
    const Result<FileStat> file = stat_path(layout.db);
    replace = replace && file && (file->bytes > 0 || path_exists(layout.db + "-wal"));
    if (node.role == Role::replica) {
        if (replace) TANIST_TRY(replace_file(layout.replace(), view_of(birth_of(layout.db))));
        return settle(layout, node);
    }
    if (node.role == Role::witness)
        return refused(layout.db + " is a witness; choose another path");
    if (node.role != Role::unknown) {
        return refused(layout.db +
                       " is the primary of its cluster and is never "
                       "overwritten; choose another path");
    }
    if (!file && file.error().code != Errc::not_found) return file.error();
    if (file && file->bytes > 0 && !replace) {
        if (const auto own = list_directory(layout.directory); own && own->empty())
            return refused(layout.directory +
                           " is empty beside a database; mount its disk, or remove it");
        return refused(layout.db +
                       " holds another database; --replace overwrites it, "
                       "or choose another path");
    }
    TANIST_TRY(check_place(layout));
    File lock = TANIST_TRY(lock_directory(layout.directory));
    // The replica is private, because the primary's database may be.
    for (const char* suffix : {"", "-wal", "-shm", "-journal"}) {
        if (path_exists(layout.db + suffix)) TANIST_TRY(make_private(layout.db + suffix));
    }
    if (replace) TANIST_TRY(replace_file(layout.replace(), view_of(birth_of(layout.db))));
    return finish(layout, new_node(Role::replica));
}

// An earlier version has left the note empty.
Result<bool> may_replace_database(const Layout& layout) {
    if (!TANIST_TRY(is_there(layout.replace()))) return false;
    const Bytes noted = TANIST_TRY(read_file(layout.replace(), 4096));
    return noted.empty() || as_text(noted) == birth_of(layout.db);
}

Result<NodeFile> set_up_witness(const Layout& layout) {
    const NodeFile node = TANIST_TRY(find_node(layout));
    if (node.role == Role::witness) return settle(layout, node);
    if (node.role != Role::unknown) {
        return refused(layout.db + " is the " + to_string(node.role) +
                       " of a cluster; choose another path for a witness");
    }
    if (path_exists(layout.db)) {
        return refused(layout.db +
                       " is there, and a witness has no database; choose another "
                       "path");
    }
    TANIST_TRY(check_place(layout));
    File lock = TANIST_TRY(lock_directory(layout.directory));
    return finish(layout, new_node(Role::witness));
}

Result<NodeFile> read_set_up_node(const Layout& layout) {
    Result<NodeFile> node = read_node_file(layout.node());
    if (node || node.error().code != Errc::not_found) return node;
    return Error{Errc::not_found,
                 layout.named() + " is not set up for replication; run: " + advise_set_up(layout)};
}

}  // namespace tanist

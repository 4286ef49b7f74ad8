#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/host_name.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/node_address.h"
#include "replicator/members/setup.h"
#include "replicator/os/notes.h"
#include "replicator/shm/control_block.h"
#include "replicator/status/advice.h"

namespace tanist {
namespace {

Result<std::string> database_of(const Options& options) {
    if (!options.target.empty()) return options.target;
    Result<std::string> only = only_database(Role::unknown);
    if (only) TANIST_TRY(enter_place(*only));
    return only;
}

Json rights_json(Rights rights) {
    Json names = Json::array();
    if (rights.has(Right::lead)) names.push_back("lead");
    if (rights.has(Right::admit)) names.push_back("admit");
    if (rights.has(Right::operate)) names.push_back("operate");
    return names;
}

Json list_json(const MemberList& list) {
    if (!list.has_keys()) return Json();
    Json nodes = Json::array();
    for (const Member& node : list.nodes) {
        nodes.push_back(
            {{"name", node.name},
             {"endpoint", node.endpoint},
             {"key", to_string(node.key)},
             {"old_key", node.old_key.is_zero() ? Json() : Json(to_string(node.old_key))},
             {"rights", rights_json(node.rights)}});
    }
    return {{"version", list.version}, {"signer", to_string(list.signer)}, {"nodes", nodes}};
}

std::vector<std::string> addresses_of(const Layout& layout, const NodeKey& key) {
    std::vector<std::string> addresses;
    Result<Settings> settings = read_settings(layout.settings());
    if (!settings) return addresses;
    for (const std::string& endpoint : settings->listen) {
        if (!endpoint.starts_with("tcp://") || endpoint.ends_with(":*")) continue;
        if (!settings->curve && is_local_endpoint(endpoint)) continue;
        if (settings->advertise.starts_with("tcp://"))
            return {to_string(NodeAddress{key, settings->advertise, {}})};
        addresses.push_back(to_string(NodeAddress{key, reachable(endpoint), {}}));
    }
    return addresses;
}

void print_keys(const Json& keys) {
    print_line(keys["database"].get<std::string>());
    print_line("  key        " + keys["key"].get<std::string>());
    if (!keys["next_key"].is_null()) {
        print_line("  next key   " + keys["next_key"].get<std::string>() +
                   " (used when every member knows it)");
    }
    for (const Json& address : keys["addresses"]) {
        print_line("  address    " + address.get<std::string>());
    }
    if (std::string alarm = keys["alarm"]; !alarm.empty()) print_line("  alarm      " + alarm);
    const Json& list = keys["list"];
    if (list.is_null()) return print_line("  no signed member list: nobody is known by a key");
    print_line("  list       version " + std::to_string(list["version"].get<uint64_t>()));
    std::vector<std::vector<std::string>> rows = {{"  NODE", "RIGHTS", "KEY", "OLD KEY"}};
    for (const Json& node : list["nodes"]) {
        std::string rights;
        for (const Json& right : node["rights"]) {
            rights += (rights.empty() ? "" : ",") + right.get<std::string>();
        }
        rows.push_back({"  " + node["name"].get<std::string>(), rights.empty() ? "-" : rights,
                        node["key"].get<std::string>(),
                        node["old_key"].is_null() ? "" : node["old_key"].get<std::string>()});
    }
    print_line(table(rows));
}

// For a cluster without keys. The new identity is used from the next start on. A
// primary also begins a new epoch: its replicas would otherwise take it for a second primary of the
// old one.
Status replace_identity(const Layout& layout, const Identity& fresh, NodeFile node) {
    if (has_voters(layout)) {
        return refused(
            "this voter would lose its vote, and its key protects nothing in a cluster on one "
            "machine; keep that key");
    }
    if (node.behind) return refused(set_back_advice(layout));  // an unfence would drop commits
    if (node.role == Role::fenced)
        return refused(
            "a new key needs a new epoch, which a fenced node must not begin; unfence it first");
    if (TANIST_TRY(is_ship_lock_held(layout.ship_lock()))) {
        return Error{Errc::busy, "a tanistd or engine serves " + layout.named() +
                                     " under the old key; stop it first"};
    }
    if (node.role == Role::primary) node.epoch = node.epoch.next();
    TANIST_TRY(write_node_file(layout.node(), node));
    return fresh.save(layout.identity());
}

// Returns the message for the operator.
Result<std::string> rotate(const Layout& layout) {
    NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    File lock = TANIST_TRY(lock_directory(layout.directory));
    Identity present = TANIST_TRY(Identity::load(layout.identity()));
    Result<MemberList> list = read_member_list(layout);
    if (!list) return std::move(list).error();
    // A replica with the right to admit has no members to hand its list to. It asks like any other
    // node.
    const bool announces = (node.role == Role::primary || node.role == Role::fenced) &&
                           list->rights_of(present.key()).has(Right::admit);
    // A key that the list lacks is left from an interrupted command, or from a time as a replica.
    const Result<Identity> next_identity = Identity::load(layout.next_identity());
    const bool is_left_over =
        announces && next_identity && list->node_of(next_identity->key()) == nullptr;
    if (path_exists(layout.next_identity()) && !is_left_over) {
        return refused(
            "a rotation is going on already: it ends when every member has answered, and no pause "
            "lasts; "
            "for what it awaits, see: tanist status");
    }
    Identity fresh = TANIST_TRY(is_left_over ? next_identity : Identity::create());
    if (!list->binds(present.key())) {
        node.name = own_name(layout, present.key());  // to find its list entry again
        TANIST_TRY(replace_identity(layout, fresh, node));
        return "new key " + to_string(fresh.key());
    }
    TANIST_TRY(fresh.save(layout.next_identity()));
    if (announces) {
        list = draft_member_list(layout, [&](MemberList& next, const NodeKey& self) {
            return begin_rotation(next, self, fresh.key());
        });
        Status begun = list ? write_member_list(layout, *list) : list.error();
        if (!begun && begun.error().code != Errc::unknown_outcome)
            static_cast<void>(remove_path(layout.next_identity()));
        TANIST_TRY(begun);
    }
    for (const Member& member : list->nodes) {
        if (!member.endpoint.empty() || is_operator(member.rights) || member.holds(list->author))
            continue;
        note(NoteLevel::warning, "the rotation waits for " + member.name +
                                     ", which has no address; give it one with `tanist members "
                                     "move`, or switch it off and remove it");
    }
    return "new key " + to_string(fresh.key()) +
           " is announced under the old one; it is used when the members know it";
}

}  // namespace

Exit run_keys_show(const Options& options) {
    Result<std::string> db = database_of(options);
    if (!db) return print_error(db.error(), options.json, kExitUsage);
    const Layout layout(*db);
    if (options.clear_alarm) {
        Status cleared = clear_alarm(layout);
        audit_outcome(layout, "keys show --clear-alarm", layout.db, cleared);
        TANIST_TRY(cleared);
    }
    Result<Identity> identity = Identity::load(layout.identity());
    if (!identity && identity.error().code == Errc::not_found) {
        return Error{
            Errc::not_found,
            layout.named() + " has no identity yet; `tanist init` makes one, and so does tanistd"};
    }
    if (!identity) return identity.error();
    MemberList list = TANIST_TRY(read_member_list(layout));
    const Result<Identity> next = Identity::load(layout.next_identity());
    const Json keys{{"database", layout.named()},
                    {"key", to_string(identity->key())},
                    {"next_key", next ? Json(to_string(next->key())) : Json()},
                    {"addresses", addresses_of(layout, identity->key())},
                    {"alarm", read_alarm(layout)},
                    {"list", list_json(list)}};
    options.json ? print_json(keys) : print_keys(keys);
    return kExitDone;
}

// An operator's key: an identity like a node's, in a directory that nobody else can enter.
Exit run_keys_make(const Options& options) {
    const std::string path = options.target + "/identity";
    TANIST_TRY(make_directory(options.target));
    const File lock = TANIST_TRY(lock_directory(options.target));
    if (path_exists(path)) return refused(path + " is there already");
    if (const Result<FileStat> stat = stat_path(options.target); stat && (stat->mode & 077) != 0) {
        return refused(options.target + " can be entered by others; run: chmod 700 " +
                       shell_word(options.target));
    }
    const Identity fresh = TANIST_TRY(Identity::create());
    TANIST_TRY(fresh.save(path));
    const std::string key = to_string(fresh.key());
    return print_done({{"directory", options.target}, {"key", key}},
                      key + "\n  Make it an operator's, on the primary: tanist members add " + key +
                          " --operator --name NAME",
                      options.json);
}

Exit run_keys_rotate(const Options& options) {
    Result<std::string> db = database_of(options);
    if (!db) return print_error(db.error(), options.json, kExitUsage);
    const Layout layout(*db);
    Result<std::string> done = rotate(layout);
    audit_outcome(layout, "keys rotate", layout.db, done ? ok_status() : done.error());
    if (!done) return done.error();
    return print_done({{"database", layout.named()}, {"result", *done}}, *done, options.json);
}

}  // namespace tanist

#include "replicator/status/differences.h"

#include <algorithm>

#include "replicator/base/text/printable.h"
#include "replicator/config/patterns.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

// The disk may have changed the file or the pack. Only another node can tell which.
std::string why_files_differ(const Layout& group, Role role) {
    const Result<NameSet> names = read_names(group.differing());
    if (!names || names->empty()) return names ? "" : names.error().message;
    std::string files = *names->begin();
    if (names->size() > 1) files += " (and " + std::to_string(names->size() - 1) + " more)";
    if (role == Role::replica) {
        return files +
               " differs from the pack; if tanist verify on the primary finds a difference, run "
               "tanist resync there; then touch each file that is named in " +
               group.differing() + ", and verify again";
    }
    return files +
           " differed from the pack; compare it with a replica's copy, also in removed/ there, "
           "replace it if it is "
           "damaged or else touch it, and remove " +
           group.differing();
}

// Null: the file is absent.
Result<Json> read_verifier_file(const std::string& path) {
    constexpr uint64_t kVerifierFileBytesMax = 256 << 10;
    return parse_json(as_text(TANIST_TRY(read_if_there(path, kVerifierFileBytesMax))));
}

// The content of Layout::verified().
Json json_of_result(const ComparisonResult& result, const MemberList& members) {
    Json replicas = Json::array();
    uint64_t total = 0;
    for (const ComparisonResult::Replica& one : result.replicas) {
        total += one.differing_pages;
        replicas.push_back({{"endpoint", one.endpoint},
                            {"compared", one.compared},
                            {"differing_pages", one.differing_pages}});
        if (one.untold) replicas.back()["untold"] = true;
        for (const Member& member : members.nodes) {
            if (one.differing_pages != 0 && member.endpoint == one.endpoint &&
                !member.key.is_zero())
                replicas.back()["key"] = to_string(member.key);
        }
    }
    return {{"unix_ns", result.unix_ns},
            {"position", to_string(result.at)},
            {"replicas", replicas},
            {"differing_pages", total}};
}

// A difference belongs to a node, and that node may have got another address since.
Status follow_addresses(const Layout& layout, Json& replicas) {
    for (Json& replica : replicas) {
        if (text(replica, "key").empty()) continue;
        const MemberList members = TANIST_TRY(read_member_list(layout));
        for (const Member& member : members.nodes) {
            if (to_string(member.key) == text(replica, "key"))
                replica["endpoint"] = member.endpoint;
        }
        replica.erase("key");
    }
    return ok_status();
}

// A control block knows no replica until an engine has shipped.
Json replicas_in(const Json& status) {
    if (!at(status, "replicas").empty()) return at(status, "replicas");
    Json replicas = Json::array();
    for (const Json& member : at(status, "members")) {
        if (text(member, "state") != "primary" && !flag(member, "witness"))
            replicas.push_back(member);
    }
    return replicas;
}

}  // namespace

// A pass that is not known begins anew.
Json verifying_json(const Layout& layout) {
    const Result<Json> pass = read_verifier_file(layout.verifying());
    return pass ? *pass : Json();
}

Json unfinished_replicas(const Layout& layout, const Json& status) {
    const Json pass = verifying_json(layout);
    Json unfinished = Json::array();
    for (const Json& member : at(status, "replicas")) {
        for (const Json& replica : at(pass, "replicas")) {
            if (text(replica, "endpoint") == text(member, "endpoint"))
                unfinished.push_back(replica);
        }
    }
    return unfinished;
}

Status keep_verified(const Layout& layout, Control& control, ComparisonResult result) {
    const Result<FileStat> former = stat_path(layout.verified());
    result.file_ns = former ? former->modified_ns : 0;
    control.set_unkept_result(result);
    const Json json = json_of_result(result, TANIST_TRY(read_member_list(layout)));
    TANIST_TRY(replace_file(layout.verified(), view_of(json_line(json) + "\n")));
    control.set_unkept_result({});
    return ok_status();
}

// An earlier version writes later results to the file, and leaves the control block as it is.
std::optional<ComparisonResult> unkept_result(const Layout& layout, const Control& control) {
    std::optional<ComparisonResult> result = control.unkept_result();
    if (!result) return {};
    const Result<FileStat> file = stat_path(layout.verified());
    return file && file->modified_ns != result->file_ns ? std::nullopt : result;
}

Result<Json> verified_json(const Layout& layout, const Control* control) {
    const auto unkept = control != nullptr ? unkept_result(layout, *control) : std::nullopt;
    Json json =
        unkept ? json_of_result(*unkept, {}) : TANIST_TRY(read_verifier_file(layout.verified()));
    if (!json.is_object() || !json["unix_ns"].is_number_integer()) return Json();
    const int64_t age_ns = unix_now_ns() - json["unix_ns"].get<int64_t>();
    json["seconds_ago"] = static_cast<double>(std::max<int64_t>(age_ns, 0)) / 1e9;
    json.erase("unix_ns");
    TANIST_TRY(follow_addresses(layout, json["replicas"]));
    return json;
}

uint64_t differing_pages_of(const Json& verified, const std::string& endpoint) {
    uint64_t pages = 0;  // the address may also be that of a removed member's entry
    for (const Json& found : at(verified, "replicas")) {
        if (text(found, "endpoint") == endpoint) pages += number(found, "differing_pages");
    }
    return pages;
}

bool is_untold(const Json& verified, const std::string& endpoint) {
    for (const Json& found : at(verified, "replicas")) {
        if (text(found, "endpoint") == endpoint && flag(found, "untold")) return true;
    }
    return false;
}

// A removed member's entry counts neither for this node nor against it.
bool may_be_damaged_side(const Layout& layout, const Control& control) {
    if (path_exists(layout.differs())) return true;
    const Result<Json> verified = verified_json(layout, &control);
    bool has_equal = false, has_unequal = false;
    for (const Json& found : verified ? at(*verified, "replicas") : Json()) {
        if (!control.peer_at(text(found, "endpoint"))) continue;
        if (flag(found, "untold")) return true;
        const bool differs = number(found, "differing_pages") != 0;
        has_unequal |= differs;
        has_equal |= !differs && flag(found, "compared");
    }
    return has_unequal && !has_equal;
}

std::string why_unequal(const Json& status) {
    for (const Json& replica : replicas_in(status)) {
        const std::string endpoint = text(replica, "endpoint");
        const uint64_t pages = differing_pages_of(at(status, "verified"), endpoint);
        if (pages == 0) continue;
        return "the database of " + endpoint + " differs from this one in " +
               std::to_string(pages) + (pages == 1 ? " page" : " pages") +
               "; if this one passes PRAGMA integrity_check, to repair it: tanist resync " +
               shell_word(text(status, "database")) + " " + shell_word(endpoint);
    }
    return "";
}

void count_verified(Json& status) {
    if (!at(status, "verified").is_object()) return;
    Json& verified = status["verified"];
    uint64_t pages = 0, uncompared = 0;
    for (const Json& replica : replicas_in(status)) {
        const std::string endpoint = text(replica, "endpoint");
        pages += differing_pages_of(verified, endpoint);
        bool was_compared = false;
        for (const Json& found : at(verified, "replicas"))
            was_compared |= text(found, "endpoint") == endpoint && flag(found, "compared");
        uncompared += !was_compared;
    }
    verified["differing_pages"] = pages;
    verified["uncompared"] = uncompared;
}

Status keep_differs(const Layout& layout, bool differs) {
    const Result<bool> kept = is_there(layout.differs());
    if (kept && *kept == differs) return ok_status();
    if (differs) return replace_file(layout.differs(), {});
    TANIST_TRY(remove_path(layout.differs()));
    return sync_directory(layout.directory);
}

// A comparison does not tell which side is damaged.
std::string why_node_differs(const Layout& layout, Role role) {
    if (!path_exists(layout.differs()))
        return layout.is_group() ? why_files_differ(layout, role) : "";
    if (role == Role::replica) {
        return layout.named() +
               " differs from its primary; run tanist resync on the primary, or if that is the "
               "damaged side, remove " +
               layout.differs();
    }
    return layout.named() +
           " differed from another node and may be damaged; compare it with another node's "
           "copy before any resync, and remove " +
           layout.differs();
}

std::string why_differs(const Layout& layout, const Json& status, const std::string& only) {
    const Result<NameSet> names = only.empty() ? NameSet() : read_names(layout.differing());
    const bool names_others = names && !names->empty() && !names->contains(only);
    if (names_others && !path_exists(layout.differs())) return why_unequal(status);
    return text(at(status, "problems"), "differs");
}

Json differing_files(const Layout& group, size_t count) {
    Json first = Json::array();
    const Result<NameSet> names = read_names(group.differing());  // why_node_differs() reports
    for (const std::string& name : names ? *names : NameSet()) {
        if (first.size() < count) first.push_back(name);
    }
    return first;
}

std::string why_file_differs(const Layout& group, const std::string& name) {
    if (is_missing_or_empty(group.path_of(name)))
        return "the pack has this database, but its file here is missing or not complete yet";
    const Result<NameSet> names = read_names(group.differing());
    if (!names) return names.error().message;
    return names->contains(name) ? "its file differs from the pack; see the node's problem" : "";
}

std::string describe_changed_file(const Layout& layout, Role role) {
    if (role == Role::replica || layout.is_group() || !path_exists(layout.changed())) return "";
    return "the database file was touched, or written past SQLite, so the replicas may differ; "
           "`tanist verify` compares them, and they sync when you end its programs";
}

}  // namespace tanist

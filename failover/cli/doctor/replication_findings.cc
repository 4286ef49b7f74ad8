#include <algorithm>

#include "failover/cli/doctor/findings.h"
#include "failover/cli/node_command.h"
#include "failover/cli/output.h"
#include "replicator/archive/plan.h"
#include "replicator/authority/self_test.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/state/alarm.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr auto kReplicaPatience = 1s;

void find_engine(const Layout& layout, Role role, Findings& findings) {
    const char* check = role == Role::replica ? "daemon" : "engine";
    Result<Control> control = Control::open(layout.control(), false, false);
    const bool lives = engine_lives(layout.ship_lock());
    const std::string silence = lives && control ? why_silent(*control, role) : "";
    if (!silence.empty()) {
        findings.push_back({check, FindingLevel::fail, silence, "resume the process, or stop it"});
    } else if (lives) {
        findings.push_back({check, FindingLevel::ok, "running", ""});
    } else if (role == Role::replica) {
        findings.push_back({check, FindingLevel::fail, "not running: nothing reaches this replica",
                            "tanistd --db " + layout.named() + " --listen ENDPOINT"});
    } else {
        findings.push_back({check, FindingLevel::warn,
                            "not running: commits stay on this machine until it does",
                            "it starts with the next application that loads the extension, or: "
                            "tanistd --db " +
                                layout.db});
    }
    if (!control || !lives) return;
    if (std::string problem = control->problem(); !problem.empty()) {
        findings.push_back({check, FindingLevel::warn, problem, "see " + layout.engine_log()});
    }
    if (std::string notice = control->notice(); !notice.empty()) {
        findings.push_back({check, FindingLevel::warn, notice, "check that this is intended"});
    }
}

// If voters elect the primary: reports whether automatic failover is possible, before it is needed.
void find_failover(const Layout& layout, Findings& findings) {
    Result<Control> control = Control::open(layout.control(), false, false);
    if (!control || !engine_lives(layout.ship_lock())) return;
    const Json failover = Json::parse(control->failover(), nullptr, false);
    if (!failover.is_object()) return;
    if (const std::string problem = text(failover, "problem"); !problem.empty()) {
        findings.push_back({"failover", FindingLevel::fail, problem,
                            "see docs/operations.md, \"Automatic failover\""});
    } else if (failover.contains("voters")) {
        findings.push_back({"failover", FindingLevel::ok, "automatic", ""});
    }
}

// A running daemon may have the address from its own options. This user may lack its credentials.
void find_authority(const Layout& layout, GroupId group, Findings& findings) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    const Result<Control> control = Control::open(layout.control(), false, false);
    Json failover = control ? Json::parse(control->failover(), nullptr, false) : Json();
    const bool told = failover.is_object() && failover["authority"].is_object();
    const Json authority = told ? failover["authority"] : Json::object();
    const std::string setting =
        authority.value("address", settings ? settings->failover.authority : "");
    if (setting.empty() || setting == "off") return;
    const std::chrono::milliseconds lease(authority.value("lease_ms", INT32_MAX));
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    const Result<Nanos> took =
        address ? test_authority(*address, group, lease, -1) : address.error();
    if (!took) {
        return findings.push_back(
            {"authority", FindingLevel::fail, took.error().message, "see docs/tasks/authority.md"});
    }
    findings.push_back({"authority", FindingLevel::ok,
                        address->place + " refused the two stale writes of four; one took " +
                            say_seconds(std::chrono::duration<double>(*took).count()),
                        ""});
}

Result<RestorePlan> plan_latest(const Layout& layout, const Settings& settings, GroupId group) {
    const Location location = settings.archive.location_for(layout.db);
    const auto key = find_log_cipher(layout, settings);
    if (!key) return key.error();
    const std::unique_ptr<Store> store = open_store(location, -1);
    const HistoryFolder history(*store, location, group, *key ? ArchiveKeys{*key} : ArchiveKeys{});
    const Result<Catalog> catalog = history.list(HistoryFolder::Extent::recent);
    return catalog ? plan_restore(history, catalog->complete(), Latest{}) : catalog.error();
}

// Asks the archive itself, so it needs no engine. This user may lack the daemon's credentials.
void find_restore(const Layout& layout, GroupId group, Findings& findings) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings || !settings->archive.location) return;
    const Result<RestorePlan> plan = plan_latest(layout, *settings, group);
    const std::string archive = to_string(settings->archive.location_for(layout.db));
    if (plan) {
        return findings.push_back(
            {"restore", FindingLevel::ok,
             archive + " leads to " + to_string(plan->target) + ", " + to_string(plan->time), ""});
    }
    findings.push_back(
        {"restore", plan.error().code == Errc::invalid ? FindingLevel::warn : FindingLevel::fail,
         plan.error().message,
         "a running engine makes a base; see: tanist restore --list '" + archive + "'"});
}

void find_archive(const Layout& layout, Findings& findings) {
    const Json archive = Json::parse(status_json(layout)).value("archive", Json());
    if (!archive.is_object()) return;
    const std::string failing = archive.value("failing", "");
    const uint64_t lost = archive.value("lost", uint64_t{0});
    if (!failing.empty()) {
        findings.push_back({"archive", FindingLevel::fail, failing,
                            "the log is kept until log_bytes_max; it is tried again by itself"});
    }
    if (lost > 0) {
        findings.push_back(
            {"archive", FindingLevel::fail,
             std::to_string(lost) + " records left the log before they were archived",
             archive.contains("base")
                 ? "a new base follows by itself; raise log_bytes_max"
                 : "copy the database as a new start of what can be restored"});
    }
    if (failing.empty() && lost == 0) {
        findings.push_back(
            {"archive", FindingLevel::ok,
             "through record " + std::to_string(archive.value("through", uint64_t{0})), ""});
    }
}

std::vector<std::string> endpoints_of(const Layout& layout, Findings& findings) {
    std::vector<std::string> endpoints;
    Result<std::vector<Member>> members = read_other_members(layout);
    if (members) {
        for (const Member& member : *members) endpoints.push_back(member.endpoint);
    } else {
        findings.push_back({"members", FindingLevel::fail, members.error().message,
                            "copy that file from another member"});
    }
    auto add = [&](const std::string& endpoint) {
        if (std::find(endpoints.begin(), endpoints.end(), endpoint) == endpoints.end()) {
            endpoints.push_back(endpoint);
        }
    };
    Result<Settings> settings = read_settings(layout.settings(), Role::primary);
    if (settings) std::for_each(settings->replicas.begin(), settings->replicas.end(), add);
    // Only the engine knows the replicas that an application named in its URI.
    Result<Control> control = Control::open(layout.control(), false, false);
    for (uint32_t i = 0; control && i < (*control)->peers.load() && i < limits::kMembersMax; ++i) {
        add(control->peer(i).endpoint);
    }
    return endpoints;
}

// If the member has a key, asks over CURVE with this node's identity.
Result<StatusText> ask_member(const Layout& layout, const std::string& endpoint) {
    Result<std::vector<Member>> members = read_other_members(layout);
    for (const Member& member : members ? *members : std::vector<Member>{}) {
        if (member.endpoint != endpoint || member.plain) continue;
        Result<Identity> self = Identity::load(layout.identity());
        if (!self) return std::move(self).error();
        return ask_status(NodeAddress{member.key, endpoint, {}}, &*self, kReplicaPatience);
    }
    return ask_status({{}, endpoint, {}}, nullptr, kReplicaPatience);
}

void find_alarm(const Layout& layout, Findings& findings) {
    const std::string alarm = read_alarm(layout);
    if (alarm.empty()) return;
    findings.push_back(
        {"security", FindingLevel::fail, alarm,
         "see docs/security.md, then: tanist keys show --clear-alarm " + layout.named()});
}

void find_replicas(const Layout& layout, Findings& findings) {
    const std::vector<std::string> endpoints = endpoints_of(layout, findings);
    if (endpoints.empty()) {
        findings.push_back(
            {"replicas", FindingLevel::warn, "there is none: nothing is replicated",
             "tanistd --db replica.db --listen tcp://127.0.0.1:7401, then: tanist members add " +
                 layout.named() + " tcp://127.0.0.1:7401"});
    }
    for (const std::string& endpoint : endpoints) {
        Result<StatusText> answer = ask_member(layout, endpoint);
        if (answer) {
            findings.push_back({"replicas", FindingLevel::ok, endpoint + " answers", ""});
        } else {
            findings.push_back(
                {"replicas", FindingLevel::fail, answer.error().message,
                 "start it, or: tanist members remove " + layout.named() + " " + endpoint});
        }
    }
}

void find_log(const Layout& layout, Findings& findings) {
    if (!path_exists(layout.log())) {
        findings.push_back({"log", FindingLevel::ok, "not begun yet", ""});
        return;
    }
    auto cipher = log_cipher_of(layout.log());
    if (!cipher) {
        findings.push_back({"log", FindingLevel::fail, cipher.error().message,
                            "put the key file back; see encrypt_at_rest_key"});
        return;
    }
    Result<LogWalk> walk =
        walk_log(layout.log(), *cipher, true,
                 [](const std::string&, uint64_t, const RecordHeader&) { return true; });
    if (!walk) {
        findings.push_back({"log", FindingLevel::fail, walk.error().message,
                            "stop the engine, move " + layout.log() +
                                " away; replicas are brought up to date by a delta sync"});
        return;
    }
    findings.push_back({"log", FindingLevel::ok,
                        std::to_string(walk->records) + " records to " +
                            to_string(walk->end.position) + ", tail " + walk->tail,
                        ""});
}

}  // namespace

void find_replication(const Layout& layout, Findings& findings) {
    Result<NodeFile> node = read_node_file(layout.node());
    if (!node) {
        const bool absent = node.error().code == Errc::not_found;
        findings.push_back({"replication", absent ? FindingLevel::warn : FindingLevel::fail,
                            absent ? "not set up" : node.error().message,
                            absent ? "tanist init " + layout.named() : "restore the file"});
        return;
    }
    if (const std::string copy = describe_copy(layout, *node); !copy.empty()) {
        findings.push_back({"replication", FindingLevel::fail, copy, ""});
        return;
    }
    findings.push_back(
        {"replication", FindingLevel::ok,
         std::string(to_string(node->role)) + ", epoch " + std::to_string(node->epoch.value), ""});
    find_alarm(layout, findings);
    find_engine(layout, node->role, findings);
    find_failover(layout, findings);
    if (node->role == Role::primary) find_replicas(layout, findings);
    if (node->role == Role::primary) find_archive(layout, findings);
    if (node->role == Role::primary) find_restore(layout, node->group, findings);
    find_authority(layout, node->group, findings);
    find_log(layout, findings);
}

}  // namespace tanist

#include "replicator/status/status.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "replicator/base/hash.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/node_file.h"
#include "replicator/config/primary_synced.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/diverged.h"
#include "replicator/config/state/moves.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/config/state/suspect.h"
#include "replicator/members/member_list.h"
#include "replicator/members/removal.h"
#include "replicator/members/setup.h"
#include "replicator/shm/bypass.h"
#include "replicator/shm/control_block.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/status/advice.h"
#include "replicator/status/application_log.h"
#include "replicator/status/differences.h"
#include "replicator/status/settings_in_force.h"
#include "replicator/status/silence.h"
#include "replicator/status/without_daemon.h"

namespace tanist {
namespace {

constexpr double kOverdueSeconds = 20;

double seconds(uint64_t ns) { return static_cast<double>(ns) / 1e9; }
// `then` is read after `now`, so it may be later.
double seconds_since(int64_t then_ns, Instant now) {
    return seconds(static_cast<uint64_t>(std::max<int64_t>(now.ns - then_ns, 0)));
}

// Null if `then_ns` is not set.
Json seconds_ago(int64_t then_ns, Instant now) {
    return then_ns == 0 ? Json() : Json(seconds_since(then_ns, now));
}

// Call in the order of importance: "problem" is the first of "problems". "": there is none.
void add_problem(Json& json, const char* kind, const std::string& sentence) {
    if (sentence.empty()) return;
    json["problems"].emplace(kind, sentence);
    if (json["problem"] == "") json["problem"] = sentence;
}

Json lag(uint64_t end, uint64_t reached, uint64_t bytes, uint64_t ns) {
    uint64_t behind = end > reached ? end - reached : 0;
    return {{"transactions", behind},
            {"bytes", behind == 0 ? 0 : bytes},
            {"seconds", behind == 0 ? 0.0 : seconds(ns)}};
}

// If no engine runs, the entries are the last ones of an ended engine. The positions are then lower
// bounds. State and lag are unknown.
// The lag of a replica that applies late on purpose is that of its log.
Json peer_json(const PeerReport& peer, bool late, uint64_t end, Instant now, bool live) {
    const Lsn reached = late ? peer.durable : peer.applied;
    // A member that has only sent refusals has reported no position.
    const bool has_reported = peer.received.value != 0 || peer.state == PeerState::streaming ||
                              peer.state == PeerState::syncing;
    const bool known = live && has_reported;
    Json json{{"endpoint", peer.endpoint},
              {"state", live ? to_string(peer.state) : "unknown"},
              {"reason", live ? peer.reason : ""},
              {"received", peer.received.value},
              {"durable", peer.durable.value},
              {"applied", peer.applied.value},
              {"late", late},
              {"lag", known ? lag(end, reached.value, peer.lag_bytes, peer.lag_ns) : Json()}};
    json["heard_seconds_ago"] = seconds_ago(peer.heard_ns, now);
    if (live && peer.state == PeerState::syncing)
        json["sync"] = {{"done_bytes", peer.sync_done_bytes},
                        {"total_bytes", peer.sync_total_bytes}};
    return json;
}

// Null: capture is held up, so nobody has counted the newest commits.
Json data_at_risk(const Control& control, Instant now) {
    if (control->problem_topic == Topic::capture) return {};
    const AtRisk risk = control.at_risk({}, now);
    const LagBound bound = unpack_lag_bound(control->max_lag.load());
    return {{"at_max_lag", control->peers.load() != 0 && used_percent(bound, risk) >= 100},
            {"transactions", risk.commits},
            {"bytes", risk.bytes},
            {"seconds", seconds(static_cast<uint64_t>(risk.age.count()))}};
}

// Null: no engine has set a commit policy.
Json commit_rule(const Control& control) {
    const uint64_t word = control->commit_policy.load();
    if (word == 0) return {};
    const CommitPolicy policy = unpack_commit_policy(word);
    Json asked = Json::array();
    for (const AckRule& rule : connection_rules(control, boot_now()))
        asked.push_back(to_string(rule));
    return {{"ack", to_string(policy.rule)},
            {"commit_mode", to_string(policy.mode)},
            {"ack_timeout_seconds", static_cast<double>(policy.timeout.count()) / 1000},
            {"on_timeout", to_string(policy.on_timeout)},
            {"max_lag", to_string(unpack_lag_bound(control->max_lag.load()))},
            {"of_connections", asked},
            {"needed_by_connections", needed_by_connections(control, boot_now())},
            {"unmet", unmet_rule(control, boot_now())}};
}

// Null: nothing is archived. With both kinds of archive, the worse values count. "base" is absent
// for archive_command, and null while nothing can be restored.
Json archive_json(const Control& control) {
    const std::optional<ArchiveReport> store = control.archive(ArchiveKind::store);
    const std::optional<ArchiveReport> command = control.archive(ArchiveKind::command);
    if (!store && !command) return {};
    const ArchiveReport& a = store ? *store : *command;
    const ArchiveReport& b = command ? *command : *store;
    Json json{{"through", std::min(a.through, b.through).value},
              {"segments", std::min(a.files, b.files)},
              {"failures", std::max(a.failures, b.failures)},
              {"lost", std::max(a.lost, b.lost)},
              {"failing", a.failing.empty() ? b.failing : a.failing}};
    if (!store) return json;
    json["has_command"] = command.has_value();
    json["keep_ms"] = control->archive_keep_ms.load();
    json["base"] = store->base.value == 0 ? Json() : Json(store->base.value);
    // A store that is slow or silent reports no error.
    const double overdue = store->due.ns == 0 ? 0 : seconds_since(store->due.ns, boot_now());
    json["overdue_seconds"] = overdue;
    if (overdue > kOverdueSeconds && json["failing"] == "") {
        json["failing"] = "commits have waited " + std::to_string(static_cast<int64_t>(overdue)) +
                          " s for the store; it does not answer, or it is too slow";
    }
    return json;
}

// "" if archiving works, or is not wanted. Newer settings may be the remedy of a failure.
std::string why_unarchived(const Control& control, const Layout& layout, Role role) {
    const std::string failing = text(archive_json(control), "failing");
    const std::string old = why_archive_rule_is_old(control, layout, role);
    if (failing.empty()) return old;
    return "archiving fails: " + failing + (old.empty() ? "" : "; also, " + old);
}

// The rule that commits should wait for and do not; null: there is none. With manual failover a
// writer gives the rule up. With automatic failover the voters store a smaller k.
Json degraded_rule(const Control& control) {
    if (const auto waived = waived_rule(control, boot_now())) return to_string(*waived);
    if (const uint32_t word = control->degraded) return to_string(unpack_ack_rule(word));
    Json failover = parse_json(control.failover());
    if (!failover.is_object() || failover["gate"] != "open") return {};
    const Json policy = failover.value("policy", Json::object());
    const int wanted = policy.value("configured_k", 0);
    if (policy.value("k", 0) >= wanted) return {};
    return policy.value("level", "") + ":" + std::to_string(wanted);
}

void add_primary(Json& json, const Control& control, uint64_t end, Instant now, bool live) {
    const size_t peers = std::min<size_t>(control->peers.load(), limits::kMembersMax);
    Json replicas = Json::array();
    const uint64_t late = control->late_peers.load();
    for (size_t i = 0; i < peers; ++i) {
        replicas.push_back(peer_json(control.peer(i), (late >> i & 1) != 0, end, now, live));
    }
    json["replicas"] = replicas;
    json["commits_confirmed"] = {{"committed", control->committed_lsn.load()},
                                 {"degraded", degraded_rule(control)},
                                 {"degradations", control->degradations.load()},
                                 {"unconfirmed", control->degraded_commits.load()},
                                 {"ordered", control->order.load().given != 0}};
    json["commit_rule"] = commit_rule(control);
    json["data_at_risk"] = live ? data_at_risk(control, now) : Json();
    json["archive"] = live ? archive_json(control) : Json();
    json["commits"] = control->commits_captured.load();
    json["rebases"] = control->gaps.load();
    const std::optional<Nanos> bypassed = bypassed_ago(control);
    json["bypassed_seconds_ago"] = bypassed ? Json(seconds(bypassed->count())) : Json();
    json["held_up"] = control->held_up_commits.load();
}

void add_replica(Json& json, const Control& control, const Layout& layout, uint64_t applied,
                 Instant now, bool live) {
    const uint64_t durable = control->durable_lsn.load();
    const uint64_t delay_ns = control->apply_delay_ns.load();
    const bool held = live ? control->held.load() != 0 : path_exists(layout.hold());
    const bool late = held || delay_ns != 0;
    json["primary_end"] = control->primary_lsn.load();
    json["primary_heard_seconds_ago"] = seconds_ago(control->primary_heard_ns.load(), now);
    json["primary_open_seconds_ago"] = seconds_ago(control->heard_open_ns.load(), now);
    const ReplicaCondition condition = control->replica_condition.load();
    // Without its primary a replica cannot know what it lacks.
    const bool known = live && (condition.link == ReplicaCondition::Link::connected ||
                                condition.link == ReplicaCondition::Link::at_rest);
    json["lag"] = !known ? Json()
                         : lag(control->primary_lsn.load(), late ? durable : applied,
                               control->lag_bytes.load(), control->lag_ns.load());
    if (known)
        json["lag"]["seconds"] =
            std::max(json["lag"]["seconds"].get<double>(), seconds(control->told_lag_ns.load()));
    // Null: the replica applies what it gets. `waiting`: commits of its log that readers do not
    // see.
    json["late"] = late ? Json{{"delay_seconds", seconds(delay_ns)},
                               {"held", held},
                               {"waiting", durable - std::min(durable, applied)}}
                        : Json();
    json["received"] = control.captured().position.lsn.value;
    json["durable"] = durable;
    json["applied"] = applied;
    json["apply_stalled_seconds"] = live ? seconds(apply_stall(control, now).count()) : 0;
    json["ack_as_primary"] = to_string(unpack_ack_rule(control->ack_as_primary));
    json["needed_by_connections"] = control->needed_at_primary.load();
    json["state"] = describe(condition);
    json["link"] = to_string(condition.link);
    json["data"] = to_string(condition.data);
    if (uint64_t total = control->sync_total_bytes.load(); total > 0)
        json["sync"] = {{"done_bytes", control->sync_done_bytes.load()}, {"total_bytes", total}};
}

// Returns the pid in the lock file; 0: the process is just writing it.
uint32_t engine_process(const Layout& layout) {
    const Result<Bytes> text = read_file(layout.ship_lock(), 32);
    if (!text || text->empty() || text->back() != '\n') return 0;
    return static_cast<uint32_t>(std::atoi(std::string(text->begin(), text->end()).c_str()));
}

// Converts an end time on the boot clock to remaining seconds; null if it is over or unset.
Json seconds_left(const Json& json, const char* key, Instant now) {
    const int64_t until_ns = json.value(key, int64_t{0});
    return until_ns > now.ns ? Json(seconds(uint64_t(until_ns - now.ns))) : Json();
}

// Null: this node does not vote.
Json failover_json(Json json, Instant now) {
    if (!json.contains("voters")) return {};
    for (const char* what : {"lease", "promise", "withholds"}) {
        const std::string until = std::string(what) + "_until_ns";
        json[std::string(what) + "_seconds"] = seconds_left(json, until.c_str(), now);
        json.erase(until);
    }
    const auto set_heard = [&](Json& voter) {
        voter["heard_seconds_ago"] = seconds_ago(voter.value("heard_ns", int64_t{0}), now);
        voter.erase("heard_ns");
    };
    for (Json& voter : json["voters"]) set_heard(voter);
    if (json["authority"].is_object()) set_heard(json["authority"]);
    return json;
}

Status add_members(Json& json, const Layout& layout, Role role, const Control* control) {
    MemberList list = TANIST_TRY(read_member_list(layout));
    const Identity self = TANIST_TRY(Identity::load(layout.identity()));
    const bool leads = role == Role::primary || role == Role::fenced;
    const Member* primary =
        leads ? &enter_self(list, layout, self.key()) : list.named(read_primary_endpoint(layout));
    if (primary == nullptr) primary = list.node_of(list.author);
    const bool has_sessions = leads && control && engine_lives(layout.ship_lock());
    Json members = Json::array();
    Json operators = Json::array();
    uint64_t who = 0;  // equal for lists with the same names, keys and rights
    for (const Member& member : list.nodes) {
        who ^= hash64(view_of(member.name + to_string(member.server_key()) +
                              std::to_string(member.rights.bits)));
        if (is_operator(member.rights)) {
            operators.push_back({{"name", member.name}, {"key", to_string(member.key)}});
            continue;
        }
        const auto report = has_sessions ? control->peer_at(member.endpoint) : std::nullopt;
        const char* state = &member == primary ? "primary"
                            : member.witness   ? "witness"
                            : report           ? to_string(report->state)
                                               : "unknown";
        members.insert(
            &member == primary ? members.begin() : members.end(),
            Json{{"name", member.name},
                 {"endpoint", member.endpoint},
                 {"witness", member.witness},
                 {"priority", member.priority},
                 {"may_lead", !member.witness && !member.nofailover && list.may_lead(member.key)},
                 {"key", member.plain ? Json() : Json(to_string(member.key))},
                 {"state", state}});
    }
    json["key"] = to_string(self.key());
    json["member_list"] = {
        {"epoch", list.epoch.value}, {"version", list.version}, {"digest", std::to_string(who)}};
    json["members"] = members;
    json["operators"] = operators;
    return ok_status();
}

void add_notice(Json& json, const std::string& sentence) {
    if (sentence.empty()) return;
    const std::string before = text(json, "notice");
    json["notice"] = before.empty() ? sentence : before + "; also, " + sentence;
}

// Diverged commits stop nothing, so they are a question and no problem. Requires: add_members().
void add_diverged(Json& json, const Layout& layout, Role role) {
    DivergedOfMembers others;
    if (role == Role::primary || role == Role::fenced) {
        const Result<DivergedOfMembers> kept = read_diverged_of_members(layout);
        if (kept) others = *kept;
        if (!kept) add_problem(json, "directory", kept.error().message);
    }
    Json holders = Json::array();
    std::string names;
    const auto add = [&](const std::string& name, bool self, uint64_t sets) {
        if (sets == 0) return;
        holders.push_back({{"name", name}, {"self", self}, {"sets", sets}});
        names += (names.empty() ? "" : ", ") + (self ? "this node" : name);
    };
    const auto saved = count_diverged(layout);
    if (!saved) add_notice(json, saved.error().message);
    if (saved) add("", true, *saved);
    if (saved && *saved == 0) add_notice(json, describe_pack_tails(layout));
    for (const Json& member : at(json, "members"))
        add(text(member, "name"), false, others[text(member, "name")]);
    json["diverged"] = holders;
    json["question"] = names.empty() ? ""
                                     : "commits that the primary lacks are saved on " + names +
                                           ": apply them, or drop them?";
}

// The folder is hidden, so an operator would not find it. "": the disk has room.
std::string describe_removed(const Layout& layout) {
    constexpr uint64_t kNearlyFullBytes = 64u << 20;
    const Result<uint64_t> room = free_bytes(layout.directory);
    if (!room || *room >= kNearlyFullBytes) return "";
    const Result<std::vector<std::string>> copies = list_directory(layout.removed());
    if (!copies || copies->empty()) return "";
    return "the disk is nearly full, and " + layout.removed() +
           " keeps deleted databases; remove those that you do not need, or lower keep_removed";
}

void add_group(Json& json, const ControlGroup& group, const Layout& layout) {
    constexpr size_t kProblemsShown = 20;
    constexpr double kFileLagSeconds = 2;
    Json problems = Json::array();
    for (const auto& [name, sentence] : read_group_problems(layout)) {
        if (problems.size() < kProblemsShown && name != ".all")
            problems.push_back({{"name", name}, {"problem", sentence}});
        if (name.starts_with('.')) add_problem(json, "group", sentence);
    }
    if (group.problems_unsaved.load() != 0) add_problem(json, "group", unsaved_problems_of(layout));
    for (const Json& peer : json.value("replicas", Json::array())) {
        if (!peer.value("lag", Json()).is_object() || peer["lag"]["seconds"] < kFileLagSeconds ||
            peer["state"] != "streaming" || peer["applied"] >= peer["durable"] ||
            peer["late"] == true)
            continue;
        add_notice(json, "a database is behind on " + peer["endpoint"].get<std::string>() +
                             ", and `applied` waits for it; see the status there");
    }
    json["databases"] = {{"count", group.databases.load()},
                         {"pending", group.pending.load()},
                         {"with_problem", group.problems.load()},
                         {"found", group.found.load()},
                         {"renamed", group.renamed.load()},
                         {"removed", group.removed.load()},
                         {"differing", differing_files(layout, kProblemsShown - problems.size())},
                         {"problems", problems}};
}

std::string why_commits_fail(const Json& status) {
    const std::string rule = text(at(status, "commit_rule"), "unmet");
    if (rule.empty()) return "";
    return "too few replicas follow for " + rule +
           "; `tanist status` on this machine names the way on";
}

// Adds what only a running engine knows: the elections, and the remaining problems.
void add_running(Json& json, const Control& control, const Layout& layout, Role role, Instant now) {
    const Json elections = parse_json(control.failover());
    json["endpoint"] = text(elections, "endpoint");
    json["failover"] = failover_json(elections, now);
    json["lease"] = Json(at(json["failover"], "lease_seconds"));
    // A voter without a list publishes nothing. A new leader has its lease before it takes writes.
    const bool is_closed = json["lease"].is_null() ? lease_gate(*control, now) != LeaseGate::open
                                                   : Role(control->role.load()) != role;
    if (role == Role::primary && is_closed) json["lease"] = 0.0;
    if (role == Role::fenced && json.contains("superseded_by"))
        add_problem(json, "fenced", superseded_advice(layout));
    else if (role == Role::fenced && (!json.contains("set_back") || control->fence_lacks_mark != 0))
        add_problem(json, "fenced", fence_advice(control, layout));
    if (role == Role::fenced && control->fence_lacks_mark != 0) json["fence_lacks_mark"] = true;
    add_problem(json, "archive", why_unarchived(control, layout, role));
    add_problem(json, "settings", why_rule_is_old(control, layout, role));
    add_notice(json, describe_unread_settings(control, layout));
    add_problem(json, "encryption", why_unsealed(control, layout, role));
    add_problem(json, "failover", text(elections, "problem"));
    if (role != Role::primary) return;
    if (Role(control->role.load()) != role) json["refuses_writes"] = true;
    // Replicas refuse a node that has given its epoch up, so they are not the cause.
    if (text(json["failover"], "role") != "replica")
        add_problem(json, "commits", why_commits_fail(json));
    add_notice(json, describe_bypass(control));
    if (control->is_paused != 0 && role != Role::replica && !control->rule_follows_files)
        add_notice(json,
                   "paused: the next stop does not hand over; `tanist resume` ends the pause");
}

void add_differences(Json& json, const Control* control, const Layout& layout, Role role,
                     bool live) {
    // This node's own difference goes first, because a resync would spread its damage.
    add_problem(json, "differs", why_node_differs(layout, role));
    if (role == Role::replica || role == Role::witness) return;
    const Result<Json> verified = verified_json(layout, control);
    json["verified"] = verified ? *verified : Json();
    if (json.contains("superseded_by")) return live ? count_verified(json) : void();
    add_problem(json, "differs",
                verified
                    ? why_unequal(json)
                    : "a replica may differ, because the last comparison is not known: " +
                          verified.error().message + "; run: tanist verify " + layout.argument());
    if (live) count_verified(json);
    if (role == Role::primary) json["verifying"] = unfinished_replicas(layout, json);
}

void add_stopped(Json& json, const Control& control, const Layout& layout, Role role) {
    const std::string last = control.problem();
    add_problem(json, "stopped",
                stopped_advice(layout, role, json.contains("superseded_by")) +
                    (last.empty() ? "" : "; the last one said: " + last));
    if (role == Role::fenced && control->fence_lacks_mark != 0)
        add_problem(json, "fenced",
                    "the fence is incomplete: programs without the extension may still write until "
                    "a tanistd has run");
}

void add_live(Json& json, const Control& control, const Layout& layout, Role role) {
    Instant now = boot_now();
    CapturedPoint captured = control.captured();
    uint64_t end = captured.position.lsn.value;
    Position shown = captured.position;
    if (role == Role::replica)
        shown.lsn =
            Lsn{(layout.is_group() ? control->group.shown_lsn : control->applied_lsn).load()};
    const bool live = engine_lives(layout.ship_lock());
    json["position"] = to_string(shown);
    // A starting engine has not written the control block yet.
    const uint32_t process = live ? engine_process(layout) : control->engine_pid.load();
    const bool begins =
        live && (process != control->engine_pid.load() ||
                 control->engine_state.load() == static_cast<uint32_t>(EngineState::starting));
    const bool cannot_begin =
        begins && process == control->engine_pid.load() && !control.problem().empty();
    const std::string silence = cannot_begin ? control.problem()
                                : begins     ? why_starting(process)
                                : live       ? why_silent(control, layout, role)
                                             : "";
    json["engine"] = {{"pid", process == 0 ? Json() : Json(process)},
                      {"alive", live},
                      {"last_seen_seconds", seconds_since(control->engine_beat_ns.load(), now)}};
    json["log"] = {{"first", control->log_first_lsn.load()},
                   {"end", end},
                   {"durable", control->durable_lsn.load()},
                   {"bytes", control->log_bytes.load()}};
    if (role == Role::replica)
        add_replica(json, control, layout, shown.lsn.value, now, live && !begins);
    else if (role != Role::witness)
        add_primary(json, control, end, now, live && !begins);
    if (role == Role::replica) {
        const Result<Position> synced = read_primary_synced(layout);
        if (synced) json["primary_synced"] = to_string(*synced);
        if (!synced) add_problem(json, "directory", synced.error().message);
    }
    json["engine"]["answers"] = live && silence.empty();
    if (live) {
        add_problem(json, "silent", silence);
        add_problem(json, "engine", control.problem());
        add_problem(json, "path", control.problem(Topic::path));
        if (silence.empty()) add_problem(json, "stalled", why_stalled(control, role));
    } else {
        add_stopped(json, control, layout, role);
    }
    add_differences(json, &control, layout, role, live);
    json["notice"] = live ? control.notice() : control.notice(Topic::loss);
    if (live && !control.notice(Topic::hook).empty()) json["hook_failed"] = true;
    if (live && layout.is_group()) add_group(json, control->group, layout);
    if (live && control->notice_topic != Topic::restore)
        add_notice(json, describe_changed_file(layout, role));
    if (live) add_notice(json, describe_removed(layout));
    if (live && role == Role::replica) add_notice(json, describe_long_wal(layout));
    // A service takes its other settings anew at each start.
    const bool follows_files =
        !live || (role == Role::primary && control->rule_follows_files.load() != 0);
    if (follows_files || path_exists(layout.archive_rule()))
        add_notice(json, describe_overridden(layout, follows_files ? "" : "archive"));
    if (!follows_files) add_notice(json, describe_service_rule(layout));
    // A silent engine does not know of the newest commits.
    for (const char* unknown : {"data_at_risk", "lag"}) {
        if (!silence.empty() && json.contains(unknown)) json[unknown] = nullptr;
    }
    json["application"] = said_by_application(layout);
    if (live) add_running(json, control, layout, role, now);
}

// Requires: add_members().
void add_last_daemon(Json& json, const Layout& layout, Role role, const Control* control) {
    for (const std::string& sentence : notices_of_last_daemon(layout, role, control))
        add_notice(json, sentence);
    add_last_reported(json, layout);
    count_verified(json);
}

}  // namespace

Json status_document(const Layout& layout) {
    Json json{{"database", layout.named()},
              {"role", "unknown"},
              {"epoch", 0},
              {"position", "0:0"},
              {"lease", nullptr},
              {"engine", nullptr},
              {"problem", ""},
              {"problems", Json::object()},
              {"notice", ""},
              {"failover", nullptr}};
    Result<NodeFile> node = read_node_file(layout.node());
    if (node) {
        json["role"] = to_string(node->role);
        json["epoch"] = node->epoch.value;
        json["cluster"] = to_string(node->cluster);
        json["group"] = to_string(node->group);
        json["alarm"] = read_alarm(layout);
    }
    add_problem(json, "directory", node ? describe_copy(layout, *node) : node.error().message);
    if (json["problem"] != "") return json;
    add_problem(json, "removed", why_removed(layout));
    const Result<Control> control = Control::open(layout.control(), false, false);
    const bool leads = node->role == Role::primary || node->role == Role::fenced;
    if (leads && control && Epoch((*control)->superseded_by) > node->epoch) {
        node->superseded_by = Epoch((*control)->superseded_by);
        json["role"] = to_string(node->role = Role::fenced);
    }
    if (node->superseded_by.value != 0) json["superseded_by"] = node->superseded_by.value;
    if (path_exists(layout.suspect())) json["log_lost"] = true;
    if (const auto in = read_set_back(layout); in && in->value != 0)
        json["set_back_in"] = in->value;
    if (node->behind) {
        json["set_back"] = true;
        add_problem(json, "set_back", set_back_advice(layout));
    }
    if (control) {
        add_live(json, *control, layout, node->role);
    } else {
        const bool absent = control.error().code == Errc::not_found;
        add_problem(json, absent ? "stopped" : "directory",
                    absent ? stopped_advice(layout, node->role, json.contains("superseded_by"))
                           : control.error().message);
    }
    if (leads && !layout.is_group() && is_missing_or_empty(layout.db)) {
        add_problem(json, "directory",
                    layout.db +
                        " is missing; restore it, or stop tanistd and let a replica take over, "
                        "before a program makes an "
                        "empty one that the replicas follow");
    }
    const Status listed = add_members(json, layout, node->role, control ? &*control : nullptr);
    if (!listed) add_problem(json, "members", listed.error().message);
    if (!control) add_differences(json, nullptr, layout, node->role, false);
    // A control block knows no replica until an engine has shipped.
    if (leads && !json.contains("superseded_by")) add_problem(json, "differs", why_unequal(json));
    if (!flag(at(json, "engine"), "alive"))
        add_last_daemon(json, layout, node->role, control ? &*control : nullptr);
    add_unknown_position(json, layout, node->role);
    add_diverged(json, layout, node->role);
    if (node->role == Role::replica && json.contains("log_lost"))
        add_notice(json, lost_log_advice(layout, json.contains("set_back_in")));
    add_notice(json, describe_interrupted_move(layout));
    // A copy that was cut short leaves such a file.
    if (const Result<FileStat> file = stat_path(layout.settings()); file && file->bytes == 0)
        add_notice(json, layout.settings() + " is empty; if that is meant, put a comment into it");
    json.erase("operators");  // the status may be open to strangers
    return json;
}

std::string status_json(const Layout& layout) { return json_line(status_document(layout)); }

Result<Json> membership_json(const Layout& layout) {
    const NodeFile node = TANIST_TRY(read_set_up_node(layout));
    const Result<Control> control = Control::open(layout.control(), false, false);
    Json json{{"database", layout.named()}};
    TANIST_TRY(add_members(json, layout, node.role, control ? &*control : nullptr));
    return json;
}

}  // namespace tanist

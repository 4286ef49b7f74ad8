#include <future>

#include <algorithm>
#include <cmath>

#include "failover/cli/doctor/findings.h"
#include "failover/cli/groups.h"
#include "failover/cli/output.h"
#include "replicator/archive/lineage.h"
#include "replicator/archive/plan.h"
#include "replicator/authority/self_test.h"
#include "replicator/config/commit_settings.h"
#include "replicator/log/clean_stop.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/peer/status_poll.h"
#include "replicator/status/advice.h"
#include "replicator/status/differences.h"
#include "replicator/status/status.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

// The last change in the log of a primary whose engine does not run. Nothing ships it, so every
// copy must have it already. Zero: an engine runs, or the log has none.
struct LastChange {
    Position position;
    int64_t time_ns = 0;
};

std::string engine_command(const Layout& layout) {
    return "start its service, or: tanistd --engine --db " + layout.argument();
}

// A restore by mv or cp -p brings an old time, so the file is compared with the engine's note.
void find_replaced(const Layout& layout, const LastChange& last, Findings& findings) {
    const Result<Bytes> note = read_file(layout.clean_stop(), kCleanStopBytesMax);
    const std::optional<CleanStop> stop = note ? decode_clean_stop(*note) : std::nullopt;
    const Result<FileStat> file = stat_path(layout.db);
    if (!stop || stop->log_end.position < last.position || !file) return;
    const bool is_other = file->inode != stop->db_inode || file->bytes != stop->db_bytes ||
                          file->modified_ns != stop->db_modified_ns;
    if (!is_other && file->changed_ns == stop->db_changed_ns) return;
    findings.push_back(
        {"engine", is_other ? FindingLevel::fail : FindingLevel::warn,
         is_other ? "the database was replaced after its log, so its copies may differ"
                  : "chmod, chown, ln or cp -p has changed the database, so its copies may differ",
         engine_command(layout)});
}

void find_unlogged(const Layout& layout, const std::string& only, const LastChange& last,
                   Findings& findings) {
    if (layout.is_group()) {
        if (const Status packed = refuse_stale_pack(layout, only); !packed)
            findings.fails("engine", packed.error().message, engine_command(layout));
        return;
    }
    const auto written_ns = [](const std::string& path) {
        const Result<FileStat> file = stat_path(path);
        return file && file->bytes > 0 ? std::min(file->modified_ns, file->changed_ns) : 0;
    };
    const int64_t stopped_ns = written_ns(layout.clean_stop());
    const int64_t logged_ns = std::max(last.time_ns, stopped_ns);
    const bool has_frames = written_ns(layout.db + "-wal") > logged_ns;
    if (logged_ns == 0 || (!has_frames && written_ns(layout.db) <= logged_ns))
        return find_replaced(layout, last, findings);
    // Without a clean stop, a mere checkpoint writes the file, too.
    const bool is_sure = has_frames || stopped_ns + kFileClockLagNs >= last.time_ns;
    findings.push_back({"engine", is_sure ? FindingLevel::fail : FindingLevel::warn,
                        "the database was written after its log, so its copies may lack commits",
                        engine_command(layout)});
}

bool has_engine(const Layout& layout, const Json& status) {
    return flag(at(status, "engine"), "alive") || engine_lives(layout.ship_lock());
}

std::string damage_at_last_start(const Layout& layout, Role role) {
    const Result<Control> control = Control::open(layout.control(), false, false);
    if (control && (*control)->problem_topic == Topic::damage) return control->problem();
    return role == Role::replica ? "" : describe_misfit(layout);
}

void find_engine(const Layout& layout, const Json& status, Role role, Findings& findings) {
    const char* check = role == Role::replica ? "daemon" : "engine";
    const std::string silence = text(at(status, "problems"), "silent");
    if (!silence.empty()) {
        findings.fails(check, silence, "resume the process, or stop it");
    } else if (flag(at(status, "engine"), "alive")) {
        findings.passes(check, "running");
    } else if (const std::string why = damage_at_last_start(layout, role); !why.empty()) {
        findings.fails(check, "not running, and its last start has failed: " + why,
                       "after that: " + start_command(layout, role));
    } else if (role == Role::replica) {
        findings.fails(check, "not running: nothing reaches this replica",
                       start_command(layout, role));
    } else if (needs_service(layout, role)) {
        findings.fails(check, "not running: this node neither votes nor leads",
                       start_command(layout, role));
    } else {
        findings.warns(check, "not running: commits stay on this machine until it does",
                       "it starts with the next application that loads the extension, or: " +
                           start_command(layout, role));
    }
    if (std::string problem = text(at(status, "problems"), "engine"); !problem.empty()) {
        findings.fails(check, problem, "see " + layout.engine_log());
    }
    if (std::string problem = text(at(status, "problems"), "settings"); !problem.empty()) {
        findings.fails(check, problem, "");
    }
    if (text(status, "link") == "waiting" && flag(at(status, "engine"), "alive"))
        findings.warns(check, "no primary is connected",
                       "run `tanist doctor` on the primary; if there is none, see: tanist status " +
                           layout.argument());
    if (flag(at(status, "late"), "held"))
        findings.warns(check, "held: its readers see old data, and it cannot be promoted",
                       "tanist hold --release " + layout.argument());
    if (std::string notice = text(status, "notice"); !notice.empty()) {
        findings.warns(check, notice, "check that this is intended");
    }
}

// If voters elect the primary: reports whether automatic failover is possible, before it is needed.
void find_failover(const Json& status, Findings& findings) {
    if (const std::string problem = text(at(status, "problems"), "failover"); !problem.empty()) {
        findings.fails("failover", problem, "see docs/operations.md, \"Automatic failover\"");
    } else if (at(status, "failover").is_object()) {
        findings.passes("failover", "automatic");
    }
}

// A running daemon may have the address from its own options. This user may lack its credentials.
void find_authority(const Layout& layout, const Json& status, GroupId group, Findings& findings) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    const Json& reported = at(at(status, "failover"), "authority");
    const Json authority = reported.is_object() ? reported : Json::object();
    const std::string setting =
        authority.value("address", settings ? settings->failover.authority : "");
    if (setting.empty() || setting == "off") return;
    const std::chrono::milliseconds lease(authority.value("lease_ms", INT32_MAX));
    const Result<AuthorityAddress> address = parse_authority_address(setting);
    const Result<Nanos> took =
        address ? test_authority(*address, group, lease, -1) : address.error();
    if (!took) {
        return findings.fails("authority", took.error().message, "see docs/tasks/authority.md");
    }
    findings.passes("authority", address->place +
                                     " refused the two stale writes of four; one took " +
                                     say_seconds(std::chrono::duration<double>(*took).count()));
}

constexpr int kBasesMissed = 2;
constexpr Nanos kArchiveAnswersWithin = 10s;

Status find_conflict(const Layout& layout, const HistoryFolder& history, Findings& findings) {
    const std::vector<HistoryFolder> histories = TANIST_TRY(history.siblings());
    const std::vector<HistorySpan> all = TANIST_TRY(read_spans(histories));
    const std::vector<HistorySpan> spans = lineage_of(all, layout.db);
    for (const HistorySpan& span : spans) {
        if (span.history.group() != history.group()) continue;
        if (const std::string conflict = describe_conflict(spans, span); !conflict.empty())
            findings.fails("archive", conflict, "");
    }
    return ok_status();
}

// An engine and `restore_if_missing` choose by the database's path. `tanist restore` does not.
Status find_other_databases(const Layout& layout, const HistoryFolder& history,
                            Findings& findings) {
    const std::vector<HistoryFolder> histories = TANIST_TRY(history.siblings());
    if (histories.size() < 2) return ok_status();
    const std::vector<HistorySpan> all = TANIST_TRY(read_spans(histories));
    const Result<const HistorySpan*> chosen = choose_history(all, Latest{});
    if (!chosen && lineage_of(all, layout.db).size() != all.size())
        findings.warns("restore",
                       "a restore must name this node's folder " + history.where() +
                           ", because another database uses this archive",
                       "give each database or group an archive of its own");
    return ok_status();
}

// A running engine reports a conflict itself, and makes a base that is due.
void find_at_rest(const Layout& layout, const Settings& settings, const HistoryFolder& history,
                  const RestorePlan& plan, Findings& findings) {
    if (const Status read = find_conflict(layout, history, findings); !read)
        findings.warns("archive", "the other histories were not checked: " + read.error().message,
                       "");
    // No base is due before the first commit after the last one.
    const auto next = std::ranges::find_if(plan.logs, [&](const ArchivedFile& file) {
        return file.last.lsn() > plan.base.last.lsn();
    });
    if (next != plan.logs.end() &&
        (plan.time - next->time) / kBasesMissed > settings.archive.base_every) {
        findings.warns(
            "archive",
            "the last base is of " + to_string(plan.base.time) +
                ", so no later file expires; engines that end with short jobs finish no base",
            engine_command(layout));
    }
}

// An engine counts only the records that were lost since its start.
void find_missing_records(const Catalog& catalog, Findings& findings) {
    const ArchivedFile* next = nullptr;
    for (const Timeline& timeline : timelines_of(catalog)) {
        if (timeline.is_branch) continue;
        const ArchivedFile& last = *timeline.logs.back();
        if (next != nullptr && last.last.lsn() < next->from.lsn()) {
            return findings.warns("archive",
                                  "the archive lacks records between " + to_string(last.time) +
                                      " and " + to_string(next->time) +
                                      ", so no restore leads to that time",
                                  "if the store was away, raise log_bytes_max");
        }
        next = timeline.logs.front();
    }
}

Result<RestorePlan> plan_latest(const Layout& layout, const Settings& settings, GroupId group,
                                Findings& findings) {
    const Location location = settings.archive.location_for(layout.db);
    const auto key = TANIST_TRY(find_log_cipher(layout, settings));
    const std::unique_ptr<Store> store = open_store(location, -1);
    const HistoryFolder history(*store, location, group, key ? ArchiveKeys{key} : ArchiveKeys{});
    const Result<Catalog> catalog = history.list(HistoryFolder::Extent::recent);
    RestorePlan plan = TANIST_TRY(catalog ? plan_restore(history, catalog->complete(), Latest{})
                                          : catalog.error());
    if (const ArchivedFile* tip = catalog->tip(); tip != nullptr && catalog->lacks_part(*tip))
        return corrupt(history.where(tip->name()) + " has lost a part");
    find_missing_records(*catalog, findings);
    static_cast<void>(find_other_databases(layout, history, findings));  // it only warns
    if (!engine_lives(layout.ship_lock())) find_at_rest(layout, settings, history, plan, findings);
    const auto opens = [&](const ArchivedFile& file) {
        return file.key == 0 || file.key == history.key();
    };
    if (!opens(plan.base) || !std::ranges::all_of(plan.logs, opens))
        return refused("this node's key file does not open the newest state of the archive");
    TANIST_TRY(history.read_part(plan.base.name()));
    return plan;
}

// Asks the archive itself, so it needs no engine. This user may lack the daemon's credentials.
// `archived`: what a running engine has said before this call.
void find_restore(const Layout& layout, const NodeFile& node, const LastChange& last, Lsn archived,
                  Findings& findings) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings || !settings->archive.location) return;
    const Result<RestorePlan> plan = plan_latest(layout, *settings, node.group, findings);
    const std::string archive = to_string(settings->archive.location_for(layout.db));
    if (plan && plan->target.epoch > node.epoch) {
        return findings.fails("restore",
                              archive + " leads to " + to_string(plan->target) +
                                  ", the data of a later primary or of a clone that has booted",
                              "if this node is the rightful primary, give it another archive");
    }
    if (plan && plan->target < last.position) {
        return findings.fails("restore",
                              archive + " lacks the commits after " + to_string(plan->target),
                              engine_command(layout));
    }
    if (plan && plan->target.lsn < archived) {
        return findings.fails(
            "restore", archive + " has lost the commits after " + to_string(plan->target),
            "the engine archives again within five minutes; find out what has changed the archive");
    }
    if (plan) {
        return findings.passes("restore", archive + " leads to " + to_string(plan->target) + ", " +
                                              to_string(plan->time));
    }
    findings.push_back(
        {"restore", plan.error().code == Errc::invalid ? FindingLevel::warn : FindingLevel::fail,
         plan.error().message,
         "a running engine makes a base, unless it ends with a short program; see: tanist restore "
         "--list '" +
             archive + "'"});
}

void find_archive(const Json& archive, Findings& findings) {
    if (!archive.is_object()) return;
    const std::string failing = archive.value("failing", "");
    const uint64_t lost = number(archive, "lost");
    if (!failing.empty()) {
        findings.fails(
            "archive", failing,
            "the log is kept until log_bytes_max; a request that has failed is tried again");
    }
    if (lost > 0) {
        findings.fails(
            "archive", std::to_string(lost) + " records left the log before they were archived",
            archive.contains("base") ? "a new base follows by itself; raise log_bytes_max"
                                     : "copy the database as a new start of what can be restored");
    }
    if (failing.empty() && lost == 0) {
        findings.passes("archive", "through record " + std::to_string(number(archive, "through")));
    }
}

// The members, and the replicas that only the settings or the engine name.
// The replica's daemon needs many minutes to tell a wrong archive from a slow primary.
void find_successors_archive(const Layout& layout, GroupId group, Findings& findings) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings || !settings->archive.location || group.is_zero()) return;
    const Location location = settings->archive.location_for(layout.db);
    Event stop;
    const std::unique_ptr<Store> store = open_store(location, stop.fd());
    auto read = std::async(std::launch::async, [&] {
        return HistoryFolder(*store, location, group, {}).read_origin();
    });
    if (read.wait_for(kArchiveAnswersWithin) != std::future_status::ready) stop.signal();
    const Result<Origin> origin = read.get();
    if (origin)
        return findings.passes("archive", to_string(location) + " has this cluster's history");
    if (origin.error().code != Errc::not_found && origin.error().code != Errc::corrupt)
        return findings.warns("archive", "it was not checked: " + origin.error().message, "");
    findings.warns("archive",
                   "this node does not find the cluster's history: " + origin.error().message,
                   "mount its disk, and give all nodes the same archive");
}

std::vector<Member> replicas_of(const Layout& layout, const Json& status, Findings& findings) {
    const Result<std::vector<Member>> members = read_other_members(layout);
    if (!members)
        findings.fails("members", members.error().message, "copy that file from another member");
    std::vector<Member> replicas = members ? *members : std::vector<Member>();
    const auto add = [&](const std::string& endpoint) {
        if (std::ranges::count(replicas, endpoint, &Member::endpoint) == 0)
            replicas.push_back({.endpoint = endpoint, .plain = true});
    };
    Result<Settings> settings = read_settings(layout.settings(), Role::primary);
    if (settings) std::ranges::for_each(settings->replicas, add);
    // Only the engine knows the replicas that an application named in its URI.
    for (const Json& replica : at(status, "replicas")) add(text(replica, "endpoint"));
    return replicas;
}

std::string why_unreached(const PolledStatus& said) {
    if (!said.obstacle.empty()) return said.obstacle;
    return "nobody answers on " + said.endpoint +
           (said.runs ? "; a program runs there, but it hangs or has other keys"
                      : "; is tanistd running there, and is this its --listen endpoint?");
}

void find_alarm(const Layout& layout, const std::string& alarm, Findings& findings) {
    if (alarm.empty()) return;
    findings.fails(
        "security", alarm,
        "see docs/security.md, then: tanist keys show --clear-alarm " + layout.argument());
}

// What the running engine says of the replica. Empty: nothing.
Json session_with(const Json& status, const std::string& endpoint) {
    for (const Json& replica : at(status, "replicas")) {
        if (text(replica, "endpoint") == endpoint) return replica;
    }
    return Json::object();
}

// A node that waits for its first primary has no cluster.
bool is_of_other_cluster(const Json& status, const PolledStatus& said) {
    const std::optional<ClusterId> cluster = from_hex<ClusterId>(said.cluster);
    return cluster && !cluster->is_zero() && said.cluster != text(status, "cluster");
}

// After a failover, no node may be left that knows this primary's settings.
void find_successor(const Layout& layout, const Json& status, const PolledStatus& said,
                    Findings& findings) {
    const auto has_key = [](const Json& member) { return !text(member, "key").empty(); };
    for (const Json& member : at(status, "members")) {
        if (text(member, "endpoint") != said.endpoint) continue;
        if (text(member, "key").empty() && std::ranges::any_of(at(status, "members"), has_key))
            findings.warns("successor",
                           text(member, "name") +
                               " has no key beside members with keys, so no promotion is safe",
                           "see docs/security.md, \"From one machine to several\"");
        if (!flag(member, "may_lead")) continue;
        const Result<Settings> own = read_settings_with_rule(layout);
        const std::string lacks =
            what_successor_lacks(status, own ? *own : Settings{}, text(member, "name"), said);
        if (!lacks.empty()) findings.warns("successor", lacks, "");
    }
}

// For a replica that lags on purpose, only its log counts.
void find_lag(const Json& session, Findings& findings) {
    constexpr double kLongLagSeconds = 30;
    const double seconds = real(at(session, "lag"), "seconds").value_or(0);
    if (seconds <= kLongLagSeconds) return;
    findings.fails(
        "replicas",
        text(session, "endpoint") + " is " + std::to_string(std::lround(seconds)) + " s behind",
        "if that does not shrink, check its status, its disk and the network to it");
}

void find_unreached(const Layout& layout, const Json& session, const PolledStatus& said,
                    Findings& findings) {
    const std::string& endpoint = said.endpoint;
    const std::string state = text(session, "state");
    if (!said.asked) {
        findings.fails("replicas", "cannot ask " + endpoint + ": " + said.asked.error().message,
                       "mend that on this node, and run the doctor again");
    } else if (const std::string lookup = resolve(endpoint).failure; !lookup.empty()) {
        findings.fails("replicas", lookup, "");
    } else if (state == "streaming" || state == "syncing") {
        find_lag(session, findings);
        findings.fails("replicas", why_unreached(said),
                       "it has a session, so its link may be full or its port closed; run the "
                       "doctor again");
    } else if (state == "refused" && said.runs) {
        findings.fails("replicas", endpoint + " runs, and refuses this node",
                       "see its log; if it was away while the members changed, stop it and "
                       "give it a copy of " +
                           layout.members());
    } else {
        findings.fails("replicas", why_unreached(said),
                       "start it, open its port, or correct its address by `members move`; if "
                       "it is gone: tanist members remove " +
                           layout.argument() + " " + shell_word(endpoint));
    }
}

void find_replicas(const Layout& layout, const Json& status, const LastChange& last,
                   Findings& findings) {
    const std::vector<Member> replicas = replicas_of(layout, status, findings);
    if (std::ranges::all_of(replicas, &Member::witness)) {
        const std::string place = layout.is_group() ? "replica/" : "replica.db";
        findings.warns("replicas", "there is none: nothing is replicated",
                       "tanistd --db " + place +
                           " --listen tcp://127.0.0.1:7401, then: tanist members add " +
                           layout.argument() + " tcp://127.0.0.1:7401");
    }
    const std::vector<PolledStatus> answers =
        poll_status(layout, Settings{}, replicas, kPollPatience);
    find_links(layout, status, answers, findings);
    const auto is_listed_as_witness = [&](const std::string& endpoint) {
        return std::ranges::any_of(
            replicas, [&](const Member& one) { return one.witness && one.endpoint == endpoint; });
    };
    for (const PolledStatus& said : answers) {
        const std::string& endpoint = said.endpoint;
        const Json session = session_with(status, endpoint);
        const std::string state = text(session, "state");
        if (said.reached && state == "refused") {
            findings.fails("replicas",
                           endpoint + " refuses this primary: " + text(session, "reason"),
                           "see the status there, and docs/errors.md");
        } else if (is_of_other_cluster(status, said)) {
            findings.fails("replicas", endpoint + " belongs to another cluster",
                           "take it out of `replicas`, or: tanist members remove " +
                               layout.argument() + " " + shell_word(endpoint));
        } else if (said.role == "primary" && said.epoch.value > number(status, "epoch")) {
            findings.fails("replicas",
                           endpoint + " is the primary of a later epoch, so this node has old data",
                           "to follow it: " + start_command(layout, Role::replica));
        } else if (said.role == "replica" && said.log_end < last.position) {
            findings.fails("replicas",
                           endpoint + " lacks the commits after " + to_string(said.log_end),
                           engine_command(layout));
        } else if (said.role == "replica" && !path_exists(layout.log()) &&
                   !has_engine(layout, status)) {
            findings.fails("replicas",
                           endpoint + " may lack all data, because no engine has begun a log here",
                           engine_command(layout));
        } else if (said.role == "replica" && is_listed_as_witness(endpoint)) {
            findings.fails(
                "replicas",
                endpoint + " is a replica, and gets no data because it was added as a witness",
                "remove that member, and add it without --witness");
        } else if (said.is_incomplete) {
            findings.fails("replicas", endpoint + " runs, and cannot read its state",
                           "see its status");
        } else if (said.role == "replica" && !said.whole && !has_engine(layout, status)) {
            findings.fails("replicas", endpoint + " has no whole database, and needs a sync",
                           engine_command(layout));
        } else if (said.reached) {
            find_lag(session, findings);
            findings.passes("replicas", endpoint + " answers");
            if (said.role == "replica") find_successor(layout, status, said, findings);
        } else {
            find_unreached(layout, session, said, findings);
        }
    }
}

void find_log(const Layout& layout, const Json& status, LastChange& last, Findings& findings) {
    if (path_exists(layout.damaged_log())) {
        findings.warns(
            "log", "a damaged log was set aside, and may have commits that no other node has",
            "if this node has followed its primary since, and no failover came between, remove " +
                layout.damaged_log() + "*");
    }
    if (!path_exists(layout.log())) return findings.passes("log", "not begun yet");
    auto cipher = log_cipher_of(layout.log());
    LastChange before;
    const auto visit = [&](const std::string&, uint64_t, const RecordHeader& record) {
        if (record.kind == RecordKind::abort) last.position = before.position;
        if (record.kind == RecordKind::commit || record.kind == RecordKind::gap)
            before = std::exchange(last, {record.position(), record.commit_time_ns});
    };
    Result<LogWalk> walk = cipher ? walk_log(layout.log(), *cipher, true, visit) : cipher.error();
    if (!cipher || (!walk && walk.error().code == Errc::refused))
        return findings.fails("log", walk.error().message, "keep the log: no damage was found");
    if (!walk && text(status, "role") == "replica") {
        return findings.fails("log", walk.error().message,
                              "if the primary is lost, keep the log and promote; only while it "
                              "runs, stop the engine and move " +
                                  layout.log() + " away");
    }
    if (!walk) {
        return findings.fails(
            "log", walk.error().message,
            "promote a replica if you have one; otherwise stop the engine, and move " +
                layout.log() + " away");
    }
    findings.passes("log", std::to_string(walk->records) + " records to " +
                               to_string(walk->end.position) + ", tail " + walk->tail);
}

// No problem of the status may pass. Each sentence has its remedy.
void find_other_problems(const Json& problems, Findings& findings) {
    constexpr std::array kWithOwnCheck{"stopped", "silent", "engine", "settings", "group"};
    for (const auto& problem : problems.items()) {
        const std::string& kind = problem.key();
        const auto has_failed = [&](const Finding& one) {
            return one.check == kind && one.level == FindingLevel::fail;
        };
        if (problem.value() == "" || std::ranges::count(kWithOwnCheck, kind) != 0 ||
            std::ranges::any_of(findings, has_failed))
            continue;
        findings.push_back({kind, kind == "fenced" ? FindingLevel::warn : FindingLevel::fail,
                            text(problems, kind.c_str()), ""});
    }
}

void find_failed_comparisons(const Layout& layout, const Json& status, Findings& findings) {
    for (const Json& replica : at(status, "verifying")) {
        const std::string failure = text(replica, "failure");
        if (failure.empty()) continue;
        findings.warns(
            "verify",
            "the regular comparison with " + text(replica, "endpoint") + " failed: " + failure,
            "it is repeated later; to repeat it now: tanist verify " + layout.argument());
    }
}

}  // namespace

void find_replication(const Layout& layout, const std::string& only, Findings& findings) {
    Result<NodeFile> node = read_node_file(layout.node());
    if (!node) {
        const bool absent = node.error().code == Errc::not_found;
        findings.push_back(
            {"replication", absent ? FindingLevel::warn : FindingLevel::fail,
             absent ? "not set up" : node.error().message,
             absent ? "to replicate it: " + advise_set_up(layout) : "restore the file"});
        return;
    }
    if (const std::string copy = describe_copy(layout, *node); !copy.empty()) {
        return findings.fails("replication", copy, "");
    }
    findings.passes("replication", std::string(to_string(node->role)) + ", epoch " +
                                       std::to_string(node->epoch.value));
    const Json status = status_document(layout);
    find_alarm(layout, text(status, "alarm"), findings);
    if (const std::string question = text(status, "question"); !question.empty()) {
        findings.warns("diverged", question,
                       "for the commands: tanist status " + layout.argument());
    }
    find_engine(layout, status, node->role, findings);
    find_failover(status, findings);
    find_own_address(layout, status, findings);
    LastChange last;
    find_log(layout, status, last, findings);
    const bool runs = has_engine(layout, status);
    if (runs) last = {};
    if (node->role == Role::primary) {
        if (!runs && path_exists(layout.log())) find_unlogged(layout, only, last, findings);
        find_replicas(layout, status, last, findings);
        find_failed_comparisons(layout, status, findings);
        const Json& archive = at(status, "archive");
        find_archive(archive, findings);
        // Only a store has bases. An archive_command goes its own pace.
        const Lsn archived(runs && archive.contains("base") ? number(archive, "through") : 0);
        find_restore(layout, *node, last, archived, findings);
    }
    if (node->role == Role::replica) find_successors_archive(layout, node->group, findings);
    find_authority(layout, status, node->group, findings);
    Json problems = at(status, "problems");
    if (problems.contains("differs")) problems["differs"] = why_differs(layout, status, only);
    find_other_problems(problems, findings);
}

}  // namespace tanist

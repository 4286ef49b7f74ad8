#include <algorithm>
#include <cstdio>
#include <thread>

#include "failover/cli/node_command.h"
#include "failover/cli/status_screen.h"
#include "failover/cli/way_on/way_on.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/setup.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr auto kWatchEvery = 1s;

// No line if there is no value.
std::string row(const char* label, const std::string& value) {
    return value.empty() ? "" : label + value + "\n";
}

std::string say_time(const Json& json, const char* key) {
    const std::optional<double> seconds = real(json, key);
    return seconds ? say_seconds(*seconds) : "none";
}

std::string say_lag(const Json& lag) {
    if (lag.is_null()) return "unknown";
    const uint64_t commits = number(lag, "transactions");
    if (commits == 0 && real(lag, "seconds").value_or(0) == 0) return "none";
    if (commits == 0) return "perhaps " + say_time(lag, "seconds") + "; see the primary's status";
    return std::to_string(commits) + (commits == 1 ? " commit, " : " commits, ") +
           say_bytes(number(lag, "bytes")) + ", " + say_time(lag, "seconds");
}

std::string say_heard(const Json& json, const char* key) {
    return real(json, key) ? say_time(json, key) + " ago" : "never";
}

std::string say_sync(const Json& json) {
    const Json& sync = at(json, "sync");
    const uint64_t total = number(sync, "total_bytes");
    if (total == 0) return "";
    return say_bytes(number(sync, "done_bytes")) + " of " + say_bytes(total);
}

std::string say_engine(const Json& status) {
    const Json& engine = at(status, "engine");
    if (!flag(engine, "alive")) return "not running";
    const uint64_t pid = number(engine, "pid");
    if (pid == 0) return "starting";
    const std::string process = "process " + std::to_string(pid);
    if (flag(engine, "answers")) return "running, " + process;
    return "silent for " + say_time(engine, "last_seen_seconds") + ", " + process;
}

std::string render_replicas(const Json& status) {
    const Json& replicas = at(status, "replicas");
    if (!replicas.is_array() || replicas.empty())
        return at(status, "members").size() > 1 && flag(status, "position_unknown")
                   ? "  replicas   unknown"
                   : "  replicas   none";
    std::vector<std::vector<std::string>> rows = {
        {"  REPLICA", "STATE", "DURABLE", "APPLIED", "BEHIND", "HEARD", ""}};
    for (const Json& replica : replicas) {
        std::string remark = text(replica, "reason");
        if (remark.empty() && flag(replica, "late")) remark = "lags on purpose";
        if (std::string sync = say_sync(replica); !sync.empty()) remark += " " + sync;
        rows.push_back({"  " + text(replica, "endpoint"), text(replica, "state"),
                        std::to_string(number(replica, "durable")),
                        std::to_string(number(replica, "applied")), say_lag(at(replica, "lag")),
                        say_heard(replica, "heard_seconds_ago"), remark});
    }
    return table(rows);
}

std::string say_node(const Json& node) {
    return text(node, "name") + " at " + text(node, "endpoint");
}

// Leaves out the members that `voters` names.
std::string render_members(const Json& status, const Json& voters = {}) {
    const Json& members = at(status, "members");
    // Only a running daemon names the voters.
    const char* witness =
        flag(at(status, "engine"), "answers") ? " (witness without a vote)\n" : " (witness)\n";
    std::string out;
    for (const Json& member : members.size() > 1 ? members : Json()) {
        const auto is_it = [&](const Json& voter) {
            return text(voter, "name") == text(member, "name");
        };
        if (std::any_of(voters.begin(), voters.end(), is_it)) continue;
        out += "  member     " +
               (text(member, "endpoint").empty() ? text(member, "name") : say_node(member)) +
               (text(member, "state") == "primary" ? " (primary)" : "") +
               (flag(member, "witness") ? witness : "\n");
    }
    return out;
}

std::string render_authority(const Json& authority) {
    if (!authority.is_object()) return "";
    const std::string address = text(authority, "address");
    std::string out = "\n  authority  " + address.substr(0, address.find('?'));
    if (!flag(authority, "votes")) return out + ", without a vote";
    out += ", heard " + say_heard(authority, "heard_seconds_ago");
    if (const Json& record = at(authority, "record"); record.is_object()) {
        out += ", has epoch " + std::to_string(number(record, "epoch")) + " for " +
               text(record, "holder");
    }
    if (text(authority, "answer").empty()) return out;
    return out + "\n             last answer, after " + say_time(authority, "answer_seconds") +
           ": " + text(authority, "answer");
}

// The state of the elections. With manual failover: only the members.
std::string render_failover(const Json& status) {
    const Json& failover = at(status, "failover");
    if (!failover.is_object()) return render_members(status);
    const Json& leader = at(failover, "holder");
    const Json& policy = at(failover, "policy");
    std::string out = "  failover   automatic, this node is " + text(failover, "role") + ", gate " +
                      text(failover, "gate") + ", lease " + say_time(failover, "lease_seconds") +
                      ", promise " + say_time(failover, "promise_seconds");
    if (flag(policy, "paused")) out += "; PAUSED: no election without an operator";
    out += "\n  primary    " + (leader.is_object() ? say_node(leader) + ", elected for epoch " +
                                                         std::to_string(number(failover, "epoch"))
                                                   : std::string("none elected yet"));
    for (const Json& voter : at(failover, "voters")) {
        out += "\n  voter      " + say_node(voter) + (flag(voter, "witness") ? " (witness)" : "") +
               (flag(voter, "self") ? ", this node"
                                    : ", heard " + say_heard(voter, "heard_seconds_ago"));
    }
    out += render_authority(at(failover, "authority"));
    if (text(failover, "change") == "announced") {
        out +=
            "\n  change     a change of the voters is announced; a later primary takes writes only "
            "after a second election";
    } else if (text(failover, "change") == "listed") {
        out +=
            "\n  change     the list of voters is new, and has elected nobody yet as far as this "
            "node knows";
    }
    if (real(failover, "withholds_seconds")) {
        out += "\n  withholds  its vote for " + say_time(failover, "withholds_seconds") +
               ": an earlier promise of this node may still bind it";
    }
    if (std::string why = text(failover, "why_not"); !why.empty()) {
        out += "\n  eligible   no: " + why;
    }
    for (const Json& refusal : at(failover, "refusals")) {
        out += "\n  refused    by " + text(refusal, "name") + ": " + text(refusal, "reason");
    }
    // At other times the problem says the same.
    const bool unsaid = text(failover, "phase") == "starting" || flag(failover, "leaderless");
    return out + "\n" + render_members(status, at(failover, "voters")) +
           row("  note       ", unsaid ? text(failover, "note") : "");
}

// The rule for commits, unless a connection chose otherwise. "": no engine has published it.
std::string render_rule(const Json& status) {
    const Json& rule = at(status, "commit_rule");
    if (!rule.is_object()) return "";
    const std::string ack = text(rule, "ack");
    std::string out = "  commits    " + (ack == "async" ? "async" : "wait for " + ack);
    if (ack != "async") {
        out += ", " + text(rule, "commit_mode") + ", on_timeout " + text(rule, "on_timeout") +
               " after " + say_time(rule, "ack_timeout_seconds");
    }
    if (std::string lag = text(rule, "max_lag"); lag != "off") out += ", max_lag " + lag;
    for (const Json& own : at(rule, "of_connections"))
        out += "; a connection depends on " + own.get<std::string>();
    return out + "\n";
}

// "" if nothing is archived.
std::string render_archive(const Json& status) {
    const Json& archive = at(status, "archive");
    if (!archive.is_object()) return "";
    std::string out = "  archive    through record " + std::to_string(number(archive, "through"));
    if (archive.contains("base")) {
        out += archive["base"].is_null() ? ", NO BASE KNOWN"
                                         : ", base at " + std::to_string(number(archive, "base"));
    }
    if (const uint64_t lost = number(archive, "lost"); lost > 0) {
        out += ", " + std::to_string(lost) + " records left the log before";
    }
    if (std::string why = text(archive, "failing"); !why.empty()) out += "; FAILING: " + why;
    return out + "\n";
}

// "" if the replicas' databases were never compared with this one.
std::string render_verified(const Json& status) {
    const Json& verified = at(status, "verified");
    if (!verified.is_object()) return "";
    const uint64_t pages = number(verified, "differing_pages");
    const uint64_t uncompared = number(verified, "uncompared");
    return "  verified   " + say_heard(verified, "seconds_ago") + ", at " +
           text(verified, "position") + ": " +
           (pages == 0 ? "no page differs" : std::to_string(pages) + " pages differ") +
           (uncompared == 0 ? "" : "; replicas not compared: " + std::to_string(uncompared)) + "\n";
}

// A line for each replica that has not finished the regular comparison.
std::string render_verifying(const Json& status) {
    std::string out;
    for (const Json& replica : at(status, "verifying")) {
        const std::string failure = text(replica, "failure");
        out += "  verifying  " + text(replica, "endpoint") + ", next page " +
               std::to_string(number(replica, "next_page")) +
               (failure.empty() ? "" : "; the last try failed: " + failure) + "\n";
    }
    return out;
}

// "" unless the replica applies late on purpose.
std::string render_late(const Json& status) {
    const Json& late = at(status, "late");
    if (!late.is_object()) return "";
    return "  late       " +
           (flag(late, "held") ? std::string("held by an operator")
                               : say_time(late, "delay_seconds") + " on purpose") +
           ", commits that wait: " +
           (at(late, "waiting").is_null() ? "unknown" : std::to_string(number(late, "waiting"))) +
           "\n";
}

// "" unless the node is a group.
std::string render_databases(const Json& all) {
    if (!all.is_object()) return "";
    std::string out = "  databases  " + std::to_string(number(all, "count")) + ", pending " +
                      std::to_string(number(all, "pending")) + ", with a problem " +
                      std::to_string(number(all, "with_problem")) + "\n";
    std::set<std::string> said;  // all databases of a missing directory have its problem
    for (const Json& one : at(all, "problems")) {
        if (said.insert(text(one, "problem")).second)
            out += "  problem    " + text(one, "problem") + "\n";
    }
    const Json& asked = at(all, "asked");
    if (!asked.is_object()) return out;
    return out + "  database   " + text(asked, "name") + ": " +
           (text(asked, "problem").empty() ? "in the pack, " + say_bytes(number(asked, "bytes"))
                                           : text(asked, "problem")) +
           "\n";
}

// "" if no diverged commits wait. A group saves whole databases, which need no export.
std::string render_question(const Json& status) {
    if (text(status, "question").empty()) return "";
    std::string out = row("  question   ", text(status, "question"));
    const auto step = [&](const std::string& line) { out += "             " + line + "\n"; };
    step("there, to see them:   tanist diverged list DATABASE");
    step(status.contains("databases")
             ? "to apply them:        copy their rows from the listed files to the primary"
             : "to apply them:        tanist diverged export DATABASE NAME out.db, check its "
               "rows, and write them to the primary");
    step("then, or instead:     tanist diverged drop DATABASE");
    return out;
}

std::string render(const Json& status) {
    const std::string role = text(status, "role");
    const Json& log = at(status, "log");
    const bool is_unknown = flag(status, "position_unknown");
    std::string out = text(status, "database") + "\n  " + role + ", epoch " +
                      std::to_string(number(status, "epoch")) + ", position " +
                      (is_unknown ? "unknown until tanistd runs" : text(status, "position")) + "\n";
    out += std::string(role == "replica" || role == "witness" ? "  daemon     " : "  engine     ") +
           say_engine(status) + "\n";
    if (!log.is_null() && !is_unknown) {
        out += "  log        records " + std::to_string(number(log, "first")) + " to " +
               std::to_string(number(log, "end")) + ", durable to " +
               std::to_string(number(log, "durable")) + ", " + say_bytes(number(log, "bytes")) +
               "\n";
    }
    out += row("  problem    ", text(status, "problem"));
    if (const Json& way = at(status, "way_on"); way.is_object()) {
        out += "  way on     " + text(way, "why") + ":\n             on " + text(way, "on") + ": " +
               text(way, "command") + "\n";
    }
    out += render_question(status);
    out +=
        row("  alarm      ", text(status, "alarm")) + row("  notice     ", text(status, "notice"));
    if (const Json& said = at(status, "application"); said.is_object()) {
        out += "  said       " + text(said, "said") + " (" + text(said, "time") + ")\n";
    }
    out += row("  earlier    ", text(status, "last_reported"));
    out += render_databases(at(status, "databases")) + render_failover(status);
    if (role == "witness") {
        return out + (at(status, "failover").is_object()
                          ? "  state      a voter without data"
                          : "  state      no vote: a witness votes only while it runs in a group "
                            "with automatic failover");
    }
    if (role == "replica" && is_unknown) return out + render_late(status) + "  behind     unknown";
    if (role == "replica") {
        std::string state = text(status, "state");
        if (std::string sync = say_sync(status); !sync.empty()) state += ", " + sync;
        out += "  state      " + state + "\n";
        out += "  behind     " + say_lag(at(status, "lag")) + "\n" + render_late(status);
        out += "  primary    heard " + say_heard(status, "primary_heard_seconds_ago") +
               ", its end is " + std::to_string(number(status, "primary_end"));
        return out;
    }
    out += render_rule(status);
    if (std::string rule = text(at(status, "commits_confirmed"), "degraded"); !rule.empty()) {
        out += "  degraded   commits are not confirmed by " + rule + "\n";
    } else if (flag(at(status, "commits_confirmed"), "ordered")) {
        out += "  degrade    ordered while a member is missing; every ack in use is met\n";
    }
    out += render_archive(status) + render_verified(status) + render_verifying(status);
    out += "  at risk    " + say_lag(at(status, "data_at_risk")) + "\n";
    return out + render_replicas(status);
}

// One line, for --watch without a terminal.
std::string render_line(const Json& status) {
    const Json& engine = at(status, "engine");
    std::string line = text(status, "role") + " " +
                       (flag(status, "position_unknown") ? "unknown" : text(status, "position")) +
                       " engine ";
    line += !flag(engine, "alive") ? "stopped" : flag(engine, "answers") ? "running" : "silent";
    line += text(status, "role") == "replica" ? " behind " + say_lag(at(status, "lag"))
                                              : " at risk " + say_lag(at(status, "data_at_risk"));
    if (flag(at(status, "late"), "held")) line += " held";
    for (const Json& replica : at(status, "replicas")) {
        line += " | " + text(replica, "endpoint") + " " + text(replica, "state") + " behind " +
                say_lag(at(replica, "lag"));
    }
    if (const uint64_t count = number(at(status, "databases"), "with_problem"))
        line += " | databases with a problem: " + std::to_string(count);
    for (const std::string& why :
         {text(status, "alarm"), text(status, "problem"), text(at(status, "archive"), "failing")}) {
        if (!why.empty()) line += " | " + printable(why);
    }
    return line;
}

// With an address, asks with the identity of `as`, or with a new key that no node knows.
Result<StatusText> ask_target(const Options& options) {
    if (!is_node_address(options.target)) return ask_status({{}, options.target, {}}, nullptr);
    const NodeAddress address = TANIST_TRY(parse_node_address(options.target));
    const Result<Identity> self = options.as.empty() ? Identity::create() : identity_of(options.as);
    return self ? ask_status(address, &*self) : self.error();
}

Result<Json> status_of(const Options& options) {
    if (!options.is_here()) {
        const StatusText answer = TANIST_TRY(ask_target(options));
        Json status = parse_json(answer.json);
        if (!status.is_object()) return corrupt("the node sent an invalid status");
        return status;
    }
    const Layout layout(options.target);
    const Result<NodeFile> node = read_set_up_node(layout);
    if (!node && node.error().code == Errc::not_found && !path_exists(layout.named()))
        return Error{Errc::not_found, layout.named() + " does not exist"};
    if (!node) return node.error();
    Json status = status_document(layout);
    if (const std::string& name = options.only; !name.empty())
        add_database(status, layout, name, packed_bytes(linked_sqlite(), layout, name));
    status["way_on"] = find_way_on(layout, status);
    return status;
}

void print_status_line(const Options& options) {
    const Result<Json> status = status_of(options);
    if (status) print_done(*status, render_line(*status), options.json);
    if (!status) print_error(status.error(), options.json, kExitFailed);
}

void redraw_status(const Options& options, StatusHistory& history) {
    const Result<Json> status = status_of(options);
    history.add(status ? json_line(*status) : "", boot_now());
    draw_status_screen(
        status ? render(*status) : options.target + "\n  problem    " + status.error().message,
        history);
}

}  // namespace

Exit run_status(const Options& options) {
    if (!options.watch) {
        const Json status = TANIST_TRY(status_of(options));
        return print_done(status, options.json ? "" : render(status), options.json);
    }
    for (StatusHistory history; std::ferror(stdout) == 0;) {
        terminal() && !options.json ? redraw_status(options, history) : print_status_line(options);
        std::this_thread::sleep_for(kWatchEvery);
    }
    return kExitFailed;
}

}  // namespace tanist

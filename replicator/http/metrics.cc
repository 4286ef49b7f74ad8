#include <set>

#include "replicator/base/text/json_text.h"
#include "replicator/http/answers.h"

namespace tanist {
namespace {

std::string escaped(const std::string& label) {
    std::string out;
    for (const char c : label) {
        if (c == '\\' || c == '"') out.push_back('\\');
        if (c == '\n') {
            out += "\\n";
        } else {
            out.push_back(c);
        }
    }
    return out;
}

// Writes metric families in order. An absent or null value is left out instead of written as zero,
// because an unknown value must not look healthy.
class Exposition {
  public:
    void family(const std::string& name, const char* type, const char* help) {
        name_ = "tanist_" + name;
        head_ = "# HELP " + name_ + " " + help + "\n# TYPE " + name_ + " " + type + "\n";
    }
    void sample(const Json& value, const std::string& label = "", const Json& is = {}) {
        if (!value.is_number() && !value.is_boolean()) return;
        text_ += std::exchange(head_, "") + name_;
        if (!label.empty())
            text_ += "{" + label + "=\"" + escaped(is.is_string() ? is : "") + "\"}";
        text_ += " " +
                 Json(value.is_boolean() ? double(value == true) : value.get<double>()).dump() +
                 "\n";
    }
    void gauge(const std::string& name, const char* help, const Json& value) {
        family(name, "gauge", help);
        sample(value);
    }
    void counter(const std::string& name, const char* help, const Json& value) {
        family(name, "counter", help);
        sample(value);
    }
    std::string take() { return std::move(text_); }

  private:
    std::string name_;
    std::string head_;
    std::string text_;
};

void add_node(Exposition& out, const Json& status) {
    out.family("role", "gauge", "1 for the role that this node has");
    out.sample(true, "role", at(status, "role"));
    out.gauge("epoch", "highest epoch that this node knows", at(status, "epoch"));
    out.gauge("daemon_alive", "1 while the engine or the replica's daemon runs and answers",
              at(at(status, "engine"), "answers"));
    out.gauge("problem", "1 while the status names a problem", !text(status, "problem").empty());
    out.gauge("alarm", "1 while a security alarm stands", !text(status, "alarm").empty());
    out.gauge("question", "1 while diverged commits wait for an operator",
              !text(status, "question").empty());
    out.gauge("hook_failed", "1 if the last hook has failed", flag(status, "hook_failed"));
    out.gauge("lease_seconds", "remaining time of the primary's lease", at(status, "lease"));
    const Json& log = at(status, "log");
    out.gauge("log_end_lsn", "last record of the log", at(log, "end"));
    out.gauge("log_durable_lsn", "last record of the log that is on the disk here",
              at(log, "durable"));
    out.gauge("log_bytes", "size of the log", at(log, "bytes"));
}

// Only a database that has a problem or is asked for gets a label, so the number of series stays
// small.
void add_databases(Exposition& out, const Json& all) {
    out.gauge("databases", "databases of the group", at(all, "count"));
    out.gauge("databases_pending", "databases that may differ from this node's pack",
              at(all, "pending"));
    out.gauge("databases_with_problem", "databases that are not replicated now",
              at(all, "with_problem"));
    out.counter("databases_found_total", "new databases", at(all, "found"));
    out.counter("databases_renamed_total", "renamed databases", at(all, "renamed"));
    out.counter("databases_removed_total", "deleted databases", at(all, "removed"));
    out.family("database_problem", "gauge", "1 while this database is not replicated");
    const Json& asked = at(all, "asked");
    std::set<Json> names(at(all, "differing").begin(), at(all, "differing").end());
    for (const Json& one : at(all, "problems")) names.insert(at(one, "name"));
    names.erase(at(asked, "name"));
    for (const Json& name : names) out.sample(true, "name", name);
    if (asked.is_object()) out.sample(!text(asked, "problem").empty(), "name", at(asked, "name"));
    out.family("database_bytes", "gauge", "size of the database that ?database= names");
    out.sample(at(asked, "bytes"), "name", at(asked, "name"));
}

void add_primary(Exposition& out, const Json& status) {
    out.counter("commits_total", "transactions captured since the engine started",
                at(status, "commits"));
    out.counter("rebases_total", "gaps that replicas had to sync past", at(status, "rebases"));
    out.counter("held_up_commits_total",
                "commits that waited a moment because the WAL was too long", at(status, "held_up"));
    out.gauge("bypassed_seconds_ago",
              "time since a commit without the extension ignored ack or lease",
              at(status, "bypassed_seconds_ago"));
    if (const std::string ack = text(at(status, "commit_rule"), "ack"); !ack.empty())
        out.gauge("commits_wait", "1 if this node's ack waits for replicas", ack != "async");
    const Json& risk = at(status, "data_at_risk");
    out.gauge("at_risk_transactions", "commits that no replica has on its disk",
              at(risk, "transactions"));
    out.gauge("at_risk_bytes", "their size", at(risk, "bytes"));
    out.gauge("at_risk_seconds", "age of the oldest of them", at(risk, "seconds"));
    const Json& verified = at(status, "verified");
    out.gauge("differing_pages",
              "pages of replicas' databases that differed when they were last compared",
              at(verified, "differing_pages"));
    out.gauge("verified_seconds_ago", "time since the replicas were last compared",
              at(verified, "seconds_ago"));
    out.gauge("uncompared_replicas", "replicas that the last comparison did not cover",
              at(verified, "uncompared"));
    const Json& confirmed = at(status, "commits_confirmed");
    if (!confirmed.is_object()) return;
    out.gauge("degraded", "1 while commits do not wait for replicas though they should",
              !at(confirmed, "degraded").is_null());
    out.counter("degradations_total", "times that commits stopped waiting for replicas",
                at(confirmed, "degradations"));
    out.counter("unconfirmed_commits_total",
                "commits that did not wait for replicas while degraded",
                at(confirmed, "unconfirmed"));
    out.gauge("committed_lsn", "records up to it are visible or taken back",
              at(confirmed, "committed"));
}

void add_archive(Exposition& out, const Json& archive) {
    if (!archive.is_object()) return;
    out.gauge("archived_lsn", "last record of the log that is archived", at(archive, "through"));
    out.gauge("archive_failing", "1 while archiving fails", !text(archive, "failing").empty());
    out.counter("archived_segments_total", "segments archived since the engine started",
                at(archive, "segments"));
    out.counter("archive_failures_total", "how often archiving failed", at(archive, "failures"));
    out.counter("archive_lost_records_total", "records that left the log unarchived",
                at(archive, "lost"));
    if (!archive.contains("base")) return;
    out.gauge("archive_overdue_seconds", "how long commits have waited beyond archive_every",
              at(archive, "overdue_seconds"));
    out.gauge("archive_restorable", "1 if a base leads to the end of the archive",
              Json(!archive["base"].is_null()));
}

void add_peers(Exposition& out, const Json& replicas) {
    if (!replicas.is_array()) return;
    out.family("replica_connected", "gauge", "1 while the replica streams or syncs");
    for (const Json& replica : replicas) {
        const Json& state = at(replica, "state");
        out.sample(state == "streaming" || state == "syncing", "replica", at(replica, "endpoint"));
    }
    const auto each = [&](const std::string& name, const char* help, const char* field,
                          bool of_lag) {
        out.family("replica_" + name, "gauge", help);
        for (const Json& one : replicas)
            out.sample(at(of_lag ? at(one, "lag") : one, field), "replica", at(one, "endpoint"));
    };
    each("received_lsn", "last record that the replica has received", "received", false);
    each("durable_lsn", "last record that the replica has synced", "durable", false);
    each("applied_lsn", "last record that the replica's readers see", "applied", false);
    each("lag_transactions", "commits that it has not applied", "transactions", true);
    each("lag_bytes", "their size", "bytes", true);
    each("lag_seconds", "age of the oldest of them", "seconds", true);
    each("heard_seconds_ago", "time since the replica's last message", "heard_seconds_ago", false);
}

void add_replica(Exposition& out, const Json& status) {
    out.gauge("applied_lsn", "last record that readers see here", at(status, "applied"));
    out.gauge("primary_end_lsn", "last record of the primary, as last heard",
              at(status, "primary_end"));
    out.gauge("primary_heard_seconds_ago", "since the primary's last message",
              at(status, "primary_heard_seconds_ago"));
    const Json& late = at(status, "late");
    out.gauge("apply_delay_seconds", "how much later this replica applies on purpose",
              at(late, "delay_seconds"));
    out.gauge("held", "1 while an operator holds this replica", at(late, "held"));
    out.gauge("waiting_transactions",
              "commits that this replica has and does not apply yet, on purpose",
              at(late, "waiting"));
    const Json& lag = at(status, "lag");
    out.gauge(
        "lag_transactions",
        "commits of the primary that readers do not see here; of a replica that applies late on "
        "purpose, those that its log lacks",
        at(lag, "transactions"));
    out.gauge("lag_bytes", "their size", at(lag, "bytes"));
    out.gauge("lag_seconds", "age of the oldest of them", at(lag, "seconds"));
}

}  // namespace

std::string metrics_text(const std::string& status_text) {
    const Json status = parse_json(status_text);
    Exposition out;
    if (!status.is_object()) return "";
    add_node(out, status);
    add_databases(out, at(status, "databases"));
    out.gauge("takes_writes", "1 while /primary answers 200",
              answer_http("/primary", std::nullopt, status_text).code == 200);
    if (at(status, "role") == "replica") {
        add_replica(out, status);
    } else {
        add_primary(out, status);
        add_archive(out, at(status, "archive"));
        add_peers(out, at(status, "replicas"));
    }
    return out.take();
}

}  // namespace tanist

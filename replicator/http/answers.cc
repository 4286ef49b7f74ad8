#include "replicator/http/answers.h"

#include "replicator/base/text/json_text.h"
#include "replicator/config/settings.h"

namespace tanist {
namespace {

constexpr double kHeardLately = 5;  // seconds

// CMake makes a string literal of page.html.
constexpr const char* kPage =
#include "replicator/http/page.inc"
    ;

HttpAnswer one_line(int code, const std::string& line) {
    return {.code = code, .body = line + "\n"};
}

constexpr const char* kPathLeadsElsewhere = "its path leads to a database that is not replicated";

// If the request has named a database of a group, the node and that database must both pass.
HttpAnswer verdict(const Json& status, std::string why_not) {
    if (why_not.empty()) why_not = text(at(at(status, "databases"), "asked"), "problem");
    return why_not.empty() ? one_line(200, "yes") : one_line(503, why_not);
}

std::string why_unhealthy(const Json& status) {
    if (at(at(status, "engine"), "answers") != true) {
        const std::string problem = text(status, "problem");
        return problem.empty() ? "the daemon does not answer" : problem;
    }
    if (const std::string alarm = text(status, "alarm"); !alarm.empty()) return alarm;
    return text(status, "problem");
}

std::string why_no_primary(const Json& status) {
    if (text(status, "role") != "primary") return "this node is " + text(status, "role");
    const Json& lease = at(status, "lease");
    if (lease.is_number() && lease.get<double>() <= 0) return "its lease is over";
    const Json& failover = at(status, "failover");
    if (failover.is_object() && text(failover, "gate") != "open") {
        return "its gate is " + text(failover, "gate");
    }
    if (flag(status, "refuses_writes")) return "its gate is closed";
    if (at(status, "problems").contains("path")) return kPathLeadsElsewhere;
    // If the file is missing, the next client would make an empty one.
    return text(at(status, "problems"), "directory");
}

std::string why_no_replica(const Json& status, std::optional<double> lag_most) {
    if (text(status, "role") != "replica") return "this node is " + text(status, "role");
    if (at(at(status, "engine"), "answers") != true) return "its daemon does not answer";
    if (at(status, "problems").contains("removed")) return "it was removed from its cluster";
    if (at(status, "problems").contains("path")) return kPathLeadsElsewhere;
    const std::optional<double> heard = real(status, "primary_heard_seconds_ago");
    const bool hears = text(status, "link") == "connected" && heard && *heard <= kHeardLately;
    if (!hears && text(status, "link") != "at_rest") return "it does not hear its primary";
    if (text(status, "data") == "damaged") return "its log or its database is damaged";
    // One file of a group must not end the reads of all others.
    if (!status.contains("databases") && !text(at(status, "problems"), "differs").empty())
        return "its database differs from the primary's";
    if (text(status, "data") != "whole")
        return "it is being brought up to date: " + text(status, "state");
    // After a start or a sync, the files of a group may be missing or of another history.
    if (const Json& files = at(status, "databases");
        number(status, "applied") == 0 && number(files, "pending") > number(files, "with_problem"))
        return "it is being brought up to date: its databases are pending";
    if (!lag_most) return "";
    if (at(status, "late").is_object()) return "it applies late on purpose";
    const Json& seconds = at(at(status, "lag"), "seconds");
    if (seconds.is_number() && seconds <= *lag_most) return "";
    return "it is " + seconds.dump() + " s behind";
}

HttpAnswer probe_replica(const Json& status, const std::optional<std::string>& lag) {
    std::optional<double> most;
    if (lag) {
        const auto parsed = parse_duration(*lag);
        if (!parsed.ok()) return one_line(400, parsed.error().message);
        most = std::chrono::duration<double>(*parsed).count();
    }
    return verdict(status, why_no_replica(status, most));
}

Json or_null(const std::optional<double>& value) { return value ? Json(*value) : Json(); }

// Another local user who knows the cluster id could act as the primary of a replica here
// (wire/authority.h).
Json without_ids(Json status) {
    for (const char* id : {"cluster", "group"}) status.erase(id);
    return status;
}

}  // namespace

HttpAnswer answer_http(const std::string& path, const std::optional<std::string>& lag,
                       const std::string& status_text) {
    const Json status = parse_json(status_text);
    if (!status.is_object()) return one_line(503, "no status");
    if (path == "/metrics") {
        return {200, "text/plain; version=0.0.4; charset=utf-8", metrics_text(status_text)};
    }
    if (path == "/health") return verdict(status, why_unhealthy(status));
    if (path == "/primary") return verdict(status, why_no_primary(status));
    if (path == "/replica") return probe_replica(status, lag);
    if (path == "/status") return {200, "application/json", without_ids(status).dump() + "\n"};
    if (path == "/") return {200, "text/html; charset=utf-8", kPage};
    return one_line(
        404, "there are /metrics, /health, /primary, /replica, /replica?lag=5s, /status and /");
}

HttpAnswer answer_overview(const std::string& status_text, const StatusHistory& history,
                           Instant now) {
    const Json status = parse_json(status_text);
    if (!status.is_object()) return one_line(503, "no status");
    const auto ago = [&](Instant when) {
        return std::chrono::duration<double>(now - when).count();
    };
    Json json{{"status", without_ids(status)},
              {"why_no_primary", why_no_primary(status)},
              {"why_no_replica", why_no_replica(status, std::nullopt)},
              {"samples", Json::array()},
              {"changes", Json::array()}};
    for (const StatusHistory::Sample& sample : history.samples()) {
        json["samples"].push_back({{"ago", ago(sample.when)},
                                   {"commits", or_null(sample.commits_per_second)},
                                   {"at_risk", or_null(sample.commits_at_risk)},
                                   {"lag", sample.lag_seconds}});
    }
    for (const StatusHistory::Change& change : history.changes()) {
        json["changes"].push_back({{"ago", ago(change.when)}, {"sentence", change.sentence}});
    }
    return {200, "application/json", json.dump() + "\n"};
}

}  // namespace tanist

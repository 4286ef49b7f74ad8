// This folder serves probes, metrics and the page. It may use config and status.
//
// The answers of `tanistd --http`, made from the node's status in JSON (status/status.h). Pure.
//
//   /metrics   Prometheus text format 0.0.4
//   /health    200 if the daemon runs and reports no problem, else 503 with the reason
//   /primary   200 if this node accepts writes now, else 503
//   /replica   200 if this replica hears its primary; with ?lag=5s also at most that far behind
//   /status    the status itself
//   /          the page for people, page.html
//   /overview  what that page shows; its form may change with the page
//
// /health, /primary and /replica are probes for load balancers, which only need the code. The body
// has the reason. In a group, ?database=acme.db also needs that database, without a problem.
#pragma once

#include <optional>
#include <string>

#include "replicator/status/status_history.h"

namespace tanist {

struct HttpAnswer {
    int code = 200;
    std::string type = "text/plain; charset=utf-8";
    std::string body;
};

// `lag`: the query parameter. Never fails: 404 for an unknown path, 400 for an invalid lag, 503 for
// an invalid status.
HttpAnswer answer_http(const std::string& path, const std::optional<std::string>& lag,
                       const std::string& status);
HttpAnswer answer_overview(const std::string& status, const StatusHistory& history, Instant now);
// The text for /metrics. Format: https://prometheus.io/docs/instrumenting/exposition_formats/
std::string metrics_text(const std::string& status);

}  // namespace tanist

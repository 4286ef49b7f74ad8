#include "replicator/status/status_history.h"

#include "replicator/base/text/json_text.h"

namespace tanist {
namespace {

using Facts = std::map<std::string, std::string>;

// Prefix of the keys of conditions. The end of a condition counts as a change, too.
constexpr char kCondition = '~';

Facts facts_of(const Json& status) {
    if (!status.is_object()) return {{"node", "this node does not answer"}};
    Facts facts = {{"node", "this node is " + text(status, "role") + " in epoch " +
                                at(status, "epoch").dump()}};
    for (const Json& replica : at(status, "replicas")) {
        const std::string endpoint = text(replica, "endpoint");
        facts["replica " + endpoint] = endpoint + " is " + text(replica, "state");
    }
    const Json& failover = at(status, "failover");
    if (const Json& holder = at(failover, "holder"); holder.is_object()) {
        facts["elected"] =
            text(holder, "name") + " is elected for epoch " + at(failover, "epoch").dump();
    }
    if (const std::string state = text(status, "state"); !state.empty()) {
        facts["state"] = "state: " + state;
    }
    // A problem is known by its kind, because its sentence may count seconds.
    for (const auto& problem : at(status, "problems").items()) {
        const std::string& kind = problem.key();
        facts[kCondition + kind] = "problem: " + text(at(status, "problems"), kind.c_str());
    }
    const auto condition = [&](const std::string& start, const std::string& rest) {
        if (!rest.empty()) facts[kCondition + start + rest] = start + rest;
    };
    condition("alarm: ", text(status, "alarm"));
    condition("question: ", text(status, "question"));
    condition("commits do not wait for ", text(at(status, "commits_confirmed"), "degraded"));
    if (flag(at(failover, "policy"), "paused")) condition("", "failover is paused");
    return facts;
}

// A replica that does not hear its primary knows nothing of the primary's commits.
bool follows(const Json& status) {
    return at(at(status, "engine"), "answers") == true && text(status, "link") == "connected" &&
           text(status, "data") == "whole";
}

std::map<std::string, double> lags_of(const Json& status) {
    std::map<std::string, double> lags;
    const auto take = [&](const std::string& endpoint, const Json& node) {
        if (const auto lag = real(at(node, "lag"), "seconds")) lags[endpoint] = *lag;
    };
    if (follows(status)) take("", status);
    for (const Json& replica : at(status, "replicas")) take(text(replica, "endpoint"), replica);
    return lags;
}

}  // namespace

void StatusHistory::add(const std::string& status_text, Instant now) {
    const Json status = parse_json(status_text);
    Facts facts = facts_of(status);
    for (const auto& [subject, sentence] : facts_) {
        if (!subject.starts_with(kCondition) || facts.contains(subject)) continue;
        if (status.is_object()) {
            changes_.push_back({now, "ended: " + sentence});
        } else {
            facts[subject] = sentence;  // no answer: the condition continues
        }
    }
    for (const auto& [subject, sentence] : facts) {
        const auto before = facts_.find(subject);
        const bool is_new = before == facts_.end() ||
                            (!subject.starts_with(kCondition) && before->second != sentence);
        if (is_new) changes_.push_back({now, sentence});
    }

    Sample sample{now, {}, real(at(status, "data_at_risk"), "transactions"), lags_of(status)};
    const auto commits = real(status, follows(status) ? "applied" : "commits");
    const bool same_counter = commits && commits_ && facts["node"] == facts_["node"];
    if (same_counter && *commits >= *commits_ && now > samples_.back().when) {
        const std::chrono::duration<double> passed = now - samples_.back().when;
        sample.commits_per_second = (*commits - *commits_) / passed.count();
    }
    samples_.push_back(std::move(sample));
    facts_ = std::move(facts);
    commits_ = commits;
    while (now - samples_.front().when > kSpan) samples_.pop_front();
    while (changes_.size() > kChangesMax) changes_.pop_front();
}

}  // namespace tanist

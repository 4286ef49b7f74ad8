#include "replicator/node/role/member_probes.h"

#include "replicator/base/text/host_port.h"
#include "replicator/config/host_name.h"
#include "replicator/config/settings.h"
#include "replicator/members/identity.h"
#include "replicator/members/member_list.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {
namespace {

constexpr Nanos kProbeEvery = 30s;
constexpr Nanos kProbeSilentEvery = 2s;
constexpr Nanos kProbePatience = 5s;

// Debian resolves the own host name to 127.0.1.1, and two machines may have one name.
bool leads_to_self(const std::string& endpoint, const std::vector<std::string>& listens) {
    const std::vector<std::string> found = resolve(endpoint).endpoints;
    if (found.empty() || !is_local_endpoint(found.front())) return false;
    return std::ranges::any_of(listens, [&](const std::string& own) {
        return own == found.front() ||
               (is_wildcard(own) && HostPort(own).port == HostPort(found.front()).port);
    });
}

}  // namespace

void MemberProbes::maintain(const Layout& layout, const std::vector<std::string>& listens) {
    follow_list(layout);
    for (auto& [endpoint, target] : targets_) {
        const std::optional<bool> answers = step(endpoint, target);
        if (!answers) continue;
        const bool is_reached = *answers && !leads_to_self(endpoint, listens);
        const std::lock_guard lock(mutex_);
        results_[endpoint] = is_reached;
    }
}

// Returns nothing unless a probe has just ended.
std::optional<bool> MemberProbes::step(const std::string& endpoint, Target& target) {
    const Instant now = boot_now();
    if (!target.probe) {
        if (now < target.due) return {};
        const Resolved found = resolve(endpoint);
        if (found.endpoints.empty() && found.failure.empty()) return {};
        target = {EndpointProbe(endpoint), now + kProbePatience};
    }
    const bool answers = target.probe->poll() == EndpointProbe::Seen::greeted;
    if (target.probe->fd() >= 0 && now < target.due) return {};
    target = {std::nullopt, now + (answers ? kProbeEvery : kProbeSilentEvery)};
    return answers;
}

void MemberProbes::follow_list(const Layout& layout) {
    const Result<FileStat> file = stat_path(layout.members());
    if (!file || list_stamp_ == std::pair(file->inode, file->changed_ns)) return;
    const Result<MemberList> list = read_member_list(layout);
    const Result<Identity> self = Identity::load(layout.identity());
    if (!list || !self) return;
    list_stamp_ = {file->inode, file->changed_ns};
    std::map<std::string, Target> targets;
    for (const Member& member : list->others(self->key()))
        targets[member.endpoint] = std::move(targets_[member.endpoint]);
    targets_ = std::move(targets);
    const std::lock_guard lock(mutex_);
    std::erase_if(results_, [&](const auto& result) { return !targets_.contains(result.first); });
}

void MemberProbes::forget() {
    list_stamp_ = {};
    targets_.clear();
    const std::lock_guard lock(mutex_);
    results_.clear();
}

Json MemberProbes::results() {
    const std::lock_guard lock(mutex_);
    return results_;
}

}  // namespace tanist

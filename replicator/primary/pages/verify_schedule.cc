#include "replicator/primary/pages/verify_schedule.h"

#include "replicator/base/background_pause.h"

namespace tanist {

VerifySchedule::VerifySchedule(Nanos interval, const Json& kept, int64_t set_up_unix_ns)
    : interval_(interval), began_unix_ns_(set_up_unix_ns) {
    if (!at(kept, "replicas").is_array()) return;
    began_unix_ns_ = static_cast<int64_t>(number(kept, "began_unix_ns"));
    for (const Json& replica : at(kept, "replicas")) {
        Progress& progress = awaited_[text(replica, "endpoint")];
        progress.failure = text(replica, "failure");
        if (const uint64_t page = number(replica, "next_page"); page >= 1 && page <= UINT32_MAX)
            progress.next_page = static_cast<uint32_t>(page);
    }
}

Json VerifySchedule::to_json() const {
    Json replicas = Json::array();
    for (const auto& [replica, progress] : awaited_) {
        replicas.push_back({{"endpoint", replica},
                            {"next_page", progress.next_page},
                            {"failure", progress.failure}});
    }
    return {{"began_unix_ns", static_cast<uint64_t>(began_unix_ns_)}, {"replicas", replicas}};
}

// A time in the future proves no recent pass.
Nanos VerifySchedule::until_pass(int64_t now_unix_ns) const {
    if (began_unix_ns_ < 0 || began_unix_ns_ > now_unix_ns) return Nanos(0);
    return std::max(interval_ - Nanos(now_unix_ns - began_unix_ns_), Nanos(0));
}

void VerifySchedule::begin_pass(const Replicas& members, int64_t now_unix_ns) {
    began_unix_ns_ = now_unix_ns;
    std::map<std::string, Progress> awaited;
    for (const std::string& replica : members) awaited[replica] = awaited_[replica];
    awaited_ = std::move(awaited);
}

// The replicas nearest to the end go first, so a new pass cannot keep them from finishing.
std::optional<VerifySchedule::Part> VerifySchedule::next_part(const Replicas& available,
                                                              Instant now) const {
    std::optional<Part> part;
    for (const std::string& replica : available) {
        const auto found = awaited_.find(replica);
        if (found == awaited_.end() || found->second.due > now) continue;
        const uint32_t page = found->second.next_page;
        if (!part || page > part->first_page) part = Part{{}, page};
        if (page == part->first_page) part->replicas.push_back(replica);
    }
    return part;
}

Nanos VerifySchedule::pause_after(Nanos part_took) const {
    return background_pause(part_took, retry_after());
}

void VerifySchedule::advance(const std::string& replica, uint32_t next_page) {
    if (awaits(replica)) awaited_[replica] = {next_page, "", {}};
}

void VerifySchedule::postpone(const std::string& replica, std::string failure, Instant now) {
    if (!awaits(replica)) return;
    awaited_[replica].failure = std::move(failure);
    awaited_[replica].due = now + retry_after();
}

}  // namespace tanist

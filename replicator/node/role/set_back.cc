#include "replicator/node/role/set_back.h"

#include <algorithm>

#include "replicator/config/state/suspect.h"
#include "replicator/peer/local/log_options.h"

namespace tanist {

Status keep_set_back(const Site& site, Epoch epoch) {
    TANIST_TRY(keep_suspect(site.layout, epoch));
    return site.host.suspect_log();
}

bool has_lost_before_boot(const NodeFile& node, Epoch epoch, const PolledStatus& said) {
    const Position had = node.before_boot;
    return had.epoch.next() == epoch && said.log_end.epoch == had.epoch &&
           std::min(said.log_end, said.primary_synced) > had;
}

bool has_forked(const LogPoint& own, const PolledStatus& said) {
    return own.position == said.last.position && LastRecord::of(own) != said.last;
}

Result<bool> is_behind(const Site& site, const NodeFile& node, const Furthest& heard) {
    for (const PolledStatus& said : heard.answers) {
        if (has_lost_before_boot(node, node.epoch, said)) return true;
    }
    const Position furthest = heard.expected_of(site.layout, node);
    if (furthest.epoch != node.epoch && heard.end.epoch != node.epoch) return false;
    bool differs = false;
    const auto compare = [&](const std::string&, uint64_t, const RecordHeader& record) {
        for (const PolledStatus& said : heard.answers)
            differs |= record.epoch == node.epoch && has_forked(record.point(), said);
    };
    const LogOptions options = TANIST_TRY(log_options(site.layout, site.settings));
    const Result<LogWalk> own = walk_log(site.layout.log(), options.cipher, false, compare);
    // A log that is missing, or damaged and set aside, has lost those records.
    if (!own && (own.error().code == Errc::not_found || is_damage(own.error()))) return true;
    if (!own) return own.error();
    return differs || (furthest.epoch == own->end.position.epoch && furthest > own->end.position);
}

}  // namespace tanist

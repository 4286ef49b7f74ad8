#include "replicator/node/role/set_back.h"

#include "replicator/config/state/suspect.h"
#include "replicator/peer/local/log_options.h"

namespace tanist {

Status keep_set_back(const Site& site, Epoch epoch) {
    TANIST_TRY(keep_suspect(site.layout, epoch));
    return site.host.suspect_log();
}

Result<bool> is_behind(const Site& site, const NodeFile& node, const Furthest& heard) {
    const Position furthest = heard.expected_of(site.layout, node);
    if (furthest.epoch != node.epoch) return false;
    const LogOptions options = TANIST_TRY(log_options(site.layout, site.settings));
    const Result<LogWalk> own = walk_log(site.layout.log(), options.cipher, false, {});
    // A log that is missing, or damaged and set aside, has lost those records.
    if (!own && (own.error().code == Errc::not_found || is_damage(own.error()))) return true;
    if (!own) return own.error();
    return furthest.epoch == own->end.position.epoch && furthest > own->end.position;
}

}  // namespace tanist

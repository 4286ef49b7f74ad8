#include "replicator/wire/loopback.h"

#include <algorithm>

#include "replicator/base/text/host_port.h"
#include "replicator/base/text/number.h"
#include "replicator/wire/address/endpoint_probe.h"

namespace tanist {
namespace {

constexpr Nanos kPauseLeast = 5ms;
constexpr Nanos kPauseMost = 1s;
// A longer handshake was refused, for example because the server did not find our key.
constexpr Nanos kHandshakeMost = 3s;
constexpr Nanos kObstacleAfter = 2s;

}  // namespace

uint16_t loopback_port(const std::string& endpoint) {
    return parse_number<uint16_t>(HostPort(endpoint).port).value_or(0);
}

Status Loopback::begin() {
    if (!announcements_.empty()) return ok_status();
    const CurvePair fresh = fresh_();
    KeyAnnouncement announced = TANIST_TRY(KeyAnnouncement::make(fresh.open, 0));
    announcements_.push_back(std::move(announced));
    pair_ = fresh;
    return ok_status();
}

Status Loopback::serve(const std::string& endpoint) {
    const uint16_t port = loopback_port(endpoint);
    for (const std::string& host : {std::string(), HostPort(endpoint).host}) {
        if (served_.contains({port, host})) continue;
        KeyAnnouncement announced = TANIST_TRY(KeyAnnouncement::make(pair_.open, port, host));
        announcements_.push_back(std::move(announced));
        served_.emplace(port, host);
    }
    return ok_status();
}

std::optional<CurveKey> LoopbackSearch::poll(Instant now) {
    if (now < next_poll_) return std::nullopt;
    next_poll_ = now + std::clamp<Nanos>((now - begun_) / 4, kPauseLeast, kPauseMost);
    PortHolder holder = holder_of_port(loopback_port(endpoint_), HostPort(endpoint_).host);
    // The host may be a name, and an earlier version announces none.
    if (!holder.key) holder = holder_of_port(loopback_port(endpoint_));
    if (!holder.key) {
        if (obstacle_.empty() && now - begun_ >= kObstacleAfter) find_obstacle(holder);
        return std::nullopt;
    }
    obstacle_.clear();
    if (*holder.key == key_ && now - opened_ < kHandshakeMost) return std::nullopt;
    key_ = *holder.key;
    opened_ = now;
    return key_;
}

void LoopbackSearch::find_obstacle(const PortHolder& holder) {
    if (!holder.user && refuses_connections(endpoint_)) return;  // nobody is there
    obstacle_ =
        "another user or program serves this port; for that user or a tunnel, start the other "
        "tanistd with --curve true and add its tanist:// address";
}

}  // namespace tanist

#include "replicator/primary/ship/send_window.h"

#include <algorithm>

namespace tanist {
namespace {

// Other traffic shrinks the window, too. So this bound is nearly the timeout of a session.
constexpr Nanos kAllowedWithoutLease = 2s;
static_assert(kAllowedWithoutLease + limits::kHeartbeatIdleEvery < limits::kPeerSilentAfter);

}  // namespace

// A renewal may take three quarters of the lease. That leaves room for a chunk beyond each window.
Nanos round_trip_allowed(std::optional<Nanos> lease, Nanos shortest) {
    const Nanos allowed = lease ? *lease / 4 : kAllowedWithoutLease;
    return std::max(allowed, shortest + allowed / 2);
}

std::optional<Ping> SendWindow::ping(Instant now) {
    // Each pong releases a burst. If the bursts were long, their own queue would shrink the window.
    const uint64_t between_pings = std::max(bytes_ / 16, kBytesMin / 2);
    const bool is_full = room() == 0;
    if (sent_ - pinged_ < (is_full ? 1 : between_pings)) return std::nullopt;
    pinged_ = sent_;
    pings_.push_back({sent_, sent_ - arrived_, is_full, now});
    return Ping{sent_};
}

void SendWindow::pong(const Pong& pong, Nanos allowed, Instant now) {
    std::optional<Unanswered> last;
    for (; !pings_.empty() && pings_.front().sent <= pong.bytes; pings_.pop_front())
        last = pings_.front();
    if (!last) return;
    arrived_ = last->sent;
    // The bytes in flight took this time. A shaper lets a burst pass at once, so one round trip
    // only doubles the window.
    const Nanos took = std::max(now - last->at, allowed / 2);
    const auto fits = static_cast<uint64_t>(static_cast<double>(last->in_flight) * allowed / took);
    if (took > allowed)
        bytes_ = std::clamp(fits, kBytesMin, bytes_);
    else if (last->was_full)
        bytes_ = std::max(fits, bytes_);
}

}  // namespace tanist

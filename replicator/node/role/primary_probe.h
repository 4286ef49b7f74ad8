// Finds out whether a replica reaches its primary. Only the primary dials, so a wrong address would
// first show after a switchover, when the successor lacks its replica.
#pragma once

#include <mutex>
#include <optional>

#include "replicator/base/rate_limit.h"
#include "replicator/members/member_list.h"
#include "replicator/wire/address/endpoint_probe.h"
#include "replicator/wire/address/resolver.h"

namespace tanist {

class PrimaryProbe {
  public:
    // Never waits for the network. Probes each address until it has answered once. Only one thread
    // calls this, about twice a second. `is_wanted`: false forgets the result.
    void maintain(const Layout& layout, bool is_wanted) {
        const Instant now = boot_now();
        if (probe_) {
            const EndpointProbe::Seen seen = probe_->poll();
            const bool answers = probe_->is_accepted() || seen == EndpointProbe::Seen::dropped;
            if (!answers && probe_->fd() >= 0 && now < give_up_) return;
            const Resolved found = resolve(address_);
            const bool is_looked_up = !found.endpoints.empty() || !found.failure.empty();
            if (answers) reached_ = address_;
            set_unreached(answers || !is_looked_up ? "" : address_);
            probe_.reset();
        }
        if (!is_wanted) return set_unreached("");
        if (!unreached().empty() || reads_.allows(now)) begin(layout, now);
    }

    // The primary's listed address, if it does not answer; else "". Any thread.
    std::string unreached() {
        const std::lock_guard lock(mutex_);
        return unreached_;
    }

  private:
    void begin(const Layout& layout, Instant now) {
        const Result<MemberList> list = read_member_list(layout);
        const Member* primary = list ? list->node_of(list->author) : nullptr;
        address_ = primary != nullptr ? primary->endpoint : "";
        if (address_ != unreached()) set_unreached("");
        if (address_.empty() || address_ == reached_) return;
        probe_.emplace(address_);
        give_up_ = now + 5s;
    }
    void set_unreached(const std::string& address) {
        const std::lock_guard lock(mutex_);
        unreached_ = address;
    }

    RateLimit reads_{2s};
    std::optional<EndpointProbe> probe_;
    std::string address_;  // of probe_
    std::string reached_;
    Instant give_up_;
    std::mutex mutex_;  // guards unreached_
    std::string unreached_;
};

}  // namespace tanist

#include "failover/core/values/hard_state.h"

namespace tanist::failover {

std::string why_invalid(const HardState& hard_state) {
    if (hard_state.serial == 0) return "a ballot's serial begins at 1";
    if (hard_state.node.is_zero()) return "a ballot without a node";
    if (hard_state.voted.epoch > hard_state.promised) return "a vote above the promise";
    if (hard_state.released > hard_state.promised) return "a release above the promise";
    return why_invalid(hard_state.config);
}

Result<LoadedHardState> newest_slot(ByteView file) {
    LoadedHardState loaded;
    for (size_t slot = 0; slot < 2; ++slot) {
        if (file.size() < (slot + 1) * kHardStateSlotBytes) continue;
        Result<HardState> read =
            decode_slot(file.subspan(slot * kHardStateSlotBytes, kHardStateSlotBytes));
        if (!read && read.error().code == Errc::version) return std::move(read).error();
        if (!read || (loaded.hard_state && loaded.hard_state->serial >= read->serial)) continue;
        loaded.hard_state = *std::move(read);
        loaded.next_slot = slot == 0 ? 1 : 0;
    }
    return loaded;
}

Result<LoadedHardState> judge_hard_state_file(ByteView file, const NodeKey& self,
                                              const PastEvidence& past) {
    LoadedHardState loaded = TANIST_TRY(newest_slot(file));
    const auto lost = [&](std::string why) {
        loaded.condition = HardStateCondition::lost;
        loaded.hard_state.reset();
        loaded.reason = std::move(why);
        return loaded;
    };
    if (!loaded.hard_state) {
        const bool had_past =
            past.member_before || past.log_epoch > Epoch(0) || past.token_epoch > Epoch(0);
        if (!file.empty()) return lost("the ballot file has no valid slot");
        if (had_past) return lost("the ballot file is gone");
        return loaded;
    }
    const HardState& hard_state = *loaded.hard_state;
    if (hard_state.node != self) return lost("the ballot file is another node's");
    if (hard_state.promised < past.token_epoch) return lost("the ballot is older than the token");
    if (hard_state.promised < past.log_epoch) return lost("the ballot is older than the log");
    loaded.condition = HardStateCondition::good;
    return loaded;
}

}  // namespace tanist::failover

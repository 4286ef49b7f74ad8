#include "replicator/election/hard_state_keeper.h"

#include <algorithm>

#include "replicator/base/bytes.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

// The canary overwrites the same bytes, which works on a full disk. With less free space than this,
// nothing else fits.
constexpr uint64_t kSpaceLeast = 64u << 10;

}  // namespace

HardStateKeeper::HardStateKeeper(failover::HardStateStore store, std::string canary,
                                 Nanos canary_every, Post post)
    : store_(std::move(store)),
      canary_(std::move(canary)),
      canary_every_(canary_every),
      post_(std::move(post)),
      thread_([this] { run(); }) {}

HardStateKeeper::~HardStateKeeper() {
    orders_.close();
    thread_.join();
}

void HardStateKeeper::run() {
    Instant tried{0};
    while (true) {
        // Checking the free space is cheap, so it is done more often than the canary.
        const bool fails = disk_is_full() || canary_fails_;
        if (disk_fails_.exchange(fails) != fails) post_(failover::event::Tick{});
        const Nanos left = std::min(canary_every_ - (boot_now() - tried), canary_every_ / 3);
        auto orders = orders_.wait(std::max(left, Nanos(0)));
        if (orders.empty() && orders_.closed()) return;
        std::optional<failover::Token> token;
        for (auto& order : orders) {
            if (order.token) token = std::move(order.token);
        }
        if (!orders.empty()) {
            const failover::HardState& newest = orders.back().hard_state;
            if (auto written = store_.write(newest, token); !written) {
                return post_(failover::event::PersistFailed{written.error().message});
            }
            post_(failover::event::Persisted{newest.serial});
        }
        if (boot_now() - tried < canary_every_) continue;
        tried = boot_now();
        try_canary();
    }
}

bool HardStateKeeper::disk_is_full() const {
    auto left = free_bytes(canary_);
    return left && *left < kSpaceLeast;
}

// A failing disk makes no progress, like one that hangs.
void HardStateKeeper::try_canary() {
    if (canary_.empty()) return;
    if (!canary_file_.is_open()) {
        if (auto opened = File::open(canary_, File::Mode::create))
            canary_file_ = *std::move(opened);
    }
    Bytes bytes;
    ByteWriter(bytes).u64(++canaries_);
    canary_fails_ =
        !canary_file_.is_open() || !canary_file_.write_at(0, bytes) || !canary_file_.sync_data();
    if (!canary_fails_ && !disk_is_full()) post_(failover::event::Progress{});
}

}  // namespace tanist

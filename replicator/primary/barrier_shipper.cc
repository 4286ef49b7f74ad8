#include "replicator/primary/barrier_shipper.h"

#include "replicator/peer/local/log_options.h"
#include "replicator/primary/ship_loop.h"

namespace tanist {

BarrierShipper::BarrierShipper(Control& control, RoleHost& host) : control_(control), host_(host) {}

BarrierShipper::~BarrierShipper() = default;

Status BarrierShipper::append_barrier(Epoch epoch) {
    RecordHeader record;
    record.kind = RecordKind::epoch;
    record.group = log_->group();
    record.epoch = epoch;
    record.commit_time_ns = unix_now_ns();
    TANIST_TRY(log_->begin(0));
    if (auto finished = log_->finish(record); !finished) return std::move(finished).error();
    TANIST_TRY(log_->publish());
    auto synced = TANIST_TRY(log_->sync());
    state_.end = synced;
    state_.durable = synced.position.lsn;
    return ok_status();
}

Status BarrierShipper::start(const SqliteApi& api, const Layout& layout, const Settings& settings,
                             const NodeFile& node) {
    auto options = TANIST_TRY(log_options(layout, settings));
    log_ = TANIST_TRY(Log::open(layout.log(), node.group, options));
    TANIST_TRY(append_barrier(node.epoch));
    state_.applied = Lsn(control_->applied_lsn.load());
    // Replicas show no more than this node does, and a delta sync copies the database at this
    // point.
    control_->committed_lsn.store(state_.applied.value);
    control_->durable_lsn.store(state_.durable.value);
    control_.set_captured({.position = state_.end.position});
    control_->replica_condition.store({ReplicaCondition::Link::elected});
    capture_ = std::make_unique<CaptureLoop>(api, CaptureLoopOptions{layout, settings, node.epoch},
                                             *log_, control_, [] {});
    capture_->expect_no_commits();
    ship_ = std::make_unique<ShipLoop>(
        api,
        ShipLoopOptions{.layout = layout,
                        .settings = settings,
                        .self = primary_identity(node, host_.peer_auth().identity().key()),
                        .host = &host_},
        *log_, control_, *capture_);
    return ship_->start();
}

void BarrierShipper::beat() { control_->engine_beat_ns.store(boot_now().ns); }

}  // namespace tanist

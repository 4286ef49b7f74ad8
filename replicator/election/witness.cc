#include "replicator/election/witness.h"

#include "replicator/os/this_process/program.h"
#include "replicator/process/daemonize.h"

namespace tanist {
namespace {

constexpr Nanos kWitnessBeat = 1s;  // heartbeat interval

}  // namespace

Witness::Witness(Control& control, RoleHost& host, ClusterId cluster)
    : control_(control), host_(host), cluster_(cluster) {
    control_->engine_state.store(static_cast<uint32_t>(EngineState::running));
    control_->engine_pid.store(static_cast<uint32_t>(process_id()));
    control_->engine_beat_ns.store(boot_now().ns);
    control_->role.store(static_cast<uint32_t>(Role::witness));
    control_.reset_problems();
    control_.reset_notices();
    thread_ = std::thread([this] { run(); });
}

Witness::~Witness() {
    stopping_.store(true);
    wake_.signal();
    thread_.join();
    control_->engine_state.store(static_cast<uint32_t>(EngineState::none));
}

void Witness::run() {
    while (!stopping_.load()) {
        host_.peer_auth().link().wait({wake_.fd(), host_.answers_fd()}, kWitnessBeat);
        wake_.drain();
        control_->engine_beat_ns.store(boot_now().ns, std::memory_order_relaxed);
        receive_all();
        host_.send_answers();
        host_.join_handler().tick();
    }
}

void Witness::receive_all() {
    PeerAuth& peer_auth = host_.peer_auth();
    while (auto incoming = peer_auth.link().receive()) {
        auto envelope = decode_envelope(incoming->envelope);
        if (!envelope || !peer_auth.admits(*incoming, *envelope)) continue;
        if (host_.serve(*incoming, *envelope)) continue;
        auto body = decode_body(*envelope, incoming->body.bytes());
        if (!body) continue;
        host_.join_handler().takes(
            *incoming, *envelope, *body,
            {cluster_, host_.epoch_guard().leader(), host_.epoch_guard().votes(), std::nullopt});
    }
}

}  // namespace tanist

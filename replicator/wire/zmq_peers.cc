#include "replicator/wire/zmq_peers.h"

#include <vector>

namespace tanist {
namespace {

constexpr size_t kPeersMax = 4096;

}  // namespace

Peer* Peers::find(LinkId link) {
    auto found = peers_.find(link);
    return found == peers_.end() ? nullptr : &found->second;
}

LinkId Peers::number_of(size_t binder, const std::string& routing_id, LinkId next) {
    std::string key = std::to_string(binder) + ":" + routing_id;
    if (auto found = numbers_.find(key); found != numbers_.end()) {
        mark_active(peers_.at(found->second));
        return found->second;
    }
    if (peers_.size() >= kPeersMax) forget(recent_.back());
    recent_.push_front(next);
    peers_.emplace(next, Peer{binder, routing_id, recent_.begin()});
    numbers_.emplace(std::move(key), next);
    return next;
}

void Peers::forget(LinkId link) {
    auto found = peers_.find(link);
    if (found == peers_.end()) return;
    numbers_.erase(std::to_string(found->second.binder) + ":" + found->second.routing_id);
    recent_.erase(found->second.recent);
    peers_.erase(found);
}

void Peers::forget_all_of(size_t binder) {
    std::vector<LinkId> links;
    for (const auto& [id, peer] : peers_) {
        if (peer.binder == binder) links.push_back(id);
    }
    for (LinkId id : links) forget(id);
}

}  // namespace tanist

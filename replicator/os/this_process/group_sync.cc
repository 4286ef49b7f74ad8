#include "replicator/os/this_process/group_sync.h"

#include <algorithm>

#include "replicator/os/this_process/shared_by_key.h"

namespace tanist {
namespace {

constexpr int kThrew = -1;

}  // namespace

std::shared_ptr<GroupSync> GroupSync::of(const std::string& path) {
    return shared_by_key<GroupSync>(std::pair(process_id(), path));
}

GroupSync::Ticket GroupSync::ask(uint64_t generation) {
    const std::lock_guard lock(mutex_);
    if (failure_ != 0 && bad_to_ == UINT64_MAX && generation != generation_) bad_to_ = asked_;
    generation_ = generation;
    return ++asked_;
}

void GroupSync::help(Ticket ticket, const Sync& sync) {
    std::unique_lock lock(mutex_);
    if (!syncing_ && done_ < ticket) lead(lock, sync);
}

int GroupSync::await(Ticket ticket, const Sync& sync) {
    std::unique_lock lock(mutex_);
    while (done_ < ticket) {
        if (syncing_) {
            settled_.wait(lock);
        } else {
            lead(lock, sync);
        }
    }
    return is_bad(ticket) ? failure_ : 0;
}

void GroupSync::lead(std::unique_lock<std::mutex>& lock, const Sync& sync) {
    const Ticket covered = asked_;
    syncing_ = true;
    lock.unlock();
    int code = kThrew;
    try {
        code = sync();
    } catch (...) {  // the waiting threads must still be woken
    }
    lock.lock();
    syncing_ = false;
    if (code != 0) {
        bad_from_ = std::min(bad_from_, done_ + 1);
        bad_to_ = UINT64_MAX;
        failure_ = code;
    }
    done_ = std::max(done_, covered);
    settled_.notify_all();
}

}  // namespace tanist

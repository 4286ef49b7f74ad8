// This folder has the threads that work beside packer and unpacker.
//
// Work on a thread of its own, for a caller that can go on without it.
#pragma once

#include <future>
#include <system_error>
#include <thread>

#include "replicator/base/result.h"

namespace tanist {

// If the system gives no thread, `work` does not run and the future is not valid. The future's
// destructor waits for the work.
template <class Work>
std::future<std::invoke_result_t<Work>> run_in_background(Work work) {
    try {
        return std::async(std::launch::async, std::move(work));
    } catch (const std::system_error&) {
        return {};
    }
}

inline Error needs_thread(const std::string& name) {
    return {Errc::io, name + " needs a thread, and the system gives none; raise its limit"};
}

// Runs the destructor of `thing` on a thread that nobody waits for, or else here.
template <class T>
void destroy_in_background(T thing) {
    try {
        std::thread([held = std::move(thing)] {}).detach();
    } catch (const std::system_error&) {
    }
}

template <class T>
bool is_running(const std::future<T>& work) {
    return work.valid() && work.wait_for(std::chrono::seconds(0)) == std::future_status::timeout;
}

}  // namespace tanist

// State that all threads of a process share, and that a child of fork() can use.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>

#include "replicator/os/this_process/program.h"

namespace tanist {

template <class Content>
struct ProcessTable {
    const int process = process_id();
    std::mutex mutex;  // guards `content`
    Content content;
};

// Returns this process's one table of that type. Any thread. The table is never destroyed, because
// a thread may run while its process exits.
//
// A child of fork() gets a copy. If the parent's table was locked at the fork, the copy is empty.
template <class Content>
ProcessTable<Content>& process_table() {
    static std::atomic<ProcessTable<Content>*> current{nullptr};
    ProcessTable<Content>* table = current.load();
    while (table == nullptr || table->process != process_id()) {
        auto made = std::make_unique<ProcessTable<Content>>();
        if (table != nullptr) {
            if (const std::unique_lock lock{table->mutex, std::try_to_lock})
                made->content = table->content;
        }
        if (current.compare_exchange_strong(table, made.get())) table = made.release();
    }
    return *table;
}

}  // namespace tanist

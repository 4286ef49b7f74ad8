// Objects that all users of one key in a process share.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "replicator/os/this_process/program.h"

namespace tanist {

// Returns the object for `key` that somebody still holds, or else a new T(arguments...). Any
// thread.
//
// A child of fork() finds its parent's objects, unless a thread was in this function at the fork.
// If a thread of the parent may have been using an object, put the process id into its key.
template <class T, class Key, class... Arguments>
std::shared_ptr<T> shared_by_key(const Key& key, Arguments... arguments) {
    struct Table {
        const int64_t process = process_id();
        std::mutex mutex;
        std::map<Key, std::weak_ptr<T>> objects;
        size_t sweep_at = 0;  // entries
    };
    static std::atomic<Table*> current{nullptr};
    Table* table = current.load();
    while (table == nullptr || table->process != process_id()) {
        auto made = std::make_unique<Table>();
        if (table != nullptr) {
            if (const std::unique_lock lock{table->mutex, std::try_to_lock})
                made->objects = table->objects;
        }
        if (current.compare_exchange_strong(table, made.get())) table = made.release();
    }
    const std::lock_guard lock(table->mutex);
    if (table->objects.size() >= table->sweep_at) {
        std::erase_if(table->objects, [](const auto& entry) { return entry.second.expired(); });
        table->sweep_at = 2 * table->objects.size();
    }
    std::weak_ptr<T>& entry = table->objects[key];
    std::shared_ptr<T> object = entry.lock();
    if (!object) entry = object = std::make_shared<T>(arguments...);
    return object;
}

}  // namespace tanist

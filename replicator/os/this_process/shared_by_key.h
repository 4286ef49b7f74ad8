// Objects that all users of one key in a process share.
#pragma once

#include <map>
#include <memory>
#include <mutex>

#include "replicator/os/this_process/process_table.h"

namespace tanist {

// Returns the object for `key` that somebody still holds, or else a new T(arguments...). Any
// thread.
//
// A child of fork() finds its parent's objects, unless a thread was in this function at the fork.
// If a thread of the parent may have been using an object, put the process id into its key.
template <class T, class Key, class... Arguments>
std::shared_ptr<T> shared_by_key(const Key& key, Arguments... arguments) {
    struct Content {
        std::map<Key, std::weak_ptr<T>> objects;
        size_t sweep_at = 0;  // entries
    };
    ProcessTable<Content>& table = process_table<Content>();
    const std::lock_guard lock(table.mutex);
    auto& [objects, sweep_at] = table.content;
    if (objects.size() >= sweep_at) {
        std::erase_if(objects, [](const auto& entry) { return entry.second.expired(); });
        sweep_at = 2 * objects.size();
    }
    std::weak_ptr<T>& entry = objects[key];
    std::shared_ptr<T> object = entry.lock();
    if (!object) entry = object = std::make_shared<T>(arguments...);
    return object;
}

}  // namespace tanist

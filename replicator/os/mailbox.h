// A queue between two threads of a node: any thread puts, one thread takes. A put signals the
// taker's Event, so the taker can wait in a poll loop.
#pragma once

#include <algorithm>
#include <condition_variable>
#include <iterator>
#include <mutex>
#include <utility>
#include <vector>

#include "replicator/os/event.h"

namespace tanist {

template <class T>
class Mailbox {
  public:
    void put(T item) {
        put_quietly(std::move(item));
        wake();
    }
    // Does not wake the taker. Use it if the taker polls soon anyway.
    void put_quietly(T item) {
        std::lock_guard lock(mutex_);
        items_.push_back(std::move(item));
    }
    // Makes no system call if the taker is awake already.
    void wake() {
        came_.notify_one();
        event_.signal();
    }
    // Puts all items at once and leaves `items` empty.
    void put_all(std::vector<T>& items) {
        if (items.empty()) return;
        put_all_quietly(items);
        wake();
    }
    void put_all_quietly(std::vector<T>& items) {
        std::lock_guard lock(mutex_);
        if (items_.empty())
            items_.swap(items);
        else
            std::move(items.begin(), items.end(), std::back_inserter(items_));
        items.clear();
    }
    // Takes all items. Does not wait.
    std::vector<T> take() {
        event_.drain();
        std::lock_guard lock(mutex_);
        return std::exchange(items_, {});
    }
    // Waits for an item, close() or the timeout. Returns all items.
    std::vector<T> wait(Nanos timeout) {
        std::unique_lock lock(mutex_);
        came_.wait_for(lock, timeout, [this] { return !items_.empty() || closed_; });
        return std::exchange(items_, {});
    }
    void close() {
        {
            std::lock_guard lock(mutex_);
            closed_ = true;
        }
        came_.notify_all();
        event_.signal();
    }
    bool closed() const {
        std::lock_guard lock(mutex_);
        return closed_;
    }
    int fd() const { return event_.fd(); }

  private:
    mutable std::mutex mutex_;  // guards items_ and closed_
    std::condition_variable came_;
    std::vector<T> items_;
    bool closed_ = false;
    Event event_;
};

}  // namespace tanist

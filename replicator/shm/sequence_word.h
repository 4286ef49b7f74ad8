// Reads and writes fields of the control block that a sequence word guards. Each word has one
// writer at a time. Only the sources of Control include this file.
#pragma once

#include <algorithm>

#include "replicator/os/event.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// How often a reader tries again while a writer is at work. A write is some dozen stores, so if it
// takes longer the writer has died, or has lost its processor.
constexpr int kReadTries = 10'000;

// Sequence words without fences, which thread sanitizer does not know. Every field is stored with
// release and loaded with acquire, which keeps the load between the two reads of the word.
class SequenceWriter {
  public:
    explicit SequenceWriter(std::atomic<uint32_t>& word)
        : word_(word), odd_(word.load(std::memory_order_relaxed) | 1) {
        word_.store(odd_, std::memory_order_relaxed);
    }
    ~SequenceWriter() { word_.store(odd_ + 1, std::memory_order_release); }
    SequenceWriter(const SequenceWriter&) = delete;
    SequenceWriter& operator=(const SequenceWriter&) = delete;

  private:
    std::atomic<uint32_t>& word_;
    uint32_t odd_;  // already odd if an earlier writer died
};

template <class Read>
bool read_consistently(const std::atomic<uint32_t>& word, Read read) {
    for (int i = 0; i < kReadTries; ++i) {
        const uint32_t before = word.load(std::memory_order_acquire);
        if ((before & 1) != 0) continue;
        read();
        if (word.load(std::memory_order_acquire) == before) return true;
    }
    return false;
}

// For reports. An empty one would read as "no problem" or "no replica", and no commit waits here.
template <class Read>
bool read_patiently(const std::atomic<uint32_t>& word, Nanos patience, Read read) {
    for (const Instant give_up = boot_now() + patience; !read_consistently(word, read);
         pause_for(std::chrono::milliseconds(1))) {
        if (boot_now() >= give_up) return false;
    }
    return true;
}

template <class T>
T get(const std::atomic<T>& field) {
    return field.load(std::memory_order_acquire);
}
template <class T>
void put(std::atomic<T>& field, T value) {
    field.store(value, std::memory_order_release);
}

// Text fields are zero-terminated and cut to fit.
using TextField = std::span<std::atomic<uint8_t>>;

inline void put_text(TextField field, const std::string& text) {
    const size_t count = std::min(field.size() - 1, text.size());
    for (size_t i = 0; i < count; ++i) put(field[i], static_cast<uint8_t>(text[i]));
    put(field[count], uint8_t{0});
}

inline std::string get_text(std::span<const std::atomic<uint8_t>> field) {
    std::string out;
    for (const std::atomic<uint8_t>& stored : field) {
        const uint8_t byte = get(stored);
        if (byte == 0) break;
        out.push_back(static_cast<char>(byte));
    }
    return out;
}

inline void write_text(std::atomic<uint32_t>& word, TextField field, const std::string& text) {
    SequenceWriter writer(word);
    put_text(field, text);
}

// "": its writer has died.
inline std::string read_text(const std::atomic<uint32_t>& word, TextField field) {
    std::string text;
    return read_patiently(word, Control::kWriterRunsWithin, [&] { text = get_text(field); }) ? text
                                                                                             : "";
}

}  // namespace tanist

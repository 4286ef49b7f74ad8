// How much this thread has read from files, as the kernel counts it.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>

namespace tanist {

inline uint64_t bytes_read() {
    std::string name;
    uint64_t bytes = 0;
    std::ifstream("/proc/thread-self/io") >> name >> bytes;
    return bytes;
}

}  // namespace tanist

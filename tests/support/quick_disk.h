// For a fact that holds only within a fixed timeout of Tanist, which one slow fsync would use up.
#pragma once

#include <stdlib.h>
#include <sys/statvfs.h>

#include <string>

namespace tanist::testing {

// While it lives, each new TempDir is in memory, if /dev/shm has 1 GiB free.
class QuickDisk {
  public:
    QuickDisk() {
        if (const char* before = ::getenv("TMPDIR")) before_ = before;
        struct statvfs memory {};
        if (::statvfs("/dev/shm", &memory) == 0 && memory.f_bavail * memory.f_frsize >= 1u << 30)
            ::setenv("TMPDIR", "/dev/shm", 1);
    }
    ~QuickDisk() {
        before_.empty() ? ::unsetenv("TMPDIR") : ::setenv("TMPDIR", before_.c_str(), 1);
    }
    QuickDisk(const QuickDisk&) = delete;
    QuickDisk& operator=(const QuickDisk&) = delete;

  private:
    std::string before_;
};

}  // namespace tanist::testing

// Reports once that a file was written (inotify, one-shot). The engine arms it only while it
// sleeps, so that a busy writer does not pay for notifications.
#pragma once

#include <mutex>
#include <string>

#include "replicator/os/file.h"

namespace tanist {

class FileWatch {
  public:
    FileWatch();
    // False: the file does not exist. Its directory is then watched for new files.
    bool arm(const std::string& path);
    // Reports when a process opens, writes, closes, moves or removes the file.
    void arm_for_any_access(const std::string& path);
    // As arm_for_any_access(), but stays armed until that function is called. Clears history().
    void record(const std::string& path);
    // The first events since record(), in order and without repeats. C: a program that could write
    // has closed the file. W: the file was written. A: its attributes or links changed. Empty if
    // works() is false. Any thread.
    std::string history();
    bool drain();  // true: there was an event
    // False: the user has reached the limit of inotify instances, and arm() does nothing.
    bool works() const { return fd() >= 0; }
    static std::string why_none();  // reason and remedy if works() is false
    int fd() const { return fd_.get(); }

  private:
    OwnedFd fd_;
    std::mutex mutex_;  // guards the rest, and the order of reads
    int recorded_ = -1;
    std::string history_;
};

}  // namespace tanist

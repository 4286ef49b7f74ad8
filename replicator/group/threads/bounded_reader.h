// Reads one database for a thread that serves many. That thread reads what the kernel has
// cached, and a Worker reads the rest. If a step has waited too long for the disk, its read becomes
// overdue and the step fails. The read goes on, so a later step finds the page in the cache.
//
// One calling thread at a time.
#pragma once

#include <map>
#include <optional>

#include "replicator/group/threads/worker.h"
#include "replicator/os/file.h"

namespace tanist {

class BoundedReader {
  public:
    // The next reads wait for `patience` together. Nanos::max(): each waits until it ends.
    // If the overdue read has failed, its repetition gets that error. Requires: !is_reading().
    void begin_step(Worker& worker, Nanos patience);
    void end_step() { patience_ = Nanos::max(); }

    // As File::read_at(). Also busy: this read or an earlier one is overdue.
    // Requires: `file` stays open while is_reading(). The destructor waits for that read.
    Result<size_t> read_at(const File& file, uint64_t at, MutableBytes out);

    // The same for a write whose failure does not matter. A frozen file system holds up each write,
    // so the Worker takes them all. An overdue write counts as an overdue read.
    Status try_to_write(File& file, uint64_t at, ByteView bytes);

    // When the overdue read began. It counts until begin_step() has seen its end.
    std::optional<Instant> overdue_since() const;
    Status refuse_if_overdue() const;
    bool is_reading() const;

  private:
    Status run(const File& file, uint64_t at, std::function<Result<size_t>()> call);

    Worker* worker_ = nullptr;
    Nanos patience_ = Nanos::max();
    // The overdue reads that have failed since the last step without one, by file and offset.
    std::map<std::pair<std::string, uint64_t>, Error> failed_;
    std::string path_;
    uint64_t at_ = 0;
    Instant began_;
    Bytes image_;  // belongs to the worker during a read, as does `got_`
    Result<size_t> got_ = size_t{0};
    std::future<Worker::Then> overdue_;
};

}  // namespace tanist

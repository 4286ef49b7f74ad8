#include "replicator/group/threads/bounded_reader.h"

#include <algorithm>

#include "replicator/group/threads/background.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"

namespace tanist {

Status BoundedReader::begin_step(Worker& worker, Nanos patience) {
    if (is_reading()) return hangs(path_);
    if (!std::exchange(overdue_, {}).valid())
        failed_.clear();
    else if (!got_)
        failed_[{path_, at_}] = got_.error();
    worker_ = &worker;
    patience_ = patience;
    return ok_status();
}

Result<size_t> BoundedReader::read_at(const File& file, uint64_t at, MutableBytes out) {
    TANIST_TRY(refuse_if_overdue());
    const Cached cached = patience_ == Nanos::max() ? Cached::unknown : read_cached(file, at, out);
    if (cached == Cached::yes) return out.size();
    if (const auto failed = failed_.find({file.path(), at}); failed != failed_.end())
        return failed->second;
    if (cached == Cached::unknown) return file.read_at(at, out);
    path_ = file.path();
    at_ = at;
    began_ = boot_now();
    image_.resize(out.size());
    const auto read = [this, &file, at]() -> Worker::Then {
        got_ = file.read_at(at, image_);
        return {};
    };
    // A worker without any patience would not begin the read.
    overdue_ = worker_->run({read}, {}, std::max(patience_, Nanos(1us))).overdue;
    TANIST_TRY(refuse_if_overdue());
    patience_ -= boot_now() - began_;
    if (got_) std::copy_n(image_.begin(), *got_, out.begin());
    return got_;
}

std::optional<Instant> BoundedReader::overdue_since() const {
    return overdue_.valid() ? std::optional(began_) : std::nullopt;
}

Status BoundedReader::refuse_if_overdue() const {
    return overdue_.valid() ? hangs(path_) : ok_status();
}

bool BoundedReader::is_reading() const { return is_running(overdue_); }

}  // namespace tanist

#include "replicator/group/threads/bounded_reader.h"

#include <algorithm>

#include "replicator/group/threads/background.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"

namespace tanist {

void BoundedReader::begin_step(Worker& worker, Nanos patience) {
    if (!std::exchange(overdue_, {}).valid())
        failed_.clear();
    else if (!got_)
        failed_[{path_, at_}] = got_.error();
    worker_ = &worker;
    patience_ = patience;
}

Result<size_t> BoundedReader::read_at(const File& file, uint64_t at, MutableBytes out) {
    TANIST_TRY(refuse_if_overdue());
    const Cached cached = patience_ == Nanos::max() ? Cached::unknown : read_cached(file, at, out);
    if (cached == Cached::yes) return out.size();
    if (const auto failed = failed_.find({file.path(), at}); failed != failed_.end())
        return failed->second;
    if (cached == Cached::unknown) return file.read_at(at, out);
    image_.resize(out.size());
    TANIST_TRY(run(file, at, [this, &file, at] { return file.read_at(at, image_); }));
    if (got_) std::copy_n(image_.begin(), *got_, out.begin());
    return got_;
}

Status BoundedReader::try_to_write(File& file, uint64_t at, ByteView bytes) {
    TANIST_TRY(refuse_if_overdue());
    image_.assign(bytes.begin(), bytes.end());
    return run(file, at, [this, &file, at]() -> Result<size_t> {
        return file.write_at(at, image_) ? image_.size() : 0;
    });
}

Status BoundedReader::run(const File& file, uint64_t at, std::function<Result<size_t>()> call) {
    if (patience_ == Nanos::max()) {
        got_ = call();
        return ok_status();
    }
    path_ = file.path();
    at_ = at;
    began_ = boot_now();
    const auto transfer = [this, call = std::move(call)]() -> Worker::Then {
        got_ = call();
        return {};
    };
    // A worker without any patience would not begin the call.
    overdue_ = worker_->run({transfer}, {}, std::max(patience_, Nanos(1us))).overdue;
    patience_ -= boot_now() - began_;
    return refuse_if_overdue();
}

std::optional<Instant> BoundedReader::overdue_since() const {
    return overdue_.valid() ? std::optional(began_) : std::nullopt;
}

Status BoundedReader::refuse_if_overdue() const {
    return overdue_.valid() ? hangs(path_) : ok_status();
}

bool BoundedReader::is_reading() const { return is_running(overdue_); }

}  // namespace tanist

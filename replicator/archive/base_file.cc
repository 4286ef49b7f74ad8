#include "replicator/archive/base_file.h"

#include <algorithm>
#include <utility>

#include "replicator/os/clock.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr uint64_t kReadTogetherBytes = 4u << 20;
// Costs of a restore, in bytes of a base that take as long. A log file costs a request. Its pages
// are mostly in the cache, and are decompressed faster.
constexpr uint64_t kLogFileCost = 64u << 10;
constexpr uint64_t kLogBytesPerBaseByte = 2;
// A replay below this takes a moment. A small database would otherwise be copied all the time.
constexpr uint64_t kNegligibleCost = 128u << 20;

bool is_due(const RestorePlan& latest, std::chrono::milliseconds every, UtcTime today) {
    if (latest.target == latest.base.last.position) return false;
    uint64_t cost = 0;
    for (const ArchivedFile& file : latest.logs) {
        // What was committed while the base was made would be as much for the next one.
        if (file.last.lsn() <= latest.base.last.lsn()) continue;
        cost += kLogFileCost + file.bytes / kLogBytesPerBaseByte;
    }
    return today - latest.base.time >= every || cost > std::max(latest.base.bytes, kNegligibleCost);
}

// Parts without a file, and bases that the log files have not reached yet.
size_t unfinished_work(const Survey& survey) {
    size_t objects = 0;
    for (const uint64_t id : survey.catalog.unfinished()) {
        objects += survey.catalog.parts.at(id).size();
    }
    for (const ArchivedFile& base : survey.catalog.bases) {
        if (base.last.position > survey.latest->target) objects += base.parts;
    }
    return objects;
}

}  // namespace

Nanos survey_interval(const ArchiveSettings& settings) {
    const auto interval =
        std::min({settings.every * 30, settings.base_every / 4, settings.keep / 4});
    return std::clamp<std::chrono::milliseconds>(interval, 100ms, 5min);
}

Result<Survey> survey(const HistoryFolder& history) {
    Result<Catalog> catalog = history.list(HistoryFolder::Extent::recent);
    if (!catalog) return std::move(catalog).error();
    Result<RestorePlan> plan = plan_restore(history, catalog->complete(), Latest{});
    Survey found{std::move(*catalog), {}};
    if (!plan) {
        const Errc code = plan.error().code;
        if (code == Errc::not_found || code == Errc::corrupt || code == Errc::refused) return found;
        return std::move(plan).error();
    }
    const auto has_our_key = [&](const ArchivedFile& file) { return file.key == history.key(); };
    if (has_our_key(plan->base) && std::ranges::all_of(plan->logs, has_our_key)) {
        found.latest = std::move(*plan);
    }
    return found;
}

BaseSchedule::Verdict BaseSchedule::step(const Survey& survey, Nanos patience, UtcTime today,
                                         Instant now) {
    if (!survey.latest) return Verdict::make;
    const size_t unfinished = unfinished_work(survey);
    const bool others_work = unfinished > std::exchange(unfinished_, unfinished);
    if (!is_due(*survey.latest, every_, today)) return Verdict::not_due;
    const uint64_t base = survey.latest->base.id;
    if (std::exchange(due_after_, base) != base || others_work) idle_since_ = now;
    return others_work || now - idle_since_ < patience ? Verdict::leave_to_others : Verdict::make;
}

Status copy_pages(LiveDatabase& database, FileWriter& out, const Pause& worked) {
    uint32_t page_bytes = 0;
    uint64_t bytes = 0;
    Bytes images;
    do {
        const Instant began = boot_now();
        TANIST_TRY(database.read([&](PageReader& pages) -> Status {
            if (page_bytes == 0) {
                page_bytes = pages.page_bytes();
                bytes = uint64_t{pages.db_pages()} * page_bytes;
            }
            if (bytes == 0 || page_bytes != pages.page_bytes()) {
                return Error{Errc::busy, "the database was replaced while it was read"};
            }
            images.resize(std::min(kReadTogetherBytes, bytes - out.bytes()));
            return pages.read(static_cast<uint32_t>(out.bytes() / page_bytes + 1), images);
        }));
        TANIST_TRY(out.write(images));
        TANIST_TRY(worked(boot_now() - began));
    } while (out.bytes() < bytes);
    return ok_status();
}

}  // namespace tanist

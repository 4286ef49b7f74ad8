#include "replicator/archive/base_file.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "replicator/archive/log_file.h"
#include "replicator/base/hash.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr uint64_t kReadTogetherBytes = 4u << 20;
constexpr size_t kReadStepBytes = 256u << 10;
// Costs of a restore, in bytes of a base that take as long. A log file costs a request. Its pages
// are mostly in the cache, and are decompressed faster.
constexpr uint64_t kLogFileCost = 64u << 10;
constexpr uint64_t kLogBytesPerBaseByte = 2;
// A replay below this takes a moment. A small database would otherwise be copied all the time.
constexpr uint64_t kNegligibleCost = 128u << 20;

bool is_due(const RestorePlan& latest, std::chrono::milliseconds every, UtcTime today) {
    if (latest.target == latest.base.last.position) return false;
    uint64_t cost = 0;
    UtcTime made = latest.base.time;
    for (const ArchivedFile& file : latest.logs) {
        // The next base would overlap as many commits, so these do not count.
        if (file.last.lsn() <= latest.base.last.lsn()) continue;
        cost += kLogFileCost + file.bytes / kLogBytesPerBaseByte;
        // A base from a clock that was ahead is as old as the files after it.
        if (latest.base.time > today) made = std::min(made, file.time);
    }
    return today - made >= every || cost > std::max(latest.base.bytes, kNegligibleCost);
}

Status read_in_steps(PageReader& pages, uint64_t offset, MutableBytes images) {
    for (size_t at = 0; at < images.size(); at += kReadStepBytes) {
        std::this_thread::yield();  // see FileWriter::add_block()
        const MutableBytes step = images.subspan(at, std::min(kReadStepBytes, images.size() - at));
        TANIST_TRY(pages.read(static_cast<uint32_t>((offset + at) / pages.page_bytes() + 1), step));
    }
    return ok_status();
}

}  // namespace

Nanos survey_interval(const ArchiveSettings& settings) {
    const auto interval =
        std::min({settings.every * 30, settings.base_every / 4, settings.keep / 4});
    return std::clamp<std::chrono::milliseconds>(interval, 100ms, 5min);
}

Result<Survey> survey(const HistoryFolder& history, const DamagedBases& damaged, uint64_t written) {
    Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::recent));
    if ((catalog.logs.empty() ? 0 : catalog.tip()->sequence) < written)
        catalog = TANIST_TRY(history.list(HistoryFolder::Extent::all));
    Result<RestorePlan> plan = plan_restore(history, catalog.complete(damaged), Latest{});
    Survey found{std::move(catalog), {}};
    if (!plan) {
        if (is_lasting(plan.error())) return found;
        return std::move(plan).error();
    }
    const auto has_our_key = [&](const ArchivedFile& file) { return file.key == history.key(); };
    if (has_our_key(plan->base) && std::ranges::all_of(plan->logs, has_our_key)) {
        found.latest = std::move(*plan);
    }
    return found;
}

// Returns the parts of the longest unfinished file that has grown since the last call.
size_t BaseSchedule::follow_unfinished(const Catalog& catalog) {
    std::map<uint64_t, size_t> before = std::exchange(unfinished_, {});
    size_t longest = 0;
    for (const uint64_t id : catalog.unfinished()) {
        const size_t parts = unfinished_[id] = catalog.parts.at(id).size();
        if (parts > before[id]) longest = std::max(longest, parts);
    }
    return longest;
}

BaseSchedule::Verdict BaseSchedule::step(const Survey& survey, Nanos patience, UtcTime today,
                                         Instant now) {
    if (!survey.latest) return Verdict::make;
    const size_t parts = follow_unfinished(survey.catalog);
    const bool is_offered = !open_offers(survey.catalog).empty();
    if (!is_due(*survey.latest, every_, today)) return Verdict::not_due;
    const uint64_t base = survey.latest->base.id;
    if (std::exchange(due_after_, base) != base || parts > furthest_ || is_offered) {
        idle_since_ = now;
        furthest_ = parts;
    }
    const bool waits = patience > Nanos(0) ? now - idle_since_ < patience : parts > 0 || is_offered;
    return waits ? Verdict::leave_to_others : Verdict::make;
}

Status read_pages(LiveDatabase& database, const std::function<Status(ByteView image)>& visit,
                  const Pause& worked) {
    uint32_t page_bytes = 0;
    uint64_t bytes = 0;
    uint64_t done = 0;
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
            images.resize(std::min(kReadTogetherBytes, bytes - done));
            return read_in_steps(pages, done, images);
        }));
        for (size_t at = 0; at < images.size(); at += page_bytes)
            TANIST_TRY(visit(ByteView(images).subspan(at, page_bytes)));
        done += images.size();
        TANIST_TRY(worked(boot_now() - began));
    } while (done < bytes);
    return ok_status();
}

Result<std::vector<bool>> compare_pages(LiveDatabase& database, const HistoryFolder& history,
                                        const ArchivedFile& hashes, const Pause& worked) {
    PartReader first = TANIST_TRY(history.read_part(hashes.part_name(0)));
    FileReader in(history, hashes, std::move(first));
    std::vector<bool> differing(1);
    const auto compare = [&](ByteView image) {
        // A restore fills pages beyond the base with zeros.
        const bool in_base = differing.size() <= hashes.bytes / sizeof(uint64_t);
        const uint64_t theirs =
            in_base ? ByteReader(in.take(sizeof(uint64_t))).u64() : hash64(Bytes(image.size()));
        differing.push_back(hash64(image) != theirs);
        return in.status();
    };
    TANIST_TRY(read_pages(database, compare, worked));
    return differing;
}

Result<Pgno> first_unexplained(const HistoryFolder& history, const ArchivedFile& offer,
                               std::vector<bool> differing) {
    Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::recent));
    catalog.bases = {offer};
    const RestorePlan plan = TANIST_TRY(plan_restore(history, catalog, Latest{}));
    const LogVisitor visitor{.page = [&](const RecordHeader& record, Pgno page, ByteView) {
        if (record.lsn <= offer.from.lsn()) return ok_status();
        differing.resize(std::min(differing.size(), size_t{record.db_pages} + 1));
        if (page.value < differing.size()) differing[page.value] = false;
        return ok_status();
    }};
    for (const ArchivedFile& file : plan.logs) {
        TANIST_TRY(read_log_file(history, file, history.read_part(file.part_name(0)), visitor));
    }
    const auto found = std::find(differing.begin(), differing.end(), true);
    return Pgno(found == differing.end() ? 0 : static_cast<uint32_t>(found - differing.begin()));
}

}  // namespace tanist

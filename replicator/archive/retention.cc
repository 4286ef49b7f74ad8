#include "replicator/archive/retention.h"

#include <algorithm>

#include "replicator/os/notes.h"

namespace tanist {
namespace {

// A living writer adds a part much more often.
constexpr std::chrono::hours kAbandonedAfter{1};
constexpr std::chrono::milliseconds kClockIsBelievedAfter = 24h;
constexpr std::chrono::milliseconds kClockStep = 1min;

// The time of the last file that is not dated after `limit`.
UtcTime latest_shown(const Catalog& catalog, UtcTime limit) {
    std::vector<ArchivedFile> files = catalog.bases;
    files.insert(files.end(), catalog.logs.begin(), catalog.logs.end());
    std::ranges::sort(files, {}, [](const auto& one) { return std::pair(one.last, one.time); });
    for (auto file = files.rbegin(); file != files.rend(); ++file) {
        if (file->time <= limit) return file->time;
    }
    return UtcTime();
}

Status remove_unfinished(const HistoryFolder& history, const Catalog& catalog, UtcTime before,
                         const std::set<uint64_t>& kept_offers) {
    const auto is_old = [&](const StoredObject& object) { return object.written < before; };
    for (const uint64_t id : catalog.unfinished()) {
        const std::vector<StoredObject>& parts = catalog.parts.at(id);
        if (!std::ranges::all_of(parts, is_old)) continue;
        for (const StoredObject& part : parts) TANIST_TRY(history.remove("part/" + part.name));
    }
    // Remove an offer before its hashes: without them it counts as accepted.
    std::set<uint64_t> needed;
    for (const ArchivedFile& offer : catalog.offers) {
        if (offer.time < before && !kept_offers.contains(offer.id))
            TANIST_TRY(history.remove(offer));
        else
            needed.insert(offer.sequence);
    }
    for (const ArchivedFile& file : catalog.hashes) {
        if (file.time < before && !needed.contains(file.id)) TANIST_TRY(history.remove(file));
    }
    for (const StoredObject& object : catalog.temporary) {
        if (is_old(object)) TANIST_TRY(history.remove(object.name));
    }
    return ok_status();
}

// An offer that cannot be checked may be the only base before a gap.
std::set<uint64_t> offers_to_keep(const Catalog& recent, UtcTime horizon) {
    std::set<uint64_t> ids;
    for (const ArchivedFile& offer : recent.offers) {
        if (offer.time >= horizon) ids.insert(offer.id);
    }
    for (const ArchivedFile& offer : open_offers(recent)) ids.erase(offer.id);
    return ids;
}

// The last moment before `time` at which a timeline with a base ends. Without one: `time`.
UtcTime last_end_before(const Catalog& catalog, UtcTime time) {
    for (const Timeline& timeline : timelines_of(catalog)) {
        const UtcTime end = timeline.logs.back()->time;
        if (!timeline.is_branch && end < time && timeline.first_base(catalog) != nullptr)
            return end;
    }
    return time;
}

}  // namespace

UtcTime RetentionClock::horizon(const Catalog& recent, UtcTime today, Instant now) {
    const UtcTime booted = today - std::chrono::floor<std::chrono::milliseconds>(Nanos(now.ns));
    if (!booted_ || std::chrono::abs(booted - *booted_) > kClockStep) steady_since_ = now;
    booted_ = booted;
    const std::chrono::milliseconds proof = std::min(keep_, kClockIsBelievedAfter);
    return (now - steady_since_ >= proof ? today : latest_shown(recent, today - proof)) - keep_;
}

UtcTime RetentionClock::horizon(const std::vector<HistorySpan>& spans, UtcTime today) const {
    UtcTime present;
    for (const HistorySpan& span : spans) {
        if (span.is_misdated) continue;
        if (span.ended <= today - std::min(keep_, kClockIsBelievedAfter)) present = span.ended;
    }
    return present - keep_;
}

UtcTime RetentionClock::store_time(const Catalog& recent, Instant now) {
    if (std::exchange(last_written_, recent.last_written) != recent.last_written)
        last_written_seen_ = now;
    return last_written_ + std::chrono::floor<std::chrono::milliseconds>(now - last_written_seen_);
}

std::vector<ArchivedFile> expired_files(const Catalog& catalog, const RestorePlan& oldest,
                                        UtcTime horizon, UtcTime now) {
    Catalog kept;
    std::vector<ArchivedFile> logs;
    for (const ArchivedFile& file : catalog.logs) {
        const bool earlier = precedes(file, oldest.oldest_log);
        // A deposed primary went on for a while. Its branch may need any of the earlier files.
        if (earlier && file.time > horizon && file.time <= now) return {};
        (earlier ? logs : kept.logs).push_back(file);
    }
    const std::vector<Timeline> timelines = timelines_of(kept);
    std::vector<ArchivedFile> expired;
    for (const ArchivedFile& base : catalog.bases) {
        const auto spans = [&](const Timeline& timeline) { return timeline.spans(base); };
        // A replica dates its bases by its own clock.
        const bool is_old =
            base.time <= horizon || (base.time > now && base.last < oldest.base.last);
        if (is_old && std::ranges::none_of(timelines, spans)) expired.push_back(base);
    }
    std::ranges::sort(logs, precedes);
    expired.insert(expired.end(), logs.begin(), logs.end());
    return expired;
}

Status check_base(const HistoryFolder& history, const ArchivedFile& base, DamagedBases& damaged) {
    Status checked = history.check(base);
    if (!checked && is_damage(checked.error())) damaged.insert(base.id);
    return checked;
}

// Only a full listing proves that a part belongs to no file.
Result<Expiry> remove_expired(const HistoryFolder& history, const Catalog& recent, UtcTime horizon,
                              UtcTime now, DamagedBases& damaged, UtcTime store_time) {
    const bool has_old_base =
        recent.bases.size() > 1 && (recent.bases[1].time <= horizon || recent.bases[1].time > now);
    if (!has_old_base && recent.unfinished().empty() && recent.temporary.empty() &&
        recent.hashes.empty())
        return Expiry::done;
    const Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::all));
    // The store dates the parts, and its clock may be behind.
    const UtcTime stores_now = std::min(now, std::max(store_time, catalog.last_written));
    TANIST_TRY(remove_unfinished(history, catalog, stores_now - kAbandonedAfter,
                                 offers_to_keep(recent, horizon)));
    const Catalog usable = catalog.complete(damaged);
    Result<RestorePlan> oldest = plan_restore(history, usable, horizon);
    // If the horizon lies in a gap, the state before the gap may have lasted until then.
    if (!oldest && oldest.error().code == Errc::not_found) {
        horizon = last_end_before(usable, horizon);
        oldest = plan_restore(history, usable, horizon);
    }
    // If the horizon lies before the first base, or in files that cannot be read, everything stays.
    if (!oldest) return oldest.error().code == Errc::refused ? Expiry::awaits_key : Expiry::done;
    const std::vector<ArchivedFile> expired = expired_files(catalog, *oldest, horizon, now);
    if (expired.empty()) return Expiry::done;
    const Status checked = check_base(history, oldest->base, damaged);
    if (!checked && checked.error().code == Errc::refused) return Expiry::awaits_key;
    TANIST_TRY(checked);
    note(NoteLevel::info, "files of the archive expire",
         {{"files", std::to_string(expired.size())}, {"before", to_string(horizon)}});
    for (const ArchivedFile& file : expired) TANIST_TRY(history.remove(file));
    return Expiry::done;
}

Status remove_history(const HistoryFolder& history) {
    const Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::all));
    TANIST_TRY(remove_unfinished(history, catalog, UtcTime::max(), {}));
    for (const ArchivedFile& file : catalog.bases) TANIST_TRY(history.remove(file));
    for (const ArchivedFile& file : catalog.logs) TANIST_TRY(history.remove(file));
    TANIST_TRY(history.remove("origin"));
    // A directory store leaves empty folders. A folder with foreign files stays.
    for (const char* folder : {"base", "hashes", "log", "part", ""})
        static_cast<void>(history.remove(folder));
    return ok_status();
}

}  // namespace tanist

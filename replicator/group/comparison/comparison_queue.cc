#include "replicator/group/comparison/comparison_queue.h"

#include <algorithm>
#include <utility>

#include "replicator/base/bytes.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kCompareAgainLeast = 20ms;
constexpr Nanos kCompareAgainMost = 10s;
constexpr Nanos kBetweenWrites = 500ms;
constexpr uint32_t kComparingMagic = 0x3143'4E54;  // "TNC1"
constexpr uint64_t kComparingBytesMax = 1u << 30;

}  // namespace

ComparisonQueue::~ComparisonQueue() {
    if (!reported_.empty() || !why_not_kept_.empty()) control_.set_notice(Topic::uncompared, "");
}

void ComparisonQueue::end_notice() {
    if (!std::exchange(reported_, {}).empty()) show();
}

// If the kept queue is damaged, any file may be missing from it.
void ComparisonQueue::resume(NameSet names) {
    const Result<Bytes> bytes = read_file(layout_.comparing(), kComparingBytesMax);
    if (!bytes && bytes.error().code == Errc::not_found) return;
    const Result<NameSet> differing = read_names(layout_.differing());
    if (differing) names.insert(differing->begin(), differing->end());
    ByteReader in(bytes ? checked_content(*bytes) : ByteView());
    if (!differing || in.u32() != kComparingMagic) return add(std::move(names));
    const std::string first = in.text(limits::kNameBytesMax);
    const std::string last = in.text(limits::kNameBytesMax);
    while (in.ok() && in.left() > 0) {
        Turn turn{.name = in.text(limits::kNameBytesMax), .pages = in.u32(), .has_begun = true};
        // An earlier version may have found that difference since, in one of these pages.
        if (differing->contains(turn.name)) turn.pages = 0;
        if (names.erase(turn.name) != 0) turns_.emplace(boot_now(), std::move(turn));
    }
    std::erase_if(names, [&](const std::string& name) {
        return first <= last ? name < first || name > last : name < first && name > last;
    });
    add_from(first, names);
}

void ComparisonQueue::add(NameSet names) {
    std::string first;
    for (const auto& [due, turn] : turns_) {
        if (turn.has_begun) {
            names.erase(turn.name);
        } else {
            names.insert(turn.name);
            if (first.empty()) first = turn.name;
        }
    }
    std::erase_if(turns_, [](const auto& one) { return !one.second.has_begun; });
    add_from(first, names);
}

// If the list cannot be removed, it is ignored. Otherwise its comparisons would repeat for ever.
void ComparisonQueue::take_requests() {
    const Result<NameSet> names = read_names(layout_.compare_first());
    if (!names || names->empty() || !remove_path(layout_.compare_first())) return;
    std::map<std::string, uint32_t> compared;
    std::erase_if(turns_, [&](const auto& one) {
        const Turn& turn = one.second;
        return names->contains(turn.name) && compared.emplace(turn.name, turn.pages).second;
    });
    for (const std::string& name : *names) {
        if (!check_name(name)) continue;
        const uint32_t pages = compared[name];
        turns_.emplace(
            Instant(),
            Turn{.name = name, .pages = pages, .has_begun = true, .repeats = pages != 0});
    }
    is_kept_ = false;
}

void ComparisonQueue::add_from(const std::string& first, const NameSet& names) {
    std::vector<std::string> ordered(names.begin(), names.end());
    std::ranges::rotate(ordered, std::ranges::lower_bound(ordered, first));
    const Instant now = boot_now();
    for (std::string& name : ordered) turns_.emplace(now, Turn{std::move(name)});
    is_kept_ = false;
}

void ComparisonQueue::keep_when_due() {
    if (!is_kept_ && boot_now() >= keep_due_) keep();
}

void ComparisonQueue::keep() {
    if (is_kept_) return;
    const Status written = write();
    keep_due_ = boot_now() + kBetweenWrites;
    is_kept_ = written.ok();
    const std::string why =
        written ? "" : "the progress of a comparison is not kept: " + written.error().message;
    if (std::exchange(why_not_kept_, why) == why) return;
    if (!written) note(NoteLevel::warning, why);
    show();
}

// Not synced, because commits wait for this thread. After a boot every file is read anyway.
Status ComparisonQueue::write() const {
    if (turns_.empty()) return remove_path(layout_.comparing());
    std::string_view first, last;
    for (const auto& [due, turn] : turns_) {
        if (!turn.has_begun) last = turn.name;
        if (first.empty()) first = last;
    }
    Bytes bytes;
    ByteWriter out(bytes);
    out.u32(kComparingMagic);
    out.text(first);
    out.text(last);
    for (const auto& [due, turn] : turns_) {
        if (!turn.has_begun) continue;
        out.text(turn.name);
        out.u32(turn.repeats ? 0 : turn.pages);
    }
    out.checksum();
    File file = TANIST_TRY(File::open(layout_.comparing(), File::Mode::create));
    TANIST_TRY(file.write_at(0, bytes));
    return file.truncate(bytes.size());
}

Instant ComparisonQueue::due() const {
    return turns_.empty() ? Instant{INT64_MAX} : turns_.begin()->first;
}

void ComparisonQueue::advance(uint32_t pages) {
    if (reported_.erase(turn().name) != 0) show();
    turns_.begin()->second = {
        .name = turn().name, .pages = pages, .has_begun = true, .repeats = turn().repeats};
    is_kept_ = false;
}

void ComparisonQueue::finish() {
    if (reported_.erase(turn().name) != 0) show();
    const Turn last = std::move(turns_.extract(turns_.begin()).mapped());
    if (last.repeats) turns_.emplace(Instant(), Turn{.name = last.name, .has_begun = true});
    is_kept_ = false;
}

void ComparisonQueue::postpone(const Error& why) {
    Turn later = std::move(turns_.extract(turns_.begin()).mapped());
    if (!std::exchange(later.has_begun, true)) is_kept_ = false;
    if (++later.failures > kFailuresUnreported) {
        if (reported_.empty()) {
            note(NoteLevel::warning, "a database was not compared with the pack",
                 {{"name", later.name}, {"reason", why.message}});
        }
        reported_[later.name] = why.message;
        show();
    }
    later.pause = std::clamp(later.pause * 9 / 8, kCompareAgainLeast, kCompareAgainMost);
    turns_.emplace(boot_now() + later.pause, later);
}

void ComparisonQueue::show() {
    if (reported_.empty()) return control_.set_notice(Topic::uncompared, why_not_kept_);
    auto [files, reason] = std::pair<std::string, std::string>(*reported_.begin());
    if (reported_.size() > 1) files += " (and " + std::to_string(reported_.size() - 1) + " more)";
    control_.set_notice(
        Topic::uncompared,
        files + " is not compared with the pack yet, and the daemon keeps trying: " + reason);
}

}  // namespace tanist

#include "extension/brake.h"

#include <algorithm>
#include <utility>

#include "extension/database_file.h"
#include "replicator/members/member_list.h"
#include "replicator/os/owner.h"
#include "replicator/shm/poll_budget.h"
#include "replicator/shm/rules_in_force.h"
#include "replicator/sqlite/wal_index.h"

namespace tanist {
namespace {

constexpr uint32_t kSlowFrom = 50;  // percent of the bound
constexpr Nanos kSlowest = 10ms;
constexpr Nanos kPatience = 100ms;  // beyond the bound

std::optional<VisibleWal> visible_wal(const DatabaseFile& file) {
    if (file.gate.region() == nullptr) return VisibleWal{.end = {}, .in_group = true};  // it is new
    const auto header = read_wal_index_header(file.gate.region());
    if (!header) return {};
    return VisibleWal{
        .end = {header->change, header->salt.salt1, header->salt.salt2, header->max_frame},
        .page_bytes = header->page_bytes,
        .in_group = file.in_group(),
        .engine_answers = file.engine_answers()};
}

// Only a running engine's count of zero is believed.
bool has_replicas(const DatabaseFile& file) {
    if (file.control->peers.load(std::memory_order_relaxed) != 0) return true;
    if (file.engine_runs()) return false;
    const ActingAsOwner owner(file.layout.db);
    const Result<std::vector<Member>> members = read_other_members(file.layout);
    return !members || !std::ranges::all_of(*members, &Member::witness);
}

// In a group, the commits of this database that the packer cannot take at once.
AtRisk find_unpacked(DatabaseFile& file, const std::optional<VisibleWal>& wal, Instant now) {
    if (!file.in_group() || !wal || !file.control.has_working_packer(now)) return {};
    return file.unpacked.at_risk(file.layout, file.control, file.name_in_group, *wal, now);
}

}  // namespace

void record_commit_for_brake(DatabaseFile& file, uint32_t frames) {
    Control& control = file.control;
    if (file.settings.max_lag.unit == LagBound::Unit::none || !control) return;
    // A hang shows only after seconds. In a group no WAL tells afterwards what the packer lacks.
    if (!file.in_group() && file.engine_runs() && file.engine_answers() &&
        control->problem_topic != Topic::capture)
        return;
    ControlUncaptured& uncaptured = control->uncaptured;
    if (!control.counts_uncaptured()) {
        uncaptured.commits.store(0);
        uncaptured.bytes.store(0);
        uncaptured.since_ns.store(boot_now().ns);
    }
    uncaptured.commits.fetch_add(1);
    if (const auto wal = visible_wal(file))
        uncaptured.bytes.fetch_add(uint64_t{frames} * wal->page_bytes);
}

int brake(DatabaseFile& file) {
    const LagBound& bound = file.settings.max_lag;
    if (bound.unit == LagBound::Unit::none || !file.control) return SQLITE_OK;
    if (!has_replicas(file)) return SQLITE_OK;
    const Instant deadline = boot_now() + kPatience;
    bool slowed = false;
    bool has_asked = false;
    AtRisk unpacked;
    while (true) {
        if (is_waived(file.control, kRuleOfMaxLag)) return SQLITE_OK;
        const uint32_t tick = file.control->ack_tick.load(std::memory_order_seq_cst);
        const Instant now = boot_now();
        const std::optional<VisibleWal> wal = visible_wal(file);
        const AtRisk logged = file.control.at_risk(wal, now);
        unpacked = find_unpacked(file, wal, now);
        const uint32_t used = used_percent(bound, {.bytes = logged.bytes + unpacked.bytes,
                                                   .commits = logged.commits + unpacked.commits,
                                                   .age = std::max(logged.age, unpacked.age)});
        // The packer prefers a file for which a program has asked. Nobody needs the answer.
        if (used_percent(bound, unpacked) >= kSlowFrom && !std::exchange(has_asked, true))
            file.ask_packer(false);
        if (used < kSlowFrom || (used < 100 && slowed)) return SQLITE_OK;
        const Nanos left = deadline - boot_now();
        if (used < 100) {
            slowed = true;
            file.control.wait_acks(tick, kSlowest * (used - kSlowFrom) / (100 - kSlowFrom), false);
            continue;
        }
        if (left.count() <= 0) break;
        file.control.wake_engine(true);
        sleep_until_poll(file.control, kSlowest, left,
                         [&](Nanos pause) { file.control.wait_acks(tick, pause, false); });
    }
    file.ensure_engine();
    if (used_percent(bound, unpacked) >= kSlowFrom) {
        file.last_error = "more than max_lag of " + file.opened_as +
                          " is not packed yet; if that lasts, see: tanist status";
        return SQLITE_BUSY;
    }
    if (file.control->commit_policy.load() != 0 && pack(bound) != file.control->max_lag.load())
        report_policy(file.control, {.rule = kRuleOfMaxLag}, boot_now());
    file.last_error = "more than max_lag of " + file.layout.db +
                      " is on no replica yet, so nothing is written until they have caught up";
    return SQLITE_BUSY;
}

}  // namespace tanist

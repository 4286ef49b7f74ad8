// Which records the apply thread applies, and when.
#include <algorithm>
#include <utility>

#include "replicator/os/notes.h"
#include "replicator/replica/apply_loop.h"

namespace tanist {
namespace {

// All files wait this long at most. A long update renews its transaction much sooner.
constexpr Nanos kReadersOfPackLongest = 50ms;

}  // namespace

// The last record that may be applied now.
Lsn ApplyLoop::due() {
    const Lsn durable{shared_.durable_lsn.load()};
    if (shared_.promoted.load()) return durable;
    const Lsn all = appliable(durable, Lsn{shared_.committed_lsn.load()});
    const Lsn due = delay_.due(all, boot_now());
    // Until the replay after a power cut has ended, each start would replay the whole log.
    const Lsn replay =
        applier_->waits_for() && all >= applier_->cover() ? applier_->cover() : Lsn(0);
    return shared_.held.load() ? replay : std::max(due, replay);
}

Nanos ApplyLoop::patience_for_readers() const {
    if (shared_.promoted.load() || shared_.to_apply.closed()) return Nanos(0);
    const bool is_awaited = shared_.net_polls_at.load() == Instant{};
    return is_awaited ? RestartWait::kLongestIfAwaited : RestartWait::kLongest;
}

bool ApplyLoop::waits_for_readers() {
    const Nanos longest = shared_.layout.is_group() ? kReadersOfPackLongest : Nanos::max();
    polls_readers_ = applier_->waits_for_readers(std::min(patience_for_readers(), longest));
    return polls_readers_;
}

void ApplyLoop::apply_what_is_due() {
    const uint64_t hold_version = shared_.hold_version.load();
    const auto bound = [this] {
        const Status bounded =
            applier_ ? applier_->set_bounded(shared_.applies_late()) : ok_status();
        if (!bounded) shared_.control.set_problem(Topic::apply, bounded.error().message);
        return bounded.ok();
    };
    if (!bound()) return;
    shared_.hold_obeyed.store(hold_version);
    if (!applier_ || stuck_) return;
    if (!shared_.held.load() && std::exchange(hold_stopped_sync_, false))
        shared_.control.set_problem(Topic::sync, "");
    const Lsn target = due();
    if (target <= applier_->applied().position.lsn) {
        retry_ = false;
        shared_.control.set_problem(Topic::apply, "");
        return;
    }
    if (waits_for_readers()) return;
    // Catching up may take minutes. Commits that wait, and an operator's hold, cannot wait for its
    // end.
    const auto goes_on = [&] {
        publish_applied(/*records_wait=*/true);
        return !shared_.held.load() && !waits_for_readers();
    };
    auto outcome = apply_pause_.run([&] { return applier_->apply(*reader_, target, goes_on); });
    if (!outcome) return apply_failed(outcome.error(), target);
    shared_.control.set_problem(Topic::apply, "");
    shared_.damaged.store(false);
    retry_ = !bound();  // this may have ended a replay
    publish_applied();
    if (outcome->needs_sync) need_sync(outcome->sync_reason);
}

// Only a sync leads past damage in the log. But it would end the lag that an operator has asked
// for, so that operator decides.
void ApplyLoop::apply_failed(const Error& error, Lsn target) {
    Log& log = *shared_.log;
    if (error.code == Errc::no_space) shared_.apply_lacks_room.store(true);
    reader_ = log.reader();  // the old reader may have cached a bad read
    if (error.code == Errc::corrupt && log_checks_.allows(boot_now()))
        static_cast<void>(log.check(applier_->applied().position.lsn.next(), target.next()));
    const std::optional<LogDamage> damage = log.damage();
    // If the primary is lost, the database should have every readable commit.
    if (damage && applier_->apply(*reader_, std::min(Lsn(damage->lsn.value - 1), target)))
        publish_applied();
    const bool syncs = damage && !shared_.applies_late();
    std::string sentence = error.message;
    if (damage) {
        sentence = syncs ? "the replica syncs, because its log is damaged; check the disk: "
                         : "the log is damaged; to sync this replica, which ends its lag, run "
                           "`tanist resync` on the primary: ";
        sentence += damage->reason;
    }
    if (!retry_ || syncs) note(NoteLevel::error, "apply is held up", {{"reason", sentence}});
    shared_.control.set_problem(Topic::apply, sentence);
    shared_.damaged.store(damage && !syncs);
    retry_ = !syncs;
    if (syncs) need_sync("its log is damaged: " + damage->reason);
}

}  // namespace tanist

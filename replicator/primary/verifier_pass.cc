// The verifier's regular work: the passes of pages/verify_schedule.h.
#include "replicator/group/packer/packer.h"
#include "replicator/os/notes.h"
#include "replicator/primary/verifier.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

constexpr Nanos kLookForReplicas = 1s;
constexpr Nanos kLookAtClock = 1h;  // somebody may set it

}  // namespace

void Verifier::start(Packer* packer) {
    if (every_ == Nanos(0)) {
        // The status must not show a pass that nobody continues.
        static_cast<void>(remove_path(layout_.verifying()));
        if (!control_.unkept_result()) return;  // nothing needs the thread yet
    } else {
        packer_ = packer;
        const auto identity = stat_path(layout_.identity());  // a boot does not write it
        schedule_.emplace(every_, verifying_json(layout_), identity ? identity->modified_ns : 0);
        step_due_ = boot_now() + kLookForReplicas;
    }
    if (const Status begun = begin(); !begun)
        note(NoteLevel::warning, "replicas are not verified", {{"reason", begun.error().message}});
}

// Returns the time until the next step.
Nanos Verifier::step_of_pass() {
    std::vector<Copy> copies = replicas();
    VerifySchedule::Replicas members, available;
    for (const Copy& copy : copies) {
        members.push_back(copy.endpoint);
        if (copy.streams) available.push_back(copy.endpoint);
    }
    // An idle engine may end between two passes, even if the next one is due.
    if (!schedule_->next_part(available, boot_now()) && is_in_pass_.exchange(false))
        return kLookForReplicas;
    if (!members.empty() && schedule_->until_pass(file_clock_ns()) == Nanos(0)) {
        // Once the schedule is kept, no later engine asks the packer again.
        if (packer_ != nullptr) packer_->compare_all();
        schedule_->begin_pass(members, file_clock_ns());
        keep_schedule();
    }
    const Instant began = boot_now();
    const auto part = schedule_->next_part(available, began);
    if (!part) {
        if (members.empty() || schedule_->awaits_any()) return kLookForReplicas;
        return std::min(schedule_->until_pass(file_clock_ns()), kLookAtClock);
    }
    is_in_pass_.store(true);
    std::erase_if(copies, [&](const Copy& copy) {
        return std::ranges::count(part->replicas, copy.endpoint) == 0;
    });
    if (const Status done = compare_part(std::move(copies), part->first_page); !done) {
        for (const std::string& endpoint : part->replicas) postpone(endpoint, done.error().message);
    }
    keep_schedule();
    return schedule_->pause_after(boot_now() - began);
}

Status Verifier::compare_part(std::vector<Copy> copies, uint32_t first) {
    const Outcome part = TANIST_TRY(compare_pages(std::move(copies), first, Extent::part));
    const Json before = TANIST_TRY(verified_json(layout_, &control_));
    std::vector<Copy> suspects;
    std::ranges::copy_if(part.copies, std::back_inserter(suspects), [&](const Copy& copy) {
        return !copy.differing.empty() ||
               (copy.why_not.empty() && differing_pages_of(before, copy.endpoint) != 0);
    });
    if (!suspects.empty()) return confirm_difference(suspects);
    bool has_finished = false;
    for (const Copy& copy : part.copies) {
        if (!copy.why_not.empty()) {
            postpone(copy.endpoint, copy.why_not);
        } else if (part.next_page != 0) {
            schedule_->advance(copy.endpoint, part.next_page);
        } else {
            schedule_->finish(copy.endpoint);
            has_finished = true;
        }
    }
    if (!has_finished) return ok_status();
    keep_result(with_earlier_finishers(part, before));
    send_verdicts(part);
    return ok_status();
}

// The parts of a pass may be days apart. So only a whole comparison counts the differing pages.
Status Verifier::confirm_difference(const std::vector<Copy>& suspects) {
    // This engine may end before the comparison does.
    for (const Copy& copy : suspects)
        schedule_->postpone(copy.endpoint, "it may differ, and no whole comparison has ended yet",
                            boot_now());
    keep_schedule();
    Outcome whole = TANIST_TRY(compare_whole());
    // A replica that is told of a difference leaves its load balancer, and refuses a promotion. If
    // no replica equals this database, this one may be the damaged side. A late replica may have
    // skipped the very pages.
    const auto is_equal = [](const Copy& copy) {
        return copy.why_not.empty() && copy.differing.empty() && !copy.applies_late;
    };
    whole.is_untold = std::ranges::none_of(whole.copies, is_equal);
    conclude(whole);
    return ok_status();
}

// Replicas finish a pass at different times, but the status has one result for all of them.
Verifier::Outcome Verifier::with_earlier_finishers(Outcome part, const Json& before) const {
    for (const Json& replica : at(before, "replicas")) {
        const std::string endpoint = text(replica, "endpoint");
        if (std::ranges::count(part.copies, endpoint, &Copy::endpoint) != 0) continue;
        if (!control_.peer_at(endpoint)) continue;
        Copy& copy = part.copies.emplace_back();
        copy.endpoint = endpoint;
        if (schedule_->awaits(endpoint) || !flag(replica, "compared") ||
            number(replica, "differing_pages") != 0)
            copy.why_not = "it was not found equal in this pass";
    }
    return part;
}

void Verifier::postpone(const std::string& endpoint, const std::string& reason) {
    if (orders_.closed() || !schedule_->awaits(endpoint)) return;
    schedule_->postpone(endpoint, reason, boot_now());
    is_in_pass_.store(false);  // an idle engine does not stay for a retry
    note(NoteLevel::warning, "a replica was not compared with this database",
         {{"database", layout_.db}, {"replica", endpoint}, {"reason", reason}});
}

// A whole comparison does the rest of a pass.
void Verifier::finish_pass(const Outcome& whole) {
    if (!schedule_ || !schedule_->awaits_any()) return;
    for (const Copy& copy : whole.copies) {
        if (copy.why_not.empty()) schedule_->finish(copy.endpoint);
    }
    keep_schedule();
}

// The result is written first. If this engine ends without it, the next one repeats the comparison.
void Verifier::keep_schedule() const {
    if (!schedule_ || unkept_) return;
    const std::string text = json_line(schedule_->to_json()) + "\n";
    if (const Status written = replace_file(layout_.verifying(), view_of(text)); !written) {
        note(NoteLevel::warning, "the progress of a comparison is not kept",
             {{"reason", written.error().message}});
    }
}

}  // namespace tanist

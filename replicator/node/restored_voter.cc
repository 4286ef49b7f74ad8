// A voter that was restored from a backup may lack records that it acknowledged, and its own disk
// may not show that. So each voter tells the others how far it has synced its log
// (election/vote_link.h). They repeat that position in every message to it, and it compares the
// position with its log before it reads the message. So it neither grants to such a node as a data
// member, nor is elected by it, while it lacks what that node remembers.
#include "replicator/config/state/suspect.h"
#include "replicator/election/voter_list.h"
#include "replicator/node/elections.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/diverged_tail.h"

namespace tanist {

// A host owns the hard state, and the caller may still need that host. So maintain() replaces it.
Status Elections::suspect_log() {
    log_is_suspect_ = true;
    host_is_misled_ = !manual();
    if (!manual()) return host_ ? ok_status() : store_suspicion();
    set_back_in_ = TANIST_TRY(read_set_back(site_.layout)).value;
    return keep_suspect(site_.layout, Epoch(0));
}

// With manual failover, only an operator makes a suspect node the primary, and accepts its log.
void Elections::end_suspicion_if_repaired() {
    const bool leads = role_.role() == Role::primary && !site_.host.epoch_guard().votes();
    if (!log_is_suspect_ || !(leads || (role_.replica() && role_.replica()->had_all()))) return;
    if (!remove_path(site_.layout.suspect())) return;
    log_is_suspect_ = false;
    set_back_in_ = 0;
}

// A log that was set back counts as empty, as in read_status().
std::optional<failover::LogState> Elections::log_for_host(bool is_behind) const {
    if (host_is_misled_) return {};
    if (is_behind && role_.role() == Role::fenced) return failover::LogState{};
    const std::optional<failover::LogState> log = role_.log_state();
    const bool is_set_back =
        log && set_back_in_ != 0 && log->end.position.epoch.value <= set_back_in_;
    return is_set_back && !accepts_own_log_ ? failover::LogState{} : log;
}

// A lost hard state stays as it is: its voter is suspect anyway.
Status Elections::store_suspicion() {
    TANIST_TRY(
        amend_hard_state(site_.layout, self_, Epoch(0), [](auto& state) { state.suspect = true; }));
    TANIST_TRY(remove_path(site_.layout.suspect()));
    log_is_suspect_ = host_is_misled_ = false;
    set_back_in_ = 0;
    note(NoteLevel::error, "the log has lost records; until it has them again, it decides nothing",
         {{"database", site_.layout.db}});
    return ok_status();
}

// Most restores also make the directory anew. That shows even if no other voter remembers more.
Status Elections::suspect_restored_directory(bool votes) {
    NodeFile node = role_.file();
    if (!std::exchange(node.made_anew, false)) return ok_status();
    if (votes && node.role != Role::witness) TANIST_TRY(store_suspicion());
    return role_.write(node);
}

bool Elections::check_log(Position remembered) {
    std::lock_guard lock(mutex_);
    if (host_is_misled_) return false;
    if (manual() || remembered <= log_checked_) return true;
    const std::optional<failover::LogState> log = role_.log_state();
    if (!host_ || !log) return false;
    // Records that a later primary lacks were never confirmed, and this node has cut them itself.
    const auto was_cut = [&] {
        return remembered.epoch < role_.epoch() && is_saved_after(site_.layout, log->end);
    };
    const bool lacks = remembered > log->end.position && !host_->view().suspect && !was_cut();
    if (lacks) host_is_misled_ = true;
    if (!lacks) log_checked_ = remembered;
    return !lacks;
}

// The log's state has only the LSN of its last synced record. That record is of the log's last
// epoch if a record of this epoch was seen at or before it.
Position Elections::synced_log() {
    std::lock_guard lock(mutex_);
    const std::optional<failover::LogState> log = role_.log_state();
    if (manual() || !log) return {};
    const Position end = log->end.position;
    if (end.epoch != seen_in_epoch_.epoch || end < seen_in_epoch_) seen_in_epoch_ = end;
    if (log->durable < seen_in_epoch_.lsn) return {};
    const Position synced{end.epoch, log->durable};
    log_checked_ = std::max(log_checked_, synced);
    return synced;
}

// If the host does not start again, revive() says why.
void Elections::suspect_restored_log() {
    if (!host_is_misled_ || !host_) return;
    stop_for_new_list();
    static_cast<void>(start());
}

}  // namespace tanist

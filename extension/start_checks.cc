#include "extension/start_checks.h"

#include <algorithm>
#include <utility>

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "replicator/config/node_file.h"
#include "replicator/members/member_list.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/shm/poll_budget.h"

namespace tanist {
namespace {

constexpr Nanos kComparePoll = 100ms;
// A starting engine asks the members. An answer takes six round trips of up to 400 ms.
constexpr Nanos kEngineStartsWithin = 3s;

// Unknown: no engine has run in this boot.
Role shown_role(const DatabaseFile& file) {
    return static_cast<Role>(file.control->role.load(std::memory_order_acquire));
}

EngineState shown_state(const DatabaseFile& file) {
    return static_cast<EngineState>(file.control->engine_state.load());
}

bool has_no_engine(const DatabaseFile& file) {
    return shown_state(file) != EngineState::draining &&
           engine_sign(*file.control) == EngineSign::gone;
}

// An engine that does not start leaves its verdict only in the node file.
void read_role_again(DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    if (const Result<NodeFile> node = read_node_file(file.layout.node()))
        file.node_role = node->role;
}

// The remedy moves the WAL away, so a commit would be lost with it.
bool is_wal_refused(DatabaseFile& file) {
    return shown_state(file) != EngineState::running && stat_path(file.layout.misfit()).ok();
}

bool needs_comparison(const DatabaseFile& file) {
    return file.control->owes_replay.load() != 0 || path_exists(file.layout.waited());
}

// After a power cut the database may lack commits that were confirmed. The first engine of a boot
// restores them, and until then writes must wait. If commits never waited, writes wait only after
// an engine has found missing commits.
bool engine_has_compared(DatabaseFile& file) {
    // The first commit that waits must not create the file `waited` before the engine has looked.
    const bool must_wait = file.policy().rule.waits() || needs_comparison(file);
    if (!must_wait && !is_wal_refused(file)) return true;
    const std::string before = std::exchange(file.last_error, "");
    const Instant deadline = boot_now() + kEngineStartsWithin;  // without a busy timeout
    bool has_timeout = false;
    while (shown_role(file) == Role::unknown || is_wal_refused(file)) {
        read_role_again(file);
        if (!file.role_allows_write()) break;
        file.ensure_engine();
        // Wait only in the busy handler. SQLite calls it after each refusal, so other waits would
        // multiply.
        if (file.application_waits()) {
            has_timeout = true;
            continue;
        }
        const Nanos left = deadline - boot_now();
        if (has_timeout || left.count() <= 0) {
            file.last_error = "no engine has compared " + file.layout.db +
                              " with its log since a boot, or the loss or refusal of its -wal" +
                              (file.last_error.empty() ? "; see " + file.layout.engine_log()
                                                       : ": " + file.last_error);
            return false;
        }
        const uint32_t tick = file.control->captured_tick.load(std::memory_order_seq_cst);
        file.control.wait_captured(tick, std::min(left, kComparePoll));
    }
    file.last_error = before;
    return true;
}

// A service shows itself only when it has asked the members. This process may be unable to start an
// engine, as beside a daemon in another container.
// If an engine `has_begun` and is gone, the next one would fail, too.
bool expects_engine(DatabaseFile& file, bool& has_begun) {
    const ActingAsOwner owner(file.layout.db);
    if (!engine_lives(file.layout.ship_lock())) return !has_begun && file.ensure_engine();
    has_begun = true;
    return true;
}

// The engine asks whether another node was promoted, and whether this node is a copy. A commit that
// waits for no replica must not depend on an engine, so this wait is short and never fails.
void let_engine_ask_members(DatabaseFile& file) {
    if (!path_exists(file.layout.members())) return;
    bool has_begun = false;
    for (const Instant give_up = boot_now() + kEngineStartsWithin; boot_now() < give_up;) {
        const Role role = shown_role(file);
        if (role != Role::unknown && (role != Role::primary || !has_no_engine(file))) return;
        // An older block may still show the problem of an earlier engine, or of the original.
        const bool has_failed = role == Role::unknown && !file.control.problem().empty();
        if (has_failed || !expects_engine(file, has_begun)) break;
        sleep_until_poll(file.control, 1ms, kComparePoll, pause_for);
    }
    read_role_again(file);
}

}  // namespace

bool may_lack_replay(const DatabaseFile& file) {
    return shown_role(file) == Role::unknown && needs_comparison(file);
}

int StartChecks::await(DatabaseFile& file) {
    if (!file.control) return SQLITE_OK;
    const bool is_first = std::exchange(is_first_, false);
    if (shown_role(file) != Role::unknown && !is_wal_refused(file)) {
        if (!has_no_engine(file)) {
            if (shown_state(file) == EngineState::running) has_let_ask_ = false;
            return SQLITE_OK;
        }
        // Another node may lead by now. But a mere restart must not delay an open connection.
        if (!is_first && (has_let_ask_ || file.elects || file.engine_answers())) return SQLITE_OK;
    }
    if (!engine_has_compared(file)) return SQLITE_BUSY;
    if (file.role_allows_write() && !std::exchange(has_let_ask_, true)) {
        let_engine_ask_members(file);
        if (may_lack_replay(file) && !engine_has_compared(file)) return SQLITE_BUSY;
    }
    file.obey_engine();  // the engine has published the rule by now
    return file.role_allows_write() ? SQLITE_OK : kReadOnlyHere;
}

}  // namespace tanist

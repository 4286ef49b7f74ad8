#include "extension/pragmas.h"

#include <algorithm>
#include <cstdlib>

#include "extension/database_file.h"
#include "extension/host/connection.h"
#include "replicator/base/ids.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/os/owner.h"
#include "replicator/shm/poll_budget.h"
#include "replicator/sqlite/wal_index.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

// Long enough for an engine to start.
constexpr auto kPositionPatience = std::chrono::seconds(2);

bool same(const char* text, const char* word) { return sqlite3_stricmp(text, word) == 0; }

// SQLite frees the text.
int answer(char** words, int rc, const std::string& text) {
    words[0] = sqlite3_mprintf("%s", text.c_str());
    return words[0] == nullptr ? SQLITE_NOMEM : rc;
}

// Replaces the value by one that SQLite does not know. SQLite then answers with the mode in force,
// as it does if a mode cannot change. A replicated database must stay in WAL mode and share its
// locks with the engine. So programs that set other modes at each open go on. Requires: a value.
void make_question(char* value) { *value = '?'; }

// Once page 1 exists, SQLite ignores page_size and auto_vacuum without a word. A new database has
// that page only because it is replicated.
void report_if_ignored(DatabaseFile& file, const char* name, const char* value) {
    constexpr int kNewPageBytes = 4096;
    const bool changes = same(name, "page_size")
                             ? std::atoi(value) != kNewPageBytes
                             : same(name, "auto_vacuum") && !same(value, "none") && *value != '0';
    if (!changes || file.in_group() || file.gate.region() == nullptr) return;
    const Result<FileStat> found = stat_path(file.opened_as);
    const std::optional<WalIndexHeader> wal = read_wal_index_header(file.gate.region());
    if (!found || found->bytes != kNewPageBytes || !wal || wal->max_frame != 0) return;
    log_line(file, std::string("PRAGMA ") + name + " has no effect on " + file.opened_as +
                       ", which is in WAL mode since it was opened; if you need it, create the "
                       "database without the extension, and set it up afterwards");
}

// Each new wal-index counts from zero. So without frames, only a marked iChange is a proof.
bool covers(const CapturedPoint& point, const WalIndexHeader& header, bool is_fresh) {
    if (point.change != header.change) return false;
    if (header.max_frame == 0) return is_fresh || is_marked(header.change);
    return point.salt1 == header.salt.salt1 && point.salt2 == header.salt.salt2 &&
           point.frame >= header.max_frame;
}

// True: the captured point has the commits from before `asked`. An older engine stores no time.
bool has_looked_since(const DatabaseFile& file, Instant asked) {
    const Instant looked{file.control->caught_up_ns.load()};
    const bool runs = file.engine_answers() && engine_sign(*file.control) != EngineSign::gone;
    return looked > asked || (runs && (looked.ns == 0 || file.control->at_rest.load() != 0));
}

Error not_reachable(const DatabaseFile& file) {
    if (file.engine_answers() && file.control->problem_topic == Topic::capture)
        return Error{Errc::unreachable, "the position is not known: " + file.control.problem()};
    std::string sentence = "the engine of " + file.layout.named() + " does not answer";
    if (!file.last_error.empty()) sentence += " (" + file.last_error + ")";
    return Error{Errc::unreachable, sentence + "; see " + file.layout.engine_log() +
                                        ", or run `tanistd --engine --db " +
                                        file.layout.argument() + "`"};
}

void await_captured(const Control& control, uint32_t seen_tick, Nanos poll_every, Nanos left) {
    sleep_until_poll(control, poll_every, left,
                     [&](Nanos pause) { control.wait_captured(seen_tick, pause); });
}

Result<std::string> position_of_file(DatabaseFile& file);

Result<std::string> captured_position(DatabaseFile& file) {
    const Instant asked = boot_now();
    for (Nanos pause = 100us;; pause = std::min<Nanos>(2 * pause, 50ms)) {
        const bool is_fresh = has_looked_since(file, asked);
        // Beside a writer that never pauses, the header is always ahead of the captured point.
        const bool has_earlier_commits = file.is_captured_through(asked);
        const uint32_t tick = file.control->captured_tick.load(std::memory_order_seq_cst);
        const CapturedPoint point = file.control.captured();
        // The role is read last, because a replica's point may be ahead of its database.
        if (file.role() == Role::replica) return position_of_file(file);
        // A captured point that covers the header is valid even if the engine has died since.
        const auto header = file.gate.region() != nullptr
                                ? read_wal_index_header(file.gate.region())
                                : std::nullopt;
        const bool here = file.gate.region() == nullptr
                              ? is_fresh
                              : header.has_value() && covers(point, *header, is_fresh);
        if ((here || has_earlier_commits) && point.position.epoch.value != 0)
            return to_string(point.position);
        const Nanos left = asked + kPositionPatience - boot_now();
        if (left.count() <= 0) return not_reachable(file);
        file.ensure_engine();
        file.control.wake_engine(true);
        // The header may have been torn, and an engine that finds nothing new wakes nobody.
        await_captured(file.control, tick, pause, left);
    }
}

Result<std::string> position_of_file(DatabaseFile& file) {
    if (file.control) file.gate.follow_control_to_read(file);
    const ActingAsOwner owner(file.layout.db);
    if (!file.control) {
        auto control = Control::open(file.layout.control(), false, file.active);
        if (!control.ok()) return not_reachable(file);
        file.control = std::move(*control);
    }
    if (file.role() == Role::replica) {
        // A diverged replica hears of a new epoch while it still shows the old history.
        const uint64_t applied = file.control->applied_epoch.load();
        const Epoch epoch{applied != 0 ? applied : file.control->epoch.load()};
        const Lsn lsn = file.in_group() ? file.control.shown_by(file.name_in_group)
                                        : Lsn(file.control->applied_lsn.load());
        if (file.has_lost_name()) return Error{Errc::refused, file.why_replaced()};
        return to_string(Position{epoch, lsn});
    }
    if (!file.in_group()) return captured_position(file);
    file.ensure_engine();
    // The packer answers for no empty file, and any position covers a file without commits.
    const Position end = file.control.captured().position;
    if (end.epoch.value != 0 && file.gate.region() == nullptr && !file.has_lost_name() &&
        !file.follows_pack() && is_missing_or_empty(file.opened_as))
        return to_string(end);
    const Epoch epoch{file.control->epoch.load()};
    PackQuestion question(
        file.layout, file.control, file.wake_pipe,
        {.name = file.name_in_group, .inode = file.id.inode, .is_for_position = true});
    const std::optional<Lsn> lsn = question.await(file.control, kPositionPatience);
    if (!lsn && file.role() == Role::replica) return position_of_file(file);
    if (!lsn && file.engine_answers() && engine_sign(*file.control) != EngineSign::gone)
        return Error{Errc::unreachable,
                     file.opened_as + " is not replicated now; see: tanist status"};
    if (!lsn) return not_reachable(file);
    if (file.control->epoch.load() != epoch.value) return position_of_file(file);
    if (file.gate.has_lost_index(file)) return refused(file.last_error);
    return to_string(Position{epoch, *lsn});
}

Result<std::string> wait_in_file(DatabaseFile& file, const std::string& wanted, Instant began,
                                 std::chrono::milliseconds timeout) {
    const auto position = parse_position(wanted);
    if (!position) {
        return invalid("\"" + wanted +
                       "\" is no position: write EPOCH:LSN, as "
                       "`tanist_position` says it on the primary");
    }
    const Instant deadline = began + timeout;
    while (true) {
        const uint32_t tick =
            file.control ? file.control->captured_tick.load(std::memory_order_seq_cst) : 0;
        auto reached = position_of_file(file);
        if (!reached.ok()) return reached;
        const auto here = parse_position(*reached);
        if (here && here->epoch >= position->epoch && here->lsn >= position->lsn) {
            if (file.role() != Role::replica || !file.gate.reads_old_snapshot()) return reached;
            return refused("this connection reads a snapshot that may lack position " + wanted +
                           "; end its transaction and its statements before tanist_wait");
        }
        const Nanos left = deadline - boot_now();
        if (left.count() <= 0) {
            return Error{Errc::unreachable, "position " + wanted + " was not reached within " +
                                                duration_text(timeout) + "; this database is at " +
                                                *reached};
        }
        await_captured(file.control, tick, 20ms, left);
    }
}

// If a file was deleted or replaced, only an open transaction can still read it.
bool is_readable(DatabaseFile& file) {
    file.gate.follow_control_to_read(file);
    return !file.has_lost_name() || file.gate.has_snapshot();
}

// A main database also answers for the attached ones of its group.
void for_each_attached(const DatabaseFile& file, const DatabaseUse& use) {
    if (!file.is_main || !file.in_group() || file.connection == nullptr) return;
    sqlite3* db = *file.connection;
    for (int index = 2; const char* schema = schema_name(db, index); ++index) {
        with_database(db, schema, [&](DatabaseFile& attached) {
            if (attached.layout.db == file.layout.db && is_readable(attached)) use(attached);
        });
    }
}

// A primary's position covers the commits to both files. A replica's is readable in both.
void merge_position(Result<std::string>& position, Result<std::string> other, Role role) {
    const bool is_lower = other && parse_position(*other) < parse_position(*position);
    if (!other || is_lower == (role == Role::replica)) position = std::move(other);
}

}  // namespace

std::string role_text(DatabaseFile& file) {
    file.gate.follow_control_to_read(file);
    if (file.role() != Role::primary) return to_string(file.role());
    // Only a connection that may write has looked for voters.
    const ActingAsOwner owner(file.layout.db);
    const bool has_had_lease = file.control && file.control->lease_deadline_ns != 0;
    const bool awaits_lease = !file.active && !has_had_lease && has_voters(file.layout);
    bool leads = file.may_commit() && !awaits_lease && file.lease() != LeaseGate::closed &&
                 !file.follows_pack();
    for_each_attached(file, [&](DatabaseFile& attached) { leads &= !attached.follows_pack(); });
    return to_string(leads ? Role::primary : Role::fenced);
}

std::string primary_text(const DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    return read_primary_endpoint(file.layout);
}

Result<std::string> position_text(DatabaseFile& file) {
    Result<std::string> position = position_of_file(file);
    for_each_attached(file, [&](DatabaseFile& attached) {
        // Only an active file can have commits of this connection.
        if (position && (attached.active || file.role() == Role::replica))
            merge_position(position, position_of_file(attached), file.role());
    });
    return position;
}

Result<std::string> wait_position(DatabaseFile& file, const std::string& wanted) {
    file.of_connection.share(file);
    const Instant began = boot_now();
    const std::chrono::milliseconds timeout = file.policy().timeout;
    Result<std::string> reached = wait_in_file(file, wanted, began, timeout);
    for_each_attached(file, [&](DatabaseFile& attached) {
        if (reached)
            merge_position(reached, wait_in_file(attached, wanted, began, timeout), file.role());
    });
    return reached;
}

Result<std::string> commit_setting(DatabaseFile& file, const std::string& name,
                                   const std::optional<std::string>& value) {
    file.obey_engine();
    if (value) {
        Settings changed = file.settings;
        TANIST_TRY(apply_setting(changed, name, *value));
        TANIST_TRY(check_commit_mode(file.layout, changed.commit));
        if (name == "ack") TANIST_TRY(file.check_rule(changed.commit.rule));
        file.settings.commit = changed.commit;
        file.chosen[name] = *value;
        file.of_connection.record(name);
    }
    file.of_connection.share(file);
    Settings in_force = file.settings;
    in_force.commit = file.policy();
    return setting_text(in_force, name);
}

int run_pragma(DatabaseFile& file, char** words) {
    const char* name = words[1];
    const char* value = words[2];
    const auto say = [words](const Result<std::string>& result) {
        return result.ok() ? answer(words, SQLITE_OK, *result)
                           : answer(words, SQLITE_ERROR, result.error().message);
    };
    if (same(name, "tanist_position")) return say(position_text(file));
    for (const char* setting : {"ack", "commit_mode", "ack_timeout", "on_timeout"}) {
        if (!same(name, (std::string("tanist_") + setting).c_str())) continue;
        const std::optional<std::string> wish =
            value != nullptr ? std::optional<std::string>(value) : std::nullopt;
        return say(commit_setting(file, setting, wish));
    }
    if (same(name, "tanist_wait")) {
        if (value == nullptr) {
            return answer(words, SQLITE_ERROR, "tanist_wait needs a position: 'EPOCH:LSN'");
        }
        return say(wait_position(file, value));
    }
    if (same(name, "wal_checkpoint")) file.gate.checkpoint_is_asked_for();
    if (same(name, "synchronous") && value != nullptr) file.commits.forget_synchronous();
    if (same(name, "tanist_last_commit")) {
        return answer(words, SQLITE_OK, to_string(file.commits.last()));
    }
    if (same(name, "tanist_role")) return answer(words, SQLITE_OK, role_text(file));
    if (same(name, "tanist_primary")) return answer(words, SQLITE_OK, primary_text(file));
    if (same(name, "tanist_status")) return answer(words, SQLITE_OK, status_text(file));
    if (value == nullptr) return SQLITE_NOTFOUND;
    for (const char* key : {"key", "hexkey", "textkey", "rekey", "hexrekey", "textrekey"}) {
        if (same(name, key) && *value != 0 && has_codec())
            return answer(words, SQLITE_ERROR, kNoKey);
    }
    report_if_ignored(file, name, value);
    if (same(name, "locking_mode") && same(value, "exclusive")) make_question(words[2]);
    if (same(name, "journal_mode")) {
        if (*value == 0) return answer(words, SQLITE_OK, "wal");  // SQLite would take "" for DELETE
        // Without a schema, the PRAGMA is meant for the attached databases, too.
        const bool is_harmless = file.in_group() || file.gate.region() != nullptr;
        if (!(is_harmless && same(value, "wal") && file.role_allows_write()))
            make_question(words[2]);
    }
    return SQLITE_NOTFOUND;
}

Json status_of(const DatabaseFile& file) {
    const ActingAsOwner owner(file.layout.db);
    Json status = status_document(file.layout);
    status["last_error"] = file.last_error;
    return status;
}

}  // namespace tanist

#include "failover/cli/groups.h"
#include "failover/cli/which_database.h"
#include "replicator/config/patterns.h"
#include "replicator/config/state/moves.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/whole_group.h"
#include "replicator/log/clean_stop.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/event.h"
#include "replicator/os/owner.h"
#include "replicator/peer/local/backup.h"
#include "replicator/shm/pack_request.h"
#include "replicator/status/differences.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr Nanos kOpenPatience = 1s;  // a program locks a database before it makes the WAL

Status choose_user(const Options& options) {
    if (acting_user() != 0) return ok_status();
    const uint32_t from = TANIST_TRY(owner_of(options.target));
    const uint32_t to = TANIST_TRY(owner_of_copy(options.out, from));
    return from == to ? become_owner_of(options.target) : ok_status();
}

// "": nothing says that the node lacks commits.
std::string why_behind(const Layout& node, const Json& status) {
    const std::string role = text(status, "role");
    const bool answers = flag(at(status, "engine"), "answers");
    if (role == "fenced") return "is fenced";
    if (role == "unknown" && path_exists(node.node())) return "cannot tell its role";
    if (role != "replica")
        return has_voters(node) && real(status, "lease").value_or(0) <= 0 ? "has no lease" : "";
    if (flag(at(status, "late"), "held")) return "is held";
    if (number(at(status, "late"), "waiting") != 0) return "delays commits that it has confirmed";
    const bool follows = answers && at(status, "lag").is_object() &&
                         text(status, "data") == "whole" &&
                         !at(status, "problems").contains("stalled");
    if (!follows) return "does not follow its primary";
    const Json& lag = at(status, "lag");
    const bool is_told = number(lag, "transactions") == 0 && real(lag, "seconds").value_or(0) > 0;
    return is_told ? "follows a primary that is fenced, has no lease, or is stuck" : "";
}

// True if the running engine reads a WAL that has left its path. A copy would lack that WAL.
bool has_removed_wal(const Layout& node, const Control& control) {
    const uint64_t inode = control->wal_inode.load();
    const Result<FileStat> wal = stat_if_there(node.db + "-wal");
    return inode != 0 && wal && wal->inode != inode && control->wal_inode.load() == inode;
}

// A checkpoint changes the file, and the next commit replaces the WAL. If only one of them is new,
// they may not belong together. A running engine checks each write to its own file.
bool may_not_fit_wal(const Layout& node, const Control& control, bool engine_lives) {
    const ControlPrimaryFile& seen = control->primary_file;
    const Result<FileStat> file = stat_path(node.db);
    if (!file || seen.inode == 0 || (engine_lives && file->inode == seen.inode)) return false;
    const bool has_new_file = file->inode != seen.inode || file->modified_ns != seen.modified_ns;
    const bool has_same_wal = !is_missing_or_empty(node.db + "-wal") &&
                              hash64(view_of(birth_of(node.db + "-wal"))) == seen.wal_birth;
    if (has_new_file) return has_same_wal;
    return !has_same_wal && control.captured().frame > seen.backfilled;
}

// The note of a stop may outlast later commits.
bool has_stopped_at_log_end(const Layout& node) {
    const Result<Bytes> note = read_file(node.clean_stop(), kCleanStopBytesMax);
    const std::optional<CleanStop> stop = note ? decode_clean_stop(*note) : std::nullopt;
    const auto cipher = log_cipher_of(node.log());
    if (!stop || !cipher) return false;
    const Result<LogWalk> walk = walk_log(node.log(), *cipher, false, [](auto&&...) {});
    return walk && walk->end == stop->log_end;
}

// "": a single primary's file is the one that its log describes, as far as is known.
std::string why_file_is_in_doubt(const Layout& node, bool engine_lives) {
    const Result<Control> control = Control::open(node.control(), false, false);
    if (control && engine_lives && has_removed_wal(node, *control))
        return "the copy may lack commits, because the -wal was removed; end all programs first";
    if (control && (*control)->problem_topic == Topic::damage)
        return "the copy may lack commits, because the last start said: " + control->problem();
    if (!engine_lives && path_exists(node.misfit()))
        return "the copy may lack commits, because the file did not fit its -wal; see: tanist "
               "status " +
               node.argument();
    if (control && static_cast<Role>((*control)->role.load()) != Role::unknown) {
        if ((*control)->notice_topic == Topic::restore) return control->notice();
        if (!may_not_fit_wal(node, *control, engine_lives)) return "";
        return "the copy may lack commits, because the file or its -wal has changed and is not "
               "checked yet; see: tanist status " +
               node.argument();
    }
    if (path_exists(node.changed()))
        return "the copy may be damaged, because the file was written past SQLite; start tanistd "
               "first";
    if (!path_exists(node.waited()) ||
        (!path_exists(node.db + "-wal") && has_stopped_at_log_end(node)))
        return "";
    return "the copy may lack confirmed commits, because no engine has run since the boot; start "
           "tanistd first";
}

// A nightly backup of a replica that has stopped following would succeed for ever. "": no doubt.
std::string why_copy_is_old(const Layout& node, const std::optional<GroupFile>& file,
                            const Json& status) {
    if (const std::string why = why_behind(node, status); !why.empty())
        return "the copy may be old, because this node " + why + "; see: tanist status " +
               node.argument();
    if (!node.is_group() && text(status, "role") == "primary") {
        if (std::string why = why_file_is_in_doubt(node, flag(at(status, "engine"), "alive"));
            !why.empty())
            return why;
    }
    if (file && text(status, "role") == "primary" && !flag(at(status, "engine"), "alive") &&
        lacks_packed_wal(linked_sqlite(), node, file->name))
        return "the copy lacks commits, because the -wal was removed; start tanistd, which gives "
               "them back";
    if (file && text(status, "role") == "primary" && follows_pack(node, file->name))
        return "the copy may be old, because this file has not caught up since the promotion; "
               "repeat this when it takes writes";
    const bool is_replica = text(status, "role") == "replica";
    for (const auto& [name, sentence] : read_group_problems(node)) {
        if (file && (name == file->name || (is_replica && (name == "." || name == ".problems"))))
            return "the copy may be old: " + sentence;
    }
    if (!node.is_group()) return "";
    const std::string move = describe_interrupted_move(node, file ? file->name : "");
    return move.empty() ? "" : "the copy may be old, because " + move;
}

void add_clause(std::string& warning, const std::string& clause) {
    warning += (warning.empty() || clause.empty() ? "" : "; also, ") + clause;
}

std::string warning_of(const Layout& layout) {
    const ActingAsOwner owner(layout.db);
    const std::optional<GroupFile> file = find_group(layout);
    const Layout& node = file ? file->group : layout;
    const Json status = status_document(node);
    std::string warning = why_differs(node, status, file ? file->name : "");
    add_clause(warning, why_copy_is_old(node, file, status));
    if (file && path_exists(node.follows()))
        add_clause(warning, describe_unpacked(linked_sqlite(), node.db, file->name));
    return warning;
}

// The packer would take a second WAL for the file's state, and the replicas would go back.
Status refuse_second_wal(const Layout& layout) {
    const ActingAsOwner owner(layout.db);
    if (!find_group(layout)) return ok_status();
    for (const Instant give_up = boot_now() + kOpenPatience;; pause_for(1ms)) {
        const Status alone = refuse_readers_of_lost_wal(layout.db);
        if (alone) return alone;
        if (boot_now() >= give_up) return refused(alone.error().message);
    }
}

}  // namespace

Exit run_backup(const Options& options) {
    TANIST_TRY(choose_user(options));
    TANIST_TRY(refuse_file_of_replica(options.out));
    const Layout layout(options.target);
    TANIST_TRY(refuse_second_wal(layout));
    std::string warning = warning_of(layout);
    const auto copy = [&](const std::string& out) {
        return back_up(linked_sqlite(), layout, {.out = out, .check = !options.no_check});
    };
    const Status current = layout.is_group() ? refuse_stale_pack(layout, "") : ok_status();
    CopyFindings found;
    const Result<Backup> done = layout.is_group()
                                    ? copy_group({options.out, "", !options.no_check}, copy, found)
                                    : copy(options.out);
    if (!done && done.error().code == Errc::invalid && find_group(layout)) {
        return invalid(layout.db +
                       " is no writable database in WAL mode; back up its "
                       "whole group, or set PRAGMA journal_mode=WAL");
    }
    if (!done) return done.error();
    if (!current)
        return Error(current.error()).in(options.out + " was written, but is not complete");
    const std::string& unchecked = layout.is_group() ? found.unchecked : done->unchecked;
    add_clause(warning, unchecked);
    if (!found.moved.empty()) add_clause(warning, "empty after a move: " + found.moved);
    add_clause(warning, found.unpacked);
    const bool checked = !options.no_check && unchecked.empty();
    const std::string position = done->position ? to_string(*done->position) : "";
    return print_done({{"database", layout.db},
                       {"out", options.out},
                       {"bytes", done->bytes},
                       {"position", position.empty() ? Json() : Json(position)},
                       {"checked", checked},
                       {"warning", warning}},
                      options.out + ": " + say_bytes(done->bytes) + ", " +
                          (position.empty() ? "position not known" : "at position " + position) +
                          (checked ? ", integrity_check passed" : ", not checked") +
                          (warning.empty() ? "" : "\nwarning: " + warning),
                      options.json);
}

}  // namespace tanist

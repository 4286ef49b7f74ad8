#include "replicator/status/silence.h"

#include <algorithm>

#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/running_sync.h"

namespace tanist {
namespace {

// Each thread updates its heartbeat once a second, but a slow disk may delay it.
constexpr Nanos kSilentAfter = 5s;
// A large commit, or a checkpoint, takes its time.
constexpr Nanos kStalledAfter = 20s;
constexpr uint64_t kLongWalBytes = 256u << 20;

std::string process_of(const Control& control) {
    return "process " + std::to_string(control->engine_pid.load());
}

std::string nothing_for(Nanos time) { return " nothing for " + std::to_string(time / 1s) + " s"; }

std::string why_unshipped(const Control& control, Instant now) {
    const Instant packed{control->group.beat_ns.load()};
    if (packed.ns != 0 && now - packed >= kSilentAfter) {
        return process_of(control) + " has packed" + nothing_for(now - packed) +
               ", so no commit is shipped; look at the disks of the databases, or restart it";
    }
    const Nanos stall = control.ship_stall(now);
    if (stall < kSilentAfter) return "";
    return process_of(control) + " has shipped" + nothing_for(stall) +
           "; look at the disk of its log, or restart it";
}

// Work that takes as long as its bytes need, and has no heartbeat. "": none is likely.
std::string long_work(const Control& control, const Layout& layout, Role role) {
    if (static_cast<EngineState>(control->engine_state.load()) == EngineState::none)
        return "saving diverged commits, or changing its role";
    const Result<FileStat> wal = stat_path(layout.db + "-wal");
    if (role == Role::replica || !wal || wal->bytes < kLongWalBytes) return "";
    return "copying a WAL of " + std::to_string(wal->bytes >> 20) + " MiB";
}

std::string why_sync_is_long(uint32_t process, const std::string& path, Nanos age) {
    if (age < kStalledAfter) return "";
    return "process " + std::to_string(process) + " has waited " + std::to_string(age / 1s) +
           " s for the disk of " + path + "; unless it writes very much, look at that disk";
}

std::string why_uninstalled(const Control& control) {
    const uint64_t overdue = control->overdue_installs.load();
    for (size_t i = 0; i < std::min<size_t>(control->peers.load(), limits::kMembersMax); ++i) {
        if ((overdue >> i & 1) == 0 || control.peer(i).state != PeerState::syncing) continue;
        return control.peer(i).endpoint +
               " has not installed its delta sync in time, and confirms no commit; see `tanist "
               "status` there, and look at its disk";
    }
    return "";
}

}  // namespace

std::string why_starting(uint32_t process) {
    return "the daemon" + (process == 0 ? "" : ", process " + std::to_string(process) + ",") +
           " is starting and does not have the database yet; if that lasts, another process keeps "
           "the database locked (`fuser` names it)";
}

std::string why_silent(const Control& control, const Layout& layout, Role role) {
    const uint32_t process = control->engine_pid.load();
    if (static_cast<EngineState>(control->engine_state.load()) == EngineState::starting)
        return why_starting(process);
    const Instant now = boot_now();
    const Nanos silence = now - Instant{control->engine_beat_ns.load()};
    if (silence < kSilentAfter) return role == Role::primary ? why_unshipped(control, now) : "";
    const std::string remedy =
        "`kill -CONT " + std::to_string(process) +
        "` lets a stopped one go on, but not a paused container or a frozen disk";
    if (const std::string work = long_work(control, layout, role); !work.empty()) {
        return process_of(control) + " has reported" + nothing_for(silence) +
               ", and replication waits; it may be " + work +
               ", which a restart begins anew; if its disk is idle, it is stopped or hangs; " +
               remedy;
    }
    const std::string stands =
        process_of(control) + " has done" + nothing_for(silence) + ": it is stopped, or it hangs; ";
    if (role == Role::replica)
        return "the daemon, " + stands + "this replica stays as it is; " + remedy;
    return "the engine, " + stands +
           "nothing is shipped or confirmed, and the WAL grows as long as this lasts; " + remedy +
           ", and when it ends, the next commit through the extension starts another";
}

Nanos apply_stall(const Control& control, Instant now) {
    const Instant long_work{control->group.long_work_since_ns.load()};
    return std::max(Nanos(control->apply_stall_ns.load()),
                    long_work.ns == 0 ? Nanos(0) : now - long_work);
}

std::string why_stalled(const Control& control, Role role) {
    if (role != Role::replica) return role == Role::primary ? why_uninstalled(control) : "";
    const Nanos store(control->store_stall_ns.load()), apply(control->apply_stall_ns.load());
    if (store >= kStalledAfter) {
        return "commits wait, and " + process_of(control) + " has stored" + nothing_for(store) +
               "; look at the disk of its log";
    }
    if (apply < kStalledAfter) return "";
    return "commits wait, and " + process_of(control) + " has applied" + nothing_for(apply) +
           "; unless one of them is very large, look at the disk of its database";
}

void report_long_sync(Control& control, const Layout& layout) {
    const ProgramSync program = control.oldest_program_sync();
    std::optional<RunningSync::Report> own = RunningSync::oldest(layout.named());
    // A segment is renamed while it is open, so its first path would mislead.
    if (own && own->path.starts_with(layout.log() + "/")) own->path = layout.log();
    std::string why = own ? why_sync_is_long(control->engine_pid, own->path, own->age) : "";
    if (why.empty()) why = why_sync_is_long(program.process, layout.named(), program.age);
    const bool is_new = !why.empty() && control.problem(Topic::disk).empty();
    control.set_problem(Topic::disk, why);
    if (is_new) note(NoteLevel::warning, why);  // last, because the log may be on that disk
}

std::string describe_long_wal(const Layout& layout) {
    const Result<FileStat> wal = stat_path(layout.db + "-wal");
    if (layout.is_group() || !wal || wal->bytes < kLongWalBytes) return "";
    return layout.db + "-wal takes " + std::to_string(wal->bytes >> 20) +
           " MiB; if that file keeps growing, end the long reads on this replica";
}

}  // namespace tanist

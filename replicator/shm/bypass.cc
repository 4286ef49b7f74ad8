#include "replicator/shm/bypass.h"

#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr Nanos kBypassShownFor = std::chrono::hours(1);
// A killed writer leaves this, so a recovery of its commit is no bypass.
constexpr int64_t kStillWriting = INT64_MAX;

std::atomic<int64_t>& written_ns(const Control& control, uint64_t file) {
    return control->bypass.written_ns[file % std::size(control->bypass.written_ns)];
}

// "" if a commit without the extension is as good as any other.
std::string rules_of_extension(const Control& control) {
    const uint64_t policy = control->commit_policy.load();
    const AckRule rule = policy == 0 ? AckRule{} : unpack_commit_policy(policy).rule;
    const std::string ack = rule.waits() ? "ack = " + to_string(rule) : "";
    if (control->lease_deadline_ns.load() == 0) return ack;
    return ack.empty() ? "the lease" : ack + " and the lease";
}

}  // namespace

void record_write_begin(const Control& control, uint64_t file) {
    written_ns(control, file).store(kStillWriting, std::memory_order_release);
}

void record_write_end(const Control& control, uint64_t file) {
    written_ns(control, file).store(boot_now().ns, std::memory_order_release);
}

bool has_written_within(const Control& control, uint64_t file, Nanos time) {
    const Instant written{written_ns(control, file).load(std::memory_order_acquire)};
    const Instant now = boot_now();
    return written <= now && now - written < time;
}

void check_for_bypass(const Control& control, uint64_t file, Instant unchanged_at,
                      const std::string& path) {
    if (written_ns(control, file).load() >= unchanged_at.ns) return;
    if (!bypassed_ago(control)) {
        const std::string rules = rules_of_extension(control);
        if (rules.empty()) return;
        note(NoteLevel::warning, "a program commits without the extension",
             {{"database", path}, {"ignores", rules}});
    }
    control->bypass.found_ns.store(boot_now().ns);
}

std::optional<Nanos> bypassed_ago(const Control& control) {
    const Instant found{control->bypass.found_ns.load()};
    if (found.ns == 0) return {};
    const Nanos ago = boot_now() - found;
    if (ago > kBypassShownFor || rules_of_extension(control).empty()) return {};
    return ago;
}

std::string describe_bypass(const Control& control) {
    const std::optional<Nanos> ago = bypassed_ago(control);
    if (!ago) return "";
    return "a program committed without the extension " + std::to_string(*ago / 1s) +
           " s ago, and ignored " + rules_of_extension(control) +
           "; a failover may lose such commits; `tanist doctor` looks for the program";
}

}  // namespace tanist

#include "replicator/status/settings_in_force.h"

#include <system_error>

#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/status/advice.h"

namespace tanist {
namespace {

bool is_denied(const Error& error) {
    return std::errc(error.os_code) == std::errc::permission_denied;
}

}  // namespace

std::string why_archive_rule_is_old(const Control& control, const Layout& layout, Role role) {
    const bool runs = control->engine_state.load() == static_cast<uint32_t>(EngineState::running);
    if (role != Role::primary || !runs || lease_gate(*control, boot_now()) != LeaseGate::open)
        return "";
    const Result<Settings> wanted = read_settings_with_rule(layout);
    const std::optional<ArchiveReport> store = control.archive(ArchiveKind::store);
    if (!wanted ||
        (store ? store->settings == archive_settings_hash(*wanted) : !wanted->archive.location))
        return "";
    return std::string(
               store ? "the engine archives with other settings than the newest"
                     : "nothing is archived, because the engine began before `archive` was set") +
           "; " + restart_advice(control, layout);
}

std::string why_next_open_fails(const Layout& layout) {
    const Result<Settings> wanted = read_settings(layout.settings());
    const Status valid = wanted ? check_commit_mode(layout, wanted->commit) : wanted.error();
    // Other errors may pass, as a lack of descriptors does.
    if (!valid && (valid.error().code == Errc::invalid || valid.error().code == Errc::refused ||
                   is_denied(valid.error())))
        return "the next start or open will fail: " + valid.error().message;
    // A running daemon writes through its old descriptors.
    for (const char* suffix : {"", "-wal", "-shm"}) {
        const Result<FileStat> file = stat_path(layout.db + suffix);
        if (file && file->owner != 0 && (file->mode & 0200) == 0)
            return "the next start or open cannot write, because a file is read-only; run: chmod "
                   "u+w " +
                   shell_word(layout.db + suffix);
    }
    return "";
}

std::string why_rule_is_old(const Control& control, const Layout& layout, Role role) {
    const bool runs = control->engine_state.load() == static_cast<uint32_t>(EngineState::running);
    if (!runs) return "";
    if (std::string why = why_next_open_fails(layout); !why.empty()) return why;
    const Result<Settings> wanted = read_settings(layout.settings());
    if (role == Role::witness || control->rule_follows_files.load() != 0) return "";
    const uint64_t known = control->rule_of_file.load();
    if (!wanted || known == 0 || known == commit_settings_hash(*wanted)) return "";
    return "the settings for commits in " + layout.settings() +
           " have changed, and are not in force; " + restart_advice(control, layout);
}

std::string describe_unread_settings(const Control& control, const Layout& layout) {
    const ControlBlock::SettingsRead read = control->settings_read.load();
    const Result<Settings> now = read_settings(layout.settings());
    if (read.pid != control->engine_pid.load() || !now || now->file_hash == read.file_hash)
        return "";
    return layout.settings() + " has changed; " + restart_advice(control, layout) +
           " to put that in force";
}

std::string why_unsealed(const Control& control, const Layout& layout, Role role) {
    const bool runs = control->engine_state.load() == static_cast<uint32_t>(EngineState::running);
    const LogSeal seal = runs && role != Role::witness ? control->log_seal.load() : LogSeal{};
    if (seal == LogSeal::key_is_gone) {
        return "the key's file is gone, unreadable or another one; put it back, because a restart "
               "and a restore need it";
    }
    if (seal != LogSeal::plain) return "";
    const Result<Settings> wanted = read_settings_with_rule(layout);
    if (!wanted || !wanted->encrypt_at_rest) return "";
    return "nothing is encrypted, because the daemon began before encrypt_at_rest was set; " +
           restart_advice(control, layout);
}

}  // namespace tanist

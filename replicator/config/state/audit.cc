#include "replicator/config/state/audit.h"

#include "replicator/base/text/json_text.h"
#include "replicator/base/text/utc_time.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {

namespace {

std::string utc(int64_t unix_ns) {
    const std::string text = to_string(UtcTime(std::chrono::seconds(unix_ns / 1'000'000'000)));
    return text.substr(0, text.find('.')) + "Z";
}

// If two processes do this at the same time, one of the files stays short.
Status rotate_audit_log(const std::string& path) {
    for (int older = kAuditFilesMax; older > 1; --older) {
        const std::string newer = path + "." + std::to_string(older - 1);
        if (path_exists(newer)) TANIST_TRY(rename_path(newer, path + "." + std::to_string(older)));
    }
    return rename_path(path, path + ".1");
}

}  // namespace

std::string audit_line(const AuditEntry& entry, int64_t unix_ns) {
    Json json{{"time", utc(unix_ns)},
              {"who", entry.who},
              {"what", entry.what},
              {"target", entry.target},
              {"result", entry.result}};
    return json.dump(-1, ' ', true, Json::error_handler_t::replace) + "\n";
}

Status audit(const Layout& layout, const AuditEntry& entry) {
    std::string path = layout.audit_log();
    const Result<FileStat> commands = stat_path(path);
    if (entry.by_peer && commands && commands->bytes >= kAuditBytesMax / 2) path += ".peers";
    if (Result<FileStat> stat = stat_path(path); stat && stat->bytes >= kAuditBytesMax) {
        TANIST_TRY(rotate_audit_log(path));
    }
    return append_line(path, audit_line(entry, unix_now_ns()));
}

void audit_outcome(const Layout& layout, const std::string& what, const std::string& target,
                   const Status& outcome, const std::string& who) {
    std::string said = outcome ? "done" : outcome.error().message;
    if (!outcome && outcome.error().code == Errc::unknown_outcome)
        said = std::string(to_string(Errc::unknown_outcome)) + ": " + said;
    audit_or_warn(layout, {who, what, target, said});
}

void audit_or_warn(const Layout& layout, const AuditEntry& entry) {
    if (const Status written = audit(layout, entry); !written) {
        note(NoteLevel::warning, "the audit log cannot be written",
             {{"reason", written.error().message}});
    }
}

}  // namespace tanist

#include "replicator/config/state/alarm.h"

#include <map>
#include <mutex>

#include "replicator/base/bytes.h"
#include "replicator/config/state/audit.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr size_t kAlarmBytesMax = 4096;

struct OwedAlarms {
    std::mutex mutex;
    std::map<std::string, AuditEntry> by_directory;
};

// It is never destroyed, because an application may exit while its engine runs.
OwedAlarms& owed_alarms() {
    static OwedAlarms& all = *new OwedAlarms;
    return all;
}

}  // namespace

void raise_alarm(const Layout& layout, const std::string& who, const std::string& sentence) {
    note(NoteLevel::error, "security", {{"who", who}, {"what", sentence}});
    {
        const std::lock_guard lock(owed_alarms().mutex);
        owed_alarms().by_directory[layout.directory] = {
            .who = who, .what = "alarm", .target = "", .result = sentence, .by_peer = true};
    }
    if (const Status kept = write_owed_alarm(layout); !kept)
        note(NoteLevel::error, "the alarm is not kept yet", {{"reason", kept.error().message}});
}

Status write_owed_alarm(const Layout& layout) {
    const std::lock_guard lock(owed_alarms().mutex);
    const auto owed = owed_alarms().by_directory.find(layout.directory);
    if (owed == owed_alarms().by_directory.end()) return ok_status();
    const AuditEntry entry = owed->second;
    const std::string line = entry.result.substr(0, kAlarmBytesMax - 1) + "\n";
    if (Status kept = replace_file(layout.alarm(), view_of(line)); !kept)
        return std::move(kept).error().in(entry.result);
    owed_alarms().by_directory.erase(owed);
    if (const Status audited = audit(layout, entry); !audited)
        note(NoteLevel::error, "the audit log lacks an alarm",
             {{"reason", audited.error().message}});
    return ok_status();
}

std::string read_alarm(const Layout& layout) {
    if (!path_exists(layout.alarm())) return "";
    Result<Bytes> bytes = read_file(layout.alarm(), kAlarmBytesMax);
    if (!bytes) return bytes.error().message;
    std::string text(bytes->begin(), bytes->end());
    if (text.ends_with('\n')) text.pop_back();
    return text;
}

Status clear_alarm(const Layout& layout) { return remove_path(layout.alarm()); }

}  // namespace tanist

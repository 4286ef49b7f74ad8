#include "replicator/node/command_answer.h"

#include "replicator/os/notes.h"

namespace tanist {
namespace {

void audit_or_note(const Layout& layout, const AuditEntry& entry) {
    Status written = audit(layout, entry);
    if (!written) note(NoteLevel::warning, "not audited", {{"reason", written.error().message}});
}

}  // namespace

std::string dump(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Json success() { return {{"done", true}}; }

Json success(bool already) { return {{"done", true}, {"already", already}}; }

Json failure(const Error& error) {
    return {{"done", false},
            {"error", error.message},
            {"code", error.code == Errc::refused || error.code == Errc::stale_epoch ? "refused"
                     : error.code == Errc::unreachable                              ? "unreachable"
                                                                                    : "failed"}};
}

Json failure(const Error& error, const Json& plan) {
    Json failed = failure(error);
    failed["plan"] = plan;
    return failed;
}

void audit_outcome_of(const Layout& layout, AuditEntry command, const Status& outcome) {
    command.result = outcome ? "done" : outcome.error().message;
    audit_or_note(layout, command);
}

void audit_answer(const Layout& layout, const OperatorCommand& command, const Json& answer) {
    if (command.dry_run) return;
    const std::string target = target_of(command);
    audit_or_note(
        layout, {.who = command.who,
                 .what = to_string(command.kind) + std::string(command.release ? " --release" : ""),
                 .target = target.empty() ? layout.db : target,
                 .result = answer.value("done", false) ? "done" : answer.value("error", "failed")});
}

}  // namespace tanist

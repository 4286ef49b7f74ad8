#include "replicator/node/command_answer.h"

namespace tanist {

Json success() { return {{"done", true}}; }

Json failure(const Error& error) {
    return {{"done", false},
            {"error", error.message},
            {"code", error.code == Errc::refused || error.code == Errc::stale_epoch ? "refused"
                     : error.code == Errc::unreachable                              ? "unreachable"
                                                                                    : "failed"}};
}

void audit_answer(const Layout& layout, const OperatorCommand& command, const Json& answer) {
    if (command.dry_run) return;
    const std::string target = target_of(command);
    const Status outcome = answer.value("done", false)
                               ? ok_status()
                               : Error{Errc::io, answer.value("error", "failed")};
    audit_outcome(layout,
                  to_string(command.kind) + std::string(command.release ? " --release" : ""),
                  target.empty() ? layout.db : target, outcome, command.who);
}

}  // namespace tanist

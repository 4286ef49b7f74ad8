// The JSON answers to operators' commands, and their entries in the audit log.
#pragma once

#include "replicator/base/result.h"
#include "replicator/base/text/json_text.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/operator_command.h"

namespace tanist {

Json success();
// {"done": false, "error": ..., "code": ...}; "refused" becomes exit code 3 of the command line.
Json failure(const Error& error);

// Does nothing for a dry run.
void audit_answer(const Layout& layout, const OperatorCommand& command, const Json& answer);

}  // namespace tanist

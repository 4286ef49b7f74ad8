// The commands that have only a target: fence and pause, and their opposites.
#include "failover/cli/commands.h"
#include "failover/cli/node_command.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kFencePatience = 30s;

int run(const TargetOptions& options, OperatorCommand::Kind kind, const std::string& done,
        const std::string& already) {
    Result<Json> result = command_node(
        {.target = options.target,
         .command = {.kind = kind},
         .as = options.as,
         .starting = kind == OperatorCommand::Kind::fence || kind == OperatorCommand::Kind::unfence,
         .patience = kFencePatience});
    if (!result) return print_error(result.error(), options.json);
    if (const std::string stock = result->value("stock_processes", ""); !stock.empty()) {
        print_done(*result,
                   options.target +
                       " is fenced only for processes with the extension; the others are " + stock,
                   options.json);
        return kExitFailed;
    }
    return print_done(*result, options.target + (result->value("already", false) ? already : done),
                      options.json);
}

}  // namespace

int run_fence(const TargetOptions& options) {
    return run(options, OperatorCommand::Kind::fence,
               " is fenced: it can be read, and every write is refused.\n"
               "  Restore it with: tanist unfence DATABASE\n"
               "  Connections without the extension that saw the fence must be opened anew then.",
               " is fenced already");
}

int run_unfence(const TargetOptions& options) {
    return run(options, OperatorCommand::Kind::unfence,
               " takes writes again.\n"
               "  Connections without the extension that were refused a write must be opened anew.",
               " is not fenced");
}

int run_pause(const TargetOptions& options) {
    const std::string done = ": no node is elected without an operator until `tanist resume`";
    return run(options, OperatorCommand::Kind::pause, done, ": already so" + done);
}

int run_resume(const TargetOptions& options) {
    const std::string done = ": failover is automatic";
    return run(options, OperatorCommand::Kind::resume, done, ": already so" + done);
}

}  // namespace tanist

#include "failover/cli/node_command.h"

#include <algorithm>
#include <functional>

#include "replicator/base/text/json_text.h"
#include "replicator/config/node_file.h"
#include "replicator/config/settings.h"
#include "replicator/config/state/audit.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/peer/call.h"
#include "replicator/shm/control_block.h"
#include "replicator/wire/admin_endpoint.h"
#include "replicator/wire/endpoint_probe.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

constexpr Nanos kTicketPatience = 5s;
// How often to check that the daemon that got the command still lives.
constexpr Nanos kLookEvery = 250ms;

bool is_endpoint(const std::string& target) { return target.find("://") != std::string::npos; }

Error nobody_serves(const std::string& target) {
    return {Errc::unreachable,
            "no tanistd takes commands for " + target + "; start one: tanistd --db " + target};
}

// True if the daemon that got the command is gone, so that no answer can come.
using IsGone = std::function<bool()>;

// A daemon that does not listen yet does not count as gone.
IsGone is_gone_from(const std::string& endpoint) {
    const bool served = !refuses_connections(endpoint);
    return [served, endpoint] { return served && refuses_connections(endpoint); };
}

Result<std::string> exchange(Call& call, const CommandAsk& ask, const IsGone& is_gone) {
    call.ask(Command{operator_command_json(ask.command)});
    bool gone = false;  // wait once more: a last answer may be in flight
    for (const Instant deadline = boot_now() + ask.patience; boot_now() < deadline;
         gone = is_gone()) {
        const Result<CommandResult> result = call.answer<CommandResult>(kLookEvery, "");
        if (result) return result->json;
        if (result.error().code != Errc::unreachable) return result.error();
        if (!gone) continue;
        return Error{Errc::unknown_outcome,
                     "tanistd got the command and has ended before it answered, so the outcome is "
                     "not known; run tanist status on each member"};
    }
    return Error{
        Errc::unknown_outcome,
        "tanistd took the command and did not answer in time; see: tanist status " + ask.target};
}

Result<Json> read_answer(const std::string& text) {
    Json answer = parse_outside_json<Json>(text);
    if (!answer.is_object()) {
        return Error{Errc::corrupt, "tanistd sent an invalid answer"};
    }
    if (answer.value("done", false)) return answer;
    const std::string code = answer.value("code", "");
    return Error{code == "refused"       ? Errc::refused
                 : code == "unreachable" ? Errc::unreachable
                                         : Errc::io,
                 answer.value("error", "tanistd gave no reason")};
}

// Finds where the daemon of a database listens. Starts one if the command allows that.
Result<AdminEndpoint> find_daemon(const CommandAsk& ask, const Layout& layout) {
    Result<NodeFile> node = read_node_file(layout.node());
    if (!node) {
        if (node.error().code != Errc::not_found) return std::move(node).error();
        return Error{
            Errc::not_found,
            layout.named() + " is not set up for replication; run: tanist init " + ask.target};
    }
    if (!engine_lives(layout.ship_lock())) {
        if (!ask.starting || node->role == Role::replica) return nobody_serves(ask.target);
        TANIST_TRY(start_engine(layout.db));
    }
    return AdminEndpoint::in(layout.directory);
}

// Asks through the admin socket.
Result<std::string> ask_here(CommandAsk ask) {
    std::string endpoint = ask.target;
    Result<AdminEndpoint> found = Error{};
    IsGone is_gone;
    if (!is_endpoint(ask.target)) {
        const Layout layout(ask.target);
        found = find_daemon(ask, layout);
        if (!found) return std::move(found).error();
        endpoint = found->text();
        is_gone = [lock = layout.ship_lock()] { return !engine_lives(lock); };
    } else if (!ask.target.starts_with("ipc://")) {
        return Error{Errc::refused,
                     "over the network commands need a key: give the node's tanist://KEY@HOST:PORT "
                     "and --as with an operator's key; or, on its machine, its database"};
    }
    Result<Call> call = Call::open(endpoint);
    if (!call) return call.error();
    ask.command.who = local_user();
    if (!is_gone) is_gone = is_gone_from(endpoint);
    return exchange(*call, ask, is_gone);
}

// Asks over CURVE. The first answer is a ticket, which proves that the node is there and accepts
// our key. If there is no ticket, nothing has happened.
Result<std::string> ask_there(CommandAsk ask) {
    Result<NodeAddress> address = parse_node_address(ask.target);
    if (!address) return std::move(address).error();
    if (ask.as.empty()) {
        return Error{
            Errc::invalid,
            "a remote command needs a key: give --as with the directory of an operator's key "
            "(tanist keys make)"};
    }
    Result<Identity> self = identity_of(ask.as);
    Result<Call> call = self ? Call::open(address->endpoint, &*self, address->key) : self.error();
    if (!call) return call.error();
    const IsGone is_gone = is_gone_from(address->endpoint);
    call->ask(Command{operator_command_json({})});
    const Result<CommandResult> given = call->answer<CommandResult>(
        kTicketPatience, "no node with that key answers us on " + address->endpoint +
                             "; does its tanistd run there, and is " + to_string(self->key()) +
                             " an operator's key on its list (tanist members list)?");
    if (!given) return given.error();
    ask.command.ticket = text(parse_outside_json<Json>(given->json), "ticket");
    return exchange(*call, ask, is_gone);
}

}  // namespace

Result<Identity> identity_of(const std::string& as) {
    const std::string of_operator = as + "/identity";
    return Identity::load(path_exists(of_operator) ? of_operator : Layout(as).identity());
}

Result<StatusText> ask_status(const NodeAddress& node, const Identity* self, Nanos patience) {
    if (self == nullptr) TANIST_TRY(check_endpoint(node.endpoint));
    Result<Call> call = Call::open(node.endpoint, self, node.key);
    if (!call) return call.error();
    call->ask(StatusAsk{});
    return call->answer<StatusText>(
        patience, self == nullptr
                      ? "nobody answers on " + node.endpoint +
                            "; is tanistd running there, and is this its --listen endpoint?"
                      : "no node with that key answers us on " + node.endpoint +
                            "; is tanistd running there? Only members are answered, unless its "
                            "status_open is true: --as DATABASE asks as a member");
}

Result<Json> command_node(const CommandAsk& ask, Json* whole) {
    Result<std::string> answer = is_node_address(ask.target) ? ask_there(ask) : ask_here(ask);
    if (!answer) return std::move(answer).error();
    if (whole != nullptr) *whole = parse_outside_json<Json>(*answer);
    return read_answer(*answer);
}

}  // namespace tanist

#include "failover/cli/node_command.h"

#include <functional>

#include "replicator/base/text/printable.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/member_list.h"
#include "replicator/members/setup.h"
#include "replicator/os/event.h"
#include "replicator/peer/call.h"
#include "replicator/shm/control_block.h"
#include "replicator/status/advice.h"
#include "replicator/wire/address/endpoint_probe.h"
#include "replicator/wire/admin_endpoint.h"

namespace tanist {
namespace {

constexpr Nanos kListensWithin = 5s;
constexpr Nanos kWaitSlack = 20ms;
constexpr Nanos kTicketPatience = 5s;
// How often to check that the daemon that got the command still lives.
constexpr Nanos kPollEvery = 250ms;
constexpr Nanos kProbeWait = 5ms;

// True if the daemon that got the command is gone, so that no answer can come.
using IsGone = std::function<bool()>;

// A daemon that does not listen yet does not count as gone.
IsGone is_gone_from(const std::string& endpoint) {
    const bool served = !refuses_connections(endpoint);
    return [served, endpoint] { return served && refuses_connections(endpoint); };
}

// A daemon may start again between two polls, also within its process. Each start makes the socket
// anew, perhaps with the same inode. A socket that refuses connections has taken no command.
IsGone is_gone_or_restarted(const Layout& layout, const std::string& endpoint) {
    IsGone is_gone = [layout, endpoint, made_ns = std::optional<int64_t>()]() mutable {
        const bool served = made_ns || !refuses_connections(endpoint);
        const Result<FileStat> socket = stat_path(AdminEndpoint::path_in(layout.directory));
        if (served && socket && !made_ns) made_ns = socket->modified_ns;
        const bool is_replaced = made_ns && socket && socket->modified_ns != *made_ns;
        const Result<Control> control = Control::open(layout.control(), false, false);
        const bool waits_to_start = made_ns && control && !control->problem(Topic::start).empty() &&
                                    refuses_connections(endpoint);
        return is_replaced || waits_to_start || !engine_lives(layout.ship_lock());
    };
    is_gone();  // notes the present socket
    return is_gone;
}

// A remote daemon may start again between two polls. Each ticket names the daemon's start, so this
// asks for further tickets. It uses other connections: a refusal must not pass for the command's.
class RestartProbe {
  public:
    // Both references must outlive this object.
    RestartProbe(const NodeAddress& node, const Identity& self, std::string start)
        : node_(node), self_(self), start_(std::move(start)) {}

    bool finds_restart() {
        if (boot_now() - asked_ >= kTicketPatience) {
            asked_ = boot_now();
            if (Result<Call> opened = Call::open(node_.endpoint, &self_, node_.key)) {
                call_ = *std::move(opened);
                call_->ask(Command{operator_command_json({})});
            }
        }
        if (!call_) return false;
        const Result<CommandResult> given = call_->answer<CommandResult>(kProbeWait, "");
        return given && text(parse_json(given->json), "start") != start_;
    }

  private:
    const NodeAddress& node_;
    const Identity& self_;
    const std::string start_;  // "": a daemon of an earlier version
    Instant asked_ = boot_now();
    std::optional<Call> call_;
};

Result<std::string> exchange(Call& call, const Options& ask, Nanos patience,
                             const IsGone& is_gone) {
    call.ask(Command{operator_command_json(ask)});
    bool gone = false;  // wait once more: a last answer may be in flight
    for (const Instant deadline = boot_now() + patience; boot_now() < deadline; gone = is_gone()) {
        const Result<CommandResult> result = call.answer<CommandResult>(kPollEvery, "");
        if (result) return result->json;
        if (result.error().code != Errc::unreachable) return result.error();
        if (!gone) continue;
        return Error{Errc::unknown_outcome,
                     "tanistd got the command and has ended before it answered, so the outcome is "
                     "not known; run tanist status on each member"};
    }
    return Error{
        Errc::unknown_outcome,
        "tanistd did not answer in time, and may not have got the command; see: tanist status " +
            shell_word(ask.target)};
}

// `code` decides the outcome. `kind` says what has failed; an earlier version sends none.
Errc code_of_failure(const Json& answer) {
    const std::string code = text(answer, "code");
    if (code == "refused") return Errc::refused;
    if (code == "unreachable") return Errc::unreachable;
    if (code == "unknown") return Errc::unknown_outcome;
    for (const Errc kind : {Errc::invalid, Errc::not_found, Errc::corrupt, Errc::version,
                            Errc::no_space, Errc::busy}) {
        if (text(answer, "kind") == to_string(kind)) return kind;
    }
    return Errc::io;
}

Result<Json> read_answer(const std::string& text) {
    Json answer = parse_json(text);
    if (!answer.is_object()) {
        return corrupt("tanistd sent an invalid answer");
    }
    if (flag(answer, "done")) return answer;
    return Error{code_of_failure(answer), answer.value("error", "tanistd gave no reason")};
}

// A voter does not start without `listen`.
bool lacks_address(const Layout& layout) {
    Result<Settings> settings = read_settings(layout.settings());
    return has_voters(layout) && settings && apply_environment(*settings) &&
           settings->listen.empty();
}

// An operator may stop a service to keep a mistake from the replicas. An engine would ship it.
bool has_stopped_service(const Layout& layout) {
    const Result<Control> control = Control::open(layout.control(), false, false);
    return control && (*control)->rule_of_file.load() != 0 &&
           !(*control)->rule_follows_files.load();
}

// Finds where the daemon of a database listens. Starts one for the commands that need no more.
Result<AdminEndpoint> find_daemon(const Options& ask, const Layout& layout) {
    const NodeFile node = TANIST_TRY(read_set_up_node(layout));
    if (!engine_lives(layout.ship_lock())) {
        const bool starts = ask.kind == Kind::fence || ask.kind == Kind::unfence ||
                            (ask.kind == Kind::verify && !has_stopped_service(layout)) ||
                            ask.kind == Kind::resync || ask.kind == Kind::degrade;
        if (!starts || node.role == Role::replica || lacks_address(layout)) {
            return Error{Errc::unreachable, "no tanistd takes commands for " + ask.target +
                                                "; start one: " + start_command(layout, node.role)};
        }
        TANIST_TRY(start_engine(layout.db));
    }
    return AdminEndpoint::in(layout.directory);
}

Result<std::string> ask_admin_socket(const std::string& endpoint, Options ask, Nanos patience,
                                     const IsGone& is_gone) {
    Call call = TANIST_TRY(Call::open(endpoint));
    ask.who = local_user();
    return exchange(call, ask, patience, is_gone);
}

Error not_started(const Layout& layout, const std::string& said) {
    return {Errc::unreachable, "no tanistd has started for " + layout.named() +
                                   ", so nothing was done; " +
                                   (said.empty() ? "see its log, or " + layout.engine_log()
                                                 : "the last one said: " + said)};
}

// A command that was never sent has certainly not happened. A daemon opens its socket just after
// its engine runs. An application's engine never does.
Status await_socket(const Layout& layout, const std::string& endpoint, Nanos patience) {
    const Instant began = boot_now();
    for (Instant lived = began, starting = began; refuses_connections(endpoint);
         pause_for(kWaitSlack)) {
        const Instant now = boot_now();
        if (engine_lives(layout.ship_lock())) lived = now;
        const Result<Control> control = Control::open(layout.control(), false, false);
        const bool runs =
            control && engine_sign(**control) == EngineSign::at_work &&
            static_cast<EngineState>((*control)->engine_state.load()) == EngineState::running;
        if (!runs) starting = now;
        if (now - starting >= kListensWithin) {
            return refused(
                "the engine of " + layout.named() +
                " takes no commands, as with ship = \"thread\"; end that program, and repeat this");
        }
        const bool is_stuck = control && (*control)->problem_topic == Topic::start &&
                              engine_sign(**control) != EngineSign::at_work;
        const Nanos longest = is_stuck ? kListensWithin : patience;
        if (now - lived >= kPollEvery || (!runs && now - began >= longest))
            return not_started(layout, control ? control->problem() : "");
    }
    return ok_status();
}

Result<std::string> ask_here(const Options& ask, Nanos patience) {
    if (ask.target.starts_with("ipc://"))
        return ask_admin_socket(ask.target, ask, patience, is_gone_from(ask.target));
    if (!ask.is_here()) {
        return refused(
            "over the network commands need a key: give the node's tanist://KEY@HOST:PORT "
            "and --as with an operator's key; or, on its machine, its database");
    }
    const Layout layout(ask.target);
    const AdminEndpoint found = TANIST_TRY(find_daemon(ask, layout));
    TANIST_TRY(await_socket(layout, found.text(), patience));
    return ask_admin_socket(found.text(), ask, patience,
                            is_gone_or_restarted(layout, found.text()));
}

// Asks over CURVE. The first answer is a ticket, which proves that the node is there and accepts
// our key. If there is no ticket, nothing has happened.
Result<std::string> ask_there(Options ask, Nanos patience) {
    NodeAddress address = TANIST_TRY(parse_node_address(ask.target));
    if (ask.as.empty()) {
        return invalid(
            "a remote command needs a key: give --as with the directory of an operator's key "
            "(tanist keys make)");
    }
    Result<Identity> self = identity_of(ask.as);
    Call call = TANIST_TRY(self ? Call::open(address.endpoint, &*self, address.key) : self.error());
    const IsGone is_gone = is_gone_from(address.endpoint);
    call.ask(Command{operator_command_json({})});
    const Result<CommandResult> given = call.answer<CommandResult>(
        kTicketPatience, "no node with that key answers us on " + address.endpoint +
                             "; does its tanistd run there, and is " + to_string(self->key()) +
                             " an operator's key on its list (tanist members list)?");
    if (!given) return given.error();
    ask.ticket = text(parse_json(given->json), "ticket");
    RestartProbe probe(address, *self, text(parse_json(given->json), "start"));
    return exchange(call, ask, patience, [&] { return is_gone() || probe.finds_restart(); });
}

}  // namespace

Result<Identity> identity_of(const std::string& as) {
    const std::string of_operator = as + "/identity";
    return Identity::load(path_exists(of_operator) ? of_operator : Layout(as).identity());
}

Result<StatusText> ask_status(const NodeAddress& node, const Identity* self) {
    if (self == nullptr) TANIST_TRY(check_endpoint(node.endpoint));
    Call call = TANIST_TRY(Call::open(node.endpoint, self, node.key));
    call.ask(StatusAsk{});
    return call.answer<StatusText>(
        kFirstAnswerPatience,
        self == nullptr ? "nobody answers on " + node.endpoint +
                              "; is tanistd running there, and is this its --listen endpoint?"
                        : "no node with that key answers us on " + node.endpoint +
                              "; is tanistd running there? Only members are answered, unless its "
                              "status_open is true: --as DATABASE asks as a member");
}

Result<Json> command_node(Options ask, Kind kind, Nanos patience, Json* whole) {
    ask.kind = kind;
    std::string answer = TANIST_TRY(is_node_address(ask.target) ? ask_there(ask, patience)
                                                                : ask_here(ask, patience));
    if (whole != nullptr) *whole = parse_json(answer);
    return read_answer(answer);
}

Result<Json> command_node_when_ready(const Options& ask, Kind kind, Nanos patience) {
    const Instant began = boot_now(), give_up = began + patience;
    for (bool printed = ask.json;; printed = true) {
        Json answer;
        Result<Json> result = command_node(ask, kind, patience, &answer);
        const double wait = real(answer, "wait_seconds").value_or(0);
        Nanos delay = Nanos(static_cast<int64_t>(wait * 1e9)) + kWaitSlack;
        // A node takes only so many commands from one key, and a fence may be the next one.
        if (is_node_address(ask.target)) delay = std::max(delay, (boot_now() - began) / 4);
        if (result || ask.dry_run || wait <= 0 || boot_now() + delay >= give_up) return result;
        if (!printed) print_line("Waiting: " + result.error().message);
        pause_for(delay);
    }
}

}  // namespace tanist

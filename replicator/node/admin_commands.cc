#include "replicator/node/admin_commands.h"

#include "replicator/os/random.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/peer/membership.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr Nanos kAdminWait = std::chrono::seconds(10);
// When libzmq notices that a connection was cut, it drops what was received and not read yet.
constexpr Nanos kAnswerIsRead = 500ms;

std::string name_of(const MemberList& list, const NodeKey& key) {
    const Member* node = list.node_of(key);
    return "operator " + (node == nullptr ? "?" : node->name) + ", key " + to_string(key);
}

Json membership_after(const Layout& layout, const OperatorCommand& command) {
    const Result<Json> lacking = change_membership(layout, command);
    Result<Json> membership = lacking ? membership_json(layout) : lacking;
    if (membership) membership->update(*lacking);
    Json json = membership ? success() : failure(membership.error());
    if (membership) json.update(*membership);
    return json;
}

}  // namespace

Json failure(const Error& error) {
    const char* code = error.code == Errc::unreachable ? "unreachable" : "failed";
    if (error.code == Errc::refused || error.code == Errc::stale_epoch) code = "refused";
    if (error.code == Errc::unknown_outcome) code = "unknown";
    return {
        {"done", false}, {"error", error.message}, {"code", code}, {"kind", to_string(error.code)}};
}

void audit_answer(const Layout& layout, const OperatorCommand& command, const Json& answer) {
    if (command.dry_run) return;
    const std::string target = target_of(command);
    const Errc code = text(answer, "code") == "unknown" ? Errc::unknown_outcome : Errc::refused;
    const Status outcome =
        flag(answer, "done") ? ok_status() : Error{code, answer.value("error", "failed")};
    audit_outcome(layout,
                  to_string(command.kind) + std::string(command.release ? " --release" : ""),
                  target.empty() ? layout.db : target, outcome, command.who);
}

// The endpoint's text is valid only while the endpoint lives.
Status AdminCommands::start() {
    if (socket_thread_.joinable()) return ok_status();
    auto endpoint = AdminEndpoint::in(layout_.directory);
    auto link = TANIST_TRY(endpoint ? Link::create() : endpoint.error());
    TANIST_TRY(link->bind(endpoint->text()));
    TANIST_TRY(make_private(AdminEndpoint::path_in(layout_.directory)));
    return try_thread([&] {
        socket_thread_ =
            std::thread([this, kept = *std::move(endpoint), bound = std::move(link)]() mutable {
                serve_socket(*bound);
                bound.reset();
            });
    });
}

void AdminCommands::stop() {
    to_socket_->close();
    if (socket_thread_.joinable()) socket_thread_.join();
    about_members_.close();
    std::call_once(members_begun_, [] {});  // prevents a later start of the thread
    if (members_thread_.joinable()) members_thread_.join();
}

void AdminCommands::serve_socket(Link& link) {
    while (!to_socket_->closed()) {
        link.wait({to_socket_->fd()}, kAdminWait);
        send_replies(link, *to_socket_);
        while (auto incoming = link.receive()) {
            const auto envelope = decode_envelope(incoming->envelope);
            auto body =
                envelope ? decode_body(*envelope, incoming->body.bytes()) : envelope.error();
            if (!body) continue;
            if (std::holds_alternative<StatusAsk>(*body)) {
                to_socket_->put(
                    {incoming->from, envelope->session, StatusText{status_json(layout_)}});
            } else if (const auto* command = std::get_if<Command>(&*body)) {
                begin(parse_operator_command(command->json),
                      answer_by(to_socket_, incoming->from, envelope->session));
            }
        }
    }
}

void AdminCommands::send_replies(Link& link, Mailbox<Reply>& replies) {
    for (Reply& reply : replies.take())
        send_message(link, reply.to, reply.session, Epoch{}, std::move(reply.body));
}

node_order::Answer AdminCommands::answer_by(const Replies& replies, LinkId to, uint64_t session) {
    return [=](const Json& json) { replies->put({to, session, CommandResult{json_line(json)}}); };
}

// Commands about members only change files, so the node thread need not wait for them.
void AdminCommands::begin(Result<OperatorCommand> command, node_order::Answer answer) {
    if (!command) return answer(failure(command.error()));
    node_order::Command order{*std::move(command), std::move(answer)};
    if (!is_about_members(order.asked.kind)) return orders_.put(std::move(order));
    const Status begun = try_thread([this] {
        std::call_once(members_begun_,
                       [this] { members_thread_ = std::thread([this] { change_members(); }); });
    });
    if (!begun) return order.answer(failure(begun.error()));
    about_members_.put(std::move(order));
}

void AdminCommands::change_members() {
    while (!about_members_.closed()) {
        for (const node_order::Command& command : about_members_.wait(kAdminWait)) {
            if (about_members_.closed()) return;
            const bool changes = command.asked.kind != OperatorCommand::Kind::members_list;
            if (changes) needs_connections_until_.store(Instant{INT64_MAX});
            command.answer(membership_after(layout_, command.asked));
            if (changes) needs_connections_until_.store(boot_now() + kAnswerIsRead);
        }
    }
}

void AdminCommands::take(const Incoming& incoming, uint64_t session, const Command& asked) {
    const node_order::Answer answer = answer_by(to_network_, incoming.from, session);
    auto command = parse_operator_command(asked.json);
    const NodeKey& key = incoming.caller.node;
    if (command && command->kind == OperatorCommand::Kind::ticket) {
        Tickets::Number number;
        random_bytes(number.data(), number.size());
        Json given = success();
        given["ticket"] = tickets_.give(key, number, boot_now());
        given["start"] = std::to_string(start_);
        return answer(given);
    }
    if (!rates_.try_emplace(key, RateLimit{30s, 100}).first->second.allows(boot_now())) {
        return answer(failure({Errc::refused,
                               "this key has given too many commands, so nothing was done; it may "
                               "give two a minute from now on"}));
    }
    if (command && !tickets_.take(key, command->ticket, boot_now())) {
        audit_outcome(layout_, to_string(command->kind), layout_.db,
                      refused("refused: without a ticket, or with an old one"),
                      name_of(keys_.list(), key));
        command = refused("the command came twice or too late, so nothing was done; give it again");
    }
    if (command) command->who = name_of(keys_.list(), key);
    begin(std::move(command), answer);
}

}  // namespace tanist

#include "replicator/node/admin_commands.h"

#include "replicator/node/command_answer.h"
#include "replicator/os/notes.h"
#include "replicator/os/random.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

std::string name_of(const MemberList& list, const NodeKey& key) {
    const Member* node = list.node_of(key);
    return "operator " + (node == nullptr ? "?" : node->name) + ", key " + to_string(key);
}

}  // namespace

void AdminCommands::start() {
    auto admin = AdminServer::start(layout_.directory,
                                    {.status = [this] { return status_json(layout_); },
                                     .command =
                                         [this](std::string json, AdminServer::Answer answer) {
                                             auto command = parse_operator_command(json);
                                             if (!command)
                                                 return answer(dump(failure(command.error())));
                                             begin(std::move(command).value(), std::move(answer));
                                         }});
    if (admin) {
        admin_ = std::move(admin).value();
    } else {
        note(NoteLevel::warning, "no commands are taken", {{"reason", admin.error().message}});
    }
}

void AdminCommands::stop() {
    admin_.reset();
    membership_.stop();
}

// Commands about members only change files, so the node thread need not wait for them.
void AdminCommands::begin(OperatorCommand command, AdminServer::Answer answer) {
    if (is_about_members(command.kind)) return membership_.put(std::move(command), answer);
    orders_.put(node_order::Command{std::move(command), std::move(answer)});
}

void AdminCommands::take(const Incoming& incoming, uint64_t session, const Command& asked) {
    AdminServer::Answer answer = [to = incoming.from, session,
                                  answers = answers_](std::string json) {
        answers->put({to, session, CommandResult{std::move(json)}});
    };
    auto command = parse_operator_command(asked.json);
    const NodeKey& key = incoming.caller.node;
    if (command && command->kind == OperatorCommand::Kind::ticket) {
        Tickets::Number number;
        random_bytes(number.data(), number.size());
        Json given = success();
        given["ticket"] = tickets_.give(key, number, boot_now());
        return answer(dump(given));
    }
    if (!rate_.takes(key, boot_now())) {
        return answer(
            dump(failure({Errc::refused,
                          "this key has given too many commands, so nothing was done; it may "
                          "give two a minute from now on"})));
    }
    if (command && !tickets_.take(key, command->ticket, boot_now())) {
        audit_outcome(layout_, to_string(command->kind), layout_.db,
                      Error{Errc::refused, "refused: without a ticket, or with an old one"},
                      name_of(keys_.list(), key));
        command = Error{Errc::refused,
                        "the command came twice or too late, so nothing was done; give it again"};
    }
    if (!command) return answer(dump(failure(command.error())));
    command->who = name_of(keys_.list(), key);
    begin(std::move(command).value(), std::move(answer));
}

}  // namespace tanist

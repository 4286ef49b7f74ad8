#include "replicator/members/operator_command.h"

#include <algorithm>

#include "replicator/base/choice.h"
#include "replicator/base/text/json_text.h"
#include "replicator/members/node_address.h"

namespace tanist {
namespace {

using Kind = OperatorCommand::Kind;

constexpr size_t kTextBytesMax = 512;  // the longest text is an address

// In the order of Kind.
constexpr std::array kNames = {
    "ticket",       "fence",       "unfence",        "promote",
    "switchover",   "pause",       "resume",         "recover",
    "verify",       "resync",      "hold",           "degrade",
    "members list", "members add", "members remove", "members allow-lead",
    "members move"};
static_assert(kNames.size() == static_cast<size_t>(Kind::members_move) + 1);

template <class T>
struct Field {
    const char* name;
    T OperatorCommand::*at;
};
constexpr Field<std::string> kTexts[] = {
    {"ticket", &OperatorCommand::ticket}, {"who", &OperatorCommand::who},
    {"to", &OperatorCommand::to},         {"asserted", &OperatorCommand::asserted},
    {"node", &OperatorCommand::node},     {"name", &OperatorCommand::name},
};
constexpr Field<bool> kFlags[] = {
    {"dry_run", &OperatorCommand::dry_run},         {"force", &OperatorCommand::force},
    {"accept_loss", &OperatorCommand::accept_loss}, {"no_lead", &OperatorCommand::no_lead},
    {"release", &OperatorCommand::release},         {"witness", &OperatorCommand::witness},
    {"is_operator", &OperatorCommand::is_operator}, {"degrade", &OperatorCommand::degrade},
};

Error invalid_command(const std::string& why) {
    return {Errc::invalid, "the command is not valid: " + why};
}

Error unknown_word(const std::string& word) {
    return invalid_command("this tanistd does not know \"" + word.substr(0, kTextBytesMax) + "\"");
}

Status take_field(const std::string& name, const Json& value, OperatorCommand& command) {
    if (name == "command") return ok_status();
    for (const auto& field : kTexts) {
        if (name != field.name) continue;
        if (!value.is_string()) return invalid_command(name + " is no text");
        const auto& text = value.get_ref<const std::string&>();
        if (text.size() > kTextBytesMax) return invalid_command(name + " is too long");
        command.*field.at = text;
        return ok_status();
    }
    for (const auto& field : kFlags) {
        if (name != field.name) continue;
        if (!value.is_boolean()) return invalid_command(name + " is neither true nor false");
        command.*field.at = value.get<bool>();
        return ok_status();
    }
    return unknown_word(name);
}

}  // namespace

const char* to_string(Kind kind) { return name_in(kNames, kind); }

std::string target_of(const OperatorCommand& command) {
    if (command.kind == Kind::switchover) return command.to;
    if (!is_node_address(command.node)) return command.node;
    auto address = parse_node_address(command.node);
    if (!address) return "an address that is none";
    address->invite.reset();
    return to_string(*address);
}

bool is_about_members(Kind kind) {
    return kind == Kind::members_list || kind == Kind::members_add ||
           kind == Kind::members_remove || kind == Kind::members_allow_lead;
}

Result<OperatorCommand> parse_operator_command(std::string_view text) {
    const Json json = parse_json(text);
    if (!json.is_object()) return invalid_command("it is no JSON object");
    const std::string kind = tanist::text(json, "command");
    const Result<Kind> known = parse_choice<Kind>(kNames, kind);
    if (!known) return kind.empty() ? invalid_command("it has no name") : unknown_word(kind);
    OperatorCommand command{.kind = *known};
    for (const auto& [name, value] : json.items()) TANIST_TRY(take_field(name, value, command));
    return command;
}

std::string operator_command_json(const OperatorCommand& command) {
    Json json{{"command", to_string(command.kind)}};
    for (const auto& field : kTexts) {
        if (!(command.*field.at).empty()) json[field.name] = command.*field.at;
    }
    for (const auto& field : kFlags) {
        if (command.*field.at) json[field.name] = true;
    }
    return json_line(json);
}

std::string Tickets::give(const NodeKey& to, const Number& random, Instant now) {
    if (out_.size() >= kOutMax) {
        out_.erase(std::min_element(out_.begin(), out_.end(), [](const auto& a, const auto& b) {
            return a.second.given < b.second.given;
        }));
    }
    std::string ticket = hex(random.data(), random.size());
    out_[ticket] = {to, now};
    return ticket;
}

bool Tickets::take(const NodeKey& from, const std::string& ticket, Instant now) {
    const auto found = out_.find(ticket);
    if (found == out_.end() || found->second.to != from) return false;
    const bool good = now - found->second.given < kGoodFor;
    out_.erase(found);
    return good;
}

}  // namespace tanist

#include "failover/cli/commands.h"
#include "failover/cli/node_command.h"
#include "failover/cli/output.h"
#include "failover/cli/which_database.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/node_address.h"
#include "replicator/members/short_name.h"
#include "replicator/os/owner.h"
#include "replicator/peer/membership.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;
using Kind = OperatorCommand::Kind;

constexpr Nanos kMembersPatience = 30s;

OperatorCommand command_of(const MembersOptions& options, Kind kind) {
    return {.kind = kind,
            .who = local_user(),
            .node = options.node,
            .name = options.name,
            .no_lead = !options.may_lead,
            .witness = options.witness,
            .is_operator = options.is_operator};
}

// On the primary's machine the files are changed. The daemon notices that, and need not run.
Result<Json> change_here(const MembersOptions& options, const OperatorCommand& command) {
    const Layout layout(options.target);
    TANIST_TRY(change_membership(layout, command));
    const Result<std::string> json = membership_json(layout);
    if (!json) return json.error();
    return Json::parse(*json);
}

Result<Json> carry_out(const MembersOptions& options, Kind kind) {
    OperatorCommand command = command_of(options, kind);
    if (!is_node_address(options.target)) return change_here(options, command);
    command.who.clear();
    Result<Json> answer = command_node({.target = options.target,
                                        .command = std::move(command),
                                        .as = options.as,
                                        .starting = false,
                                        .patience = kMembersPatience});
    if (answer) answer->erase("done");
    return answer;
}

int run(const MembersOptions& options, Kind kind, const char* done) {
    const Result<Json> membership = carry_out(options, kind);
    if (!membership) return print_error(membership.error(), options.json);
    return print_done(*membership, target_of(command_of(options, kind)) + done, options.json);
}

int run_on_member(MembersOptions options, Kind kind, const char* done) {
    const Result<std::string> name = member_name(options.target, options.as, options.node);
    if (!name) return print_error(name.error(), options.json);
    options.node = *name;
    return run(options, kind, done);
}

void print_membership(const MembersOptions& options, const Json& membership) {
    const Json members = membership.value("members", Json::array());
    const Json operators = membership.value("operators", Json::array());
    std::vector<std::vector<std::string>> rows = {{"NAME", "ENDPOINT", "STATE", "PRIORITY", "KEY"}};
    for (const Json& member : members) {
        const std::string key = text(member, "key").empty() ? "-" : text(member, "key");
        const std::string endpoint = text(member, "endpoint");
        rows.push_back(
            {text(member, "name"), endpoint.empty() ? "-" : endpoint, text(member, "state"),
             member.value("may_lead", false) ? member.value("priority", Json()).dump() : "no lead",
             key.substr(0, 16)});
    }
    for (const Json& person : operators) {
        rows.push_back(
            {text(person, "name"), "-", "operator", "-", text(person, "key").substr(0, 16)});
    }
    print_line(table(rows));
    if (members.size() + operators.size() < 2) {
        print_line("Add a replica: tanist members add " + options.target + " tcp://127.0.0.1:7401");
    }
}

}  // namespace

Result<std::string> member_name(const std::string& target, const std::string& as,
                                const std::string& typed) {
    if (typed.empty()) return typed;
    MembersOptions options;
    options.target = target;
    options.as = as;
    const Result<Json> membership = carry_out(options, Kind::members_list);
    // A full name needs no list. If the target is wrong, the command itself reports that.
    if (!membership) return typed;
    std::vector<std::string> names;
    for (const char* kind : {"members", "operators"}) {
        for (const Json& one : membership->value(kind, Json())) names.push_back(text(one, "name"));
    }
    return expand_short_name(names, typed);
}

int run_members_list(const MembersOptions& options) {
    const Result<Json> membership = carry_out(options, Kind::members_list);
    if (!membership) return print_error(membership.error(), options.json);
    options.json ? print_json(*membership) : print_membership(options, *membership);
    return kExitDone;
}

int run_members_add(const MembersOptions& given) {
    MembersOptions options = given;
    if (options.node == "-") options.node = line_of_input();
    if (options.node.empty()) {
        if (options.target.find("://") == std::string::npos) {
            const Error which{Errc::invalid,
                              "which daemon? give the address that it printed: "
                              "tanist members add " +
                                  options.target + " ADDRESS"};
            return print_error(which, options.json, kExitUsage);
        }
        Result<std::string> only = only_database(Role::primary);
        if (!only) return print_error(only.error(), options.json, kExitUsage);
        if (Status entered = enter_place(*only); !entered)
            return print_error(entered.error(), options.json);
        options.node = std::exchange(options.target, *only);
        if (!options.json) print_line("The primary is " + options.target + ".");
    }
    if (is_node_address(options.node)) {
        Result<NodeAddress> address = parse_node_address(options.node);
        if (!address) return print_error(address.error(), options.json, kExitUsage);
    }
    return run(options, Kind::members_add,
               options.is_operator
                   ? " is an operator's key now"
                   : " is a member now; `tanist status` shows how it comes up to date");
}

int run_members_move(const MembersOptions& options) {
    const Result<Json> answer = command_node(
        {.target = options.target,
         .command = {.kind = Kind::members_move, .node = options.node, .name = options.name},
         .as = options.as,
         .starting = false,
         .patience = kMembersPatience});
    if (!answer) return print_error(answer.error(), options.json);
    return print_done(*answer,
                      "This node reaches " + options.name + " at " + options.node +
                          " now. With automatic failover, run this on every node.",
                      options.json);
}

int run_members_forget_voters(const MembersOptions& options) {
    const Layout layout(options.target);
    const Status done = forget_voters(layout);
    audit_outcome(layout, "members forget-voters", layout.db, done);
    if (!done) return print_error(done.error(), options.json);
    return run_members_list(options);
}

int run_members_allow_lead(const MembersOptions& options) {
    return run_on_member(options, Kind::members_allow_lead, " may be the primary now");
}

int run_members_remove(const MembersOptions& options) {
    return run_on_member(options, Kind::members_remove, " is no member any more");
}

}  // namespace tanist

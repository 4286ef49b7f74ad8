#include "failover/adapters/hard_state_store.h"
#include "failover/cli/node_command.h"
#include "failover/cli/which_database.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/state/audit.h"
#include "replicator/config/trust.h"
#include "replicator/members/short_name.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/peer/membership.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr Nanos kMembersPatience = 30s;

// Only the next start would note these signs in the hard state.
bool may_be_restored(const Layout& layout) {
    const Result<NodeFile> node = read_node_file(layout.node());
    if (!node) return true;
    if (node->role == Role::witness) return false;
    const Result<std::string> place = place_of(layout.directory, node->place);
    return node->made_anew || !place || is_other_directory(node->place, *place) ||
           !path_exists(layout.log());
}

// A hard state that is lost or cannot be read proves nothing.
bool may_be_suspect(const Layout& layout) {
    if (may_be_restored(layout)) return true;
    const Result<Identity> self = Identity::load(layout.identity());
    if (!self) return true;
    const auto store =
        failover::HardStateStore::open(layout.directory, self->key(), false, Epoch(0));
    if (!store || store->found().condition == failover::HardStateCondition::lost) return true;
    const auto& state = store->found().hard_state;
    return state && (state->suspect || state->lost);
}

// On the primary's machine the files are changed. The daemon notices that, and need not run.
Result<Json> carry_out(Options options, Kind kind) {
    if (is_node_address(options.target)) {
        Result<Json> answer = command_node(options, kind, kMembersPatience);
        if (answer) answer->erase("done");
        return answer;
    }
    const Layout layout(options.target);
    options.kind = kind;
    options.who = local_user();
    const auto start = [&] {
        if (const Status started = start_engine(layout.db); !started)
            note(NoteLevel::warning, started.error().message);
    };
    const Json lacking = TANIST_TRY(change_membership(layout, options, start));
    Json membership = TANIST_TRY(membership_json(layout));
    membership.update(lacking);
    return membership;
}

Exit run(Options options, Kind kind, std::string done) {
    const std::string typed = options.node;
    if (kind != Kind::members_add) TANIST_TRY(expand_member_name(options, options.node));
    // After `remove anna`, the same command would mean anna.smith.
    if (kind == Kind::members_remove && options.node != typed)
        return Error{Errc::not_found, "no member is named " + typed + "; to remove " +
                                          options.node + ", give that whole name"};
    Result<Json> membership = carry_out(options, kind);
    // The voters drop one member at a time.
    for (const Instant give_up = boot_now() + kMembersPatience;
         kind == Kind::members_remove && !membership && membership.error().code == Errc::busy &&
         boot_now() < give_up;
         membership = carry_out(options, kind))
        pause_for(1s);
    if (!membership) return membership.error();
    if (const std::string late = text(*membership, "not_taken_by"); !late.empty())
        note(NoteLevel::warning, late + " has not taken this change yet; a failover may undo it");
    if (const std::string why = text(*membership, "not_told"); !why.empty()) {
        note(NoteLevel::warning,
             "the removed node may not know of its removal, and could take writes; keep its daemon "
             "and its programs stopped",
             {{"reason", why}});
    }
    if (const std::string same = text(*membership, "same_key_as"); !same.empty()) {
        done = " is no member any more\n  Its daemon has the key of the member " + same +
               ". If it is that member, keep it running. If it is a copy, stop it.";
    }
    return print_done(*membership, target_of(options) + done, options.json);
}

void print_membership(const Options& options, const Json& membership) {
    const Json& members = at(membership, "members");
    const Json& operators = at(membership, "operators");
    std::vector<std::vector<std::string>> rows = {{"NAME", "ENDPOINT", "STATE", "PRIORITY", "KEY"}};
    for (const Json& member : members) {
        const std::string key = text(member, "key").empty() ? "-" : text(member, "key");
        const std::string endpoint = text(member, "endpoint");
        rows.push_back({text(member, "name"), endpoint.empty() ? "-" : endpoint,
                        text(member, "state"),
                        flag(member, "may_lead") ? at(member, "priority").dump() : "no lead",
                        key.substr(0, 16)});
    }
    for (const Json& person : operators) {
        rows.push_back(
            {text(person, "name"), "-", "operator", "-", text(person, "key").substr(0, 16)});
    }
    print_line(table(rows));
    if (members.size() + operators.size() < 2) {
        print_line("Add a replica: tanist members add " + shell_word(options.target) +
                   " tcp://127.0.0.1:7401");
    }
}

// The settings that found voters with the rules of `config`.
std::string settings_of(const failover::Config& config) {
    using enum failover::TimingProfile;
    std::string settings = "failover=automatic";
    if (config.sync_k > 0) settings += ", ack=durable:" + std::to_string(config.sync_k);
    if (config.on_unavailable == failover::OnUnavailable::degrade)
        settings += ", on_timeout=degrade";
    if (const uint64_t lag = config.lag_max_on_failover; lag > 0 || config.sync_k == 0)
        settings += ", max_lag_on_failover=" + (lag > 0 ? std::to_string(lag) + " commits" : "off");
    if (config.timing.lease == failover::timing_of(lan).lease) settings += ", failover_profile=lan";
    if (config.timing.lease == failover::timing_of(wan).lease) settings += ", failover_profile=wan";
    if (config.lease_mode == failover::LeaseMode::writes_only)
        settings += ", lease_mode=writes_only";
    if (config.on_app_exit == failover::OnAppExit::release) settings += ", on_app_exit=release";
    if (config.authority()) settings += ", and the former `authority`";
    // The voters store a majority as a number.
    if (config.sync_k > 0) settings += "; if the founder had ack=durable:majority, keep that";
    return settings;
}

}  // namespace

Status expand_member_name(const Options& options, std::string& name) {
    if (name.empty()) return ok_status();
    const Result<Json> membership = carry_out(options, Kind::members_list);
    // A full name needs no list. If the target is wrong, the command itself reports that.
    if (!membership) return ok_status();
    std::vector<std::string> names;
    for (const char* kind : {"members", "operators"}) {
        for (const Json& one : membership->value(kind, Json())) names.push_back(text(one, "name"));
    }
    name = TANIST_TRY(expand_short_name(names, name));
    return ok_status();
}

Exit run_members_list(const Options& options) {
    const Json membership = TANIST_TRY(carry_out(options, Kind::members_list));
    options.json ? print_json(membership) : print_membership(options, membership);
    return kExitDone;
}

Exit run_members_add(const Options& given) {
    Options options = given;
    options.no_lead = !options.may_lead;
    if (options.node == "-") options.node = line_of_input();
    if (options.node.empty()) {
        if (options.is_here()) {
            return print_error(
                invalid("which daemon? give the address that it printed: tanist members add " +
                        shell_word(options.target) + " ADDRESS"),
                options.json, kExitUsage);
        }
        Result<std::string> only = only_database(Role::primary);
        if (!only) return print_error(only.error(), options.json, kExitUsage);
        TANIST_TRY(enter_place(*only));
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

Exit run_members_move(const Options& options) {
    const Json answer = TANIST_TRY(command_node(options, Kind::members_move, kMembersPatience));
    return print_done(
        answer,
        "This node looks for " + options.name + " at " + options.node +
            " now. The primary needs this command, and with automatic failover every node does.",
        options.json);
}

Exit run_members_forget_voters(const Options& options) {
    const Layout layout(options.target);
    const Result<MemberList> before = read_member_list(layout);
    const bool was_suspect = may_be_suspect(layout);
    const Status done = forget_voters(layout);
    audit_outcome(layout, "members forget-voters", layout.db, done);
    if (!done) return done.error();
    Json membership = TANIST_TRY(carry_out(options, Kind::members_list));
    // Only the founder needed these settings, and the options of the next daemon are not known.
    const Result<failover::Config> config = before ? config_of(*before) : before.error();
    if (config && !before->voters.empty()) {
        const std::string loss =
            was_suspect ? "this node may lack confirmed commits, and no promotion will say so now; "
                          "let another node lead, if one has its data; also, "
                        : "";
        membership["warning"] =
            loss +
            "the primary now obeys only its own settings; to keep the voters' rules, it needs " +
            settings_of(*config);
        note(NoteLevel::warning, text(membership, "warning"));
    }
    options.json ? print_json(membership) : print_membership(options, membership);
    return kExitDone;
}

Exit run_members_allow_lead(const Options& options) {
    return run(options, Kind::members_allow_lead, " may be the primary now");
}

Exit run_members_remove(const Options& options) {
    return run(options, Kind::members_remove,
               " is no member any more\n  Stop a removed daemon. A voter can be elected until the "
               "others have dropped its vote.");
}

}  // namespace tanist

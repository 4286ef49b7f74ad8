#include "replicator/node/role/own_voters.h"

#include "failover/adapters/hard_state_store.h"
#include "replicator/node/role/role_change.h"
#include "replicator/os/notes.h"
#include "replicator/peer/peer_auth.h"

namespace tanist {
namespace {

// Returns the config of this node's hard state; nothing: it never had automatic failover.
// The first hard state does not count, because it precedes the list of voters. If the hard state is
// lost, a token file proves that the node has voted; any list is then new enough.
Result<std::optional<failover::Config>> config_voted_under(const Layout& layout,
                                                           const NodeKey& self) {
    auto store = TANIST_TRY(failover::HardStateStore::open(layout.directory, self, true, Epoch(0)));
    const auto& hard_state = store.found().hard_state;
    if (hard_state ? hard_state->config.manual() : !TANIST_TRY(has_state_file(layout.promise())))
        return std::optional<failover::Config>();
    if (hard_state && hard_state->serial > 1) return std::optional(hard_state->config);
    if (TANIST_TRY(has_state_file(layout.directory + "/token")))
        return std::optional(failover::Config{});
    return std::optional<failover::Config>();
}

}  // namespace

Result<OwnVoters> find_own_voters(const Layout& layout, const NodeKey& self) {
    const MemberList list = TANIST_TRY(read_member_list(layout));
    const failover::Config config = TANIST_TRY(config_of(list));
    const auto voted = TANIST_TRY(config_voted_under(layout, self));
    if (!voted && !config.votes(self)) return OwnVoters{};
    // A forced promotion writes the hard state first, and may have crashed there.
    const failover::Config& newest = voted && voted->id > config.id ? *voted : config;
    const bool is_forced = newest.id.version == 1;  // such a list may name a member's new key
    const bool known = std::ranges::all_of(newest.voters(), [&](const NodeKey& voter) {
        return config.votes(voter) || (is_forced && list.node_of(voter) != nullptr);
    });
    if (known && !list.voters.empty()) {
        if (newest.id > config.id) TANIST_TRY(store_voters(layout, newest));
        return OwnVoters{.votes = true, .id = newest.id};
    }
    const char* what = list.version == 0 ? " is gone" : " is older than the ballot";
    const std::string remedy =
        path_exists(layout.forgot_voters())
            ? "stop this node and repeat: tanist members forget-voters " + layout.argument()
            : "copy that file from another voter and start this one again";
    return OwnVoters{
        .votes = true,
        .id = voted ? voted->id : failover::ConfigId{},
        .missing = layout.members() + what +
                   ", so this node decides nothing until another voter hands it the list; if none "
                   "does, " +
                   remedy};
}

Status prepare_member_list(const Layout& layout, const Settings& settings, Role role) {
    const Status converted = convert_member_list(layout);
    const bool damaged = !converted && (converted.error().code == Errc::corrupt ||
                                        converted.error().code == Errc::invalid);
    const bool plain = !settings.curve && std::all_of(settings.listen.begin(),
                                                      settings.listen.end(), is_local_endpoint);
    if (!damaged || !plain || (role != Role::replica && !has_voters(layout))) return converted;
    note(NoteLevel::warning, "the member list is set aside",
         {{"reason", converted.error().message}});
    TANIST_TRY(rename_path(layout.members(), layout.members() + ".damaged"));
    return convert_member_list(layout);
}

Status store_voters(const Layout& layout, const failover::Config& config) {
    return change_member_list(layout, [&](MemberList& list, const NodeKey&) {
        list.voters = failover::encode(config);
        return ok_status();
    });
}

Result<Epoch> manual_promise(const Layout& layout, const NodeKey& self) {
    const auto store =
        TANIST_TRY(failover::HardStateStore::open(layout.directory, self, false, Epoch(0)));
    const failover::LoadedHardState& found = store.found();
    if (found.hard_state && found.hard_state->config.manual()) return found.hard_state->promised;
    if (found.condition != failover::HardStateCondition::fresh)
        TANIST_TRY(remove_hard_state(layout));
    return Epoch(0);
}

Result<bool> amend_hard_state(const Layout& layout, const NodeKey& self, Epoch log_epoch,
                              const std::function<void(failover::HardState&)>& amend) {
    auto store =
        TANIST_TRY(failover::HardStateStore::open(layout.directory, self, true, log_epoch));
    std::optional<failover::HardState> hard_state = store.found().hard_state;
    if (!hard_state) return false;
    ++hard_state->serial;
    amend(*hard_state);
    TANIST_TRY(store.write(*hard_state, std::nullopt));
    return true;
}

Status remove_hard_state(const Layout& layout) {
    TANIST_TRY(remove_path(layout.directory + "/token"));
    return remove_path(layout.directory + "/ballot");
}

Status check_voter_files(const Layout& layout) {
    for (const std::string& path : {layout.directory + "/ballot", layout.promise()}) {
        const Result<File> file = File::open(path, File::Mode::write);
        if (!file && file.error().code != Errc::not_found) return file.error();
    }
    return check_room_for_role(layout);
}

}  // namespace tanist

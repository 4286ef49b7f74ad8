// Stores the settings of a connection that the engine must know.
#include "extension/database_file.h"
#include "replicator/config/commit_settings.h"
#include "replicator/members/member_list.h"
#include "replicator/os/owner.h"

namespace tanist {

Status add_given_replicas(const DatabaseFile& file) {
    const auto add = [&](MemberList& list, const NodeKey&) -> Status {
        for (const std::string& endpoint : file.settings.replicas) {
            TANIST_TRY(check_endpoint(endpoint));
            const Member* known = list.named(endpoint);
            if (known != nullptr && !known->of_settings) continue;
            TANIST_TRY(add_member(
                list,
                {.endpoint = endpoint, .key = known ? known->key : NodeKey{}, .plain = true}));
        }
        return ok_status();
    };
    // Most connections add nothing, and take no lock.
    MemberList held = TANIST_TRY(read_member_list(file.layout));
    MemberList wanted = held;
    TANIST_TRY(add(wanted, {}));
    return wanted == held ? ok_status() : change_member_list(file.layout, add);
}

Status keep_archive_settings(DatabaseFile& file) {
    if (file.given_for_archive.empty()) return ok_status();
    const ActingAsOwner owner(file.layout.db);
    // The other settings may have changed since the open.
    Settings next = TANIST_TRY(read_settings_with_rule(file.layout));
    const std::string known = next.encrypt_at_rest_key;
    for (const char* name : file.given_for_archive)
        TANIST_TRY(apply_setting(next, name, setting_text(file.settings, name)));
    const std::string& key = next.encrypt_at_rest_key;
    if (!known.empty() && !key.empty() && key != known && !path_exists(key))
        return refused("encrypt_at_rest_key: " + key + " does not exist; this node uses " + known);
    TANIST_TRY(keep_archive_rule(file.layout, next));
    file.given_for_archive.clear();
    return ok_status();
}

}  // namespace tanist

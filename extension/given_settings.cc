// Reads the settings that a connection is given or must obey, and stores those that the engine must
// know.
#include <algorithm>

#include "extension/database_file.h"
#include "extension/host/host.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/members/member_list.h"
#include "replicator/os/clock.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr std::array kOpenSettings{"replicas", "ship", "restore_if_missing"};
constexpr int64_t kRuleCheckEveryNs = 100'000'000;

// The engine serves all programs, so it reads the other settings from its own files. A URI that
// asks for no replication may use such a name for its driver.
Status refuse_engine_settings(const UriSource& uri) {
    if (!asked_to_replicate(uri).in_uri) return ok_status();
    for (const std::string& name : setting_names()) {
        const auto is_in = [&](const auto& names) { return std::ranges::count(names, name) != 0; };
        if (uri(name) && !is_in(kOpenSettings) && !is_in(kArchiveSettings) &&
            !is_in(kCommitSettings))
            return invalid("a URI cannot set " + name + "; set it in tanist.toml, or for tanistd");
    }
    return ok_status();
}

}  // namespace

UriSource uri_of(const char* name) {
    return [name](const std::string& key) -> std::optional<std::string> {
        const char* value = sqlite3_uri_parameter(name, key.c_str());
        if (value == nullptr) return std::nullopt;
        return std::string(value);
    };
}

Asked asked_to_replicate(const UriSource& uri) {
    const auto names_archive = [](const std::optional<std::string>& value) {
        return value.value_or("off") != "off";
    };
    return {
        .in_uri = uri("replicas") || names_archive(uri("archive")),
        .in_environment = from_environment("TANIST_REPLICAS") ||
                          (!uri("archive") && names_archive(from_environment("TANIST_ARCHIVE")))};
}

Error not_set_up(const std::string& path, const std::string& asked) {
    return refused(path + " was opened with " + asked +
                   ", but it is not set up and no replicas= arrived here; run `tanist init " +
                   shell_word(path) + "` and `tanist members add " + shell_word(path) +
                   " ENDPOINT` once");
}

Status refuse_unmet_uri(const std::string& path, const UriSource& uri) {
    if (uri("vfs") == "tanist") return not_set_up(path, "vfs=tanist");
    const auto rule = parse_ack_rule(uri("ack").value_or("async"));
    return rule && rule->waits() ? Status(not_set_up(path, "ack=" + to_string(*rule)))
                                 : ok_status();
}

Status apply_choices(DatabaseFile& file, const UriSource& uri) {
    TANIST_TRY(refuse_engine_settings(uri));
    TANIST_TRY(apply_environment(file.settings));
    const auto apply_uri = [&](const char* name) {
        const auto value = uri(name);
        return value ? apply_setting(file.settings, name, *value) : ok_status();
    };
    for (const char* name : kOpenSettings) TANIST_TRY(apply_uri(name));
    for (const char* name : kArchiveSettings) {
        TANIST_TRY(apply_uri(name));
        if (uri(name) || from_environment(environment_name(name)))
            file.given_for_archive.push_back(name);
    }
    if (file.settings.archive.location && (uri("archive") || from_environment("TANIST_ARCHIVE")))
        file.own_archive = to_string(file.settings.archive.location_for(file.layout.db));
    for (const char* name : kCommitSettings) {
        if (const auto said = from_environment(environment_name(name))) file.chosen[name] = *said;
        if (const auto value = uri(name)) file.chosen[name] = *value;
        if (file.chosen.contains(name)) {
            TANIST_TRY(apply_setting(file.settings, name, file.chosen[name]));
        }
    }
    return ok_status();
}

void take_rule(DatabaseFile& file, const CommitPolicy& commit, const LagBound& max_lag) {
    Settings next = file.settings;  // a failed allocation must not leave a weaker rule
    next.commit = commit;
    next.max_lag = max_lag;
    // Each value was accepted when it was chosen.
    for (const auto& [name, value] : file.chosen)
        static_cast<void>(apply_setting(next, name, value));
    file.settings = std::move(next);
}

void prefer_rule_of_files(DatabaseFile& file) {
    const uint32_t published = file.control->rules_published.load();
    const uint64_t commit = file.control->commit_policy.load();
    const uint64_t lag = file.control->max_lag.load();
    if (file.elects || commit == 0) return;
    if (commit == pack(file.settings.commit) && lag == pack(file.settings.max_lag) &&
        engine_sign(*file.control) != EngineSign::gone)
        return;
    if (!file.control->rule_follows_files.load() && engine_lives(file.layout.ship_lock())) return;
    const Result<Settings> files = read_settings_with_rule(file.layout);
    if (!files) return;
    const bool has_new_rule = files->commit.rule.waits() && pack(files->commit) != commit;
    const bool has_new_lag =
        files->max_lag.unit != LagBound::Unit::none && pack(files->max_lag) != lag;
    if (!has_new_rule && !has_new_lag) return file.outdated_rule.reset();
    file.outdated_rule = published;
    file.obeyed_commit = 0;  // the next engine may publish the former rule again
    take_rule(file, has_new_rule ? files->commit : unpack_commit_policy(commit), files->max_lag);
}

void DatabaseFile::obey_engine() {
    if (!control) return;
    if (engine_sign(*control) == EngineSign::gone &&
        coarse_now_ns() - rule_checked_ns >= kRuleCheckEveryNs) {
        rule_checked_ns = coarse_now_ns();
        const ActingAsOwner owner(layout.db);
        prefer_rule_of_files(*this);
    }
    if (outdated_rule == control->rules_published.load(std::memory_order_acquire)) return;
    outdated_rule.reset();
    const uint64_t commit = control->commit_policy.load(std::memory_order_acquire);
    const uint64_t lag = control->max_lag.load(std::memory_order_relaxed);
    if (commit == 0 || (commit == obeyed_commit && lag == obeyed_lag)) return;
    take_rule(*this, unpack_commit_policy(commit), unpack_lag_bound(lag));
    obeyed_commit = commit;
    obeyed_lag = lag;
}

Status add_given_replicas(const DatabaseFile& file, const MemberList& held) {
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

// Reads the settings that a connection is given or must obey, and stores those that the engine must
// know.
#include <algorithm>
#include <cstring>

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

bool is_uri_setting(const std::string& name) {
    const auto is_in = [&](const auto& names) { return std::ranges::count(names, name) != 0; };
    return is_in(kOpenSettings) || is_in(kArchiveSettings) || is_in(kCommitSettings);
}

// Returns the setting that is spelled like this as a PRAGMA, an option or a variable.
std::string meant_setting(std::string_view key) {
    constexpr std::string_view kPrefix = "tanist_";
    std::string name;
    for (const char c : key) name += c == '-' ? '_' : c >= 'A' && c <= 'Z' ? char(c + 32) : c;
    return name.starts_with(kPrefix) ? name.substr(kPrefix.size()) : name;
}

Status add_replicas_to(MemberList& list, const Settings& settings) {
    for (const std::string& endpoint : settings.replicas) {
        TANIST_TRY(check_endpoint(endpoint));
        const Member* known = list.named(endpoint);
        if (known != nullptr && !known->of_settings) continue;
        TANIST_TRY(add_member(
            list, {.endpoint = endpoint, .key = known ? known->key : NodeKey{}, .plain = true}));
    }
    return ok_status();
}

// The other settings may have changed since the open.
Result<Settings> with_given_archive(const DatabaseFile& file) {
    Settings next = TANIST_TRY(read_settings_with_rule(file.layout));
    const std::string known = next.encrypt_at_rest_key;
    for (const char* name : file.given_for_archive)
        TANIST_TRY(apply_setting(next, name, setting_text(file.settings, name)));
    const std::string& key = next.encrypt_at_rest_key;
    if (!known.empty() && !key.empty() && key != known && !path_exists(key))
        return refused("encrypt_at_rest_key: " + key + " does not exist; this node uses " + known);
    return next;
}

Error misspelled(std::string_view key, const std::string& name) {
    return invalid("a URI has no " + std::string(key) + "; write " + name);
}

// The engine serves all programs, so it reads the other settings from its own files. A URI that
// asks for no replication may use such a name for its driver.
Status refuse_ignored_settings(const UriSource& uri) {
    const bool is_ours = asked_to_replicate(uri).in_uri || uri("vfs") == "tanist";
    for (const auto& [key, value] : uri.all()) {
        const std::string name = meant_setting(key);
        if (!is_uri_setting(name)) {
            if (!is_ours || std::ranges::count(setting_names(), name) == 0) continue;
            return invalid("a URI cannot set " + name + "; set it in tanist.toml, or for tanistd");
        }
        if (key != name) return misspelled(key, name);
        if (uri(name) != value)
            return invalid("the URI has " + name + " twice; give it once, and a list with commas");
    }
    return ok_status();
}

}  // namespace

// Keys and values follow the name, and an empty key ends them. Old versions lack sqlite3_uri_key().
UriSource::UriSource(const char* name) {
    if (name == nullptr) return;
    const bool tells_keys = sqlite3_libversion_number() >= 3031000;
    const char* at = tells_keys ? sqlite3_uri_key(name, 0) : name + std::strlen(name) + 1;
    while (at != nullptr && *at != 0) {
        const std::string_view key = at, value = at + key.size() + 1;
        parameters_.emplace_back(key, value);
        at = value.data() + value.size() + 1;
    }
}

std::optional<std::string> UriSource::operator()(std::string_view key) const {
    for (const auto& [name, value] : parameters_) {
        if (name == key) return std::string(value);
    }
    return std::nullopt;
}

Asked asked_to_replicate(const UriSource& uri) {
    const auto names_archive = [](const std::optional<std::string>& value) {
        return value && *value != "" && *value != "off";
    };
    return {
        .in_uri = uri("replicas").value_or("") != "" || names_archive(uri("archive")),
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
    if (uri("replicas") == "") return not_set_up(path, "an empty replicas=");
    if (uri("archive") == "")
        return invalid("the URI has an empty archive=; name one, or write off");
    // The URI may be that of another driver, so only the spellings that are surely ours count.
    for (const auto& [key, value] : uri.all()) {
        const std::string name = meant_setting(key);
        if (key.starts_with("tanist_") && is_uri_setting(name)) return misspelled(key, name);
        const auto rule = parse_ack_rule(name == "ack" ? std::string(value) : "async");
        if (rule && rule->waits()) return not_set_up(path, "ack=" + to_string(*rule));
    }
    return ok_status();
}

Status apply_choices(DatabaseFile& file, const UriSource& uri) {
    TANIST_TRY(refuse_ignored_settings(uri));
    TANIST_TRY(apply_environment(file.settings));
    const auto apply_uri = [&](const char* name) {
        const auto value = uri(name);
        return value ? apply_setting(file.settings, name, *value) : ok_status();
    };
    for (const char* name : kOpenSettings) TANIST_TRY(apply_uri(name));
    file.gives_replicas = uri("replicas") || from_environment("TANIST_REPLICAS");
    for (const char* name : kArchiveSettings) {
        TANIST_TRY(apply_uri(name));
        if (uri(name) || from_environment(environment_name(name)))
            file.given_for_archive.push_back(name);
    }
    if (file.settings.archive.location && (uri("archive") || from_environment("TANIST_ARCHIVE")))
        file.own_archive = to_string(file.settings.archive.location_for(file.layout.db));
    for (const char* name : kCommitSettings) {
        if (const auto said = from_environment(environment_name(name))) file.chosen[name] = *said;
        if (const auto value = uri(name)) {
            file.chosen[name] = *value;
            file.of_connection.record(name);
        }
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
    if (file.elects) return;
    // If no engine has published a rule, the connection may still have a former node's rule.
    if (commit == 0) {
        const Result<Settings> files = read_settings_with_rule(file.layout);
        if (!files || !files->commit.rule.waits()) return;
        file.obeyed_commit = 0;
        return take_rule(file, files->commit, files->max_lag);
    }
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

Status check_given(const DatabaseFile& file) {
    if (MemberList none; file.node_role == Role::unknown)
        return add_replicas_to(none, file.settings);
    const ActingAsOwner owner(file.layout.db);
    if (!file.given_for_archive.empty()) TANIST_TRY(with_given_archive(file));
    // The list is signed, so only the open that would make a database reads it twice.
    if (!is_missing_or_empty(file.layout.db)) return ok_status();
    MemberList list = TANIST_TRY(read_member_list(file.layout));
    return add_replicas_to(list, file.settings);
}

Status add_given_replicas(const DatabaseFile& file, const MemberList& held) {
    // An attached file may have read the settings long ago. The engine enters the present ones.
    if (!file.is_main && !file.gives_replicas) return ok_status();
    // Most connections add nothing, and take no lock.
    MemberList wanted = held;
    TANIST_TRY(add_replicas_to(wanted, file.settings));
    if (wanted == held) return ok_status();
    return change_member_list(file.layout, [&](MemberList& list, const NodeKey&) {
        return add_replicas_to(list, file.settings);
    });
}

Status keep_archive_settings(DatabaseFile& file) {
    if (file.given_for_archive.empty()) return ok_status();
    const ActingAsOwner owner(file.layout.db);
    const Settings next = TANIST_TRY(with_given_archive(file));
    TANIST_TRY(keep_archive_rule(file.layout, next));
    file.given_for_archive.clear();
    return ok_status();
}

}  // namespace tanist

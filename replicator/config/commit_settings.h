// The settings that affect commits: ack, commit_mode, ack_timeout, on_timeout and max_lag. The
// application's connections must obey them. But a tanistd service may get them from its --config,
// environment or options, which applications do not read.
//
// So a service writes these settings to <db>-tanist/rule. The extension, and an engine that the
// extension starts, read that file after tanist.toml. While an engine runs, the control block has
// the settings in force.
//
// The settings of the archive are kept in the same way, in <db>-tanist/archive-rule. Otherwise an
// engine that another program starts would archive nothing, or without encryption. If one of them
// changes in tanist.toml later, that line takes precedence again.
//
// A start by hand would drop a service's other settings, and some of them protect data. Those are
// noted in <db>-tanist/service. Nothing obeys that file: it completes the advice for a start, and
// names the replicas that the next start would bring back.
#pragma once

#include <array>
#include <string>

#include "replicator/config/settings.h"
#include "replicator/os/layout.h"

namespace tanist {

constexpr std::array<const char*, 5> kCommitSettings = {"ack", "commit_mode", "ack_timeout",
                                                        "on_timeout", "max_lag"};
constexpr std::array<const char*, 6> kArchiveSettings = {
    "archive", "archive_every", "base_every", "keep", "encrypt_at_rest", "encrypt_at_rest_key"};
constexpr std::array<const char*, 7> kServiceSettings = {
    "apply_delay", "keep_removed", "nofailover", "archive_command",
    "on_promote",  "on_demote",    "on_fence"};
// Requires: `name` is in one of these lists. Returns the text that apply_setting() accepts.
// A command may hold a secret, so its text is "<COMMAND>".
std::string setting_text(const Settings& settings, const std::string& name);
// Whether an engine may inherit this "NAME=value" from the program that starts it. The engine
// serves all programs, so commits, archive and replicas follow its files. LD_PRELOAD would give it
// the VFS.
bool is_for_engine(std::string_view variable);
// Reads tanist.toml, then the files `rule` and `archive-rule`.
Result<Settings> read_settings_with_rule(const Layout& layout, Role role = Role::unknown);
// The same without `rule`, for a service, which writes that file anew.
Result<Settings> read_settings_with_archive_rule(const Layout& layout, Role role);
// Reads tanist.toml. If that has no `keep_removed`, a longer one of the last service stays.
Result<Settings> read_settings_of_service(const Layout& layout, Role role);
// Completes the settings of a service. `kept` are the same settings on top of `archive-rule`. That
// file cannot end an archive of tanist.toml, or shorten a `keep` of it.
Status take_archive_rule(const Layout& layout, const Settings& kept, Settings& own);
// "" unless one of the latter files goes before a setting that tanist.toml names. `only`: one
// setting, or "" for all.
std::string describe_overridden(const Layout& layout, const std::string& only);
// The same for `rule` alone, while the service runs that has written it.
std::string describe_service_rule(const Layout& layout);
// The content of `rule` as words for a shell: "TANIST_ACK=durable:1 ". It leaves out what
// tanist.toml sets.
std::string rule_as_environment(const Layout& layout);
// The content of `service` as words for a shell, as far as it protects more than tanist.toml.
struct ServiceWords {
    std::string environment;  // "TANIST_APPLY_DELAY=1h "
    std::string options;      // " --on-promote <COMMAND>"
    bool operator==(const ServiceWords&) const = default;
};
Result<ServiceWords> read_service_words(const Layout& layout);
Status keep_service_settings(const Layout& layout, const Settings& service, bool has_config);
// True if the last service had this replica from its --config, environment or options.
Result<bool> is_replica_of_service(const Layout& layout, const std::string& endpoint);
// Writes the commit settings in which `service` differs from the tanist.toml that it has read. If
// there are none, removes the file.
Status keep_rule(const Layout& layout, const Settings& service);
// The same for the settings of the archive.
Status keep_archive_rule(const Layout& layout, const Settings& settings);
// The same, unless the file was written since `settings` were read. The status then asks for a
// restart.
Status keep_archive_rule_unless_newer(const Layout& layout, const Settings& settings);

// A hash over all of kCommitSettings, as tanist.toml had them when `settings` were read.
uint64_t commit_settings_hash(const Settings& settings);
// A hash over all of kArchiveSettings.
uint64_t archive_settings_hash(const Settings& settings);

// invalid: a group cannot hold a commit back.
Status check_commit_mode(const Layout& layout, const CommitPolicy& policy);

}  // namespace tanist

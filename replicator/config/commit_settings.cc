#include "replicator/config/commit_settings.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/toml_text.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

using Names = std::span<const char* const>;

constexpr const char* kFileHashKey = "tanist_toml";  // its hash when the rule was written
constexpr const char* kCommand = "<COMMAND>";        // a shell refuses that
constexpr const char* kConfigKey = "config";         // the service had --config
constexpr const char* kRemedy = "; remove that file, and give its settings again";
// A file that an earlier version wrote has another first line, and lacks the last one.
constexpr std::string_view kFirstLine =
    "# Written by Tanist: these settings go before those of tanist.toml. Do not edit.\n";
constexpr std::string_view kLastLine = "# end\n";
// An earlier version has recorded no line of tanist.toml that has the default value.
constexpr std::string_view kRecordsDefaults = "# tanist.toml had no other of these settings.\n";

// Returns the file's text. "": there is no such file.
Result<std::string> read_rule(const std::string& path) {
    constexpr uint64_t kRuleBytesMax = 64 << 10;
    const Result<Bytes> bytes = read_file(path, kRuleBytesMax);
    if (!bytes && bytes.error().code == Errc::not_found) return std::string();
    if (!bytes) return bytes.error();
    const std::string text(as_text(*bytes));
    const bool has_setting = std::ranges::count(text, '\n') >= 2 && text.back() == '\n';
    if (!has_setting || (text.starts_with(kFirstLine) && !text.ends_with(kLastLine)))
        return corrupt(path + " is damaged" + kRemedy);
    return text;
}

// Returns the line that records the value of `name` in tanist.toml. That line is a comment, because
// earlier versions refuse unknown fields.
std::string line_of_file(const Settings& file, const std::string& name) {
    return "# tanist.toml had " + name + " = " + toml_quote(setting_text(file, name)) + "\n";
}

// A comment, because nothing applies it.
std::string line_of_replica(const std::string& endpoint) {
    return "# replicas had " + toml_quote(endpoint) + "\n";
}

// A line that only spells the default out must not end an archive or its encryption.
bool may_end_override(const Settings& file, const std::string& name) {
    return setting_text(file, name) != setting_text({}, name) ||
           (file.named.contains(name) && name != "archive" && !name.starts_with("encrypt_"));
}

Status apply_rule(const std::string& path, const std::string& rule, Names names,
                  Settings& settings) {
    const Result<std::vector<TomlEntry>> parsed = parse_toml(path, rule);
    if (!parsed) return Error{parsed.error().code, parsed.error().message + kRemedy};
    const std::vector<TomlEntry>& entries = *parsed;
    const auto has = [&](std::string_view line) { return rule.find(line) != std::string::npos; };
    bool file_changed = false;
    for (const TomlEntry& entry : entries) {
        if (entry.key != kFileHashKey) continue;
        file_changed = entry.value != TomlValue(std::to_string(archive_settings_hash(settings)));
    }
    for (const TomlEntry& entry : entries) {
        if (entry.key == kFileHashKey) continue;
        const auto* text = std::get_if<std::string>(&entry.value);
        if (text == nullptr || std::find(names.begin(), names.end(), entry.key) == names.end()) {
            return toml_error(path, entry.line, "unknown field " + entry.key);
        }
        const bool is_default = setting_text(settings, entry.key) == setting_text({}, entry.key);
        const bool is_edited = (is_default ? has(kRecordsDefaults) : file_changed) &&
                               !has(line_of_file(settings, entry.key));
        if (is_edited && may_end_override(settings, entry.key)) continue;
        TANIST_TRY(apply_setting(settings, entry.key, *text));
    }
    return ok_status();
}

Status apply_archive_rule(const Layout& layout, Settings& settings) {
    const std::string rule = TANIST_TRY(read_rule(layout.archive_rule()));
    settings.archive_rule = rule;
    return apply_rule(layout.archive_rule(), rule, kArchiveSettings, settings);
}

Settings file_of(const Settings& given) { return given.in_file ? *given.in_file : Settings{}; }

std::string differences(Names names, const Settings& given) {
    const Settings file = file_of(given);
    std::string text;
    for (const char* name : names) {
        const std::string value = setting_text(given, name);
        if (value == setting_text(file, name)) continue;
        text += std::string(name) + " = " + toml_quote(value) + "\n";
    }
    return text;
}

Status keep_lines(const std::string& path, std::string text, const std::string& last_lines) {
    if (text.empty()) return remove_path(path);
    text = std::string(kFirstLine) + text + last_lines + std::string(kLastLine);
    const Result<Bytes> before = read_file(path, text.size());
    if (before && std::ranges::equal(*before, view_of(text))) return ok_status();
    return replace_file(path, view_of(text));
}

}  // namespace

std::string setting_text(const Settings& settings, const std::string& name) {
    const ArchiveSettings& archive = settings.archive;
    if (name == "archive") return archive.location ? to_string(*archive.location) : "off";
    if (name == "archive_every") return duration_text(archive.every);
    if (name == "base_every") return duration_text(archive.base_every);
    if (name == "keep") return duration_text(archive.keep);
    if (name == "encrypt_at_rest") return settings.encrypt_at_rest ? "true" : "false";
    if (name == "encrypt_at_rest_key") return settings.encrypt_at_rest_key;
    if (name == "apply_delay") return duration_text(settings.apply_delay);
    if (name == "keep_removed") return duration_text(settings.keep_removed);
    if (name == "nofailover") return settings.failover.nofailover ? "true" : "false";
    const auto hide = [](const std::string& command) { return command.empty() ? "" : kCommand; };
    if (name == "archive_command") return hide(archive.command);
    if (name == "on_promote") return hide(settings.hooks.on_promote);
    if (name == "on_demote") return hide(settings.hooks.on_demote);
    if (name == "on_fence") return hide(settings.hooks.on_fence);
    const CommitPolicy& commit = settings.commit;
    if (name == "ack") return to_string(commit.rule);
    if (name == "commit_mode") return to_string(commit.mode);
    if (name == "ack_timeout") return duration_text(commit.timeout);
    if (name == "on_timeout") return to_string(commit.on_timeout);
    return to_string(settings.max_lag);
}

bool is_for_engine(std::string_view variable) {
    const std::string_view name = variable.substr(0, variable.find('='));
    const auto sets = [&](const char* setting) { return name == environment_name(setting); };
    return name != "LD_PRELOAD" && !sets("replicas") &&
           std::ranges::none_of(kCommitSettings, sets) &&
           std::ranges::none_of(kArchiveSettings, sets);
}

Result<Settings> read_settings_with_rule(const Layout& layout, Role role) {
    Settings settings = TANIST_TRY(read_settings(layout.settings(), role));
    const std::string rule = TANIST_TRY(read_rule(layout.rule()));
    TANIST_TRY(apply_rule(layout.rule(), rule, kCommitSettings, settings));
    TANIST_TRY(apply_archive_rule(layout, settings));
    return settings;
}

Result<Settings> read_settings_with_archive_rule(const Layout& layout, Role role) {
    Settings settings = TANIST_TRY(read_settings(layout.settings(), role));
    TANIST_TRY(apply_archive_rule(layout, settings));
    return settings;
}

// The note of the last service only completes an advice, so its damage stops no start.
Result<Settings> read_settings_of_service(const Layout& layout, Role role) {
    Settings settings = TANIST_TRY(read_settings(layout.settings(), role));
    const Result<std::vector<TomlEntry>> entries = read_toml(layout.service());
    if (!entries || settings.named.contains("keep_removed")) return settings;
    for (const TomlEntry& entry : *entries) {
        Settings last;
        if (entry.key == "keep_removed" && apply_setting(last, entry.key, plain_text(entry.value)))
            settings.keep_removed = std::max(settings.keep_removed, last.keep_removed);
    }
    return settings;
}

Status take_archive_rule(const Layout& layout, const Settings& kept, Settings& own) {
    own.archive_rule = kept.archive_rule;
    if (kept.encrypt_at_rest && !std::exchange(own.encrypt_at_rest, true))
        note(NoteLevel::info, "encrypts as before; --encrypt-at-rest false ends that");
    if (!kept.encrypt_at_rest_key.empty()) own.encrypt_at_rest_key = kept.encrypt_at_rest_key;
    const auto take_keep = [&] {
        own.archive.keep = kept.archive.keep;
        own.archive.is_keep_given = kept.archive.is_keep_given;
    };
    if (kept.archive.keep > own.archive.keep) take_keep();  // the shorter one would delete backups
    if (!kept.archive.location || setting_text(own, "archive") == setting_text(kept, "archive"))
        return ok_status();
    own.archive.every = kept.archive.every;
    own.archive.base_every = kept.archive.base_every;
    const std::vector<TomlEntry> in_file = TANIST_TRY(read_toml(layout.settings()));
    if (std::ranges::count(in_file, "keep", &TomlEntry::key) == 0) take_keep();
    if (std::exchange(own.archive.location, kept.archive.location)) {
        note(NoteLevel::warning, describe_overridden(layout, "archive"));
    } else {
        own.encrypt_at_rest = kept.encrypt_at_rest;
        note(NoteLevel::info, "archives as before; --archive off ends that",
             {{"archive", setting_text(own, "archive")}});
    }
    return ok_status();
}

std::string describe_overridden(const Layout& layout, const std::string& only) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings) return "";
    for (const auto& [names, path] : {std::pair(Names(kArchiveSettings), layout.archive_rule()),
                                      std::pair(Names(kCommitSettings), layout.rule())}) {
        std::string first, others;
        for (const std::string name : names) {
            const std::string in_file = setting_text(file_of(*settings), name);
            const std::string in_force = setting_text(*settings, name);
            if (in_file == in_force) continue;
            const bool is_named = settings->named.contains(name) && (only.empty() || name == only);
            if (first.empty() && is_named)
                first = name + " = " + toml_quote(in_force);
            else
                others += (others.empty() ? ", which also ends " : ", ") + name + " = " +
                          toml_quote(in_force);
        }
        if (first.empty()) continue;
        return first +
               " is remembered from a program or service, and goes before tanist.toml; to end "
               "that, remove " +
               path + " and restart the engine" + others;
    }
    return "";
}

std::string describe_service_rule(const Layout& layout) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings) return "";
    for (const std::string name : kCommitSettings) {
        const std::string in_file = setting_text(file_of(*settings), name);
        const std::string in_force = setting_text(*settings, name);
        if (in_file == in_force || !settings->named.contains(name)) continue;
        return name + " = " + toml_quote(in_force) +
               " goes before tanist.toml; it is from the service's --config, environment or "
               "options, so change it there, or remove its line from " +
               layout.settings();
    }
    return "";
}

std::string rule_as_environment(const Layout& layout) {
    const Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings) return "";
    std::string words;
    for (const char* name : kCommitSettings) {
        const std::string in_file = setting_text(file_of(*settings), name);
        if (in_file == setting_text({}, name) && in_file != setting_text(*settings, name))
            words += environment_name(name) + "=" + shell_word(setting_text(*settings, name)) + " ";
    }
    return words;
}

// Root may paste these words, and the database's owner can write the file. So no text is copied.
Result<ServiceWords> read_service_words(const Layout& layout) {
    const std::string kept = TANIST_TRY(read_rule(layout.service()));
    if (kept.empty()) return ServiceWords();
    const std::vector<TomlEntry> entries = TANIST_TRY(parse_toml(layout.service(), kept));
    const Settings file = TANIST_TRY(read_settings(layout.settings()));
    ServiceWords words;
    for (const TomlEntry& entry : entries) {
        if (entry.key == kConfigKey) words.options += " --config <FILE>";
        if (std::ranges::count(kServiceSettings, entry.key) == 0) continue;
        Settings last = file;
        if (plain_text(entry.value) == kCommand) {
            words.options += " " + option_name(entry.key) + " " + kCommand;
        } else if (apply_setting(last, entry.key, plain_text(entry.value)) &&
                   (last.apply_delay > file.apply_delay || last.keep_removed > file.keep_removed ||
                    last.failover.nofailover > file.failover.nofailover)) {
            words.environment +=
                environment_name(entry.key) + "=" + setting_text(last, entry.key) + " ";
        }
    }
    return words;
}

Status keep_service_settings(const Layout& layout, const Settings& service, bool has_config) {
    std::string text = differences(kServiceSettings, service);
    if (has_config) text += std::string(kConfigKey) + " = true\n";
    for (const std::string& endpoint : service.replicas) {
        if (!service.are_replicas_of_file) text += line_of_replica(endpoint);
    }
    return keep_lines(layout.service(), std::move(text), "");
}

Result<bool> is_replica_of_service(const Layout& layout, const std::string& endpoint) {
    const std::string kept = TANIST_TRY(read_rule(layout.service()));
    return kept.find(line_of_replica(endpoint)) != std::string::npos;
}

Status keep_rule(const Layout& layout, const Settings& service) {
    return keep_lines(layout.rule(), differences(kCommitSettings, service), "");
}

Status keep_archive_rule(const Layout& layout, const Settings& settings) {
    const Settings file = file_of(settings);
    std::string last_lines =
        kFileHashKey + (" = " + toml_quote(std::to_string(archive_settings_hash(file))) + "\n");
    for (const char* name : kArchiveSettings) {
        if (file.named.contains(name)) last_lines += line_of_file(file, name);
    }
    last_lines += kRecordsDefaults;
    return keep_lines(layout.archive_rule(), differences(kArchiveSettings, settings), last_lines);
}

Status keep_archive_rule_unless_newer(const Layout& layout, const Settings& settings) {
    const Result<std::string> now = read_rule(layout.archive_rule());
    if (!now && now.error().code != Errc::corrupt) return now.error();
    const bool is_newer =
        now && !now->empty() && settings.archive_rule && *now != *settings.archive_rule;
    return is_newer ? ok_status() : keep_archive_rule(layout, settings);
}

uint64_t commit_settings_hash(const Settings& settings) {
    const Settings file = file_of(settings);
    Bytes bytes;
    ByteWriter(bytes).fields(pack(file.commit), pack(file.max_lag));
    return hash64(bytes);
}

uint64_t archive_settings_hash(const Settings& settings) {
    std::string text;
    for (const char* name : kArchiveSettings) text += setting_text(settings, name) + "\n";
    return hash64(view_of(text));
}

Status check_commit_mode(const Layout& layout, const CommitPolicy& policy) {
    if (!layout.is_group() || policy.mode == CommitMode::pipelined) return ok_status();
    return invalid(
        "a group has no commit_mode \"before_visible\"; use \"pipelined\", or replicate the "
        "database by itself");
}

}  // namespace tanist

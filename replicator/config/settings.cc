#include "replicator/config/settings.h"

#include <algorithm>
#include <array>

#include "replicator/base/choice.h"
#include "replicator/base/hash.h"
#include "replicator/base/limits.h"
#include "replicator/base/text/number.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/host_name.h"
#include "replicator/config/toml_text.h"
#include "replicator/os/file.h"
#include "replicator/os/layout.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

using std::chrono::milliseconds;

constexpr uint64_t kLogBytesFloor = 64u << 10;
constexpr uint64_t kSegmentBytesCeiling = 1u << 30;
constexpr milliseconds kHookCeiling = std::chrono::minutes(10);
constexpr milliseconds kTimeoutCeiling = std::chrono::hours(24);
constexpr milliseconds kKeepCeiling = std::chrono::days(36'500);
constexpr size_t kCommandBytesMax = 4096;
constexpr unsigned kPriorityCeiling = 1000;

// Stores the value that kParse returns in the field to which the member pointers of kPath lead.
template <auto kParse, auto... kPath>
Status store(Settings& settings, const std::string& text) {
    (settings.*....*kPath) = TANIST_TRY(kParse(text));
    return ok_status();
}

template <uint64_t kMost>
Result<uint64_t> parse_log_size(const std::string& text) {
    const uint64_t bytes = TANIST_TRY(parse_size(text));
    if (bytes >= kLogBytesFloor && bytes <= kMost) return bytes;
    return invalid(text + " is out of range: between " + std::to_string(kLogBytesFloor) + " and " +
                   std::to_string(kMost) + " bytes");
}

// kCheck decides whether connections to these endpoints need a key.
template <Status (*kCheck)(const std::string&)>
Result<std::vector<std::string>> parse_endpoints(std::string text) {
    std::vector<std::string> endpoints;
    while (!text.empty()) {
        const std::string endpoint = take_until(text, ',');
        TANIST_TRY(kCheck(endpoint));
        if (std::ranges::count(endpoints, endpoint) != 0)
            return invalid(endpoint + " is named twice");
        endpoints.push_back(endpoint);
    }
    if (endpoints.size() <= limits::kMembersMax) return endpoints;
    return invalid("more than " + std::to_string(limits::kMembersMax) + " endpoints");
}

// One row per setting, for the file, the environment, the URI and the documentation. `only`: the
// role in which the setting has a meaning; unknown: every role.
struct Row {
    const char* name;
    Role only;
    bool is_list;
    const char* help;
    const char* fallback;  // the default, in TOML syntax
    Status (*set)(Settings&, const std::string&);
};

template <const auto& kNames, class Enum>
Result<Enum> parse_one_of(const std::string& text) {
    return parse_choice<Enum>(kNames, text);
}
constexpr std::array kShipHostNames = {"auto", "daemon", "thread"};
constexpr std::array kProfileNames = {"default", "lan", "wan"};

// The words for false and true.
template <const auto& kWords>
Result<bool> parse_either(const std::string& text) {
    if (text == kWords[0] || text == kWords[1]) return text == kWords[1];
    return invalid("\"" + text + "\" is neither " + kWords[0] + " nor " + kWords[1]);
}
constexpr std::array kFailoverWords = {"manual", "automatic"};
constexpr std::array kLeaseModeWords = {"full", "writes_only"};
constexpr std::array kAppExitWords = {"keep", "release"};

Result<bool> parse_flag(const std::string& text) {
    if (text == "true" || text == "false") return text == "true";
    return invalid("\"" + text + "\" is neither true nor false");
}

Result<std::string> parse_text(const std::string& text) { return text; }

Result<std::string> parse_key_path(const std::string& text) {
    if (text.empty() || text.starts_with('/')) return text;
    return invalid("\"" + text + "\" is not an absolute path");
}

Result<std::string> parse_command(const std::string& text) {
    if (text.size() <= kCommandBytesMax && text.find('\0') == std::string::npos) return text;
    return invalid("a command has at most " + std::to_string(kCommandBytesMax) + " bytes");
}

Result<std::string> parse_archive_command(const std::string& text) {
    const bool names_it =
        text.find("%p") != std::string::npos || text.find("TANIST_PATH") != std::string::npos;
    if (text.empty() || names_it) return parse_command(text);
    return invalid("the command lacks the file's path; write %p for it");
}

Result<std::string> parse_advertise(const std::string& text) {
    if (!text.empty()) TANIST_TRY(check_address(text));
    return text;
}

template <const milliseconds& kMost>
Result<milliseconds> parse_period(const std::string& text) {
    const milliseconds duration = TANIST_TRY(parse_duration(text));
    if (duration.count() != 0 && duration <= kMost) return duration;
    return invalid(text + " is out of range: between 1ms and " + duration_text(kMost));
}

Result<milliseconds> parse_at_most_year(const std::string& text) {
    const milliseconds duration = TANIST_TRY(parse_duration(text));
    if (duration > std::chrono::days(365)) return invalid(text + " is longer than a year");
    return duration;
}

Result<milliseconds> parse_at_most_month(const std::string& text) {
    const milliseconds duration = TANIST_TRY(parse_duration(text));
    if (duration > std::chrono::days(30)) return invalid(text + " is longer than 30 days");
    return duration;
}

// A huge value means "for ever". Nanoseconds overflow after 292 years.
Result<milliseconds> parse_any_length(const std::string& text) {
    const milliseconds duration = TANIST_TRY(parse_duration(text));
    return std::min(duration, kKeepCeiling);
}

Result<milliseconds> parse_verify_every(const std::string& text) {
    if (text == "off") return milliseconds(0);
    const milliseconds every = TANIST_TRY(parse_any_length(text));
    if (every < std::chrono::seconds(1)) return invalid(text + " is shorter than a second");
    return every;
}

Result<uint64_t> parse_lag_on_failover(const std::string& text) {
    const LagBound bound = TANIST_TRY(parse_lag_bound(text));
    if (bound.unit == LagBound::Unit::none || bound.unit == LagBound::Unit::commits)
        return bound.amount;
    return invalid(text +
                   ": what an election may lose is written like \"1000 commits\", or \"off\"");
}

Result<uint16_t> parse_priority(const std::string& text) {
    const std::optional<uint16_t> priority = parse_number<uint16_t>(text);
    if (priority && *priority <= kPriorityCeiling) return *priority;
    return invalid("\"" + text + "\" is no priority: between 0 and 1000");
}

Status set_replicas(Settings& settings, const std::string& text) {
    settings.replicas = TANIST_TRY(parse_endpoints<check_endpoint>(text));
    settings.are_replicas_of_file = false;
    return ok_status();
}

// Some values read as a switch or as another machine, and would name a directory on this one.
Status set_archive(Settings& settings, const std::string& text) {
    const std::array words{"none", "no", "false", "disabled", "on", "yes", "true"};
    const bool names_host = text.find(':') < text.find('/') && text.find(":/") == std::string::npos;
    if (names_host || std::ranges::count(words, text) != 0) {
        return invalid("\"" + text + "\" is no archive; write \"off\", s3://BUCKET/PREFIX, or a " +
                       "directory of this machine: ./" + text);
    }
    settings.archive.location.reset();
    if (!text.empty() && text != "off")
        settings.archive.location = TANIST_TRY(parse_location(text));
    return ok_status();
}

Status set_keep(Settings& settings, const std::string& text) {
    settings.archive.keep = TANIST_TRY(parse_period<kKeepCeiling>(text));
    settings.archive.is_keep_given = true;
    return ok_status();
}

// An election would wait until such a node has applied its log.
Status set_apply_delay(Settings& settings, const std::string& text) {
    settings.apply_delay = TANIST_TRY(parse_at_most_month(text));
    settings.failover.nofailover =
        settings.failover.says_nofailover || settings.apply_delay.count() > 0;
    return ok_status();
}

Status set_nofailover(Settings& settings, const std::string& text) {
    settings.failover.says_nofailover = TANIST_TRY(parse_flag(text));
    settings.failover.nofailover =
        settings.failover.says_nofailover || settings.apply_delay.count() > 0;
    return ok_status();
}

Status set_failover(Settings& settings, const std::string& text) {
    settings.failover.automatic = TANIST_TRY(parse_either<kFailoverWords>(text));
    settings.failover.says_manual = !settings.failover.automatic;
    return ok_status();
}

const Row kRows[] = {
    {"replicas", Role::primary, true, "Endpoints of replicas; they join those of `tanist members`.",
     "[]", set_replicas},
    {"ship", Role::primary, false,
     "Where the ship engine runs: \"daemon\" (tanistd, started when none runs), \"thread\" "
     "(inside\n"
     "# the application), \"auto\" (the first that works).",
     "\"auto\"", store<parse_one_of<kShipHostNames, ShipHost>, &Settings::ship>},
    {"listen", Role::unknown, true,
     "Endpoints that tanistd serves: a replica for its primary, a primary only for status.", "[]",
     store<parse_endpoints<check_any_endpoint>, &Settings::listen>},
    {"advertise", Role::unknown, false,
     "The endpoint that other nodes are told, where they cannot connect to the first of `listen`.",
     "\"\"", store<parse_advertise, &Settings::advertise>},
    {"log_level", Role::unknown, false,
     "The lowest level that engine and daemon log: \"info\", \"warning\" or \"error\".", "\"info\"",
     store<parse_one_of<kNoteLevelNames, NoteLevel>, &Settings::log_level>},
    {"log_segment_bytes", Role::unknown, false, "Size of one file of the replication log.",
     "\"16MiB\"", store<parse_log_size<kSegmentBytesCeiling>, &Settings::log_segment_bytes>},
    {"log_bytes_max", Role::unknown, false,
     "The log drops its oldest records beyond this; a replica that needs them gets a delta sync.\n"
     "# A replica keeps all records that it has not applied.",
     "\"1GiB\"", store<parse_log_size<INT64_MAX>, &Settings::log_bytes_max>},
    {"wal_bytes_max", Role::primary, false,
     "The engine makes SQLite restart a WAL that exceeds this size.", "\"64MiB\"",
     store<parse_log_size<INT64_MAX>, &Settings::wal_bytes_max>},
    {"engine_idle_exit", Role::primary, false,
     "An engine that the extension started leaves after this time without a writer.", "\"10s\"",
     store<parse_at_most_year, &Settings::engine_idle_exit>},
    {"ack", Role::primary, false,
     "What a COMMIT waits for: \"async\", \"received:K\", \"durable:K\", \"applied:K\",\n"
     "# \"durable:majority\". SELECT tanist_ack(...) changes it for a connection.",
     "\"async\"", store<parse_ack_rule, &Settings::commit, &CommitPolicy::rule>},
    {"commit_mode", Role::primary, false,
     "\"before_visible\": nobody sees a commit before it is confirmed; \"pipelined\": only the\n"
     "# committer waits.",
     "\"before_visible\"", store<parse_commit_mode, &Settings::commit, &CommitPolicy::mode>},
    {"ack_timeout", Role::unknown, false,
     "How long a COMMIT waits for its confirmation, and `tanist_wait` for its position.", "\"5s\"",
     store<parse_period<kTimeoutCeiling>, &Settings::commit, &CommitPolicy::timeout>},
    {"on_timeout", Role::primary, false,
     "On timeout: \"fail\" (an error), \"degrade\" (go on without waiting, visibly, until the\n"
     "# replicas have caught up), \"wait\" (for ever).",
     "\"fail\"", store<parse_on_timeout, &Settings::commit, &CommitPolicy::on_timeout>},
    {"max_lag", Role::primary, false,
     "Writers are slowed and then told SQLITE_BUSY when more than this is on no replica: "
     "\"10MB\",\n"
     "# \"5s\", \"1000 commits\", \"off\".",
     "\"off\"", store<parse_lag_bound, &Settings::max_lag>},
    {"curve", Role::unknown, false,
     "Require member keys on ipc and loopback endpoints too, for a peer that runs as another\n"
     "# user; elsewhere they are always used.",
     "false", store<parse_flag, &Settings::curve>},
    {"status_open", Role::unknown, false,
     "Whether anybody who reaches an endpoint may ask for the status; by default on ipc and\n"
     "# loopback only.",
     "true", store<parse_flag, &Settings::status_open>},
    {"invite_expires", Role::unknown, false,
     "How long the invitation that a new replica prints is good.", "\"1h\"",
     store<parse_at_most_month, &Settings::invite_expires>},
    {"http", Role::unknown, false,
     "HOST:PORT where tanistd answers HTTP: /metrics, /health, /primary, /replica, /status. On\n"
     "# other than loopback addresses only with status_open.",
     "\"\"", store<parse_text, &Settings::http>},
    {"encrypt_at_rest", Role::unknown, false,
     "Encrypt the log, the archive, diverged commits and a delta sync's pages; the database\n"
     "# itself stays as SQLite writes it.",
     "false", store<parse_flag, &Settings::encrypt_at_rest>},
    {"encrypt_at_rest_key", Role::unknown, false,
     "The file from `tanist log make-key`: an absolute path on another disk; by default\n"
     "# log.key beside the log, which protects copies of the log only.",
     "\"\"", store<parse_key_path, &Settings::encrypt_at_rest_key>},
    {"on_promote", Role::unknown, false,
     "A shell command that tanistd runs when this node has become the primary.", "\"\"",
     store<parse_command, &Settings::hooks, &HookSettings::on_promote>},
    {"on_demote", Role::unknown, false, "The same when it has become a replica of a new primary.",
     "\"\"", store<parse_command, &Settings::hooks, &HookSettings::on_demote>},
    {"on_fence", Role::unknown, false,
     "The same when it was the primary and refuses writes from now on.", "\"\"",
     store<parse_command, &Settings::hooks, &HookSettings::on_fence>},
    {"hook_timeout", Role::unknown, false,
     "A hook that runs longer is ended. A change of role never waits for one.", "\"5s\"",
     store<parse_period<kHookCeiling>, &Settings::hooks, &HookSettings::timeout>},
    {"archive", Role::unknown, false,
     "Where the history is kept for `tanist restore`: a directory, or\n"
     "# \"s3://BUCKET/PREFIX?endpoint=URL&region=NAME\". Give all nodes the same one.",
     "\"off\"", set_archive},
    {"archive_every", Role::unknown, false, "A commit is sent to the archive at most this late.",
     "\"10s\"", store<parse_period<kKeepCeiling>, &Settings::archive, &ArchiveSettings::every>},
    {"base_every", Role::unknown, false,
     "A database that has changed is copied to the archive at least this often.", "\"1d\"",
     store<parse_period<kKeepCeiling>, &Settings::archive, &ArchiveSettings::base_every>},
    {"keep", Role::unknown, false,
     "The archive keeps what a restore to any moment within this time needs.\n"
     "# Without this setting, a node takes over a longer value from the last primary.",
     "\"30d\"", set_keep},
    {"restore_if_missing", Role::unknown, false,
     "If the database is missing, it is restored from the archive before it is served.", "false",
     store<parse_flag, &Settings::archive, &ArchiveSettings::restore_if_missing>},
    {"archive_command", Role::unknown, false,
     "A shell command that the primary's tanistd runs for each closed file of the log: %p is its\n"
     "# path, %n its name, %e the epoch. It is tried again until it ends with 0, which must mean\n"
     "# that the copy is durable. docs/operations.md has examples.",
     "\"\"", store<parse_archive_command, &Settings::archive, &ArchiveSettings::command>},
    {"archive_timeout", Role::unknown, false,
     "An archive_command that runs longer is ended, and tried again.", "\"5min\"",
     store<parse_period<kTimeoutCeiling>, &Settings::archive, &ArchiveSettings::timeout>},
    {"verify_every", Role::unknown, false,
     "How often the primary compares its replicas' databases with its own: \"24h\", or \"off\".",
     "\"24h\"", store<parse_verify_every, &Settings::verify_every>},
    {"apply_delay", Role::unknown, false,
     "As a replica, this node applies each commit so much later. Its log does not lag, and may "
     "grow\n"
     "# beyond log_bytes_max. Such a node is not elected.",
     "\"0s\"", set_apply_delay},
    {"keep_removed", Role::unknown, false,
     "A replica keeps a deleted or replaced database for this time, in its folder `removed`.",
     "\"1h\"", store<parse_any_length, &Settings::keep_removed>},
    {"failover", Role::unknown, false,
     "Who replaces a lost primary: \"manual\" (an operator), \"automatic\" (voters elect one, and "
     "the\n"
     "# primary writes only while it holds their lease; needs a tanistd with --listen on each "
     "node).",
     "\"manual\"", set_failover},
    {"authority", Role::unknown, false,
     "One more vote: \"s3://BUCKET/KEY\", \"kubernetes://LEASE\" or \"etcd://HOST:PORT/KEY\". Give "
     "all\n"
     "# nodes the same one. \"off\" takes the vote away.",
     "\"\"", store<parse_text, &Settings::failover, &FailoverSettings::authority>},
    {"failover_profile", Role::unknown, false,
     "Failover timing: \"default\" (lease 2 s), \"lan\" (600 ms), \"wan\" (8 s).", "\"default\"",
     store<parse_one_of<kProfileNames, FailoverSettings::Profile>, &Settings::failover,
           &FailoverSettings::profile>},
    {"lease_mode", Role::unknown, false,
     "\"full\", or \"writes_only\": with synchronous commits, elect after three missed "
     "heartbeats;\n"
     "# a lost primary may then serve stale reads for one lease.",
     "\"full\"",
     store<parse_either<kLeaseModeWords>, &Settings::failover, &FailoverSettings::writes_only>},
    {"on_app_exit", Role::unknown, false,
     "When no application uses the primary any more: \"keep\" the primacy, or \"release\" it.",
     "\"keep\"",
     store<parse_either<kAppExitWords>, &Settings::failover,
           &FailoverSettings::release_on_app_exit>},
    {"max_lag_on_failover", Role::unknown, false,
     "Of an asynchronous group: how many commits an election without an operator may lose. "
     "\"off\":\n"
     "# it waits for all data members, or for an operator.",
     "\"1000 commits\"",
     store<parse_lag_on_failover, &Settings::failover, &FailoverSettings::lag_commits_max>},
    {"priority", Role::unknown, false,
     "0 to 1000. Among nodes with equal logs, the highest priority is elected.", "\"100\"",
     store<parse_priority, &Settings::failover, &FailoverSettings::priority>},
    {"hand_over_on_stop", Role::unknown, false,
     "With manual failover: whether a primary hands over when its tanistd is stopped; by default\n"
     "# it does, unless all replicas are on its own machine.",
     "true", store<parse_flag, &Settings::failover, &FailoverSettings::hand_over_on_stop>},
    {"nofailover", Role::unknown, false, "This node is never elected, unless an operator names it.",
     "false", set_nofailover},
};

const Row* row_of(const std::string& name) {
    const Row* found = std::ranges::find(kRows, name, &Row::name);
    return found == std::end(kRows) ? nullptr : found;
}

// True for settings whose value a shell runs. Neither the file beside the database nor an
// application's environment may set these.
bool is_command(const Row& row) {
    static constexpr std::array<std::string_view, 4> kCommands = {"on_promote", "on_demote",
                                                                  "on_fence", "archive_command"};
    return std::find(kCommands.begin(), kCommands.end(), row.name) != kCommands.end();
}

std::string where_commands_belong(const Row& row) {
    return "a command is only taken from the file that tanistd --config names, or from tanistd " +
           option_name(row.name);
}

// Why the value is not of the setting's kind; "" if it is. Every single value may be a string.
std::string why_wrong_kind(const Row& row, const TomlValue& value) {
    const std::string_view name = row.name, fallback = row.fallback;
    const bool is_list = std::holds_alternative<std::vector<std::string>>(value);
    if (is_list && !row.is_list) return "is one value, not a list";
    if (!is_list && row.is_list) return "is a list of strings: [\"...\"]";
    if (is_list || std::holds_alternative<std::string>(value)) return "";
    if (fallback == "true" || fallback == "false")
        return std::holds_alternative<bool>(value) ? "" : "is true or false";
    const bool is_size = name.find("_bytes") != std::string_view::npos;
    if (std::holds_alternative<int64_t>(value) && (is_size || name == "priority")) return "";
    return is_size ? "is a number of bytes or a \"string\" like \"16MiB\"" : "is a \"string\"";
}

Status apply_entry(Settings& settings, const std::string& path, const TomlEntry& entry, Role role) {
    const Row* row = entry.table.empty() ? row_of(entry.key) : nullptr;
    if (row == nullptr) {
        std::string name = entry.table.empty() ? entry.key : entry.table + "." + entry.key;
        return toml_error(path, entry.line, "unknown setting " + name);
    }
    // A replica needs the other settings of a primary when it is promoted.
    if (role == Role::replica && entry.key == "replicas")
        return toml_error(path, entry.line, "replicas means nothing on a replica; remove the line");
    if (is_command(*row)) {
        return toml_error(path, entry.line, entry.key + ": " + where_commands_belong(*row));
    }
    if (const std::string why = why_wrong_kind(*row, entry.value); !why.empty())
        return toml_error(path, entry.line, entry.key + " " + why);
    Status set = row->set(settings, plain_text(entry.value));
    if (!set) return toml_error(path, entry.line, entry.key + ": " + set.error().message);
    return ok_status();
}

}  // namespace

Location ArchiveSettings::location_for(const std::string& db) const {
    Location place = *location;
    if (place.bucket.empty() && place.path[0] != '/')
        place.path = directory_of(db) + "/" + place.path;
    return place;
}

uint64_t Settings::segment_bytes() const {
    return std::min(log_segment_bytes,
                    std::max(log_bytes_max / 4 / kLogBytesFloor, uint64_t{1}) * kLogBytesFloor);
}

Settings default_settings(const std::string& db) {
    Settings settings;
    // A group has no other mode.
    if (db.ends_with(Layout::kPack)) settings.commit.mode = CommitMode::pipelined;
    return settings;
}

Result<Settings> read_settings(const std::string& toml_path, Role role) {
    const bool was_there = path_exists(toml_path);
    const std::vector<TomlEntry> entries = TANIST_TRY(read_toml(toml_path));
    // The defaults would end the rule and the archive of the file that the link had.
    if (entries.empty() && !link_target(toml_path).empty() && !TANIST_TRY(is_there(toml_path)))
        return invalid(toml_path +
                       " is a link to a missing file; put that file back, or remove the link");
    Settings settings = default_settings(database_of_directory(directory_of(toml_path)));
    for (const TomlEntry& entry : entries) {
        TANIST_TRY(apply_entry(settings, toml_path, entry, role));
        settings.named.insert(entry.key);
        if (std::ranges::count(kCommitSettings, entry.key) != 0) continue;
        settings.file_hash ^=
            static_cast<uint32_t>(hash64(view_of(entry.key + "=" + plain_text(entry.value))));
    }
    settings.has_file = was_there || !entries.empty();
    settings.are_replicas_of_file = true;
    settings.in_file = std::make_shared<Settings>(settings);
    return settings;
}

Status apply_setting(Settings& settings, const std::string& name, const std::string& value) {
    const Row* row = row_of(name);
    if (row == nullptr) return invalid("unknown setting " + name);
    Status set = row->set(settings, value);
    if (!set) return std::move(set).error().in(name);
    return ok_status();
}

Status apply_configured(Settings& settings, const std::string& name, const TomlValue& value) {
    const Row* row = row_of(name);
    if (row != nullptr && !row->is_list && std::holds_alternative<std::vector<std::string>>(value))
        return invalid(name + " " + why_wrong_kind(*row, value));
    return apply_setting(settings, name, plain_text(value));
}

std::string environment_name(const std::string& setting) {
    std::string name = "TANIST_";
    for (char c : setting) {
        name.push_back(c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c);
    }
    return name;
}

std::string option_name(std::string setting) {
    std::ranges::replace(setting, '_', '-');
    return "--" + setting;
}

Status apply_environment(Settings& settings) {
    for (const Row& row : kRows) {
        const std::string name = environment_name(row.name);
        const std::optional<std::string> value = from_environment(name);
        if (!value) continue;
        if (is_command(row)) {
            return invalid("environment variable " + name + ": " + where_commands_belong(row));
        }
        Status set = row.set(settings, *value);
        if (!set) return std::move(set).error().in("environment variable " + name);
    }
    return ok_status();
}

std::vector<std::string> setting_names() {
    std::vector<std::string> names;
    for (const Row& row : kRows) names.emplace_back(row.name);
    return names;
}

std::string default_settings_file() {
    std::string text =
        "# Settings of this database on this node. A line without # is in force; the environment\n"
        "# (TANIST_NAME) and options of the same names go before this file.\n";
    for (const Row& row : kRows) {
        if (is_command(row)) continue;
        text += "\n# " + std::string(row.help);
        if (row.only == Role::primary) text += " (primary)";
        text += "\n#" + std::string(row.name) + " = " + row.fallback + "\n";
    }
    return text;
}

}  // namespace tanist

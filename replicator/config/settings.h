// This folder has the settings, the node file and the rules of trust. It may use base and os.
//
// The settings in <db>-tanist/tanist.toml and their overrides. Environment variables TANIST_*
// override the file. Options of the same names, and some URI parameters, override both. An unknown
// key, a wrong type, or a setting without meaning in this role is an error with file and line.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replicator/base/ack_rule.h"
#include "replicator/base/result.h"
#include "replicator/base/role.h"
#include "replicator/config/location.h"
#include "replicator/config/toml_text.h"
#include "replicator/os/notes.h"

namespace tanist {

enum class ShipHost { automatic, daemon, thread };

// Commands that tanistd runs after a role change; see process/hook.h.
struct HookSettings {
    std::string on_promote;  // "": none
    std::string on_demote;
    std::string on_fence;
    std::chrono::milliseconds timeout{5'000};
};

struct ArchiveSettings {
    std::optional<Location> location;  // nothing: no archive
    std::chrono::milliseconds every = std::chrono::seconds(10);
    std::chrono::milliseconds base_every = std::chrono::days(1);
    std::chrono::milliseconds keep = std::chrono::days(30);
    bool is_keep_given = false;  // if not, a longer Origin::keep of the archive counts
    bool restore_if_missing = false;
    // A relative path starts at the directory of the database. Requires: `location`.
    Location location_for(const std::string& db) const;

    // The command that the primary's engine runs for each closed segment of the log.
    std::string command;  // "": none
    std::chrono::milliseconds timeout{300'000};
};

// By default, an election in an asynchronous group may lose at most this many commits.
constexpr uint64_t kLagOnFailover = 1000;

// Settings for a group that loses its primary. From `priority` on they are this node's. The others
// are the group's and take effect when its list of voters is created (election/voter_list.h).
struct FailoverSettings {
    bool automatic = false;  // true: voters and leases; false: an operator promotes
    enum class Profile : uint8_t { standard, lan, wan };
    Profile profile = Profile::standard;
    bool writes_only = false;          // lease_mode
    bool release_on_app_exit = false;  // on_app_exit
    // max_lag_on_failover; 0: off. Nothing: kLagOnFailover if commits are asynchronous.
    std::optional<uint64_t> lag_commits_max;
    uint16_t priority = 100;       // of this node: the higher, the sooner it asks for votes
    bool nofailover = false;       // this node is never elected without an operator
    bool says_nofailover = false;  // false: only apply_delay makes it so
    bool says_manual = false;      // false: `automatic` is only the default
    std::optional<bool> hand_over_on_stop;  // manual failover; unset: unless all are local
    // An address (authority/address.h), which only tanistd and tanist parse; "off"; or "": not set.
    std::string authority;
};

class LogCipher;

struct Settings {
    std::vector<std::string> replicas;  // endpoints, in addition to the members file
    bool are_replicas_of_file = false;  // nothing has replaced the `replicas` of tanist.toml
    ShipHost ship = ShipHost::automatic;
    std::vector<std::string> listen;  // endpoints that tanistd binds
    std::string advertise;            // the endpoint for other nodes; "": the first of `listen`
    NoteLevel log_level = NoteLevel::info;
    uint64_t log_segment_bytes = 16u << 20;
    uint64_t log_bytes_max = 1u << 30;
    uint64_t wal_bytes_max = 64u << 20;  // the engine makes SQLite restart a larger WAL
    std::chrono::milliseconds engine_idle_exit{10'000};
    CommitPolicy commit;  // initial values for each connection
    LagBound max_lag;
    FailoverSettings failover;
    bool curve = false;               // also on ipc and loopback; always used elsewhere
    std::optional<bool> status_open;  // nothing: open on ipc and loopback without CURVE
    std::chrono::milliseconds invite_expires{3'600'000};
    bool encrypt_at_rest = false;     // applies to new log records and staged pages
    std::string http;                 // HOST:PORT of tanistd's HTTP answers; empty: none
    std::string encrypt_at_rest_key;  // path of the key file; empty: Layout::log_key()
    HookSettings hooks;
    ArchiveSettings archive;
    std::chrono::milliseconds verify_every{std::chrono::hours(24)};  // 0: only on request
    std::chrono::milliseconds apply_delay{0};                        // of this node as a replica
    std::chrono::milliseconds keep_removed = std::chrono::hours(1);
    // What tanist.toml had when it was read; null: it was not read. It may have changed since.
    std::shared_ptr<const Settings> in_file;
    bool has_file = false;        // that file was there
    std::set<std::string> named;  // the keys of that file, also those with the default value
    uint32_t file_hash = 0;       // of the entries of that file, without kCommitSettings
    // The file archive-rule as it was read; nothing: it was not read.
    std::optional<std::string> archive_rule;
    // The key as a daemon has read it at its start. Its file may have changed since.
    std::shared_ptr<const LogCipher> log_key;

    // log_segment_bytes, or less if log_bytes_max would drop each segment as soon as it is closed.
    uint64_t segment_bytes() const;
};

// An absent file gives the defaults. A setting without meaning in `role` is refused; Role::unknown
// accepts all.
Result<Settings> read_settings(const std::string& toml_path, Role role = Role::unknown);
Settings default_settings(const std::string& db);  // as from an empty file; `db`: Layout::db
// Applies one setting from the environment, the command line or a URI.
Status apply_setting(Settings& settings, const std::string& name, const std::string& value);
// The same from `tanistd --config`. A list is refused where one value belongs.
Status apply_configured(Settings& settings, const std::string& name, const TomlValue& value);
Status apply_environment(Settings& settings);
std::vector<std::string> setting_names();
// "ack" gives "TANIST_ACK".
std::string environment_name(const std::string& setting);
// "log_level" gives "--log-level".
std::string option_name(std::string setting);
// "10MB", "64KiB", "1GiB", "4096"
Result<uint64_t> parse_size(const std::string& text);
// "5s", "250ms", "1h"
Result<std::chrono::milliseconds> parse_duration(const std::string& text);
// "10MB", "5s", "1000 commits", "off"
Result<LagBound> parse_lag_bound(const std::string& text);
// Returns text that parse_duration() accepts.
std::string duration_text(std::chrono::milliseconds duration);
// 1 to 65535, or "*" for any free port.
bool is_port(std::string_view text);
// Checks an endpoint for connections without a key: tcp://HOST:PORT or ipc://PATH. refused: neither
// loopback nor ipc; the message has the remedy.
Status check_endpoint(const std::string& endpoint);
// The same for connections with a key: any host is accepted.
Status check_any_endpoint(const std::string& endpoint);
// The same for an endpoint that other nodes connect to.
Status check_address(const std::string& endpoint);
// True for ipc and loopback. Requires: check_any_endpoint().
bool is_local_endpoint(const std::string& endpoint);
// Returns the file that `tanist init` writes: each setting with its default, as comments.
std::string default_settings_file();

}  // namespace tanist

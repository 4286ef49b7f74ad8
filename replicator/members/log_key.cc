#include "replicator/members/log_key.h"

#include "replicator/config/commit_settings.h"
#include "replicator/members/identity.h"
#include "replicator/os/file.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr std::string_view kLogKeyPrefix = "tanist-log-key-1 ";

std::string path_of(const Layout& layout, const Settings& settings) {
    return settings.encrypt_at_rest_key.empty() ? layout.log_key() : settings.encrypt_at_rest_key;
}

}  // namespace

Status make_log_key(const std::string& path) {
    if (TANIST_TRY(stat_if_there(path)).inode != 0) return refused(path + " is there already");
    LogKey key;
    random_bytes(key.bytes.data(), key.bytes.size());
    // The key must be durable before the first record that it encrypts.
    // Of two processes, the later one must not replace a key that is in use by then.
    const std::string fresh = path + ".new-" + std::to_string(random_u64());
    Status written = write_key_file(fresh, kLogKeyPrefix, key.bytes);
    wipe(key.bytes.data(), key.bytes.size());
    if (written) written = rename_to_new(fresh, path);
    if (written) written = sync_directory(directory_of(path));
    if (!written) static_cast<void>(remove_path(fresh));
    if (!written.ok()) return Error(written.error()).in("the log's key cannot be made");
    return make_private(path);
}

Result<std::shared_ptr<const LogCipher>> load_log_key(const std::string& path) {
    LogKey key;
    if (!TANIST_TRY(read_key_file(path, kLogKeyPrefix, key.bytes))) {
        return corrupt(path +
                       " is not a log's key file; put the right one back, or move "
                       "it and the log directory away to begin a new log");
    }
    auto cipher = std::make_shared<const LogCipher>(key);
    wipe(key.bytes.data(), key.bytes.size());
    return cipher;
}

Result<std::shared_ptr<const LogCipher>> find_log_cipher(const Layout& layout,
                                                         const Settings& settings) {
    const std::string path = path_of(layout, settings);
    if (!path_exists(path)) return std::shared_ptr<const LogCipher>();
    return load_log_key(path);
}

Result<std::shared_ptr<const LogCipher>> log_cipher_of(const std::string& directory,
                                                       const std::string& key_file) {
    if (!key_file.empty()) return load_log_key(key_file);
    const std::string real = real_path(directory) + "/";
    const size_t at = real.rfind("-tanist/");
    if (at == std::string::npos) return std::shared_ptr<const LogCipher>();
    const Layout layout(real.substr(0, at));
    Settings settings = TANIST_TRY(read_settings_with_rule(layout));
    return find_log_cipher(layout, settings);
}

}  // namespace tanist

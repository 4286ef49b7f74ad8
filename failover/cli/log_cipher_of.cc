#include "failover/cli/log_cipher_of.h"

#include "replicator/config/commit_settings.h"
#include "replicator/members/log_key.h"
#include "replicator/os/file.h"

namespace tanist {

Result<std::shared_ptr<const LogCipher>> log_cipher_of(const std::string& directory,
                                                       const std::string& key_file) {
    if (!key_file.empty()) return load_log_key(key_file);
    const std::string real = real_path(directory) + "/";
    const size_t at = real.rfind("-tanist/");
    if (at == std::string::npos) return std::shared_ptr<const LogCipher>();
    const Layout layout(real.substr(0, at));
    Result<Settings> settings = read_settings_with_rule(layout);
    if (!settings) return std::move(settings).error();
    return find_log_cipher(layout, *settings);
}

}  // namespace tanist

#include "replicator/peer/local/log_options.h"

#include "replicator/base/text/printable.h"
#include "replicator/log/directory.h"
#include "replicator/members/log_key.h"

namespace tanist {

Result<std::shared_ptr<const LogCipher>> log_cipher(const Layout& layout,
                                                    const Settings& settings) {
    if (settings.log_key) return settings.log_key;
    const auto found = TANIST_TRY(find_log_cipher(layout, settings));
    if (found || !settings.encrypt_at_rest) return found;
    // A secret may not be mounted yet. It would hide a key that was made in its place.
    if (!settings.encrypt_at_rest_key.empty()) {
        return refused("the key " + settings.encrypt_at_rest_key +
                       " is missing; put it there, or for a first key run: tanist log make-key " +
                       shell_word(settings.encrypt_at_rest_key));
    }
    // A new key would pass for the lost one, also in the next backup of that file.
    const auto log = find_log(layout.log(), nullptr, GroupId(), false, {});
    if (!log && log.error().code != Errc::not_found && log.error().code != Errc::corrupt)
        return log.error();
    TANIST_TRY(make_log_key(layout.log_key()));
    return load_log_key(layout.log_key());
}

LogSeal seal_with(const LogCipher& key, const Layout& layout, const Settings& settings) {
    const auto file = find_log_cipher(layout, settings);
    return file && *file && (*file)->id() == key.id() ? LogSeal::sealed : LogSeal::key_is_gone;
}

Result<LogOptions> log_options(const Layout& layout, const Settings& settings) {
    LogOptions options;
    options.recent_bytes = 8u << 20;
    options.deltas = true;
    options.mark_every = std::chrono::milliseconds(10);
    options.segment_bytes = settings.segment_bytes();
    options.bytes_max = settings.log_bytes_max;
    options.cipher = TANIST_TRY(log_cipher(layout, settings));
    options.seal = settings.encrypt_at_rest;
    return options;
}

}  // namespace tanist

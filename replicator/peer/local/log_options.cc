#include "replicator/peer/local/log_options.h"

#include "replicator/members/log_key.h"

namespace tanist {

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

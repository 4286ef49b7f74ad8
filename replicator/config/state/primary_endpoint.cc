#include "replicator/config/state/primary_endpoint.h"

#include "replicator/base/bytes.h"
#include "replicator/base/rate_limit.h"
#include "replicator/os/clock.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

constexpr uint64_t kEndpointFileBytesMax = 512;

std::string read_endpoint(const std::string& path) {
    const Result<Bytes> bytes = read_file(path, kEndpointFileBytesMax);
    if (!bytes) return "";
    const std::string text(bytes->begin(), bytes->end());
    return text.substr(0, text.find('\n'));
}

bool keep_endpoint(const std::string& path, const std::string& endpoint) {
    if (path_exists(path) && read_endpoint(path) == endpoint) return true;
    const Status kept = replace_file(path, view_of(endpoint + "\n"));
    thread_local RateLimit warnings{1h};
    if (!kept && warnings.allows(boot_now())) {
        note(NoteLevel::warning, "an endpoint cannot be stored",
             {{"reason", kept.error().message}});
    }
    return kept.ok();
}

}  // namespace

std::string read_primary_endpoint(const Layout& layout) { return read_endpoint(layout.primary()); }

bool keep_primary_endpoint(const Layout& layout, const std::string& endpoint) {
    return keep_endpoint(layout.primary(), endpoint);
}

std::string read_reached_at(const Layout& layout) { return read_endpoint(layout.reached_at()); }

bool keep_reached_at(const Layout& layout, const std::string& endpoint) {
    return keep_endpoint(layout.reached_at(), endpoint);
}

}  // namespace tanist

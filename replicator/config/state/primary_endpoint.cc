#include "replicator/config/state/primary_endpoint.h"

#include "replicator/base/bytes.h"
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

void keep_endpoint(const std::string& path, const std::string& endpoint) {
    if (path_exists(path) && read_endpoint(path) == endpoint) return;
    if (Status kept = replace_file(path, view_of(endpoint + "\n")); !kept) {
        note(NoteLevel::warning, "an endpoint cannot be stored",
             {{"reason", kept.error().message}});
    }
}

}  // namespace

std::string read_primary_endpoint(const Layout& layout) { return read_endpoint(layout.primary()); }

void keep_primary_endpoint(const Layout& layout, const std::string& endpoint) {
    keep_endpoint(layout.primary(), endpoint);
}

std::string read_reached_at(const Layout& layout) { return read_endpoint(layout.reached_at()); }

void keep_reached_at(const Layout& layout, const std::string& endpoint) {
    keep_endpoint(layout.reached_at(), endpoint);
}

}  // namespace tanist

#include "replicator/wire/admin_endpoint.h"

namespace tanist {
namespace {

constexpr size_t kSocketPathBytesMax = 107;  // sun_path without the terminating zero

}  // namespace

Result<AdminEndpoint> AdminEndpoint::in(const std::string& directory) {
    AdminEndpoint endpoint;
    std::string path = path_in(directory);
    if (path.size() > kSocketPathBytesMax) {
        endpoint.directory_ = TANIST_TRY(File::open(directory + "/.", File::Mode::read));
        path = path_in("/proc/self/fd/" + std::to_string(endpoint.directory_.fd()));
    }
    endpoint.text_ = "ipc://" + path;
    return endpoint;
}

}  // namespace tanist

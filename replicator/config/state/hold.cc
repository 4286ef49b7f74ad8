#include "replicator/config/state/hold.h"

#include "replicator/os/file.h"

namespace tanist {

Result<bool> is_held(const Layout& layout) { return has_state_file(layout.hold()); }

Status keep_held(const Layout& layout, bool held) {
    // An empty file needs no room, and a replica that lags may well fill its disk.
    if (held) return replace_file(layout.hold(), {});
    TANIST_TRY(remove_path(layout.hold()));
    return sync_directory(layout.directory);
}

}  // namespace tanist

#include "replicator/config/state/hold.h"

#include "replicator/base/bytes.h"
#include "replicator/os/file.h"

namespace tanist {

bool is_held(const Layout& layout) { return path_exists(layout.hold()); }

Status keep_held(const Layout& layout, bool held) {
    if (held) return replace_file(layout.hold(), view_of("held\n"));
    TANIST_TRY(remove_path(layout.hold()));
    return sync_directory(layout.directory);
}

}  // namespace tanist

// What the extension has written to the engine's log.
#pragma once

#include "replicator/base/text/json_text.h"
#include "replicator/os/layout.h"

namespace tanist {

// The extension's last message to the operator, as "time" and "said". Null: there is none.
Json said_by_application(const Layout& layout);

}  // namespace tanist

// The log options that follow from this node's settings: sizes, and encryption at rest.
#pragma once

#include "replicator/config/settings.h"
#include "replicator/log/log.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_layout.h"

namespace tanist {

// Returns the cipher for this node's log: Settings::log_key, else that of the file. If there is
// none, `encrypt_at_rest` creates the default file; a named file is refused. Without that setting
// the result may be null. A key may exist then, too: the log may still have encrypted records.
Result<std::shared_ptr<const LogCipher>> log_cipher(const Layout& layout, const Settings& settings);
// Returns `sealed` if the key's file still has `key`, and `key_is_gone` otherwise.
LogSeal seal_with(const LogCipher& key, const Layout& layout, const Settings& settings);
// May create the key. Errors: as log_cipher().
Result<LogOptions> log_options(const Layout& layout, const Settings& settings);

}  // namespace tanist

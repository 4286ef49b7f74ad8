// The key file for `encrypt_at_rest`: one line, `tanist-log-key-1 ` and 64 hexadecimal digits, mode
// 0600. Default: <db>-tanist/log.key. `encrypt_at_rest_key` names another path. A key on another
// disk protects the log even if the whole disk of the database is stolen.
#pragma once

#include <memory>
#include <string>

#include "replicator/config/settings.h"
#include "replicator/os/layout.h"
#include "replicator/os/log_cipher.h"

namespace tanist {

// Errors: not_found; corrupt; refused: other users can read the file.
Result<std::shared_ptr<const LogCipher>> load_log_key(const std::string& path);
// refused: the file exists.
Status make_log_key(const std::string& path);
// Returns the cipher of the file, or null. Creates no key.
Result<std::shared_ptr<const LogCipher>> find_log_cipher(const Layout& layout,
                                                         const Settings& settings);
// The same for a log directory in some <db>-tanist/, or anywhere. A `key_file` goes first.
Result<std::shared_ptr<const LogCipher>> log_cipher_of(const std::string& directory,
                                                       const std::string& key_file = "");

}  // namespace tanist

// The subset of TOML that this project uses: one level of tables and arrays of tables. The result
// is a flat list of entries with line numbers, so that every error message names the line. Only
// toml_text.cc includes toml++.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "replicator/base/result.h"

namespace tanist {

using TomlValue = std::variant<std::string, int64_t, bool, std::vector<std::string>>;

struct TomlEntry {
    std::string table;       // "" for keys above the first table
    size_t table_index = 0;  // index in an array of tables: [[member]]
    std::string key;
    TomlValue value;
    uint32_t line = 0;
};

// Returns the entries in file order. invalid: not TOML, or a kind of value that this project does
// not use. The message begins with "<path>:<line>: ".
Result<std::vector<TomlEntry>> parse_toml(const std::string& path, std::string_view text);
// Parses a file. An absent file has no entries. refused: as read_file().
Result<std::vector<TomlEntry>> read_toml(const std::string& path);
// The same for a file that the operator names. It must exist. refused: as read_trusted_file().
Result<std::vector<TomlEntry>> read_named_toml(const std::string& path);
// "<path>:<line>: <sentence>"
Error toml_error(const std::string& path, uint32_t line, const std::string& sentence);
// The value as an option would give it: without quotes, and a list joined by commas.
std::string plain_text(const TomlValue& value);
// Returns a TOML basic string with its quotes.
std::string toml_quote(std::string_view text);

}  // namespace tanist

// The fields of page 1 of a database that Tanist reads. Source:
// https://www.sqlite.org/fileformat2.html#storage
#pragma once

#include <string>
#include <string_view>

namespace tanist {

// The first bytes of every unencrypted SQLite database.
inline constexpr std::string_view kDatabaseMagic{"SQLite format 3\0", 16};
inline constexpr size_t kWriteVersionAt = 18;  // 1 rollback journal, 2 WAL, 3 read-only for SQLite
inline constexpr size_t kReadVersionAt = 19;   // 1 rollback journal, 2 WAL
inline constexpr size_t kSchemaCookieAt = 40;
inline constexpr unsigned char kWalModeVersion = 2;
// The write version of what `tanist move` leaves behind. It is read-only in every role.
inline constexpr unsigned char kWriteVersionMoved = 4;

inline std::string not_a_database(const std::string& path) {
    return path +
           " is not a SQLite database, or it is encrypted; an encrypted database cannot be "
           "replicated";
}

}  // namespace tanist

// Times of the wall clock, as people read and write them. Source: RFC 3339. Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace tanist {

using UtcTime = std::chrono::sys_time<std::chrono::milliseconds>;

// Rounds up, so that "until the printed time" includes the event whose time was printed.
UtcTime utc_time_of(int64_t unix_ns);
// "2031-05-04T17:30:00.250Z"
std::string to_string(UtcTime time);
// "20310504T173000.250Z", for names of files.
std::string compact_text(UtcTime time);
// Accepts both forms, a space for the T, no seconds, and an offset such as +02:00 for the Z. A time
// without a zone is not accepted.
std::optional<UtcTime> parse_utc_time(std::string_view text);

}  // namespace tanist

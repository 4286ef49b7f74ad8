#include "replicator/base/text/utc_time.h"

#include <cstdio>

namespace tanist {
namespace {

namespace chrono = std::chrono;

// Takes the fields of a time from the front of a text. After a wrong field, `ok` stays false.
struct TimeText {
    std::string_view rest;
    bool ok = true;

    bool at_digit() const { return !rest.empty() && rest[0] >= '0' && rest[0] <= '9'; }
    bool skip(char c) {
        if (!rest.starts_with(c)) return false;
        rest.remove_prefix(1);
        return true;
    }
    int number(int digits, int most) {
        int value = 0;
        for (; digits > 0 && at_digit(); --digits, rest.remove_prefix(1)) {
            value = value * 10 + (rest[0] - '0');
        }
        ok = ok && digits == 0 && value <= most;
        return value;
    }
    int after(char separator, int most) {
        skip(separator);
        return number(2, most);
    }
};

}  // namespace

UtcTime utc_time_of(int64_t unix_ns) {
    return UtcTime(chrono::milliseconds(unix_ns / 1'000'000 + (unix_ns % 1'000'000 > 0 ? 1 : 0)));
}

std::string to_string(UtcTime time) {
    const auto midnight = chrono::floor<chrono::days>(time);
    const chrono::year_month_day date(midnight);
    const auto ms = static_cast<int>((time - midnight).count());
    char text[64];
    std::snprintf(text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ", int(date.year()),
                  unsigned(date.month()), unsigned(date.day()), ms / 3'600'000, ms / 60'000 % 60,
                  ms / 1000 % 60, ms % 1000);
    return text;
}

std::string compact_text(UtcTime time) {
    std::string text = to_string(time);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return text;
}

std::optional<UtcTime> parse_utc_time(std::string_view text) {
    TimeText in{text};
    const chrono::year_month_day date{chrono::year(in.number(4, 9999)),
                                      chrono::month(in.after('-', 12)),
                                      chrono::day(in.after('-', 31))};
    if (!date.ok() || !(in.skip('T') || in.skip(' '))) return {};
    UtcTime time = chrono::sys_days(date) + chrono::hours(in.number(2, 23));
    time += chrono::minutes(in.after(':', 59));
    if (in.skip(':') || in.at_digit()) time += chrono::seconds(in.number(2, 60));
    if (in.skip('.') || in.skip(',')) {
        for (int unit = 100; in.at_digit(); unit /= 10) {
            time += chrono::milliseconds(in.number(1, 9) * unit);
        }
    }
    in.skip(' ');
    if (!in.skip('Z')) {
        const bool east = in.skip('+');
        if (!east && !in.skip('-')) return {};
        chrono::minutes offset = chrono::hours(in.number(2, 23));
        if (!in.rest.empty()) offset += chrono::minutes(in.after(':', 59));
        time += east ? -offset : offset;
    }
    if (!in.ok || !in.rest.empty()) return {};
    return time;
}

}  // namespace tanist

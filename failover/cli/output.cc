#include "failover/cli/output.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <system_error>

#include "replicator/base/text/printable.h"

namespace tanist {
namespace {

int output_errno = 0;  // of the first failed write

void flush_output() {
    const bool fails = std::fflush(stdout) != 0 || std::ferror(stdout) != 0;
    if (fails && output_errno == 0) output_errno = errno;
}

}  // namespace

std::string coloured(const std::string& text) {
    constexpr int kRed = 31;
    constexpr int kGreen = 32;
    constexpr int kYellow = 33;
    static const std::map<std::string, int> kColours = {
        {"ok", kGreen},       {"running", kGreen}, {"streaming", kGreen},   {"connected", kGreen},
        {"equal", kGreen},    {"warn", kYellow},   {"connecting", kYellow}, {"syncing", kYellow},
        {"waiting", kYellow}, {"notice", kYellow}, {"question", kYellow},   {"fail", kRed},
        {"problem", kRed},    {"alarm", kRed},     {"degraded", kRed},      {"refused", kRed},
        {"fenced", kRed},     {"silent", kRed},    {"DIFFERS", kRed}};
    const char* unwanted = std::getenv("NO_COLOR");
    if (!terminal() || (unwanted != nullptr && *unwanted != '\0')) return text;
    std::string out;
    for (size_t at = 0; at < text.size();) {
        const size_t end = std::min(text.find_first_of(" ,:\n", at), text.size());
        const std::string word = text.substr(at, end - at);
        const bool begins = out.empty() || out.ends_with('\n') || out.ends_with("  ");
        const auto colour = begins ? kColours.find(word) : kColours.end();
        out += colour == kColours.end()
                   ? word
                   : "\033[" + std::to_string(colour->second) + "m" + word + "\033[m";
        out += text.substr(end, 1);
        at = end + 1;
    }
    return out;
}

// A reader that has closed its pipe wants no more.
Status check_output() {
    if (output_errno == 0 || output_errno == EPIPE) return ok_status();
    return Error{Errc::io, "the command has run, but its output was not written: " +
                               std::generic_category().message(output_errno)};
}

void print_line(const std::string& text) {
    std::puts(coloured(printable(text)).c_str());
    flush_output();
}

void print_json(const Json& json) {
    std::puts(printable(json_line(json)).c_str());
    flush_output();
}

Json error_json(const Error& error) {
    return {{"code", to_string(error.code)}, {"message", error.message}};
}

ExitCode print_error(const Error& error, bool json, ExitCode code) {
    if (json) {
        print_json({{"error", error_json(error)}});
    } else {
        std::fprintf(stderr, "tanist: %s\n", printable(error.message).c_str());
    }
    return code;
}

ExitCode print_done(const Json& result, const std::string& sentence, bool json) {
    json ? print_json(result) : print_line(sentence);
    return kExitDone;
}

std::string table(const std::vector<std::vector<std::string>>& rows) {
    std::vector<size_t> widths;
    for (const auto& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
    }
    std::string text;
    for (const auto& row : rows) {
        std::string line;
        for (size_t i = 0; i < row.size(); ++i) {
            line += row[i];
            if (i + 1 < row.size()) line += std::string(widths[i] - row[i].size() + 2, ' ');
        }
        while (line.ends_with(' ')) line.pop_back();
        text += (text.empty() ? "" : "\n") + line;
    }
    return text;
}

std::string say_bytes(uint64_t bytes) {
    static constexpr std::array<const char*, 5> kUnits = {"B", "kB", "MB", "GB", "TB"};
    auto value = static_cast<double>(bytes);
    size_t unit = 0;
    while (value >= 1000 && unit + 1 < kUnits.size()) {
        value /= 1000;
        ++unit;
    }
    std::array<char, 32> text;
    std::snprintf(text.data(), text.size(), unit == 0 ? "%.0f %s" : "%.1f %s", value, kUnits[unit]);
    return text.data();
}

std::string say_seconds(double seconds) {
    std::array<char, 32> text;
    if (seconds < 120) {
        std::snprintf(text.data(), text.size(), seconds < 0.1 ? "%.3f s" : "%.1f s", seconds);
    } else if (seconds < 7200) {
        std::snprintf(text.data(), text.size(), "%.0f min", seconds / 60);
    } else {
        std::snprintf(text.data(), text.size(), "%.0f h", seconds / 3600);
    }
    return text.data();
}

std::string line_of_input() {
    std::array<char, 1024> line{};
    if (std::fgets(line.data(), line.size(), stdin) == nullptr) return "";
    std::string text = line.data();
    while (text.ends_with('\n') || text.ends_with('\r')) text.pop_back();
    return text;
}

bool operator_agrees() {
    std::printf("Do it? [y/N] ");
    flush_output();
    const std::string answer = line_of_input();
    return answer.starts_with('y') || answer.starts_with('Y');
}

}  // namespace tanist

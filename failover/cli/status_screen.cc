#include "failover/cli/status_screen.h"

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <ctime>

#include "failover/cli/output.h"
#include "replicator/base/text/printable.h"
#include "replicator/os/clock.h"

namespace tanist {
namespace {

constexpr size_t kSamplesPlotted = 40;

std::string time_of_day(Instant when) {
    const std::time_t seconds = (unix_now_ns() - (boot_now() - when).count()) / 1'000'000'000;
    std::array<char, 32> text{};
    std::tm parts{};
    std::strftime(text.data(), text.size(), "%a %T", localtime_r(&seconds, &parts));
    return text.data();
}

std::optional<double> commit_rate(const StatusHistory::Sample& sample) {
    return sample.commits_per_second;
}

std::optional<double> worst_lag(const StatusHistory::Sample& sample) {
    std::optional<double> worst;
    for (const auto& lag : sample.lag_seconds) worst = std::max(worst.value_or(0), lag.second);
    return worst;
}

std::string say_rate(double rate) { return std::to_string(std::llround(rate)); }

// One bar for each sample, the newest on the right. An unknown value leaves a gap.
std::string plot(const StatusHistory& history,
                 std::optional<double> (*of)(const StatusHistory::Sample&),
                 std::string (*say)(double)) {
    static constexpr std::array kBars = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
    std::vector<std::optional<double>> values(kSamplesPlotted);
    const auto newest = history.samples().rbegin();
    std::transform(newest, newest + std::min(history.samples().size(), values.size()),
                   values.rbegin(), of);
    const double top = std::ranges::max_element(values)->value_or(0);
    std::string bars;
    for (const std::optional<double>& value : values) {
        const double share = value > 0 ? std::fmin(*value / top, 1) : 0;
        bars += value ? kBars[static_cast<size_t>(std::ceil(share * (kBars.size() - 1)))] : " ";
    }
    return bars + " " + (values.back() ? say(*values.back()) + ", top " + say(top) : "unknown");
}

// Breaks long lines at the edge. The last column stays free: terminals differ in how they wrap.
std::vector<std::string> rows_of(const std::string& text, size_t columns) {
    std::vector<std::string> rows(1);
    size_t used = 0;
    for (const char c : text) {
        const bool begins_character = (c & 0xc0) != 0x80;
        if (c == '\n' || (begins_character && used + 1 >= columns)) {
            rows.emplace_back();
            used = 0;
        }
        if (c == '\n') continue;
        rows.back() += c;
        used += begins_character ? 1 : 0;
    }
    return rows;
}

}  // namespace

void draw_status_screen(const std::string& report, const StatusHistory& history) {
    std::string text = time_of_day(history.samples().back().when) + "  " + report +
                       "\n\n  commits/s  " + plot(history, commit_rate, say_rate) +
                       "\n  lag        " + plot(history, worst_lag, say_seconds) + "\n";
    for (auto change = history.changes().rbegin(); change != history.changes().rend(); ++change) {
        text += "\n  " + time_of_day(change->when) + "  " + change->sentence;
    }
    const TerminalSize size = terminal_size();
    std::vector<std::string> rows = rows_of(printable(text), size.columns);
    rows.resize(std::min(rows.size(), size.rows - 1));  // more would scroll
    // Each row overwrites the old one. A screen that is cleared first flickers.
    std::printf("\033[H");
    for (const std::string& row : rows) std::printf("%s\033[K\n", coloured(row).c_str());
    std::printf("\033[J");
    std::fflush(stdout);
}

}  // namespace tanist

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "replicator/base/ids.h"
#include "replicator/base/limits.h"
#include "replicator/base/text/printable.h"
#include "replicator/base/text/utc_time.h"
#include "replicator/os/clock.h"
#include "replicator/os/notes.h"

namespace tanist {
namespace {

std::atomic<bool> stderr_is_bounded{false};

// One write per line, so that lines of different threads and processes do not mix.
void write_to_stderr(NoteLevel level, const std::string& line) {
    const UtcTime now(std::chrono::milliseconds(unix_now_ns() / 1'000'000));
    static std::mutex mutex;  // the room that one thread has found stays its own
    static uint64_t dropped = 0;
    const std::lock_guard lock(mutex);
    // A pipe that nobody reads must not stop replication. So only the first line waits for it.
    if (!has_room_for_line(STDERR_FILENO, dropped != 0)) return static_cast<void>(++dropped);
    std::string whole = to_string(now) + " " + to_string(level) + " " + printable(line);
    if (dropped != 0) whole += " lines_dropped=" + std::to_string(std::exchange(dropped, 0));
    whole += "\n";
    if (stderr_is_bounded.load()) bound_engine_log(STDERR_FILENO);
    // There is no place to report a failure of this write.
    [[maybe_unused]] ssize_t written = ::write(STDERR_FILENO, whole.data(), whole.size());
}

std::atomic<NoteSink> current_sink{&write_to_stderr};
std::atomic<NoteLevel> least_level{NoteLevel::info};

// Writes one word, or a quoted string with escapes, so that a value cannot end the line.
void append_fact(std::string& line, std::string_view text) {
    const bool plain = !text.empty() && std::ranges::all_of(text, [](char c) {
        return c > ' ' && c < 0x7f && c != '"' && c != '=' && c != '\\';
    });
    if (plain) {
        line += text;
        return;
    }
    line += '"';
    for (char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < 0x20 || byte == 0x7f) {
            line += "\\x" + hex(&byte, 1);
            continue;
        }
        if (c == '"' || c == '\\') line += '\\';
        line += c;
    }
    line += '"';
}

}  // namespace

void bound_engine_log(int fd) {
    if (std::cmp_less_equal(::lseek(fd, 0, SEEK_END), limits::kEngineLogBytesMax)) return;
    [[maybe_unused]] const int failed = ::ftruncate(fd, 0);  // the next line tries again
}

void bound_stderr() { stderr_is_bounded.store(true); }

bool has_room_for_line(int fd, bool was_full) {
    constexpr int kPatienceMs = 200;
    pollfd out{fd, POLLOUT, 0};
    return ::poll(&out, 1, was_full ? 0 : kPatienceMs) != 0;
}

void set_note_sink(NoteSink sink) {
    current_sink.store(sink != nullptr ? sink : &write_to_stderr, std::memory_order_release);
}

void set_note_level(NoteLevel least) { least_level.store(least, std::memory_order_relaxed); }

void note(NoteLevel level, std::string_view event, std::initializer_list<NoteFact> facts) {
    if (level < least_level.load(std::memory_order_relaxed)) return;
    std::string line(event);
    for (const auto& [name, value] : facts) {
        line.append(" ").append(name).append("=");
        append_fact(line, value);
    }
    current_sink.load(std::memory_order_acquire)(level, line);
}

}  // namespace tanist

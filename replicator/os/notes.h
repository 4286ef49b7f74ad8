// Structured one-line messages to the operator: level, event, facts. The default sink writes to
// stderr. The extension must not print, so its sink passes them to sqlite3_log.
#pragma once

#include <array>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "replicator/base/choice.h"

namespace tanist {

enum class NoteLevel { info, warning, error };
using NoteFact = std::pair<std::string_view, std::string>;
using NoteSink = void (*)(NoteLevel level, const std::string& line);

constexpr std::array kNoteLevelNames = {"info", "warning", "error"};
inline const char* to_string(NoteLevel level) { return name_in(kNoteLevelNames, level); }

// Prefix of the extension's messages in the engine's log, after time and level.
constexpr const char* kSaidByApplication = "application: ";

// Empties the engine's log at `fd` if it exceeds limits::kEngineLogBytesMax.
void bound_engine_log(int fd);
// Stderr is the engine's log from now on, so the default sink bounds it before each line.
void bound_stderr();

// False: `fd` is a full pipe. Unless it `was_full`, the call waits a moment for its reader.
bool has_room_for_line(int fd, bool was_full = false);

void set_note_sink(NoteSink sink);
// Discards notes below `least` from now on, in every thread. The default is info.
void set_note_level(NoteLevel least);
// note(NoteLevel::info, "replica connected", {{"endpoint", e}, {"position", to_string(p)}});
void note(NoteLevel level, std::string_view event, std::initializer_list<NoteFact> facts = {});

}  // namespace tanist

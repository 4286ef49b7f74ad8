// The extension takes the name "unix", and registers SQLite's own VFS under another one.
#pragma once

namespace tanist {

inline constexpr const char* kUnixWithoutTanist = "unix-without-tanist";

}  // namespace tanist

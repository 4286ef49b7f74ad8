// The output of the commands: sentences and tables for people, one JSON value for programs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "replicator/base/exit_code.h"
#include "replicator/base/text/json_text.h"

namespace tanist {

// Colours the status words that begin a line or a column. Only on a terminal, and not if NO_COLOR
// is set.
std::string coloured(const std::string& text);
void print_line(const std::string& text);
void print_json(const Json& json);
Status check_output();  // io: something that was printed did not reach the standard output
// Prints `result` for programs, or `sentence` for people. Returns kExitDone.
ExitCode print_done(const Json& result, const std::string& sentence, bool json);
Json error_json(const Error& error);  // the value of "error" in every command
// To stderr for people, as {"error": ...} to stdout for programs.
ExitCode print_error(const Error& error, bool json, ExitCode code);

// Columns as wide as their widest cell; the first row is the heading.
std::string table(const std::vector<std::vector<std::string>>& rows);
std::string say_bytes(uint64_t bytes);    // "1.5 MB"
std::string say_seconds(double seconds);  // "0.2 s", "3 min"
bool operator_agrees();                   // asks the operator and reads the answer
std::string line_of_input();              // one line from stdin, without its line end
bool terminal();                          // true if stdout is a terminal with escape sequences

struct TerminalSize {
    size_t rows = 24;
    size_t columns = 80;
};
TerminalSize terminal_size();

}  // namespace tanist

#include "replicator/config/toml_text.h"

#include <algorithm>
#include <charconv>

#include "replicator/config/trust.h"

// The package's flags select its shared library, which has exceptions enabled and would be loaded
// into every application. This file compiles the parser in instead.
#undef TOML_HEADER_ONLY
#undef TOML_SHARED_LIB
#undef TOML_EXCEPTIONS
#define TOML_HEADER_ONLY 1
#define TOML_EXCEPTIONS 0
// Streams would bring the locales of libstdc++ into every application.
#define TOML_FLOAT_CHARCONV 1
#define TOML_ENABLE_FORMATTERS 0
#include <toml++/toml.h>
#include "replicator/base/ids.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr uint64_t kTomlBytesMax = 1u << 20;

// At some non-ASCII letters in keys or numbers, toml++ 3.3 reaches code that is marked unreachable.
// So the parser gets ASCII only: a non-ASCII byte, and ~ itself, become ~ and two hex digits. Bytes
// that are not UTF-8 are accepted, because a path may have them.
std::string to_ascii(std::string_view text) {
    std::string ascii;
    ascii.reserve(text.size());
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if (byte < 0x80 && c != '~') {
            ascii.push_back(c);
        } else {
            ascii += "~" + hex(&byte, 1);
        }
    }
    return ascii;
}

// tanist.toml is mostly comments, and each open of a database reads it. So a line of printable
// characters that begins with # becomes empty, unless it may belong to a multi-line string.
std::string without_comment_lines(std::string_view text) {
    if (text.find("\"\"\"") != text.npos || text.find("'''") != text.npos) return std::string(text);
    const auto is_printable = [](char c) { return c >= ' ' && c <= '~'; };
    std::string kept;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        const bool is_comment = line.starts_with('#') && std::ranges::all_of(line, is_printable);
        const std::string_view whole = text.substr(0, line.size() + 1);
        kept += whole.substr(is_comment ? line.size() : 0);
        text.remove_prefix(whole.size());
    }
    return kept;
}

std::string from_ascii(std::string_view ascii) {
    std::string text;
    text.reserve(ascii.size());
    for (size_t i = 0; i < ascii.size(); ++i) {
        unsigned byte = static_cast<unsigned char>(ascii[i]);
        if (ascii[i] == '~' && i + 2 < ascii.size()) {
            std::from_chars(&ascii[i + 1], &ascii[i + 1] + 2, byte, 16);
            i += 2;
        }
        text.push_back(static_cast<char>(byte));
    }
    return text;
}

Result<TomlValue> value_of(const toml::node& node) {
    if (auto text = node.value_exact<std::string>()) return TomlValue(from_ascii(*text));
    if (auto number = node.value_exact<int64_t>()) return TomlValue(*number);
    if (auto flag = node.value_exact<bool>()) return TomlValue(*flag);
    if (const toml::array* array = node.as_array()) {
        std::vector<std::string> texts;
        for (const toml::node& item : *array) {
            auto text = item.value_exact<std::string>();
            if (!text) return invalid("every item of a list is a \"string\"");
            texts.push_back(from_ascii(*text));
        }
        return TomlValue(std::move(texts));
    }
    return invalid("a value is a \"string\", a whole number, true, false, or a list");
}

// Completes `entry` with the node's value and line.
Status add_entry(const std::string& path, const toml::node& node, TomlEntry entry,
                 std::vector<TomlEntry>& out) {
    entry.line = static_cast<uint32_t>(node.source().begin.line);
    Result<TomlValue> value = value_of(node);
    if (!value) return toml_error(path, entry.line, entry.key + ": " + value.error().message);
    entry.value = std::move(*value);
    out.push_back(std::move(entry));
    return ok_status();
}

Status flatten(const std::string& path, const toml::table& table, const std::string& name,
               size_t index, std::vector<TomlEntry>& out) {
    for (auto&& [key, node] : table)
        TANIST_TRY(add_entry(path, node, {name, index, from_ascii(key.str()), {}}, out));
    return ok_status();
}

Status flatten_root(const std::string& path, const toml::table& root, std::vector<TomlEntry>& out) {
    for (auto&& [key, node] : root) {
        const std::string name = from_ascii(key.str());
        const toml::array* array = node.as_array();
        if (const toml::table* table = node.as_table()) {
            TANIST_TRY(flatten(path, *table, name, 0, out));
        } else if (array != nullptr && !array->empty() && array->is_homogeneous<toml::table>()) {
            for (size_t i = 0; i < array->size(); ++i)
                TANIST_TRY(flatten(path, *array->get(i)->as_table(), name, i, out));
        } else {
            TANIST_TRY(add_entry(path, node, {"", 0, name, {}}, out));
        }
    }
    return ok_status();
}

std::string_view after_blanks(std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(" \t\r"), text.size()));
}

// toml++ 3.3 asserts the first character of a table's name instead of checking it. [$x] would abort
// the application, or be undefined behaviour without assertions. Every line that begins with a
// bracket is checked as a header. This is too strict only for nested lists and multi-line strings,
// which this project does not use.
bool is_sound_header(std::string_view line) {
    line = after_blanks(line);
    if (!line.starts_with('[')) return true;
    line = after_blanks(line.substr(1));
    if (line.starts_with('[')) line = after_blanks(line.substr(1));
    if (line.empty()) return false;
    const char c = line.front();
    const bool alphanumeric =
        (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    // toml++ itself refuses "[]".
    return alphanumeric || std::string_view("_-\"']").find(c) != std::string_view::npos;
}

// from_ascii() would take an escaped ~ for one that to_ascii() wrote.
Status check_escapes(const std::string& path, std::string_view text) {
    for (const char* tilde : {"\\u007e", "\\u007E", "\\U0000007e", "\\U0000007E"}) {
        const size_t at = text.find(tilde);
        if (at == std::string_view::npos) continue;
        const auto line =
            static_cast<uint32_t>(1 + std::count(text.begin(), text.begin() + at, '\n'));
        return toml_error(path, line, std::string(tilde) + " is to be written as ~ itself");
    }
    return ok_status();
}

Status check_headers(const std::string& path, std::string_view text) {
    for (uint32_t line = 1; !text.empty(); ++line) {
        const size_t end = std::min(text.find('\n'), text.size());
        if (!is_sound_header(text.substr(0, end))) {
            return toml_error(
                path, line, "the name of a [table] begins with a letter, a digit, _, - or a quote");
        }
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return ok_status();
}

}  // namespace

Error toml_error(const std::string& path, uint32_t line, const std::string& sentence) {
    return {Errc::invalid, path + ":" + std::to_string(line) + ": " + sentence};
}

Result<std::vector<TomlEntry>> parse_toml(const std::string& path, std::string_view text) {
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // a byte order mark
    TANIST_TRY(check_escapes(path, text));
    const std::string ascii = to_ascii(without_comment_lines(text));
    TANIST_TRY(check_headers(path, ascii));
    toml::parse_result parsed = toml::parse(ascii);
    if (!parsed) {
        auto line = static_cast<uint32_t>(parsed.error().source().begin.line);
        return toml_error(path, line, from_ascii(parsed.error().description()));
    }
    std::vector<TomlEntry> entries;
    TANIST_TRY(flatten_root(path, parsed.table(), entries));
    std::ranges::stable_sort(entries, {}, &TomlEntry::line);
    return entries;
}

Result<std::vector<TomlEntry>> read_toml(const std::string& path) {
    const Result<Bytes> bytes = read_if_there(path, kTomlBytesMax);
    return bytes ? parse_toml(path, as_text(*bytes)) : bytes.error();
}

Result<std::vector<TomlEntry>> read_named_toml(const std::string& path) {
    const Result<Bytes> bytes = read_trusted_file(path, kTomlBytesMax);
    return bytes ? parse_toml(path, as_text(*bytes)) : bytes.error();
}

std::string plain_text(const TomlValue& value) {
    if (const auto* text = std::get_if<std::string>(&value)) return *text;
    if (const auto* number = std::get_if<int64_t>(&value)) return std::to_string(*number);
    if (const auto* flag = std::get_if<bool>(&value)) return *flag ? "true" : "false";
    std::string joined;
    for (const std::string& text : std::get<std::vector<std::string>>(value))
        joined += (joined.empty() ? "" : ",") + text;
    return joined;
}

std::string toml_quote(std::string_view text) {
    std::string quoted = "\"";
    for (char c : text) {
        auto byte = static_cast<unsigned char>(c);
        if (c == '"' || c == '\\') {
            quoted.push_back('\\');
            quoted.push_back(c);
        } else if (byte < 0x20 || byte == 0x7f) {
            quoted += "\\u00" + hex(&byte, 1);
        } else {
            quoted.push_back(c);
        }
    }
    return quoted + "\"";
}

}  // namespace tanist

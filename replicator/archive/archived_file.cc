#include "replicator/archive/archived_file.h"

#include <charconv>

#include "replicator/base/bytes.h"

namespace tanist {
namespace {

constexpr std::array kKindFolders = {"base/", "log/", "hashes/"};
constexpr uint64_t kPartsMax = 1u << 24;
constexpr uint64_t kContentBytesMax = 1ull << 50;

std::string digits(uint64_t value, int base, size_t width) {
    char text[20];
    const std::string plain(text, std::to_chars(text, text + sizeof text, value, base).ptr);
    return std::string(width > plain.size() ? width - plain.size() : 0, '0') + plain;
}

std::string_view take_field(std::string_view& rest) {
    const std::string_view field = rest.substr(0, rest.find('-'));
    rest.remove_prefix(std::min(field.size() + 1, rest.size()));
    return field;
}

// A malformed field gives an arbitrary number. Callers rebuild the name and compare.
uint64_t take_number(std::string_view& rest, int base) {
    const std::string_view field = take_field(rest);
    uint64_t value = 0;
    std::from_chars(field.data(), field.data() + field.size(), value, base);
    return value;
}

// The numbers after the time, in their order.
template <class File>
auto numbers_of(File& file) {
    return std::array{std::pair{&file.last.chain, 16},
                      std::pair{&file.from.position.epoch.value, 10},
                      std::pair{&file.from.position.lsn.value, 10},
                      std::pair{&file.from.chain, 16},
                      std::pair{&file.sequence, 10},
                      std::pair{&file.bytes, 10},
                      std::pair{&file.key, 16},
                      std::pair{&file.id, 16},
                      std::pair{&file.parts, 10}};
}

}  // namespace

ArchivePoint ArchivePoint::of(const LogPoint& point) {
    const uint8_t* bytes = point.chain.bytes.data();
    return {point.position, uint64_t{load_be32(bytes)} << 32 | load_be32(bytes + 4)};
}

std::string name_prefix(Position last) {
    return digits(last.epoch.value, 10, 20) + "-" + digits(last.lsn.value, 10, 20);
}

std::string part_prefix(uint64_t id) { return digits(id, 16, 16); }

std::string ArchivedFile::name() const {
    std::string text = kKindFolders[static_cast<size_t>(kind)];
    text += name_prefix(last.position) + "-" + compact_text(time);
    for (const auto& [number, base] : numbers_of(*this)) text += "-" + digits(*number, base, 0);
    return text + ".zst";
}

std::string ArchivedFile::part_name(uint64_t index) const {
    if (index + 1 == parts) return name();
    return "part/" + part_prefix(id) + "-" + digits(index, 10, 8) + ".zst";
}

std::optional<ArchivedFile> parse_archived_name(const std::string& name) {
    ArchivedFile file;
    for (size_t kind = 0; kind < kKindFolders.size(); ++kind) {
        if (name.starts_with(kKindFolders[kind])) file.kind = static_cast<ArchivedFile::Kind>(kind);
    }
    std::string_view rest = std::string_view(name).substr(name.find('/') + 1);
    file.last.position = {Epoch(take_number(rest, 10)), Lsn(take_number(rest, 10))};
    file.time = parse_utc_time(take_field(rest)).value_or(UtcTime());
    for (const auto& [number, base] : numbers_of(file)) *number = take_number(rest, base);
    const bool ordered = file.kind != ArchivedFile::Kind::log ? file.from.lsn() <= file.last.lsn()
                                                              : file.from.lsn() < file.last.lsn();
    const bool bounded =
        file.parts >= 1 && file.parts <= kPartsMax && file.bytes <= kContentBytesMax;
    if (!ordered || !bounded || file.name() != name) return {};
    return file;
}

std::optional<uint64_t> id_of_part(const std::string& name) {
    std::string_view rest = name;
    ArchivedFile file;
    file.id = take_number(rest, 16);
    if (file.part_name(take_number(rest, 10)) != "part/" + name) return {};
    return file.id;
}

}  // namespace tanist

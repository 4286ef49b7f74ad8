#include <array>
#include <cinttypes>
#include <cstdio>

#include "failover/cli/commands.h"
#include "failover/cli/output.h"
#include "replicator/base/choice.h"
#include "replicator/log/log.h"
#include "replicator/members/log_key.h"

namespace tanist {
namespace {

const char* name_of(RecordKind kind) {
    return name_in(std::array{"?", "commit", "abort", "epoch", "gap"}, kind);
}

Json record_json(const std::string& segment, uint64_t offset, const RecordHeader& header) {
    return {{"position", to_string(header.position())},
            {"kind", name_of(header.kind)},
            {"segment", segment},
            {"offset", offset},
            {"bytes", header.record_bytes()},
            {"pages", header.page_count},
            {"page_bytes", header.page_bytes},
            {"db_pages", header.db_pages},
            {"commit_time_ns", header.commit_time_ns},
            {"chain", to_string(header.chain)}};
}

// A database may be named instead of its log directory.
std::string log_directory(const std::string& named) {
    const std::string inside = Layout(named).log();
    return path_exists(inside) ? inside : named;
}

Json walk_json(const Options& options, const LogWalk& walk) {
    return {{"directory", log_directory(options.target)},
            {"group", to_string(walk.group)},
            {"segments", walk.segments},
            {"records", walk.records},
            {"base", to_string(walk.base.position)},
            {"end", to_string(walk.end.position)},
            {"chain", to_string(walk.end.chain)},
            {"tail", walk.tail}};
}

std::string say_walk(const Options& options, const LogWalk& walk) {
    return log_directory(options.target) + "\n  group      " + to_string(walk.group) +
           "\n  records    " + std::to_string(walk.records) + " in " +
           std::to_string(walk.segments) + (walk.segments == 1 ? " segment" : " segments") +
           "\n  from       " + to_string(walk.base.position) + " (not included)" +
           "\n  to         " + to_string(walk.end.position) + ", chain " +
           to_string(walk.end.chain) + "\n  tail       " + walk.tail + "\n";
}

Result<LogWalk> walk(const Options& options, bool check_payloads, const RecordVisit& visit) {
    const std::string directory = log_directory(options.target);
    auto cipher = TANIST_TRY(log_cipher_of(directory, options.key_file));
    return walk_log(directory, cipher, check_payloads, visit);
}

std::string say_record(const std::string& segment, uint64_t offset, const RecordHeader& header) {
    std::array<char, 256> line;
    std::snprintf(line.data(), line.size(),
                  "%-11s %-7s %-6u %-9u %-9" PRIu64 " %-17.16s %s+%" PRIu64,
                  to_string(header.position()).c_str(), name_of(header.kind), header.page_count,
                  header.db_pages, header.record_bytes(), to_string(header.chain).c_str(),
                  segment.c_str(), offset);
    return line.data();
}

}  // namespace

Exit run_log_dump(const Options& options) {
    if (!options.json) {
        print_line(
            "POSITION    KIND    PAGES  DB PAGES  BYTES     CHAIN             SEGMENT+OFFSET");
    }
    const auto print = [&](const auto&... record) {
        options.json ? print_json(record_json(record...)) : print_line(say_record(record...));
    };
    const LogWalk found = TANIST_TRY(walk(options, false, print));
    if (!options.json) print_line("tail: " + found.tail);
    return kExitDone;
}

Exit run_log_verify(const Options& options) {
    const LogWalk found = TANIST_TRY(walk(options, true, {}));
    return print_done(
        walk_json(options, found),
        say_walk(options, found) + "Every record's header, payload and chain is good.",
        options.json);
}

Exit run_log_stat(const Options& options) {
    uint64_t bytes = 0;
    uint64_t pages = 0;
    const LogWalk found = TANIST_TRY(
        walk(options, false, [&](const std::string&, uint64_t, const RecordHeader& header) {
            bytes += header.record_bytes();
            pages += header.page_count;
        }));
    Json json = walk_json(options, found);
    json["bytes"] = bytes;
    json["pages"] = pages;
    return print_done(json,
                      say_walk(options, found) + "  size       " + say_bytes(bytes) + ", " +
                          std::to_string(pages) + " pages",
                      options.json);
}

Exit run_log_make_key(const Options& options) {
    TANIST_TRY(make_log_key(options.out));
    return print_done(
        {{"file", options.out}},
        options.out + ": a new key. The daemon's user must own it. Keep a copy on another machine.",
        options.json);
}

}  // namespace tanist

// This folder is `tanist doctor`. It may use what failover/cli may use.
//
// The checks of `tanist doctor`. Each function adds what it found and leaves everything as it was.
// The database is only read.
#pragma once

#include <string>
#include <vector>

#include "replicator/os/layout.h"
#include "replicator/peer/status_poll.h"

namespace tanist {

inline constexpr const char* kRemedyForExclusive =
    "take PRAGMA locking_mode=EXCLUSIVE out of the application, or start it with tanist.so in "
    "LD_PRELOAD";

enum class FindingLevel { ok, warn, fail };

struct Finding {
    std::string check;
    FindingLevel level = FindingLevel::ok;
    std::string sentence;
    std::string remedy;  // "" for ok
};

struct Findings : std::vector<Finding> {
    void passes(std::string check, std::string sentence) {
        push_back({std::move(check), FindingLevel::ok, std::move(sentence), ""});
    }
    void warns(std::string check, std::string sentence, std::string remedy) {
        push_back({std::move(check), FindingLevel::warn, std::move(sentence), std::move(remedy)});
    }
    void fails(std::string check, std::string sentence, std::string remedy) {
        push_back({std::move(check), FindingLevel::fail, std::move(sentence), std::move(remedy)});
    }
};

// `only` is one database of a group, or "" for all.
//
// sqlite_findings.cc
void find_sqlite_version(Findings& findings);
void find_database(const Layout& layout, Findings& findings);
void find_mark(const Layout& layout, Findings& findings);
// file_findings.cc: warnings from the headers of files. Requires: this process has no connection
// to them, because a close would release its locks.
void find_files(const Layout& layout, const std::string& only, Findings& findings);
// link_findings.cc. `answers`: of the members of this primary.
void find_links(const Layout& layout, const Json& status, std::vector<PolledStatus> answers,
                Findings& findings);
void find_own_address(const Layout& layout, const Json& status, Findings& findings);
// place_findings.cc: file system, directory, disk space.
void find_place(const Layout& layout, const std::string& only, Findings& findings);
// process_findings.cc: which programs have the database open, and whether their writes are
// replicated.
void find_processes(const Layout& layout, const std::string& only, Findings& findings);
// replication_findings.cc: node, engine, replicas, log.
void find_replication(const Layout& layout, const std::string& only, Findings& findings);

}  // namespace tanist

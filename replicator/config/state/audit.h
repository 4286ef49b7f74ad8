// This folder has small files in which a node records what happened. It may use base and os.
//
// The audit log <db>-tanist/audit.log: who gave which command, when, and its result. One JSON
// object per line:
//   {"time":"2026-11-25T18:00:00Z","who":"uid 1000 (anna)","what":"members add","target":"...",
//    "result":"done"}
// Mode 0600. Each entry is appended with one write, so processes can share the file. At
// kAuditBytesMax it becomes audit.log.1, that one audit.log.2, and so on to kAuditFilesMax. No
// program reads it back.
//
// Call audit() when the outcome is known. Promote, switchover, fence and pause also call it first.
// A full disk may be the reason for a fence, a pause or its end, so those go on without their line.
#pragma once

#include <string>

#include "replicator/base/result.h"
#include "replicator/os/layout.h"

namespace tanist {

constexpr uint64_t kAuditBytesMax = 1u << 20;
constexpr int kAuditFilesMax = 8;

struct AuditEntry {
    std::string who;     // local_user(), or "key " and the key of a node
    std::string what;    // the command: "members add"
    std::string target;  // the affected node or file; never a secret
    std::string result;  // "done", or the error message
    // Another node can cause any number of these. Once the file is half full, they go to
    // audit.log.peers, so that they cannot rotate operators' commands out of the log.
    bool by_peer = false;
};

Status audit(const Layout& layout, const AuditEntry& entry);
// For a change that has happened. A failure to write becomes a note, not an error of that change.
void audit_or_warn(const Layout& layout, const AuditEntry& entry);
// "uid 1000 (anna)", plus the user who called sudo.
std::string local_user();
// Calls audit_or_warn() with `result` from the outcome.
void audit_outcome(const Layout& layout, const std::string& what, const std::string& target,
                   const Status& outcome, const std::string& who = local_user());
// Appends with one write, durably.
Status append_line(const std::string& path, const std::string& line);
// Returns the line for an entry, with its newline. Pure.
std::string audit_line(const AuditEntry& entry, int64_t unix_ns);

}  // namespace tanist

// This folder gives closed segments to the operator's command. It may use log, shm, config, process
// and peer.
//
// The archive: a command of the operator gets each closed segment of a primary's log, once and in
// order. A segment is retried until the command takes it. This class decides which segment is next,
// when to retry, what is given up and what is reported. Pure; archive_command_loop.h runs the
// command and stores the position.
//
// A segment counts as archived when the command ended with 0 and the position after the segment is
// on the disk. So after a crash the last segment may be handed over again, with the same bytes.
// Segments are left out only if the log's hard bound dropped them first, and that is reported.
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/log/log.h"
#include "replicator/os/clock.h"
#include "replicator/os/notes.h"

namespace tanist {

namespace archive_event {
// The log's oldest closed segment after kept(). Nothing: there is none.
struct Found {
    std::optional<ClosedSegment> next;
    bool is_damaged = false;
    std::optional<LogPoint> base = {};  // of the log; it counts if there is no segment
};
struct Ended {
    std::string failure;  // the command's failure in words; "": it took the segment
};
struct Kept {  // answer to archive_action::Keep
    std::string failure;
};
struct Tick {};
}  // namespace archive_event
using ArchiveEvent = std::variant<archive_event::Found, archive_event::Ended, archive_event::Kept,
                                  archive_event::Tick>;

namespace archive_action {
struct Find {  // look for a segment after this LSN
    Lsn after;
};
struct Run {  // run the command with this segment
    ClosedSegment segment;
};
struct Keep {  // store this position durably
    LogPoint position;
};
struct Say {
    NoteLevel level = NoteLevel::info;
    std::string event;
    std::string reason;
};
}  // namespace archive_action
using ArchiveAction = std::variant<archive_action::Find, archive_action::Run, archive_action::Keep,
                                   archive_action::Say>;

struct ArchiveView {
    uint64_t segments = 0;  // archived since the engine started
    uint64_t failures = 0;  // of the command, since then
    uint64_t lost = 0;      // records that left the log unarchived, as far as noticed since then
    std::string failing;    // why it fails since the last success; "": it does not
};

constexpr Nanos kArchiveRetryFirst = std::chrono::seconds(1);
constexpr Nanos kArchiveRetryLast = std::chrono::seconds(60);

//   idle    --Tick: Find--> finding --nothing--> idle
//   finding --Found: Run--> running --Ended: Keep--> keeping --Kept: Find--> finding
//   finding, no position stored yet --Found: Keep the log's beginning--> keeping
//   running --failed--> resting --Tick, when due: Find--> finding
//   keeping --failed--> resting --Tick, when due: Keep--> keeping
class ArchiveCommand {
  public:
    // `kept`: how far this history is archived, if known.
    explicit ArchiveCommand(std::optional<LogPoint> kept) : kept_(kept) {}
    // Call with Tick when deadline() has passed, or when there may be another closed segment.
    std::vector<ArchiveAction> step(const ArchiveEvent& event, Instant now);
    Instant deadline() const;
    const ArchiveView& view() const { return view_; }
    const std::optional<LogPoint>& kept() const { return kept_; }
    // The log's oldest record that is not archived: retention keeps it.
    Lsn needs() const;
    // True if nothing is under way, or if the archive fails. It is then useless to wait for it.
    bool at_rest() const { return phase_ == Phase::idle || phase_ == Phase::resting; }

  private:
    enum class Phase { idle, finding, running, keeping, resting };
    using Actions = std::vector<ArchiveAction>;
    void on(const archive_event::Found& event, Instant now, Actions& out);
    void on(const archive_event::Ended& event, Instant now, Actions& out);
    void on(const archive_event::Kept& event, Instant now, Actions& out);
    void on(const archive_event::Tick& event, Instant now, Actions& out);
    void find_segment(Actions& out);
    void keep(const LogPoint& position, Actions& out);
    void fail(const std::string& why, Instant now, Actions& out);

    Phase phase_ = Phase::idle;
    std::optional<LogPoint> kept_;
    std::optional<LogPoint> taken_;  // the position that Keep must store
    LogPoint handed_;                // the end of the segment that the command has
    ArchiveView view_;
    Nanos rest_ = kArchiveRetryFirst;
    Instant wake_{0};  // end of the back-off
};

// The log's view of a stored position, to decide whether it belongs to this history.
struct ArchivePlace {
    LogPoint base;                     // of the log
    LogPoint end;                      // of the log
    std::optional<LogPoint> same_lsn;  // the log's own record at its LSN, or the log's base
};
// Returns the position if it belongs to this history. Nothing: it does not (this node was rewound,
// or its log begun anew), so the archive begins anew with the whole log. A position before the
// log's first record is trusted.
std::optional<LogPoint> begin_archive_at(const std::optional<LogPoint>& kept,
                                         const ArchivePlace& place);

// The position's file: magic, version, epoch, LSN, chain, hash64 over all of it; little-endian.
Bytes encode_archived(const LogPoint& position);
std::optional<LogPoint> decode_archived(ByteView bytes);

struct ArchiveFacts {
    std::string database;
    std::string path;  // of the segment
    std::string name;  // of its file
    Epoch epoch;       // of this primary
    Lsn first;         // first and last record of the segment
    Lsn last;
};
// Replaces %p by the path, %n by the name, %e by the epoch and %% by a percent sign. refused: the
// path has characters that a shell interprets; the message says what to write instead of %p.
Result<std::string> archive_command_text(const std::string& command, const ArchiveFacts& facts);
std::vector<std::string> environment_of(const ArchiveFacts& facts);

}  // namespace tanist

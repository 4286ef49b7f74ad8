// Performs ReplicaProgress's SendRecords: hands records from the log to a link in chunks.
#pragma once

#include <functional>

#include "replicator/log/log.h"
#include "replicator/log/record_delta.h"
#include "replicator/primary/ship/replica_progress.h"

namespace tanist {

// The state of one session whose replica takes deltas.
struct SessionDeltas {
    size_t run_bytes_max = kRunRecordBytesMax;
    bool in_chunks = false;   // long records may be deltas, too
    bool with_moves = false;  // runs have RunForm::with_moves
    RunEncoder encoder;
    uint32_t db_pages = UINT32_MAX;  // after the last commit that was sent to its end
};

// `send` takes an envelope and a body, and returns false if the connection is gone. With `deltas`,
// records are sent as deltas where that pays. If retention has dropped the next record,
// sending ends early; the next LogView tells ReplicaProgress. Errors: unreachable if `send`
// returned false; else the log could not be read, or has dropped a record that was half encoded.
// The session must then end.
Result<replica_progress_event::Sent> send_records(
    LogReader& log, const replica_progress_action::SendRecords& action,
    const std::function<bool(ByteView, Bytes)>& send, SessionDeltas* deltas = nullptr);

}  // namespace tanist

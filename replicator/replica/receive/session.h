// The receiver's state of one session with a primary. Private to the Receiver.
#pragma once

#include <cstdint>
#include <string>

#include "replicator/log/record_delta.h"
#include "replicator/replica/receive/credit.h"
#include "replicator/replica/receive/receiver.h"

namespace tanist {

// The progress of an accepted HELLO. `making_durable`: the adoption or the epoch is being written
// to the disk. `settling`: the log reports its end, after everything of earlier sessions.
enum class Opening { making_durable, settling, open };

// `opening`: the sync's log is being created. `copying`: ranges are requested. `ending`: the last
// request is sent. `filling`: SyncEnd has arrived, but the sync's log has not reached its position.
// `installing`: the sink has everything. `keeping`: the pages are installed, and the sync's log is
// replacing the log.
enum class SyncStep { none, opening, copying, ending, filling, installing, keeping };

struct Session {
    uint64_t id = 0;
    LinkId link = 0;
    LinkId sync_link = 0;
    Epoch epoch;
    Opening opening = Opening::making_durable;
    CreditWindow credit;
    uint64_t credit_sent = 0;  // returned() at the last ack
    int64_t echo_ns = 0;
    RunSplitter runs;
    bool takes_late_files = false;  // the primary does
    bool takes_late_updates = false;
    Instant late_files_due;        // a long list waits until then
    LateFiles late_files_sent;     // the last long list
    uint64_t late_names_hash = 0;  // of that list
    bool is_urgent = false;  // a commit may wait until the last records are received or applied
    bool receipt_wanted = false;  // of records whose Appended is still to come
    // Numbers of the newest sync that began, and of the newest one whose log was created.
    uint64_t sync_begun = 0;
    uint64_t sync_reset = 0;

    // False: an older sync connection delivered this sync late.
    bool begin_sync(LinkId from, uint64_t number) {
        if (number <= sync_begun) return false;
        sync_begun = number;
        sync_link = from;
        return true;
    }
    bool has(LinkId from, const Envelope& message) const {
        return id == message.session && (from == link || from == sync_link);
    }
};

// The last refused primary that is not this replica's own, and the reason; for the view.
struct Refusal {
    std::string text;
    Instant at{0};
};

// A record whose AppendFinish was sent to the log.
struct Unanswered {
    LogPoint point;
    uint64_t queued;  // CreditWindow::queued() at its end
};

}  // namespace tanist

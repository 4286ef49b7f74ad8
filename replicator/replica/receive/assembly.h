// Takes records out of the bytes of data messages. Checks order and bounds, and that each record is
// the successor of the last one. Stores no payload. Pure.
#pragma once

#include "replicator/log/log.h"
#include "replicator/wire/message.h"

namespace tanist {

class RecordAssembly {
  public:
    // The content of the bytes, up to the end of one record or of the bytes.
    struct Step {
        bool begins = false;
        ByteView part;  // of the payload, no padding; may be empty
        bool finishes = false;
        size_t used = 0;
    };
    struct From {
        Lsn lsn;
        uint64_t offset = 0;
        Epoch epoch;  // of the message
    };
    // The bytes must continue the open record, or begin the record after `previous`. Errors:
    // invalid (out of order), corrupt and version (not a record), refused (another history).
    // Requires: not empty.
    Result<Step> take(const From& from, ByteView bytes, const LogPoint& previous, GroupId group);
    // The same for `bytes` of the open record's images, which the caller has as deltas.
    Status take_images(const From& from, uint64_t bytes);
    // The same checks for a record that has come whole.
    Status check_whole(const From& from, const RecordHeader& header, const LogPoint& previous,
                       GroupId group) const;
    bool open() const { return open_; }
    void drop() { open_ = false; }
    const RecordHeader& header() const { return header_; }  // of the record begun last

  private:
    Status check_order(const From& from, const LogPoint& previous) const;
    bool open_ = false;
    RecordHeader header_;
    uint64_t offset_ = 0;
};

}  // namespace tanist

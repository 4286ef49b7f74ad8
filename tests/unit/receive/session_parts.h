// What travels and waits in the world of session_world.h.
#pragma once

#include <deque>

#include "replicator/log/record.h"
#include "replicator/wire/link.h"

namespace tanist {

struct Record {
    RecordHeader header;
    Bytes bytes;  // as stored
};

struct Packet {
    Bytes envelope, body;
};

// A connection delivers in order, and loses only its tail.
struct Connection {
    LinkId link = 0;
    bool primary_open = true;  // the primary still has its socket
    bool broken = false;
    std::deque<Packet> to_replica, to_primary;
};

// What the log thread of a replica would do, in order.
struct StoreCommand {
    // `whole`: a record of a run; `number` counts down to 1. `skip`: a run without any.
    enum Kind { begin, part, finish, whole, skip, abandon, begin_sync, drop_sync, keep_sync } kind;
    RecordHeader header;
    Bytes bytes;
    LogPoint base;
    uint64_t number = 0;
};

}  // namespace tanist

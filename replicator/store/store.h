// This folder keeps named objects in a directory or an S3 bucket. It may use config.
//
// An object appears whole or not at all, and it is durable when put() returns. Names are relative
// to the store's location; slashes separate folders. Any number of threads may use one Store.
//
// A directory may be renamed or unmounted at any time, and would then pass for an empty one. So a
// store keeps to what its first call has found: one directory, or none until put() makes one. While
// the path leads to anything else, each call gives io.
//
// Errors: unreachable (the server does not answer), invalid (it does not accept the credentials),
// busy (the caller stopped the work), refused (other users can write to the directory), and those
// of os/file.h. After an error of put() or remove(), the change may have happened.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/text/utc_time.h"
#include "replicator/config/location.h"

namespace tanist {

struct StoredObject {
    std::string name;  // within its folder
    uint64_t bytes = 0;
    UtcTime written;  // by the store's clock
};

class Store {
  public:
    virtual ~Store() = default;
    virtual Status put(const std::string& name, ByteView content) = 0;
    // not_found: there is no such object. corrupt: it is longer than `bytes_max`.
    virtual Result<Bytes> get(const std::string& name, size_t bytes_max) = 0;
    virtual Status remove(const std::string& name) = 0;  // may be absent
    // The objects and folders in `folder` whose names sort after `after`. "" is the top folder. A
    // folder that does not exist is empty.
    virtual Result<std::vector<StoredObject>> list(const std::string& folder,
                                                   const std::string& after) = 0;
    // A store of the same place that has made no call yet. Null: use the present store. Does no
    // I/O.
    virtual std::unique_ptr<Store> anew() const { return nullptr; }
    // The last write of `disk_note` has failed: see open_store(). Does no I/O.
    virtual bool disk_note_fails() const { return false; }
};

// Does no I/O. Once `stop_fd` is readable, requests to a server end at once; -1: never.
// Requests to a directory end as stoppable_store.h says.
// In the file `disk_note`, a directory store remembers its disk. If the store is later empty and on
// another disk, put() and list() fail. "": nothing is remembered.
std::unique_ptr<Store> open_store(const Location& location, int stop_fd,
                                  const std::string& disk_note = "");

}  // namespace tanist

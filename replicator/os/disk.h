// Properties of a disk, beyond the files of file.h.
#pragma once

#include <cstdint>
#include <string>

#include "replicator/base/result.h"

namespace tanist {

// Whether rename() can move a file from one directory to the other. It cannot between two file
// systems or mounts, and not across some quotas. Tries with an empty file.
Result<bool> can_rename_between(const std::string& from, const std::string& to);
std::string size_text(uint64_t bytes);  // for people: "16.8 MB"
// Lets the disk begin to write a range of an open file, so that a later sync has less to do.
void begin_writeback(int fd, uint64_t offset, uint64_t bytes);
// Extended attributes, xattr(7). If the file system keeps none, nothing is set and "" is read.
void set_attribute(int fd, const char* name, const std::string& value);
std::string read_attribute(const std::string& path, const char* name);

}  // namespace tanist

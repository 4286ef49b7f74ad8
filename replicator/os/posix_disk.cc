#include <fcntl.h>
#include <sys/xattr.h>

#include "replicator/os/disk.h"

namespace tanist {

void begin_writeback(int fd, uint64_t offset, uint64_t bytes) {
    ::sync_file_range(fd, static_cast<off_t>(offset), static_cast<off_t>(bytes),
                      SYNC_FILE_RANGE_WRITE);
}

void set_attribute(int fd, const char* name, const std::string& value) {
    ::fsetxattr(fd, name, value.data(), value.size(), 0);
}

std::string read_attribute(const std::string& path, const char* name) {
    char value[256];
    const ssize_t bytes = ::getxattr(path.c_str(), name, value, sizeof value);
    return bytes < 0 ? "" : std::string(value, static_cast<size_t>(bytes));
}

}  // namespace tanist

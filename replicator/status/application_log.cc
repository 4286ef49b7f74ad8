#include "replicator/status/application_log.h"

#include <algorithm>

#include "replicator/os/file.h"
#include "replicator/os/notes.h"

namespace tanist {

Json said_by_application(const Layout& layout) {
    constexpr uint64_t kTailBytes = 16 << 10;
    Result<File> log = File::open(layout.engine_log(), File::Mode::read);
    if (!log) return {};
    const Result<FileStat> stat = log->stat();
    if (!stat) return {};
    Bytes bytes(std::min(stat->bytes, kTailBytes));
    if (!log->read_exactly_at(stat->bytes - bytes.size(), bytes)) return {};
    const std::string tail(bytes.begin(), bytes.end());
    const std::string mark = std::string(" ") + kSaidByApplication;
    const size_t said = tail.rfind(mark);
    if (said == std::string::npos) return {};
    const size_t line = tail.rfind('\n', said) + 1;  // npos + 1 is 0
    const size_t begin = said + mark.size();
    return {{"time", tail.substr(line, tail.find(' ', line) - line)},
            {"said", tail.substr(begin, tail.find('\n', begin) - begin)}};
}

}  // namespace tanist

// Any bytes as a name in an archive, and as the content of a log file whose checksum is right:
// never out of bounds.
#include <algorithm>

#include "replicator/archive/log_file.h"

using namespace tanist;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string text(data, data + size);
    static_cast<void>(parse_archived_name(text));
    static_cast<void>(id_of_part(text));
    static_cast<void>(parse_utc_time(text));
    static_cast<void>(parse_location(text));
    static_cast<void>(PartReader::open(Bytes(data, data + size), "origin", {}));

    // A file of one part makes no request to the store.
    const std::unique_ptr<Store> store = open_store({}, -1);
    const HistoryFolder history(*store, {}, GroupId{{7}}, {});
    ArchivedFile file;
    file.last.position.lsn = Lsn(100);
    file.parts = 1;
    PartBuilder part(1);
    const ByteView content(data, std::min(size, kBlockBytesMax));
    static_cast<void>(part.add(content.first(content.size() / 2)));
    static_cast<void>(part.add(content.subspan(content.size() / 2)));
    static_cast<void>(
        read_log_file(history, file, PartReader::open(part.finish("", nullptr, {}), "", {}), {}));
    return 0;
}

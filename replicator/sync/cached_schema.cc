#include "replicator/sync/cached_schema.h"

#include "replicator/sqlite/database_header.h"
#include "replicator/sync/table_tree.h"

namespace tanist {
namespace {

struct StoredSchema {
    uint32_t cookie = 0;
    SqlRows rows;
};

Result<StoredSchema> read_schema(uint32_t page_bytes, const DatabasePages& database) {
    Status readable = ok_status();
    const PageImages images = [&](uint32_t pgno) -> std::optional<Bytes> {
        if (pgno > database.count || !readable) return std::nullopt;
        Bytes image(page_bytes);
        readable = database.read(pgno, image);
        return image;
    };
    StoredSchema schema;
    if (const std::optional<Bytes> first = images(1)) {
        schema = {load_be32(&(*first)[kSchemaCookieAt]),
                  TableTree(images, usable_bytes_of(*first), 1).rows()};
    }
    TANIST_TRY(readable);
    return schema;
}

}  // namespace

// A lower cookie counts even with the same schema: later migrations lead to the former cookie
// again, and an idle connection may know a still older schema.
Result<bool> may_overlook_schema(uint32_t page_bytes, const DatabasePages& before,
                                 const DatabasePages& after) {
    const StoredSchema cached = TANIST_TRY(read_schema(page_bytes, before));
    const StoredSchema next = TANIST_TRY(read_schema(page_bytes, after));
    return next.cookie < cached.cookie ||
           (next.cookie == cached.cookie && next.rows != cached.rows);
}

}  // namespace tanist

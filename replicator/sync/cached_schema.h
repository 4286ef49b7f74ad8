// A connection keeps its parsed schema until the schema cookie in page 1 has another value. Within
// one history the cookie only grows. A restored file or a failover may give the same value to
// another schema, at once or after a later migration. The connection would then read and write one
// table for another. Source: sqlite.org/fileformat2.html, section 1.3.9. Pure.
#pragma once

#include <functional>

#include "replicator/base/bytes.h"
#include "replicator/base/result.h"

namespace tanist {

struct DatabasePages {
    uint32_t count = 0;
    std::function<Status(uint32_t pgno, MutableBytes image)> read;
};

// True: a connection to `before` may overlook the schema of `after`. Errors: those of `read`.
Result<bool> may_overlook_schema(uint32_t page_bytes, const DatabasePages& before,
                                 const DatabasePages& after);

}  // namespace tanist

// The hashes of a database's pages, by which two nodes compare their databases. A replica's mark on
// page 1 does not count (page_reader.h).
#pragma once

#include <vector>

#include "replicator/sync/page_reader.h"
#include "replicator/wire/message.h"

namespace tanist {

// The database's size without the file's unused end, which may differ between equal databases.
// If page 1 cannot be read, all pages count.
uint32_t used_pages(PageReader& pages);

// The hashes of the pages first, first + 1, ..., at most `count`. Pages beyond used_pages()
// are left out. A page that fails is_page_stored() has hash zero.
Result<std::vector<Hash128>> hash_pages(PageReader& pages, uint32_t first, uint32_t count);

// The pages of the range in `ask` that have another hash here, or that only one side has.
Result<std::vector<uint32_t>> find_differing(PageReader& pages, const SyncAsk& ask);

}  // namespace tanist

// A Store in a bucket. It uses four requests of the Amazon S3 API: PutObject, GetObject,
// DeleteObject and ListObjectsV2. The signature covers the content, so a server refuses half of an
// upload. A request is repeated a few times if it fails for a passing reason.
#pragma once

#include "replicator/store/store.h"

namespace tanist {

std::unique_ptr<Store> open_s3_store(const Location& location, int stop_fd);

}  // namespace tanist

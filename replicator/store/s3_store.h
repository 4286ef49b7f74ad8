// A Store in a bucket. It uses four requests of the Amazon S3 API: PutObject, GetObject,
// DeleteObject and ListObjectsV2. The signature covers the content, so a server refuses half of an
// upload. A request is repeated a few times if it fails with a transient error.
#pragma once

#include "replicator/store/http_client.h"
#include "replicator/store/store.h"

namespace tanist {

std::unique_ptr<Store> open_s3_store(const Location& location, int stop_fd);

// Sends one request, once. Its `url` is what follows the bucket: s3_target() of a key, or a query.
Result<ClientReply> send_to_s3(HttpClient& http, const Location& bucket, ClientRequest request);
std::string s3_target(const std::string& key);
// not_found: the object is absent. unreachable: the error may be transient.
Error s3_error(const ClientReply& reply);

}  // namespace tanist

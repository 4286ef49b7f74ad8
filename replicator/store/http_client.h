// Sends HTTP requests with libcurl, which signs them (AWS Signature Version 4).
//
// libcurl is loaded at the first request. It brings some thirty libraries, which would slow the
// start of every engine and command that needs no bucket.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/store/aws_account.h"

namespace tanist {

struct ClientRequest {
    const char* method = "GET";
    // libcurl 7.88 signs the query as it stands. So it must be encoded, and sorted by name.
    std::string url;
    std::vector<std::string> headers;  // "name: value"
    ByteView body;                     // of a PUT
    size_t reply_bytes_max = 0;
};

struct ClientReply {
    long status = 0;
    Bytes body;
};

// Keeps its connections open. Any number of threads may use one object.
class HttpClient {
  public:
    // Once `stop_fd` is readable, requests end at once; -1: never.
    explicit HttpClient(int stop_fd) : stop_fd_(stop_fd) {}
    ~HttpClient();
    // unreachable: no whole reply came, and the server may have carried the request out. busy:
    // stopped. corrupt: the reply is too long. invalid: libcurl is not installed.
    Result<ClientReply> send(const ClientRequest& request, const AwsAccount& account);

  private:
    void* take_connection();

    const int stop_fd_;
    std::mutex mutex_;         // guards idle_
    std::vector<void*> idle_;  // libcurl's multi handles; each owns a connection
};

}  // namespace tanist

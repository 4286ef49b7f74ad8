// Sends HTTP requests with libcurl, which can sign them (AWS Signature Version 4).
//
// libcurl is loaded at the first request. It brings some thirty libraries, which would slow the
// start of every engine and command that needs no server.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "replicator/base/bytes.h"
#include "replicator/base/instant.h"
#include "replicator/store/aws_account.h"

namespace tanist {

struct ClientRequest {
    const char* method = "GET";
    // libcurl 7.88 signs the query as it stands. So it must be encoded, and sorted by name.
    std::string url;
    std::vector<std::string> headers;  // "name: value"
    ByteView body;
    size_t reply_bytes_max = 0;
    Nanos more_patience{0};  // added to the client's timeout, but not for connecting
};

struct ClientReply {
    long status = 0;
    Bytes body;
    std::string etag;         // the header's value; "": none
    std::string server = {};  // likewise
};

// Paths of PEM files. They must be trusted, and the key secret (config/trust.h).
struct TlsFiles {
    std::string ca;           // "": the system's certificates
    std::string certificate;  // of this client; "": none
    std::string key;
};

// Keeps its connections open. Any number of threads may use one object.
class HttpClient {
  public:
    // Once `stop_fd` is readable, requests end at once; -1: never. A request takes at most
    // `patience`; zero: as long as bytes move.
    HttpClient(int stop_fd, Nanos patience) : stop_fd_(stop_fd), patience_(patience) {}
    ~HttpClient();
    // unreachable: no whole reply came, and the server may have carried the request out. busy:
    // stopped. corrupt: the reply is too long. invalid: libcurl is not installed. `signer` may be
    // null.
    Result<ClientReply> send(const ClientRequest& request, const TlsFiles& tls,
                             const AwsAccount* signer);

  private:
    void* take_connection();

    const int stop_fd_;
    const Nanos patience_;
    std::mutex mutex_;         // guards idle_
    std::vector<void*> idle_;  // libcurl's multi handles; each owns a connection
};

}  // namespace tanist

// The status of another node, as a promotion and the HTTP probes read it. No bytes crash a reader.
#include <cstdlib>
#include <string>

#include "replicator/http/answers.h"
#include "replicator/peer/status_poll.h"

using namespace tanist;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string text(reinterpret_cast<const char*>(data), size);
    PolledStatus status;
    read_status(text, Epoch(1), status);
    if (status.withholds < Nanos(0)) std::abort();
    for (const char* path : {"/metrics", "/health", "/replica"}) {
        if (answer_http(path, std::nullopt, text).code < 200) std::abort();
    }
    StatusHistory history;
    history.add(text, Instant{1});
    history.add(text, Instant{2});
    return 0;
}

// Input from other nodes and probes that no other target reads: the voters of a member
// list, a path of HTTP. No bytes crash a reader. The first byte chooses the reader.
#include <algorithm>
#include <cstdlib>
#include <string>

#include "replicator/election/voter_list.h"
#include "replicator/http/answers.h"
#include "replicator/members/member_list.h"
#include "replicator/peer/peer_auth.h"

using namespace tanist;

namespace {

void voters(Bytes bytes) {
    MemberList list;
    list.voters = std::move(bytes);
    const auto config = config_of(list);
    if (config && voters_of(*config, list).addresses.size() != config->members.size()) std::abort();
}

// The path up to a zero byte, then what may be its lag, or the status that it is answered from.
void http(const std::string& text) {
    const size_t end = std::min(text.find('\0'), text.size());
    const std::string path = text.substr(0, end);
    const std::string rest = end == text.size() ? "" : text.substr(end + 1);
    const HttpAnswer from_lag = answer_http(path, rest, R"({"role":"replica"})");
    const HttpAnswer from_status = answer_http(path, std::nullopt, rest);
    if (from_lag.code < 200 || from_status.code < 200) std::abort();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const std::string text(reinterpret_cast<const char*>(data) + 1, size - 1);
    data[0] % 3 == 2 ? http(text) : voters(Bytes(data + 1, data + size));
    return 0;
}

#include "replicator/authority/self_test.h"

#include "replicator/authority/authority_link.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr Nanos kTestPatience = std::chrono::seconds(3);  // for each request
constexpr int kTestWrites = 4;

// Two writes under one condition: the first must succeed, and so make the second stale.
Status write_twice(Register& scratch, std::string& version, const std::string& text) {
    const auto first = TANIST_TRY(scratch.swap(version, text));
    if (!first) return Error{Errc::io, "it refused a write whose condition was true"};
    const auto second = TANIST_TRY(scratch.swap(version, text + ", stale"));
    if (second) {
        return corrupt(
            "it accepted a stale write, so it could elect two primaries; use a server "
            "that honours conditional writes");
    }
    version = *first;
    return ok_status();
}

// Each server of etcd gets one attempt.
Result<std::optional<Register::Content>> read_any(Register& from, size_t servers) {
    auto content = from.read();
    while (!content && servers-- > 1) content = from.read();
    return content;
}

Result<Nanos> test_scratch(AuthorityAddress address, uint64_t number, HttpClient& http) {
    address.name += ".test-" + std::to_string(number);
    const std::unique_ptr<Register> scratch = open_register(address, http);
    if (TANIST_TRY(read_any(*scratch, address.servers.size()))) TANIST_TRY(scratch->remove());
    const Instant began = boot_now();
    std::string version;
    Status passed = write_twice(*scratch, version, "created");
    if (passed) passed = write_twice(*scratch, version, "replaced");
    const Nanos took = boot_now() - began;
    const auto kept = scratch->read();
    const Status removed = scratch->remove();
    TANIST_TRY(passed);
    if (!kept) return kept.error();
    if (!*kept || (*kept)->text != "replaced" || (*kept)->version != version) {
        return corrupt("it does not return what was just written; use a server without a cache");
    }
    TANIST_TRY(removed);
    return took / kTestWrites;
}

Result<Nanos> run_test(const AuthorityAddress& address, const GroupId& group, HttpClient& http) {
    const auto present =
        TANIST_TRY(read_any(*open_register(address, http), address.servers.size()));
    if (present) TANIST_TRY(record_in(present->text, group));
    return test_scratch(address, random_u64(), http);
}

}  // namespace

Status test_writes(const AuthorityAddress& address, const NodeKey& self, int stop_fd) {
    HttpClient http(stop_fd, kTestPatience);
    TANIST_TRY(test_scratch(address, ByteReader(self.bytes).u64(), http));
    return ok_status();
}

Result<Nanos> test_authority(const AuthorityAddress& address, const GroupId& group, Nanos lease,
                             int stop_fd) {
    HttpClient http(stop_fd, kTestPatience);
    Result<Nanos> took = run_test(address, group, http);
    Status passed = took ? check_speed(*took, lease) : took.error();
    if (!passed) return std::move(passed).error().in("the authority " + address.place);
    return took;
}

AuthorityTest::AuthorityTest(const AuthorityAddress& address, const GroupId& group, Nanos lease)
    : result_(std::async(std::launch::async, test_authority, address, group, lease, stop_.fd())) {}

const Result<Nanos>* AuthorityTest::result() const {
    return result_.wait_for(Nanos(0)) == std::future_status::ready ? &result_.get() : nullptr;
}

}  // namespace tanist

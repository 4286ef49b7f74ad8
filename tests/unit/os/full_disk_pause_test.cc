#include "replicator/os/full_disk_pause.h"

#include <doctest/doctest.h>

#include "tests/support/eventually.h"

namespace tanist {
namespace {

struct PacedWork {
    FullDiskPause pause;
    Status outcome = Error{Errc::no_space, "full"};
    int tries = 0;
    Status run() {
        return pause.run([&] {
            for (int step = 0; step < 100; ++step) static_cast<void>(boot_now());
            ++tries;
            return outcome;
        });
    }
};

TEST_CASE_FIXTURE(PacedWork, "full disk pause: the error stands between tries, until one works") {
    for (int call = 0; call < 10'000; ++call) REQUIRE(run().error().message == "full");
    CHECK(tries < 10'000);
    outcome = ok_status();
    CHECK(testing::eventually([&] { return run().ok(); }));
}

TEST_CASE_FIXTURE(PacedWork, "full disk pause: another error delays no try") {
    outcome = Error{Errc::busy, "locked"};
    for (int call = 0; call < 10'000; ++call) static_cast<void>(run());
    CHECK(tries == 10'000);
}

}  // namespace
}  // namespace tanist

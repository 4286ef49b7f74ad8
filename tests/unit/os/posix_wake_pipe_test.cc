#include <doctest/doctest.h>
#include <poll.h>

#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "tests/support/temp_dir.h"

namespace tanist {
namespace {

struct WakePipeFixture {
    TempDir dir;
    std::string regular = dir.path("regular");
    std::string path = dir.path("chime");
    WakePipe listener;

    WakePipeFixture() {
        REQUIRE(File::open(regular, File::Mode::create).ok());
        auto made = WakePipe::make(path);
        REQUIRE(made.ok());
        listener = *std::move(made);
    }
    bool readable() const {
        pollfd item{listener.fd(), POLLIN, 0};
        return ::poll(&item, 1, 0) == 1;
    }
};

}  // namespace

TEST_CASE_FIXTURE(WakePipeFixture, "chime: who polls is woken, once for many rings") {
    auto ringer = WakePipe::find(path);
    REQUIRE(ringer.ok());
    CHECK_FALSE(readable());
    for (int i = 0; i < 1000; ++i) ringer->notify();
    CHECK(readable());
    CHECK(listener.drain());
    CHECK_FALSE(readable());
    CHECK_FALSE(listener.drain());
}

TEST_CASE_FIXTURE(WakePipeFixture,
                  "chime: a ring that nobody hears harms nobody, and is heard later") {
    auto ringer = WakePipe::find(path);
    REQUIRE(ringer.ok());
    listener = {};
    for (int i = 0; i < 100'000; ++i) ringer->notify();  // more than a pipe holds
    listener = *WakePipe::make(path);
    CHECK(readable());
    CHECK(listener.drain());
    CHECK_FALSE(readable());
}

TEST_CASE_FIXTURE(WakePipeFixture, "chime: a file in its place is no chime") {
    CHECK(WakePipe::find(regular).error().code == Errc::invalid);
    CHECK(WakePipe::find(dir.path("none")).error().code == Errc::not_found);
}

}  // namespace tanist

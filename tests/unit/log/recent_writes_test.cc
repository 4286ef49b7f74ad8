#include "replicator/log/recent_writes.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

struct Kept {
    RecentWrites recent;
    void keep(RecentWrites::Place at, const std::string& text) {
        Bytes bytes(text.begin(), text.end());
        recent.keep(at, bytes, 8);
    }
    std::string read(RecentWrites::Place at) const {
        Bytes out(16);
        out.resize(recent.read(at, out));
        return {out.begin(), out.end()};
    }
};

}  // namespace

TEST_CASE_FIXTURE(Kept, "recent writes: a read joins only neighbours in one file") {
    keep({0, Lsn(1), 10}, "ab");
    keep({0, Lsn(1), 12}, "cd");
    SUBCASE("a hole") { keep({0, Lsn(1), 15}, "ef"); }
    SUBCASE("another segment") { keep({0, Lsn(2), 14}, "ef"); }
    SUBCASE("after a reset") { keep({1, Lsn(1), 14}, "ef"); }
    CHECK(read({0, Lsn(1), 11}) == "bcd");
    CHECK(read({1, Lsn(1), 11}) == "");
}

TEST_CASE_FIXTURE(Kept, "recent writes: memory is bounded, and an idle log keeps nothing") {
    keep({0, Lsn(1), 0}, "older");
    keep({0, Lsn(1), 5}, "newer");
    recent.release_if_idle();
    CHECK(read({0, Lsn(1), 0}) + read({0, Lsn(1), 5}) == "newer");
    recent.release_if_idle();
    CHECK(read({0, Lsn(1), 5}) == "");
}

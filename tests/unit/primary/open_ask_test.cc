#include "replicator/primary/open_ask.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

SyncPages answer(uint32_t ask, std::vector<uint32_t> pages) {
    return {ask, true, 0, std::move(pages), {}};
}

}  // namespace

TEST_CASE("open ask: an answer that nobody asked for is not kept") {
    CHECK_FALSE(OpenAsk{}.takes("a", answer(0, {})));
    OpenAsk open{7, 11, 2, {"a"}};
    CHECK_FALSE(open.takes("b", answer(7, {})));
    CHECK_FALSE(open.takes("a", answer(6, {})));
}

TEST_CASE("open ask: each replica answers once, and only about the range") {
    OpenAsk open{7, 11, 2, {"a", "b"}};
    CHECK_FALSE(open.takes("a", answer(7, {10})));
    CHECK_FALSE(open.takes("a", answer(7, {13})));
    CHECK_FALSE(open.takes("a", answer(7, {11, 11, 11})));
    CHECK(open.takes("a", answer(7, {11, 12})));
    CHECK_FALSE(open.takes("a", answer(7, {})));
    CHECK(open.takes("b", answer(7, {})));
}

#include "replicator/replica/history_search.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

// A log of `count` records; from `forked` on (1: from the first) they are another history's.
struct Chains {
    uint64_t count = 0;
    uint64_t forked = UINT64_MAX;

    LogPoint at(uint64_t lsn) const {
        LogPoint point{{Epoch(lsn >= forked ? 7 : 1), Lsn(lsn)}, {}};
        if (lsn == 0) return {};
        point.chain.bytes[0] = static_cast<uint8_t>(lsn);
        point.chain.bytes[1] = lsn >= forked ? 1 : 0;
        return point;
    }
    History answer(Lsn asked, uint64_t first = 1) const {
        History history;
        history.asked = asked;
        history.known = asked.value >= first && asked.value <= count;
        if (!history.known) return history;
        history.position = at(asked.value).position;
        history.chain = at(asked.value).chain;
        return history;
    }
};

struct Searched {
    LogPoint common;
    bool proved = false;
    bool nothing_diverged = false;
    int questions = 0;
};

Searched search(const Chains& ours, const Chains& theirs, uint64_t our_base = 0,
                uint64_t their_first = 1, Epoch led = {}) {
    HistorySearch search(
        ours.at(our_base), ours.at(ours.count),
        {theirs.at(theirs.count).position.epoch, Lsn(their_first), Lsn(theirs.count)}, led);
    Searched result;
    while (auto asked = search.next()) {
        ++result.questions;
        REQUIRE(result.questions < 100);
        search.answer(theirs.answer(*asked, their_first), ours.at(asked->value));
    }
    result.common = search.common();
    result.proved = search.proved();
    result.nothing_diverged = search.nothing_diverged();
    return result;
}

}  // namespace

TEST_CASE("history_search: one question when nothing diverged") {
    const Searched found = search({100}, {.count = 200, .forked = 101});
    CHECK(found.nothing_diverged);
    CHECK(found.proved);
    CHECK(found.questions == 1);
}

TEST_CASE("history_search: finds the last common record wherever the histories part") {
    for (uint64_t forked = 1; forked <= 100; ++forked) {
        CAPTURE(forked);
        const Searched found = search({100}, {.count = 120, .forked = forked});
        CHECK(found.common.position.lsn == Lsn(forked - 1));
        CHECK(found.proved);
        CHECK_FALSE(found.nothing_diverged);
        CHECK(found.questions <= 9);
    }
}

// A primary was restored twice from one backup: its log goes on differently after the backup's end.
TEST_CASE("history_search: another record where this log begins means another history") {
    CHECK_FALSE(search({10}, {.count = 20, .forked = 5}, 5).proved);
}

TEST_CASE("history_search: a log without records is compared at its base") {
    CHECK(search({10}, {20}, 10).nothing_diverged);
    CHECK_FALSE(search({10}, {5}, 10).proved);
    CHECK_FALSE(search({10}, {.count = 20, .forked = 8}, 10).proved);
}

TEST_CASE("history_search: records that the primary has dropped hide no later common one") {
    CHECK(search({100}, {.count = 120, .forked = 90}, 10, 80).common.position.lsn == Lsn(89));
}

TEST_CASE("history_search: a later record of the same epoch stands for a dropped one") {
    CHECK(search({100}, {500}, 10, 300).nothing_diverged);
    CHECK(search({100}, {.count = 500, .forked = 400}, 10, 300).nothing_diverged);
}

TEST_CASE("history_search: a later record proves nothing to the writer of that epoch") {
    CHECK_FALSE(search({100}, {500}, 10, 300, Epoch(1)).proved);
    CHECK_FALSE(search({100}, {.count = 500, .forked = 400}, 10, 300, Epoch(1)).proved);
    CHECK(search({100}, {500}, 10, 50, Epoch(1)).nothing_diverged);
}

TEST_CASE("history_search: a primary whose log is shorter has a part of ours") {
    const Searched found = search({100}, {.count = 40});
    CHECK(found.common.position.lsn == Lsn(40));
    CHECK_FALSE(found.nothing_diverged);
}

// What the primary has forgotten counts as diverged: saved too often is better than lost.
TEST_CASE("history_search: a primary that has forgotten everything proves nothing") {
    const Searched found = search({100}, {.count = 500, .forked = 101}, 10, 300);
    CHECK(found.common.position.lsn == Lsn(10));
    CHECK_FALSE(found.proved);
    CHECK_FALSE(found.nothing_diverged);
}

TEST_CASE("history_search: an answer to another question changes nothing") {
    Chains ours{100};
    HistorySearch search(ours.at(0), ours.at(100), {Epoch(1), Lsn(0), Lsn(100)});
    search.answer(ours.answer(Lsn(7)), ours.at(7));
    CHECK(search.next() == Lsn(100));
}

#include "replicator/primary/pages/verify_schedule.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

// A daily pass over the replicas a and b has just begun.
struct DailyPass {
    static constexpr int64_t kDayNs = Nanos(24h).count();
    VerifySchedule schedule{24h, Json(), 0};
    Instant now{1};

    DailyPass() { schedule.begin_pass({"a", "b"}, kDayNs); }
    void restart() { schedule = {24h, parse_json(json_line(schedule.to_json())), 0}; }
    // "ab from 1"
    std::string next(const VerifySchedule::Replicas& available = {"a", "b"}) const {
        const auto part = schedule.next_part(available, now);
        if (!part) return "nothing";
        std::string names;
        for (const std::string& replica : part->replicas) names += replica;
        return names + " from " + std::to_string(part->first_page);
    }
};

}  // namespace

TEST_CASE_FIXTURE(DailyPass, "verify schedule: available replicas at one page share a part") {
    CHECK(next() == "ab from 1");
    CHECK(next({"b", "added later"}) == "b from 1");
    CHECK(next({}) == "nothing");
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: the interval and the pages outlast a restart") {
    schedule.finish("a");
    schedule.advance("b", 513);
    restart();
    CHECK(next() == "b from 513");
    CHECK(next({"a"}) == "nothing");
    CHECK(schedule.until_pass(kDayNs + kDayNs / 2) == 12h);
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: a new pass lets a slow replica finish first") {
    schedule.finish("a");
    schedule.advance("b", 513);
    schedule.begin_pass({"a", "b"}, 2 * kDayNs);
    CHECK(next() == "b from 513");
    schedule.finish("b");
    CHECK(next() == "a from 1");
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: a new pass forgets a former member") {
    schedule.begin_pass({"a"}, 2 * kDayNs);
    CHECK_FALSE(schedule.awaits("b"));
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: a failure delays only its replica, for an hour") {
    schedule.postpone("a", "it did not answer", now);
    CHECK(next() == "b from 1");
    now = now + 1h;
    CHECK(next() == "ab from 1");
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: a clock that was set back delays no pass") {
    CHECK(schedule.until_pass(kDayNs - 1) == 0s);
}

TEST_CASE_FIXTURE(DailyPass, "verify schedule: a damaged file leaves no page out") {
    schedule = {24h, parse_json(R"({"replicas": [{"endpoint": "a", "next_page": -7}, 5]})"), 0};
    CHECK(next() == "a from 1");
    CHECK(schedule.until_pass(kDayNs) == 0s);
}

#include "replicator/status/status_history.h"

#include <doctest/doctest.h>

namespace tanist {
namespace {

struct Watched : StatusHistory {
    Instant now;

    void sees(const std::string& fields) {
        now = now + std::chrono::seconds(2);
        add("{" + fields + "}", now);
    }
    const Sample& last() const { return samples().back(); }
    const std::string& said() const { return changes().back().sentence; }
};

TEST_CASE_FIXTURE(Watched, "status history: the rate of commits is unknown across a restart") {
    sees(R"("commits": 10)");
    CHECK_FALSE(last().commits_per_second);
    sees(R"("commits": 16)");
    CHECK(last().commits_per_second == 3);
    sees(R"("commits": 1)");
    CHECK_FALSE(last().commits_per_second);
}

TEST_CASE_FIXTURE(Watched, "status history: a replica without a primary does not know its lag") {
    const std::string rest =
        R"("engine": {"answers": true}, "data": "whole", "lag": {"seconds": 0})";
    sees(R"("link": "connected", )" + rest);
    CHECK(last().lag_seconds.size() == 1);
    sees(R"("link": "waiting", )" + rest);
    CHECK(last().lag_seconds.empty());
}

TEST_CASE_FIXTURE(Watched,
                  "status history: a problem that counts seconds begins once and ends once") {
    sees(R"("problems": {"silent": "silent for 9 s"})");
    sees(R"("problems": {"silent": "silent for 11 s"})");
    CHECK(said() == "problem: silent for 9 s");
    sees(R"("problems": {})");
    CHECK(said() == "ended: problem: silent for 11 s");
}

TEST_CASE_FIXTURE(Watched, "status history: a node that does not answer ends no problem") {
    sees(R"("problems": {"engine": "the disk is full"})");
    const size_t before = changes().size();
    add("", now);
    CHECK(changes().size() == before + 1);
    CHECK(said() == "this node does not answer");
}

TEST_CASE_FIXTURE(Watched, "status history: its memory is bounded") {
    for (int epoch = 0; epoch < 1000; ++epoch) sees(R"("epoch": )" + std::to_string(epoch));
    CHECK(now - samples().front().when == kSpan);
    CHECK(changes().size() == kChangesMax);
}

}  // namespace
}  // namespace tanist

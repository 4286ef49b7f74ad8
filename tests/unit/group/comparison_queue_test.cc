#include "replicator/group/comparison/comparison_queue.h"

#include <doctest/doctest.h>

#include <filesystem>

#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

struct Queued {
    Queued() {
        std::filesystem::create_directory(layout.directory);
        control = std::move(*Control::open(layout.control(), true, false));
        queue.emplace(layout, control);
        queue->add(names);
    }
    void finish(int files) {
        while (files-- > 0) queue->finish();
    }
    void start_again() {
        queue.emplace(layout, control);
        queue->resume(names);
    }
    void restart() {
        queue->keep();
        start_again();
    }
    // Finishes all turns, and returns their names and compared pages.
    std::string rest() {
        std::string turns;
        for (; queue->due().ns != INT64_MAX; queue->finish())
            turns += queue->turn().name + std::to_string(queue->turn().pages);
        return turns;
    }

    TempDir dir;
    Layout layout{dir.path(".group")};
    Control control;
    NameSet names{"a", "b", "c", "d"};
    std::optional<ComparisonQueue> queue;
};

}  // namespace

TEST_CASE_FIXTURE(Queued, "comparison_queue: a restart continues at the next page") {
    finish(1);
    queue->advance(7);
    restart();
    CHECK(rest() == "b7c0d0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: a postponed file makes a restart repeat no other") {
    queue->postpone({Errc::busy, "locked"});
    finish(2);
    restart();
    CHECK(rest() == "a0d0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: the files of an unfinished pass precede a new pass") {
    finish(2);
    queue->add(names);
    finish(1);
    restart();
    CHECK(rest() == "d0a0b0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: a finished pass leaves nothing for a restart") {
    restart();
    finish(4);
    restart();
    CHECK(rest() == "");
    CHECK(!path_exists(layout.comparing()));
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: a kept name counts only if the group has it") {
    queue->advance(7);
    names = {"c", "d"};
    restart();
    CHECK(rest() == "c0d0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: the kept pages of a differing file do not count") {
    queue->advance(7);
    REQUIRE(write_names(layout.differing(), {"a"}).ok());
    restart();
    CHECK(rest() == "a0b0c0d0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: a damaged queue makes the pass begin again") {
    finish(3);
    queue->keep();
    std::filesystem::resize_file(layout.comparing(), 12);
    start_again();
    CHECK(rest() == "a0b0c0d0");
}

TEST_CASE_FIXTURE(Queued, "comparison_queue: a request covers the pages that were passed") {
    queue->advance(7);
    REQUIRE(write_names(layout.compare_first(), {"a", "c"}).ok());
    queue->take_requests();
    queue->advance(9);
    SUBCASE("without a restart") { CHECK(rest() == "a9c0a0b0d0"); }
    SUBCASE("after a restart") {
        restart();
        CHECK(rest().starts_with("a0c0"));
    }
}

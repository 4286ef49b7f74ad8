#include "replicator/shm/pack_request.h"

#include <doctest/doctest.h>

#include <filesystem>

#include "tests/support/temp_dir.h"

namespace tanist {
namespace {

struct AskedGroup {
    AskedGroup() {
        std::filesystem::create_directory(layout.directory);
        control = std::move(*Control::open(layout.control(), true, false));
        packer = std::move(*WakePipe::make(layout.requests()));
    }
    PackQuestion ask(uint32_t ticket) {
        control->group.tickets.store(ticket);
        return {layout, control, writer, {"x.db"}};
    }
    void answer_and_overwrite(uint32_t ticket) {
        answer_requests(control, {ticket}, Lsn(5));
        answer_requests(control, {ticket + ControlGroup::kAnswers}, Lsn(6));
    }

    TempDir dir;
    Layout layout = Layout::of_group(dir.root());
    Control control;
    WakePipe packer, writer;
};

}  // namespace

TEST_CASE_FIXTURE(AskedGroup, "pack_request: 4,000 requests at once all reach the packer") {
    for (uint32_t ticket = 0; ticket < 4000; ++ticket) ask(ticket);
    CHECK(take_requests(packer).size() == 4000);
}

TEST_CASE_FIXTURE(AskedGroup, "pack_request: each of 10,000 writers finds its own answer") {
    constexpr uint32_t kFirst = UINT32_MAX - 5000;
    std::vector<PackQuestion> questions;
    for (uint32_t i = 0; i < 10000; ++i) questions.push_back(ask(kFirst + i));
    for (uint32_t i = 0; i < 10000; ++i) answer_requests(control, {kFirst + i}, Lsn(1 + i));
    for (uint32_t i = 0; i < 10000; ++i) REQUIRE(questions[i].answer(control) == Lsn(1 + i));
}

TEST_CASE_FIXTURE(AskedGroup, "pack_request: the answer to another ticket does not count") {
    PackQuestion question = ask(7);
    answer_and_overwrite(7 + (1 << 20));
    CHECK_FALSE(question.answer(control));
}

TEST_CASE_FIXTURE(AskedGroup, "pack_request: an answer from before the question does not count") {
    answer_and_overwrite(7);
    PackQuestion question = ask(7);
    answer_and_overwrite(7 + ControlGroup::kAnswers);
    CHECK_FALSE(question.answer(control));
}

TEST_CASE_FIXTURE(AskedGroup, "pack_request: an old entry with the same prefix does not count") {
    answer_requests(control, {7}, Lsn(5));
    PackQuestion question = ask(7 + (1 << 24));
    CHECK_FALSE(question.answer(control));
    answer_requests(control, {7 + (1 << 24)}, Lsn(5));
    CHECK(question.answer(control) == Lsn(5));
}

TEST_CASE_FIXTURE(AskedGroup, "pack_request: an answer of another boot does not count") {
    PackQuestion question = ask(7);
    answer_and_overwrite(7);
    REQUIRE(question.answer(control) == Lsn(5));
    ++control->boot[0];
    CHECK_FALSE(question.answer(control));
}

}  // namespace tanist

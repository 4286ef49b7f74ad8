#include "replicator/replica/log_writer.h"

#include <doctest/doctest.h>

#include "tests/support/eventually.h"
#include "tests/support/whole_records.h"
#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

constexpr uint64_t kRecords = 30;

// Commands as the net thread makes them, of the records of a primary's log.
struct StoreFixture : LogFixture {
    ReplicaShared shared{linked_sqlite(), Layout{dir.path("replica.db")}, Settings{}};
    LogWriter store{shared};
    RunEncoder encoder;
    RunSplitter splitter;

    StoreFixture() {
        REQUIRE(make_directory(shared.layout.directory).ok());
        shared.control = Control::open(shared.layout.control(), true, false).value();
        REQUIRE(shared.open_log(group_of(7)).ok());
        append(kRecords);
    }
    std::vector<StoreCommand> commands(uint64_t lsn) {
        auto reader = log->reader();
        const RecordHeader header = reader->header_of(Lsn(lsn)).value();
        const auto payload = std::make_shared<Bytes>(reader->payload(header).value());
        std::vector<StoreCommand> made;
        made.push_back(receiver_action::AppendBegin{header});
        made.push_back(receiver_action::AppendPart{*payload, Frame(payload, *payload)});
        made.push_back(receiver_action::AppendFinish{header});
        return made;
    }
    // As the next run of a session. The log is to take the first `kept` records.
    void hand_over_run(uint64_t from, uint64_t last, size_t kept) {
        const auto bytes = std::make_shared<Bytes>();
        for (uint64_t lsn = from; lsn <= last; ++lsn) {
            Bytes record;
            REQUIRE(log->reader()->read_run(Lsn(lsn), Lsn(lsn), kRunBytesMax, record).ok());
            encode_record(encoder, record, *bytes);
        }
        hand_over(receiver_action::AppendRun{splitter.split(*bytes, RunForm::steps).value(), kept,
                                             1, Frame(bytes, *bytes)});
    }
    void hand_over(StoreCommand command) {
        std::vector<StoreCommand> one{std::move(command)};
        store.hand_over(one);
    }
    // The end of the replica's log, once everything is handled.
    uint64_t stored_end() {
        store.start();
        store.stop();
        return shared.log->end().position.lsn.value;
    }
    bool append_here(uint64_t lsn) {
        std::vector<StoreCommand> made = commands(lsn);
        return store.append_here(made);
    }
    std::vector<std::string> told() {
        std::vector<std::string> said;
        for (const ReceiverEvent& event : shared.to_net.take()) {
            if (const auto* appended = std::get_if<receiver_event::Appended>(&event))
                said.push_back("appended " + std::to_string(appended->lsn.value));
            if (const auto* durable = std::get_if<receiver_event::Durable>(&event))
                said.push_back("durable " + std::to_string(durable->lsn.value));
        }
        return said;
    }
};

// Retention of a replica that has applied everything.
struct RetainFixture : LogFixture {
    Lsn first_kept(const std::string& archive_command) {
        Settings settings;
        settings.log_segment_bytes = 64 << 10;
        settings.archive.command = archive_command;
        ReplicaShared shared{linked_sqlite(), Layout{dir.path("replica.db")}, settings};
        REQUIRE(make_directory(shared.layout.directory).ok());
        shared.control = Control::open(shared.layout.control(), true, false).value();
        REQUIRE(shared.open_log(group_of(7)).ok());
        log = std::move(shared.log);
        append(1000);
        shared.log = std::move(log);
        shared.keep_from_lsn.store(1001);
        LogWriter store(shared);
        store.start();
        REQUIRE(testing::eventually([&] { return shared.control->log_first_lsn.load() != 0; }));
        store.stop();
        return shared.log->stat().first;
    }
};

}  // namespace

// Which of the two threads stores a record depends on the disk.
TEST_CASE_FIXTURE(StoreFixture,
                  "store_loop: records are reported in the log's order, from both threads") {
    store.start();
    for (uint64_t lsn = 1; lsn <= kRecords; ++lsn) {
        std::vector<StoreCommand> made = commands(lsn);
        if (store.append_here(made)) store.sync_here();
        store.hand_over(made);
    }
    store.stop();
    std::vector<std::string> appended = told();
    std::erase_if(appended, [](const std::string& said) { return said.starts_with("durable"); });
    REQUIRE(appended.size() == kRecords);
    for (uint64_t lsn = 1; lsn <= kRecords; ++lsn)
        CHECK(appended[lsn - 1] == "appended " + std::to_string(lsn));
}

TEST_CASE_FIXTURE(StoreFixture, "store_loop: nothing is stored here while the thread has work") {
    std::vector<StoreCommand> first = commands(1);
    store.hand_over(first);  // the thread is not started
    CHECK_FALSE(append_here(2));
    CHECK(told().empty());
}

TEST_CASE_FIXTURE(StoreFixture, "store_loop: what was stored here is durable when it stops") {
    store.start();
    REQUIRE(append_here(1));
    store.stop();
    CHECK(told() == std::vector<std::string>{"appended 1", "durable 1"});
}

TEST_CASE_FIXTURE(StoreFixture, "store_loop: a run builds on records that the log did not take") {
    hand_over_run(1, 2, 1);
    hand_over_run(2, 2, 1);  // no difference from its base
    hand_over_run(3, 3, 0);
    hand_over_run(3, 3, 1);
    CHECK(stored_end() == 3);
}

TEST_CASE_FIXTURE(StoreFixture, "store_loop: the runs of a new session build on zeros") {
    REQUIRE((log->begin(520) && log->write(commit_payload(1, 512, 0)) &&
             log->finish(commit_header(1)) && log->publish()));
    hand_over_run(1, kRecords, kRecords);
    hand_over(receiver_action::EndRuns{});
    encoder = {};
    splitter = {};
    hand_over_run(kRecords + 1, kRecords + 1, 1);
    CHECK(stored_end() == kRecords + 1);
}

TEST_CASE_FIXTURE(StoreFixture, "store_loop: a run builds on records that came after a failure") {
    hand_over_run(2, 3, 2);  // out of order
    hand_over_run(1, 1, 1);
    hand_over(receiver_action::AppendAbandon{});
    hand_over_run(1, 2, 2);
    CHECK(stored_end() == 2);
}

TEST_CASE_FIXTURE(RetainFixture, "store_loop: what is applied leaves a replica's log") {
    CHECK(first_kept("") > Lsn(1));
}

// What the primary has not archived when it is lost is archived from here.
TEST_CASE_FIXTURE(RetainFixture, "store_loop: a replica that may have to archive keeps its log") {
    CHECK(first_kept("cp %p /archive/%n") == Lsn(1));
}

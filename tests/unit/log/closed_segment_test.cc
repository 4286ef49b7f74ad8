// Segments that are ready for the archive.
#include <fcntl.h>

#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

struct ClosedFixture : LogFixture {
    const uint64_t per_segment = (options.segment_bytes - kRecordsAt) / kSmallRecordBytes;

    // One segment is closed: the next one has `more` records.
    void close_one(int more = 1) { append(static_cast<int>(per_segment) + more); }
    std::optional<ClosedSegment> closed(uint64_t after, uint64_t durable) {
        return log->next_closed(Lsn(after), Lsn(durable));
    }
    // The first one, and an open file that stays the same whatever its name becomes.
    ClosedSegment open_first() {
        let_go_of_everything();
        close_one();
        const auto first = closed(0, end_lsn());
        REQUIRE(first);
        file = *File::open(log_dir() + "/" + first->name, File::Mode::read);
        return *first;
    }
    Bytes content() const {
        Bytes bytes(file.stat()->bytes);
        REQUIRE(file.read_exactly_at(0, bytes).ok());
        return bytes;
    }
    // Retention drops whatever it may, until files are used again.
    void let_go_of_everything() {
        options.bytes_max = 1;
        REQUIRE(reopen());
    }
    void grow() {
        for (int i = 0; i < 400; ++i) {
            append(1);
            REQUIRE(log->retain(Lsn(0), 0).ok());
        }
    }

    bool is_in_log(FileId id) const {
        return std::ranges::any_of(list_directory(log_dir()).value(), [&](const std::string& name) {
            return stat_path(log_dir() + "/" + name)->id() == id;
        });
    }

    File file;
};

}  // namespace

TEST_CASE_FIXTURE(ClosedFixture,
                  "log: a segment is closed when the next one has a durable record") {
    close_one();
    CHECK_FALSE(closed(0, per_segment));
    const auto first = closed(0, per_segment + 1);
    REQUIRE(first);
    CHECK(first->name == segment_name(Lsn(1)));
    CHECK(first->previous == LogPoint{});
    CHECK(first->last.position.lsn == Lsn(per_segment));
}

TEST_CASE_FIXTURE(ClosedFixture,
                  "log: the last segment is never closed, and those before `after` are left out") {
    close_one();
    CHECK_FALSE(closed(per_segment, per_segment + 1));
    append(static_cast<int>(per_segment));
    const auto second = closed(per_segment, end_lsn());
    REQUIRE(second);
    CHECK(second->previous.position.lsn == Lsn(per_segment));
    CHECK(closed(per_segment - 1, end_lsn())->last.position.lsn == Lsn(per_segment));
}

TEST_CASE_FIXTURE(ClosedFixture, "log: an open segment keeps its bytes, also after a restart") {
    const ClosedSegment first = open_first();
    const Bytes before = content();
    REQUIRE(reopen());
    grow();
    CHECK(log->stat().first > first.last.position.lsn);
    CHECK(content() == before);
}

TEST_CASE_FIXTURE(ClosedFixture, "log: a segment that nobody has open is used again") {
    const std::string path = log_dir() + "/" + open_first().name;
    const FileId id = file.stat()->id();
    const OwnedFd keeps_inode(::open(path.c_str(), O_PATH));
    file.close();
    grow();
    CHECK(is_in_log(id));
}

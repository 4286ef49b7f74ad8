#include <doctest/doctest.h>

#include <filesystem>

#include "replicator/archive/base_file.h"
#include "replicator/archive/log_file.h"
#include "replicator/archive/restore.h"
#include "replicator/archive/retention.h"
#include "tests/unit/log/log_fixture.h"

using namespace tanist;
using namespace std::chrono_literals;

namespace {

namespace fs = std::filesystem;

UtcTime at(int second) { return UtcTime(std::chrono::seconds(second)); }
Position position(const char* text) { return *parse_position(text); }
std::shared_ptr<const LogCipher> key_of(uint8_t fill) {
    LogKey key;
    key.bytes.fill(fill);
    return std::make_shared<const LogCipher>(key);
}

// A log and its archive. Record n is written in second n + `clock`. A commit fills page 1 with one
// letter.
struct Archive : LogFixture {
    Location place = *parse_location(dir.path("archive"));
    std::unique_ptr<Store> store = open_store(place, -1);
    HistoryFolder history{*store, place, group_of(7), {}};
    Epoch epoch{1};
    int clock = 0;
    Position archived;
    uint64_t sequence = 0;
    DamagedBases damaged;

    Archive() {
        set_note_level(NoteLevel::error);
        add(RecordKind::gap, 0);
        add_base('0');
    }
    void add(RecordKind kind, char letter) {
        RecordHeader header = commit_header(kind == RecordKind::commit ? 1 : 0);
        header.kind = kind;
        header.epoch = epoch;
        header.subject = Lsn(kind == RecordKind::abort ? end_lsn() : 0);
        header.commit_time_ns = (static_cast<int64_t>(next_lsn()) + clock) * 1'000'000'000;
        const Bytes payload = commit_payload(header.page_count, 512, static_cast<uint8_t>(letter));
        REQUIRE((log->begin(payload.size()) && log->write(payload) && log->finish(header) &&
                 log->publish()));
    }
    void archive_through(uint64_t lsn) {
        while (archived.lsn.value < lsn) {
            archived = write_log_file(history, *log->reader(), archived, Lsn(lsn), ++sequence)
                           ->last.position;
        }
    }
    // One commit for each letter, in one log file.
    void commit(std::string_view letters) {
        for (const char letter : letters) add(RecordKind::commit, letter);
        archive_through(end_lsn());
    }
    void add_base(char letter, std::optional<LogPoint> from = {}) {
        FileWriter out(history, ArchivedFile::Kind::base);
        REQUIRE(out.write(Bytes(512, static_cast<uint8_t>(letter))));
        REQUIRE(out.finish(ArchivePoint::of(from.value_or(log->end())),
                           ArchivePoint::of(log->end()), at(static_cast<int>(end_lsn()) + clock),
                           0));
    }
    void go_back_to(LogPoint point, uint64_t new_epoch) {
        REQUIRE(log->reset(point));
        archived = point.position;
        epoch = Epoch(new_epoch);
    }
    Catalog catalog() const { return *history.list(HistoryFolder::Extent::all); }
    void expire(int horizon) const {
        const Result<RestorePlan> oldest = plan_restore(history, catalog(), at(horizon));
        if (!oldest) return;
        for (const ArchivedFile& file : expired_files(catalog(), *oldest, at(horizon), at(1000))) {
            REQUIRE(history.remove(file));
        }
    }
    // The letter in page 1, or '-' if the restore is refused.
    char restored(RestoreTarget target = {}) const {
        fs::remove(dir.path("out"));
        if (!restore(history, {target, dir.path("out")})) return '-';
        return static_cast<char>(read_file(dir.path("out"), 1 << 20)->front());
    }
    std::string restored_from(int second) const {
        std::string letters;
        for (; second <= static_cast<int>(end_lsn()); ++second) letters += restored(at(second));
        return letters;
    }
    HistorySpan span(uint8_t group, int began, int ended) {
        return {HistoryFolder(*store, place, group_of(group), {}),
                {at(began), "/db", group_of(static_cast<uint8_t>(group - 1))},
                at(ended),
                true};
    }
};

}  // namespace

TEST_CASE_FIXTURE(Archive, "log file: a commit that was taken back is in no restore") {
    commit("a");
    add(RecordKind::commit, 'x');
    add(RecordKind::abort, 0);
    archive_through(3);  // its ABORT is in the next file
    commit("b");
    CHECK(restored_from(1) == "0aaab");
}

TEST_CASE_FIXTURE(Archive, "log file: a record that the disk has changed is not archived") {
    add(RecordKind::commit, 'a');
    flip_byte(1, kRecordsAt + 2 * kRecordHeaderBytes + 100);
    CHECK(write_log_file(history, *log->reader(), {}, Lsn(2), 1).error().code == Errc::corrupt);
}

TEST_CASE_FIXTURE(Archive, "plan: a base is not used for a moment while it was being read") {
    commit("a");
    const LogPoint from = log->end();
    commit("bc");
    add_base('?', from);
    CHECK(restored_from(1) == "0abc");
    CHECK(plan_restore(history, catalog(), Latest{})->base.from == ArchivePoint::of(from));
}

TEST_CASE_FIXTURE(Archive, "plan: nothing leads across a GAP, not even a base that spans it") {
    commit("a");
    const LogPoint from = log->end();
    add(RecordKind::gap, 0);
    commit("b");
    add_base('?', from);
    commit("c");
    add_base('c');
    CHECK(restored_from(1) == "0a--c");
    CHECK(restored(at(2) + 1ms) == '-');
}

// Epoch 1: the primary's whole disk was put back. Epoch 2: a failover.
TEST_CASE_FIXTURE(Archive, "plan: the later branch wins, and takes no base of the other one") {
    commit("a");
    const LogPoint fork = log->end();
    commit("x");
    add_base('x');
    commit("yz");
    for (const uint64_t later : {1, 2}) {
        go_back_to(fork, later);
        commit(later == 1 ? "bc" : "de");
        CHECK(restored_from(1) + restored() == (later == 1 ? "0abcc" : "0adee"));
    }
    CHECK(restored(position("1:5")) == 'z');
}

TEST_CASE_FIXTURE(Archive, "plan: a clock that was wrong for a while hides no other moment") {
    commit("abc");
    SUBCASE("behind") { clock = -4; }
    SUBCASE("ahead") { clock = 500; }
    commit("x");
    clock = 0;
    commit("de");
    CHECK(std::string{restored(at(2)), restored(at(3)), restored(at(6)), restored(at(7))} ==
          "abde");
    CHECK(plan_restore(history, catalog(), at(3))->rivals.size() +
              plan_restore(history, catalog(), at(6))->rivals.size() ==
          1);
}

TEST_CASE_FIXTURE(Archive, "plan: a last commit from a clock that is behind is only a rival") {
    clock = 100;
    commit("a");
    clock = 0;
    commit("x");
    CHECK(restored(at(150)) == 'a');
    CHECK(plan_restore(history, catalog(), at(150))->rivals == std::vector{position("1:3")});
    CHECK(restored(at(500)) == 'x');  // the step is short for this distance
}

TEST_CASE_FIXTURE(Archive, "retention: each moment from the horizon on is restored as before") {
    for (const std::string letters : {"ab", "c", "def", "g", "hi"}) {
        if (letters == "g") add(RecordKind::gap, 0);
        const LogPoint from = log->end();
        commit(letters);
        add_base(letters.back(), letters == "c" ? log->end() : from);
    }
    const std::string all = restored_from(0);
    for (size_t horizon = 0; horizon < all.size(); ++horizon) {
        expire(static_cast<int>(horizon));
        CHECK(restored_from(static_cast<int>(horizon)) == all.substr(horizon));
    }
    CHECK(catalog().logs.size() + catalog().bases.size() == 2);
}

TEST_CASE_FIXTURE(Archive, "retention: a horizon in a gap keeps the last whole state before it") {
    for (const char letter : {'a', 'b', '-', 'd'}) {
        add(RecordKind::gap, 0);
        commit("");
        if (letter != '-') add_base(letter);
    }
    std::string kept = "--b-d";
    SUBCASE("all bases are whole") {}
    SUBCASE("one is damaged") {
        const ArchivedFile base = plan_restore(history, catalog(), at(3))->base;
        REQUIRE(replace_file(history.where(base.name()), view_of("rot")));
        CHECK(!remove_expired(history, catalog(), at(4) + 1ms, at(99), damaged));
        kept = "-a--d";
    }
    REQUIRE(remove_expired(history, catalog(), at(4) + 1ms, at(99), damaged));
    CHECK(restored_from(1) == kept);
}

TEST_CASE_FIXTURE(Archive, "retention: a discarded branch stays until it has expired itself") {
    commit("a");
    const LogPoint fork = log->end();
    commit("wxyz");
    go_back_to(fork, 2);
    commit("b");
    add_base('b');
    expire(4);
    CHECK(restored(position("1:6")) == 'z');
    expire(6);
    CHECK(catalog().logs.size() == 1);
}

TEST_CASE_FIXTURE(Archive,
                  "retention: a killed writer's parts go after an hour, others' files stay") {
    const std::string part = history.where(ArchivedFile().part_name(0));
    fs::create_directory(history.where("part"));
    for (const char* end : {"", ".new-17", ".txt"}) REQUIRE(replace_file(part + end, {}));
    const UtcTime now = utc_time_of(file_clock_ns());
    REQUIRE(remove_expired(history, catalog(), at(0), now + 2h, damaged));  // a wrong clock
    fs::last_write_time(part + ".txt", fs::last_write_time(part) + 2h);     // the store's clock
    REQUIRE(remove_expired(history, catalog(), at(0), now + 10min, damaged));
    CHECK(list_directory(history.where("part"))->size() == 3);
    REQUIRE(remove_expired(history, catalog(), at(0), now + 2h, damaged));
    CHECK(list_directory(history.where("part"))->size() == 1);
    CHECK(path_exists(part + ".txt"));
}

TEST_CASE("retention: the clock of a store goes on while it takes no write") {
    RetentionClock watched(100s);
    Catalog listed;
    listed.last_written = at(50);
    CHECK(watched.store_time(listed, Instant() + 10s) == at(50));
    CHECK(watched.store_time(listed, Instant() + 70s) == at(110));
    listed.last_written = at(90);
    CHECK(watched.store_time(listed, Instant() + 80s) == at(90));
}

TEST_CASE_FIXTURE(Archive, "retention: a clock that jumps is believed when it has lasted") {
    commit("a");
    RetentionClock watched(100s);
    CHECK(watched.horizon(catalog(), at(200), Instant()) == at(2 - 100));
    CHECK(watched.horizon(catalog(), at(300), Instant() + 100s) == at(200));
    CHECK(watched.horizon(catalog(), at(9000), Instant() + 110s) == at(2 - 100));
    CHECK(watched.horizon(catalog(), at(9100), Instant() + 210s) == at(9000));
    clock = 9000;
    commit("b");
    CHECK(RetentionClock(100s).horizon(catalog(), at(9050), Instant()) == at(2 - 100));
    CHECK(RetentionClock(100s).horizon(catalog(), at(9200), Instant()) == at(9003 - 100));
}

TEST_CASE_FIXTURE(Archive, "base: one that is dated ahead is followed by another, and expires") {
    for (const char letter : {'a', 'b'}) {
        commit({&letter, 1});
        clock = 5000;
        add_base(letter);
        clock = 0;
    }
    commit("c");
    CHECK(BaseSchedule(10s).step(*survey(history, {}, 0), 0s, at(99), {}) ==
          BaseSchedule::Verdict::make);
    REQUIRE(remove_expired(history, catalog(), at(4), at(1000), damaged));
    CHECK(catalog().bases.size() == 1);
    CHECK(restored() == 'c');
}

TEST_CASE_FIXTURE(Archive, "base: it is due by age if the database changed, and by a long replay") {
    using enum BaseSchedule::Verdict;
    commit("");
    CHECK(BaseSchedule(10s).step(*survey(history, {}, 0), 0s, at(99), {}) == not_due);
    commit("a");
    Survey found = *survey(history, {}, 0);
    CHECK(BaseSchedule(10s).step(found, 0s, at(99), {}) == make);
    CHECK(BaseSchedule(10s).step(found, 0s, at(5), {}) == not_due);
    found.latest->logs.back().bytes = 1 << 30;
    CHECK(BaseSchedule(10s).step(found, 0s, at(5), {}) == make);
}

TEST_CASE_FIXTURE(Archive,
                  "base: a primary leaves it to a replica as long as that one adds parts") {
    using enum BaseSchedule::Verdict;
    commit("a");
    Survey found = *survey(history, {}, 0);
    BaseSchedule schedule(10s);
    CHECK(schedule.step(found, 5s, at(99), Instant() + 10s) == leave_to_others);
    found.catalog.parts[1].emplace_back();
    CHECK(schedule.step(found, 5s, at(99), Instant() + 16s) == leave_to_others);
    CHECK(schedule.step(found, 5s, at(99), Instant() + 22s) == make);
}

TEST_CASE_FIXTURE(Archive, "base: a primary makes it if a replica begins again and again") {
    using enum BaseSchedule::Verdict;
    commit("a");
    Survey found = *survey(history, {}, 0);
    BaseSchedule schedule(10s);
    found.catalog.parts[1].resize(3);
    CHECK(schedule.step(found, 5s, at(99), Instant() + 10s) == leave_to_others);
    found.catalog.parts[2].resize(3);
    CHECK(schedule.step(found, 5s, at(99), Instant() + 16s) == make);
}

TEST_CASE_FIXTURE(Archive, "lineage: the time chooses among histories, unless two overlap") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 30, 40)};
    CHECK(*choose_history(spans, at(25)) == &spans[0]);
    CHECK(*choose_history(spans, at(99)) == &spans[1]);
    spans[0].ended = at(31);
    CHECK(choose_history(spans, at(99)).error().code == Errc::refused);
    CHECK(*choose_history(spans, at(25)) == &spans[0]);
}

TEST_CASE_FIXTURE(Archive,
                  "lineage: an unrelated history, or a position that two have, is refused") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 30, 40)};
    spans[0].end = position("1:9");
    spans[1].end = position("1:5");
    CHECK(!choose_history(spans, position("1:7")));  // the later one may not have archived it yet
    CHECK(!choose_history(spans, position("1:3")));
    spans[1].end = position("1:12");
    CHECK(*choose_history(spans, position("1:11")) == &spans[1]);
    spans[1].origin.parent = {};
    CHECK(!choose_history(spans, Latest{}));
}

TEST_CASE_FIXTURE(Archive, "lineage: a child of a parent that has not grown wins by any clock") {
    std::vector<HistorySpan> spans = {span(3, 70, 80), span(2, 50, 60), span(1, 30, 40)};
    SUBCASE("the child was behind") { spans[0] = span(3, 1, 2); }
    SUBCASE("both were behind") { spans[0] = span(3, 1, 2), spans[1] = span(2, 3, 4); }
    SUBCASE("the parent was ahead") { spans[1] = span(2, 5000, 6000); }
    for (HistorySpan& one : spans) one.end = one.origin.parent_end = position("1:9");
    order_by_descent(spans, at(1000));
    CHECK((*choose_history(spans, Latest{}))->history.group() == group_of(3));
    CHECK((*choose_history(spans, at(999)))->history.group() == group_of(3));
    CHECK((*choose_history(spans, at(35)))->history.group() == group_of(1));
}

TEST_CASE_FIXTURE(Archive, "lineage: a right clock follows two generations that were ahead") {
    std::vector<HistorySpan> spans = {span(1, 5000, 5100), span(2, 5200, 5300), span(3, 30, 40)};
    for (HistorySpan& one : spans) one.end = one.origin.parent_end = position("1:9");
    order_by_descent(spans, at(1000));
    CHECK((*choose_history(spans, at(999)))->history.group() == group_of(3));
}

TEST_CASE_FIXTURE(Archive, "lineage: two children whose clocks were behind are refused") {
    std::vector<HistorySpan> spans = {span(1, 30, 40), span(2, 1, 2), span(3, 3, 4)};
    spans[2].origin.parent = group_of(1);
    for (HistorySpan& one : spans) one.end = one.origin.parent_end = position("1:9");
    order_by_descent(spans, at(1000));
    CHECK(!choose_history(spans, Latest{}));
}

TEST_CASE_FIXTURE(Archive, "lineage: a parent that has grown beside its child is still refused") {
    std::vector<HistorySpan> spans = {span(1, 10, 31), span(2, 30, 40)};
    spans[0].end = position("1:10");
    spans[1].origin.parent_end = position("1:9");
    order_by_descent(spans, at(1000));
    CHECK(choose_history(spans, Latest{}).error().code == Errc::refused);
}

TEST_CASE_FIXTURE(Archive, "lineage: an abandoned line expires as a whole, from its end") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 30, 40), span(3, 50, 60),
                                      span(4, 70, 80), span(5, 90, 95)};
    spans[3].origin.parent = group_of(1);
    using Order = std::vector<const HistorySpan*>;
    CHECK(expired_histories(spans, spans[4], at(69), 0s) == Order{&spans[0]});
    CHECK(expired_histories(spans, spans[4], at(99), 0s) ==
          Order{&spans[2], &spans[1], &spans[0], &spans[3]});
}

TEST_CASE_FIXTURE(Archive, "lineage: a history expires when its successor reaches the horizon") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 30, 40), span(3, 50, 60)};
    CHECK(expired_histories(spans, spans[2], at(29), 0s).empty());
    CHECK(expired_histories(spans, spans[2], at(49), 0s).size() == 1);
    CHECK(expired_histories(spans, spans[2], at(99), 0s).size() == 2);
    spans[2].origin.database = "/staging";
    CHECK(expired_histories(spans, spans[2], at(99), 0s).empty());
}

TEST_CASE_FIXTURE(Archive, "retention: a damaged base takes the place of no other") {
    for (const char* letter : {"a", "b"}) commit(letter);
    add_base('b');
    const ArchivedFile newest = plan_restore(history, catalog(), Latest{})->base;
    REQUIRE(replace_file(history.where(newest.name()), view_of("rot")));
    CHECK(!remove_expired(history, catalog(), at(9), at(99), damaged));
    CHECK(remove_expired(history, catalog(), at(9), at(99), damaged));
    CHECK(restored() == 'b');
}

TEST_CASE("part: every flipped byte, every cut and another name are found") {
    for (const ArchiveKeys& keys : {ArchiveKeys{}, ArchiveKeys{key_of(1)}}) {
        PartBuilder builder(1);
        REQUIRE(builder.add(view_of("content")));
        const Bytes part = builder.finish("name", keys.empty() ? nullptr : keys[0].get(), {});
        CHECK((PartReader::open(part, "name", keys) && !PartReader::open(part, "other", keys)));
        for (size_t i = 0; i < part.size(); ++i) {
            Bytes flipped = part;
            flipped[i] ^= 1;
            CHECK(PartReader::open(flipped, "name", keys).error().code == Errc::corrupt);
            CHECK(!PartReader::open(Bytes(part.data(), part.data() + i), "name", keys));
        }
    }
}

// TANIST_REWRITE_GOLDEN=1 writes the files anew: only together with a new format version.
TEST_CASE_FIXTURE(Archive, "format: the golden archive of version 1 is restored") {
    const std::string golden = TANIST_SOURCE_DIR "/tests/golden/v1/archive";
    if (std::getenv("TANIST_REWRITE_GOLDEN") != nullptr) {
        commit("ab");
        history = HistoryFolder(*store, place, group_of(7), {key_of(1)});
        commit("c");
        REQUIRE(history.write_origin({at(1), "/srv/app.db", group_of(6)}));
        fs::remove_all(golden);
        fs::copy(place.path, golden, fs::copy_options::recursive);
    }
    const OpenArchive open = *open_archive(*parse_location(golden), {key_of(2), key_of(1)});
    history = open.histories.at(0).history;
    CHECK(open.histories[0].origin.database == "/srv/app.db");
    CHECK(std::string{restored(at(1)), restored(position("1:2")), restored()} == "0ac");
}

TEST_CASE_FIXTURE(Archive, "lineage: a history with a longer keep outlasts its successor's keep") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 30, 40)};
    spans[0].origin.keep = 100s;
    CHECK(expired_histories(spans, spans[1], at(124), 5s).empty());
    CHECK(expired_histories(spans, spans[1], at(125), 5s).size() == 1);
}

TEST_CASE_FIXTURE(
    Archive, "lineage: a child whose clock is ahead does not replace a parent that has grown") {
    std::vector<HistorySpan> spans = {span(1, 10, 20), span(2, 5000, 5100)};
    spans[0].end = position("1:9");
    spans[1].origin.parent_end = position("1:5");
    order_by_descent(spans, at(1000));
    CHECK(choose_history(spans, Latest{}).error().code == Errc::refused);
}

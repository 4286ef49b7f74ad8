#include "replicator/log/record_delta.h"

#include <random>

#include "replicator/log/page_delta.h"
#include "tests/support/whole_records.h"
#include "tests/unit/log/log_fixture.h"

namespace tanist {
namespace {

struct DeltaSession {
    RunEncoder sender;
    RunSplitter receiver;
    RunDecoder decoder;
    RunForm form = RunForm::steps;
    static inline std::vector<BlockMove> proposed;
    std::mt19937 dice{1};
    Bytes page = noise(4096);

    Bytes noise(size_t count) {
        Bytes bytes(count);
        for (uint8_t& byte : bytes) byte = static_cast<uint8_t>(dice());
        return bytes;
    }
    Bytes record(uint32_t number = 1) const {
        RecordHeader header = commit_header(1, static_cast<uint32_t>(page.size()));
        header.group = group_of(7);
        header.lsn = Lsn(number);
        header.payload_bytes = header.raw_bytes = raw_payload_bytes(1, header.page_bytes);
        Bytes run(kRecordHeaderBytes);
        seal_record(header, std::span(run).first<kRecordHeaderBytes>());
        ByteWriter(run).u64(number);
        ByteWriter(run).raw(page);
        return run;
    }
    // Returns the deltas, after the receiver has made the record from them.
    Bytes send(uint32_t number = 1) {
        Bytes deltas;
        const Bytes whole = record(number);
        const FindMoves propose = [](Bases, const ImageOf&) -> Result<std::vector<BlockMove>> {
            return proposed;
        };
        REQUIRE(encode_record(sender, whole, deltas, form == RunForm::steps ? nullptr : propose));
        const std::vector<DeltaRecord> records = receiver.split(deltas, form).value();
        REQUIRE((records.size() == 1 && decode_record(decoder, records[0]) == whole));
        return deltas;
    }
    Bytes send_with(std::vector<BlockMove> moves) {
        form = RunForm::with_moves;
        proposed = std::move(moves);
        return send();
    }
    void insert_pointer(size_t at) {
        page.insert(page.begin() + at, {0xAB, 0xCD});
        page.resize(page.size() - 2);
    }
};

}  // namespace

TEST_CASE_FIXTURE(DeltaSession, "deltas: a new cell pointer has the bytes of the format page") {
    send();
    insert_pointer(16);
    CHECK(send() == Bytes{0, 0, 192, 0, 0, 1, 0, 0,    0,    0,    0,    0,   0,
                          0, 0, 16,  0, 0, 2, 0, 0xAB, 0xCD, 0xEE, 0x0F, 0xFE});
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: any edits, page sizes and shared slots arrive unchanged") {
    for (int i = 0; i < 2000; ++i) {
        if (dice() % 20 == 0) page = noise(512u << dice() % 7);
        if (dice() % 2 == 0) insert_pointer(dice() % page.size());
        if (dice() % 3 == 0) std::rotate(page.begin(), page.begin() + 2, page.end());
        for (auto edits = dice() % 60; edits > 0; --edits) ++page[dice() % page.size()];
        const auto number = static_cast<uint32_t>(1 + dice() % 2 + dice() % 2 * 16384);
        REQUIRE(send(number).size() * 100 <= record().size() * 103);
    }
}

TEST_CASE("deltas: a copy takes the bytes of the base, although a step before has replaced them") {
    Bytes base{1, 2, 3, 4, 5, 6};
    const Bytes steps{2, 0, 8, 9, 2, 0, 0xFE, 0, 0, 2, 0, 0xFE};
    ByteReader in(steps);
    REQUIRE(apply_delta(in, base));
    CHECK(base == Bytes{8, 9, 1, 2, 3, 4});
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: a cut message is refused") {
    Bytes whole;
    SUBCASE("steps") { whole = send(); }
    SUBCASE("with moves") { whole = send_with({{0, 100, 50}}); }
    for (size_t size = 1; size < whole.size(); ++size)
        REQUIRE_FALSE(RunSplitter().split(ByteView(whole).first(size), form).ok());
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: a copy from outside the base is refused") {
    send();
    Bytes deltas = send();
    SUBCASE("before") { deltas.back() = 0xFF; }
    SUBCASE("behind") { deltas.back() = 1; }
    CHECK_FALSE(receiver.split(deltas, form).ok());
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: a short message cannot grow beyond the longest run") {
    send();
    Bytes many;
    for (int i = 0; i < 244; ++i) ByteWriter(many).raw(send());
    CHECK(receiver.split(many, form).ok());
    ByteWriter(many).raw(send());
    CHECK_FALSE(receiver.split(many, form).ok());
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: two blocks change places, and a third becomes zeros") {
    send();
    std::swap_ranges(&page[0], &page[32], &page[256]);
    std::fill_n(&page[64], 20, 0);
    const Bytes sent = send_with({{0, 256, 32}, {256, 0, 32}, {64, 64, 20}});
    CHECK(Bytes(sent.end() - 25, sent.end()) ==
          Bytes{3, 0, 0, 0, 0, 1, 32, 0, 0, 1, 0, 0, 32, 0, 64, 0, 64, 0, 20, 0, 0, 0, 0, 16, 0});
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: a page arrives unchanged after any moves") {
    const auto any = [&] { return static_cast<uint16_t>(dice() % 2500); };
    for (int i = 0; i < 500; ++i) send_with({{any(), any(), any()}, {any(), any(), any()}});
}

TEST_CASE_FIXTURE(DeltaSession, "deltas: a move beyond its page is refused") {
    page.assign(4096, 0);
    Bytes sent = send_with({{0, 1, 2000}, {2000, 2001, 2000}});
    const MutableBytes second = MutableBytes(sent).last(6 + 5);
    for (const BlockMove move :
         {BlockMove{4096, 0, 0}, {0, 4096, 0}, {4000, 0, 97}, {0, 4000, 97}, {0, 1, 2097}}) {
        SpanWriter(second).fields(move.from, move.to, move.bytes);
        CHECK_FALSE(RunSplitter().split(sent, form).ok());
    }
    SpanWriter(second).fields(uint16_t{0}, uint16_t{2000}, uint16_t{2096});
    CHECK(RunSplitter().split(sent, form).ok());
}

TEST_CASE("deltas: a chunk has the bytes of the format page, and is refused if it is cut") {
    Bytes plain{7, 7, 9}, chunk;
    plain.resize(2 + 512);
    RunEncoder().add_chunk(plain, Bytes{5, 0, 0, 0}, 512, chunk);
    CHECK(chunk == Bytes{0, 2, 0, 0, 2, 0, 0, 0, 7, 7, 5, 0, 0, 0, 1, 0, 9, 0xFF, 1, 0});
    for (size_t size = 0; size <= chunk.size(); ++size)
        CHECK(split_chunk(ByteView(chunk).first(size)).ok() == (size == chunk.size()));
}

TEST_CASE("deltas: a short message cannot grow beyond the longest chunk") {
    Bytes chunk;
    RunEncoder().add_chunk(Bytes(4 * 65536), Bytes(4 * 4), 65536, chunk);
    CHECK_FALSE(split_chunk(chunk).ok());
}

}  // namespace tanist

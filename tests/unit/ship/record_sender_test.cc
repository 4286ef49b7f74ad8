#include "replicator/primary/ship/record_sender.h"

#include <doctest/doctest.h>

#include "tests/support/whole_records.h"
#include "tests/unit/log/log_fixture.h"

using namespace tanist;

namespace {

// A log whose records are sent into lists of envelopes and bodies.
struct SenderFixture : LogFixture {
    std::vector<Envelope> envelopes;
    std::vector<Bytes> bodies;
    std::optional<SessionDeltas> deltas;

    replica_progress_event::Sent send(uint64_t from, uint64_t last, uint64_t budget = 8u << 20) {
        std::unique_ptr<LogReader> reader = log->reader();
        replica_progress_action::SendRecords action;
        action.lsn = Lsn(from);
        action.offset = 0;
        action.budget_bytes = budget;
        action.last = Lsn(last);
        const auto keep = [&](ByteView envelope, Bytes body) {
            auto decoded = decode_envelope(envelope);
            REQUIRE(decoded.ok());
            envelopes.push_back(*decoded);
            bodies.push_back(std::move(body));
            return true;
        };
        auto sent = send_records(*reader, action, keep, deltas ? &*deltas : nullptr);
        REQUIRE(sent.ok());
        return *sent;
    }
    // What the bodies hold, one after the other.
    Bytes stream() const {
        Bytes all;
        RunSplitter splitter;
        RunDecoder decoder;
        for (size_t i = 0; i < bodies.size(); ++i) {
            REQUIRE(bodies[i].size() <= kDataPrefixBytes + limits::kBodyBytesMax);
            const ByteView bytes = ByteView(bodies[i]).subspan(kDataPrefixBytes);
            if ((envelopes[i].flags & kDataDeltaChunk) != 0) {
                ByteWriter(all).raw(decode_chunk(decoder, split_chunk(bytes).value()));
                continue;
            }
            if ((envelopes[i].flags & kDataDeltas) == 0) {
                ByteWriter(all).raw(bytes);
                continue;
            }
            const bool has_moves = (envelopes[i].flags & kDataMoves) != 0;
            REQUIRE(has_moves == deltas->with_moves);
            const std::vector<DeltaRecord> records =
                splitter.split(bytes, has_moves ? RunForm::with_moves : RunForm::steps).value();
            for (const DeltaRecord& record : records)
                ByteWriter(all).raw(decode_record(decoder, record));
        }
        return all;
    }
    Bytes stored(uint64_t lsn) {
        std::unique_ptr<LogReader> reader = log->reader();
        auto header = reader->header_of(Lsn(lsn));
        REQUIRE(header.ok());
        Bytes bytes(header->record_bytes());
        REQUIRE(reader->read(Lsn(lsn), 0, bytes).ok());
        return bytes;
    }
    Bytes stored(uint64_t from, uint64_t last) {
        Bytes all;
        for (uint64_t lsn = from; lsn <= last; ++lsn) {
            Bytes one = stored(lsn);
            all.insert(all.end(), one.begin(), one.end());
        }
        return all;
    }
};

}  // namespace

TEST_CASE_FIXTURE(SenderFixture, "record_sender: short records share a message") {
    append(5, 2);
    auto sent = send(1, 5);
    CHECK(bodies.size() == 1);
    CHECK(sent.next == Lsn(6));
    CHECK(stream() == stored(1, 5));
    CHECK(envelopes[0].flags == kDataLast);
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: a long record goes out in chunks, alone") {
    options.segment_bytes = 4u << 20;
    REQUIRE(reopen());
    append(1);
    append(1, 600);
    append(1);
    auto sent = send(1, 3);
    CHECK(sent.next == Lsn(4));
    CHECK(bodies.size() == 1 + 5 + 1);
    CHECK(envelopes[1].flags == 0);
    CHECK(stream() == stored(1, 3));
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: records of several segments arrive in order") {
    append(100, 4);
    auto sent = send(3, 100);
    CHECK(sent.next == Lsn(101));
    CHECK(stream() == stored(3, 100));
    CHECK(log->stat().segments > 1);
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: nothing beyond the budget leaves") {
    append(100, 4);
    auto sent = send(1, 100, 100'000);
    CHECK(sent.body_bytes <= 100'000);
    CHECK(sent.next < Lsn(101));
    CHECK(stream() == stored(1, sent.next.value - 1));
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: deltas and long records arrive in order") {
    options = {.segment_bytes = 1u << 20, .deltas = true};
    SUBCASE("plain") {}
    SUBCASE("sealed") { options = {.cipher = std::make_shared<LogCipher>(LogKey{}), .seal = true}; }
    REQUIRE(reopen());
    deltas = {kRunBytesMax, true, true, {}};
    for (const uint32_t pages : {100, 1, 200, 3, 600, 126}) append(8, pages);
    CHECK(send(2, 48).next == Lsn(49));
    CHECK((stream() == stored(2, 48)));
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: an older replica gets no run beyond 64 KiB") {
    append(100, 4);
    deltas.emplace();
    const uint64_t whole = send(1, 100).body_bytes;
    CHECK(bodies.size() > whole / kRunRecordBytesMax);
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: deltas count against the budget as whole pages") {
    append(100, 4);
    deltas.emplace().run_bytes_max = kRunBytesMax;
    const auto sent = send(1, 100, 100'000);
    CHECK(sent.body_bytes ==
          bodies.size() * kDataPrefixBytes + stored(1, sent.next.value - 1).size());
    CHECK(sent.body_bytes <= 100'000);
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: unchanged pages of a long record do not travel") {
    deltas.emplace().in_chunks = true;
    for (const uint32_t page_bytes : {512, 4096, 65536}) {
        REQUIRE((try_append(600'000 / page_bytes, page_bytes) && log->publish()));
        send(end_lsn(), end_lsn());
        const size_t before = bodies.back().size();
        const size_t chunks = page_bytes == 65536 ? 9 : 10;
        CHECK(send(end_lsn(), end_lsn()).body_bytes ==
              chunks * kDataPrefixBytes + stored(end_lsn()).size());
        CHECK(bodies.back().size() < before / 50);
        CHECK(as_text(stream()).ends_with(as_text(stored(end_lsn()))));
    }
}

TEST_CASE_FIXTURE(SenderFixture, "record_sender: a long record goes whole if deltas cannot serve") {
    SUBCASE("an older replica") {
        append(1, 200);
        deltas.emplace();
    }
    SUBCASE("new pages") {
        append(1, 200);
        deltas = {kRunBytesMax, true, true, {}, 1};
    }
    SUBCASE("more than the cache") {
        append(1, kDeltaCacheBytes / 512);
        deltas.emplace().in_chunks = true;
    }
    send(1, 1);
    CHECK((envelopes.at(0).flags & kDataDeltaChunk) == 0);
}

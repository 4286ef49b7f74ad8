#include "replicator/primary/ship/send_window.h"

#include <doctest/doctest.h>

using namespace tanist;

namespace {

constexpr uint64_t kChunk = limits::kSentChunkBytes;

// A link with one queue. Each byte takes its time in it; `round_trip` comes on top.
struct Path {
    uint64_t bytes_a_second;
    Nanos round_trip = 20ms;
    SendWindow window = SendWindow::smallest();
    Instant now{1}, free_at{1};
    std::deque<std::pair<Instant, Pong>> pongs = {};
    Nanos longest_queue{0};
    int pings = 0;

    void ping() {
        if (const auto due = window.ping(now))
            ++pings, pongs.push_back({std::max(now, free_at) + round_trip, {due->bytes}});
    }
    void take_pong() {
        REQUIRE(!pongs.empty());
        now = std::max(now, pongs.front().first);
        window.pong(pongs.front().second, round_trip_allowed(2s, round_trip), now);
        pongs.pop_front(), ping();
    }
    void send(uint64_t bytes) {
        while (window.room() == 0 || (!pongs.empty() && pongs.front().first <= now)) take_pong();
        free_at = std::max(now, free_at) + Nanos(bytes * 1'000'000'000 / bytes_a_second);
        longest_queue = std::max(longest_queue, free_at - now);
        window.sent(bytes), ping();
    }
    // Returns the share of that time in which the link was busy.
    double flood(Nanos time) {
        uint64_t bytes = 0;
        longest_queue = Nanos(0);
        for (const Instant end = now + time; now < end; bytes += kChunk) send(kChunk);
        return static_cast<double>(bytes) / static_cast<double>(bytes_a_second * (time / 1s));
    }
};

}  // namespace

TEST_CASE("send window: it fills a link, and leaves half of the lease") {
    for (const uint64_t bytes_a_second : {125'000u, 250'000u, 1'000'000u, 100'000'000u}) {
        Path path{bytes_a_second};
        CHECK(path.flood(60s) > 0.95);
        CHECK(path.longest_queue < 1s);
    }
}

TEST_CASE("send window: it fills a link whose round trip is longer than the usual bound") {
    Path path{10'000'000, 900ms};
    path.flood(60s);
    CHECK(path.flood(60s) > 0.95);
    CHECK(path.longest_queue < 1s);
}

TEST_CASE("send window: it follows a link that becomes slow, and fast again") {
    Path path{10'000'000};
    path.flood(10s), path.bytes_a_second = 250'000, path.flood(30s), path.flood(30s);
    CHECK(path.longest_queue < 1s);
    path.bytes_a_second = 10'000'000;
    CHECK(path.flood(60s) > 0.95);
}

TEST_CASE("send window: small commits need few pings, and prove nothing about the link") {
    Path path{250'000};
    for (int commit = 0; commit < 8000; ++commit) path.now = path.now + 5ms, path.send(400);
    CHECK(path.pings < 100);
    CHECK(path.window.bytes() == SendWindow::kBytesMin);
}

TEST_CASE("send window: one that a late pong has closed sends the ping that opens it") {
    Path path{100'000'000};
    path.flood(1s);
    while (!path.pongs.empty()) path.take_pong();
    path.send(path.window.bytes() / 2), path.send(2 * kChunk), path.now = path.now + 1h;
    path.take_pong(), path.take_pong();
    CHECK(path.window.room() == path.window.bytes());
}

TEST_CASE("send window: a pong without a ping frees nothing, and an older replica gets no ping") {
    SendWindow window = SendWindow::smallest(), unbounded;
    window.sent(kChunk), window.pong({UINT64_MAX}, 1s, Instant{1}), unbounded.sent(1ull << 50);
    CHECK(window.room() == 0);
    CHECK((unbounded.room() > kChunk && !unbounded.ping(Instant{1})));
}

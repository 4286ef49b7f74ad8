#include "failover/core/values/hard_state.h"

#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

struct HardStateFixture {
    Bytes file = Bytes(kHardStateFileBytes, 0);
    int next_slot = 0;
    PastEvidence past;

    static HardState hard_state(uint64_t serial, uint64_t promised) {
        HardState hard_state;
        hard_state.serial = serial;
        hard_state.node = key_of(0);
        hard_state.promised = Epoch(promised);
        hard_state.voted = {Epoch(promised), key_of(1), 77};
        hard_state.policy = {{Epoch(promised), 2}, 1, AckLevel::applied, true};
        hard_state.commit_hint = {Epoch(1), Lsn(12)};
        hard_state.suspect = true;
        hard_state.boot.bytes.fill(3);
        hard_state.config = config_of(3, 2, 1);
        return hard_state;
    }
    // `bytes`: how much of the slot reaches the disk.
    void write(const HardState& hard_state, size_t bytes) {
        const Bytes slot = encode_slot(hard_state);
        std::copy_n(slot.begin(), bytes, file.begin() + next_slot * long{kHardStateSlotBytes});
        next_slot = 1 - next_slot;
    }
    void write(const HardState& hard_state) { write(hard_state, kHardStateSlotBytes); }
    LoadedHardState load() const { return *judge_hard_state_file(file, key_of(0), past); }
};

}  // namespace

TEST_CASE_FIXTURE(HardStateFixture, "ballot: a slot keeps every field") {
    const HardState one = hard_state(1, 5);
    write(one);
    const LoadedHardState loaded = load();
    CHECK(loaded.condition == HardStateCondition::good);
    CHECK(*loaded.hard_state == one);
}

TEST_CASE_FIXTURE(HardStateFixture,
                  "ballot: the newest valid slot wins, the other is written next") {
    write(hard_state(1, 5));
    write(hard_state(2, 6));
    CHECK(load().hard_state->promised == Epoch(6));
    CHECK(load().next_slot == 0);
    write(hard_state(3, 7));
    CHECK(load().hard_state->promised == Epoch(7));
    CHECK(load().next_slot == 1);
}

// Whatever part of a slot was written when the power went, the hard state before it is there.
TEST_CASE_FIXTURE(HardStateFixture, "ballot: a torn write loses the new ballot only") {
    write(hard_state(1, 5));
    write(hard_state(2, 6));
    const Bytes before = file;
    const size_t used = 16 + size_t{before[8]} + 256 * size_t{before[9]} + 8;
    for (size_t bytes = 0; bytes < used; ++bytes) {
        file = before;
        next_slot = 0;
        write(hard_state(3, 7), bytes);
        CHECK(load().condition == HardStateCondition::good);
        CHECK(load().hard_state->promised == Epoch(6));
    }
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: a flipped bit is never another ballot") {
    const Bytes slot = encode_slot(hard_state(1, 5));
    for (size_t i = 0; i < 700; ++i) {
        Bytes damaged = slot;
        damaged[i] ^= 1;
        CHECK_FALSE(decode_slot(damaged).ok());
    }
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: a new node has none, and that is no loss") {
    CHECK(judge_hard_state_file({}, key_of(0), past)->condition == HardStateCondition::fresh);
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: VOTEAMNESIA, a file without a valid slot is a loss") {
    CHECK(load().condition == HardStateCondition::lost);
    file.resize(100);
    CHECK(load().condition == HardStateCondition::lost);
    file.clear();
    past.member_before = true;
    CHECK(load().condition == HardStateCondition::lost);
    past = {false, Epoch(2), Epoch(0)};
    CHECK(load().condition == HardStateCondition::lost);
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: one that is older than log or token is a loss") {
    write(hard_state(1, 5));
    past.log_epoch = Epoch(6);
    CHECK(load().condition == HardStateCondition::lost);
    past = {true, Epoch(5), Epoch(6)};
    CHECK(load().condition == HardStateCondition::lost);
    past = {true, Epoch(5), Epoch(5)};
    CHECK(load().condition == HardStateCondition::good);
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: another node's file is a loss") {
    write(hard_state(1, 5));
    CHECK(judge_hard_state_file(file, key_of(1), past)->condition == HardStateCondition::lost);
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: a later version is refused with both numbers") {
    write(hard_state(1, 5));
    file[4] = 9;
    const auto loaded = judge_hard_state_file(file, key_of(0), past);
    REQUIRE_FALSE(loaded.ok());
    CHECK(loaded.error().code == Errc::version);
    CHECK(loaded.error().message.find("version 9") != std::string::npos);
    CHECK(loaded.error().message.find("reads 1") != std::string::npos);
}

TEST_CASE_FIXTURE(HardStateFixture, "ballot: the largest config fits into a slot") {
    HardState big = hard_state(1, 5);
    big.config = config_of(static_cast<int>(kMembersMax), 0, 1);
    CHECK(encode_slot(big).size() == kHardStateSlotBytes);
    CHECK(*decode_slot(encode_slot(big)) == big);
}

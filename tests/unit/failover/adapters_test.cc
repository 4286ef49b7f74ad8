// The adapters: Ed25519 signatures and the hard state on a real disk.
#include <doctest/doctest.h>

#include "failover/adapters/hard_state_store.h"
#include "replicator/peer/peer_auth.h"
#include "tests/support/temp_dir.h"
#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

HardState hard_state_of(uint64_t serial, uint64_t promised) {
    HardState hard_state;
    hard_state.serial = serial;
    hard_state.node = key_of(0);
    hard_state.promised = Epoch(promised);
    hard_state.config = config_of(3, 0, 1);
    return hard_state;
}

}  // namespace

TEST_CASE("signer: what one signs all others verify, and nothing else") {
    const IdentitySigner a(*Identity::create()), b(*Identity::create());
    const Bytes message = {1, 2, 3};
    Signature signature = a.sign(message);
    CHECK(b.verify(a.self(), message, signature));
    CHECK_FALSE(b.verify(b.self(), message, signature));
    CHECK_FALSE(b.verify(a.self(), Bytes{1, 2, 4}, signature));
    signature.bytes[10] ^= 1;
    CHECK_FALSE(b.verify(a.self(), message, signature));
}

TEST_CASE("ballot_store: what was written is found, the newest of it") {
    const TempDir dir;
    auto store = HardStateStore::open(dir.root(), key_of(0), false, Epoch(0));
    REQUIRE(store.ok());
    CHECK(store->found().condition == HardStateCondition::fresh);
    const Token token = token_of(config_of(3, 0, 1), 4, 1, {0, 1});
    REQUIRE(store->write(hard_state_of(1, 3), std::nullopt).ok());
    REQUIRE(store->write(hard_state_of(2, 4), token).ok());
    auto again = HardStateStore::open(dir.root(), key_of(0), true, Epoch(4));
    REQUIRE(again.ok());
    CHECK(again->found().condition == HardStateCondition::good);
    CHECK(*again->found().hard_state == hard_state_of(2, 4));
    CHECK(again->found().token == token);
    REQUIRE(again->write(hard_state_of(3, 5), std::nullopt).ok());
    CHECK(
        HardStateStore::open(dir.root(), key_of(0), true, Epoch(0))->found().hard_state->promised ==
        Epoch(5));
}

TEST_CASE("ballot_store: a removed file is a loss, not a beginning") {
    const TempDir dir;
    REQUIRE(HardStateStore::open(dir.root(), key_of(0), false, Epoch(0))
                ->write(hard_state_of(1, 3), std::nullopt)
                .ok());
    REQUIRE(remove_path(dir.root() + "/ballot").ok());
    CHECK(HardStateStore::open(dir.root(), key_of(0), true, Epoch(0))->found().condition ==
          HardStateCondition::lost);
}

TEST_CASE("ballot_store: a damaged token is as good as none, the ballot stands") {
    const TempDir dir;
    auto store = HardStateStore::open(dir.root(), key_of(0), false, Epoch(0));
    REQUIRE(store->write(hard_state_of(1, 4), token_of(config_of(3, 0, 1), 4, 1, {0, 1})).ok());
    REQUIRE(replace_file(dir.root() + "/token", Bytes{1, 2, 3}).ok());
    auto again = HardStateStore::open(dir.root(), key_of(0), true, Epoch(0));
    REQUIRE(again.ok());
    CHECK_FALSE(again->found().token.has_value());
    CHECK(again->found().condition == HardStateCondition::good);
}

TEST_CASE("ballot_store: a directory that is away proves no lost vote and no fresh voter") {
    const TempDir dir;
    for (const bool member_before : {false, true})
        CHECK_FALSE(HardStateStore::open(dir.root() + "/away", key_of(0), member_before, {}).ok());
}

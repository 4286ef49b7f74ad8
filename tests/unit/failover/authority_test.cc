#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

namespace tanist::failover {
namespace {

void add_authoritys_grant(Token& token, int signed_by) {
    Grant grant{authority_key("here"), false, {}, {}};
    grant.signature = SimSigner(signed_by).sign(signed_bytes(token.terms, grant));
    token.grants.push_back(grant);
}

const std::string kRecord =
    "tanist=1 group=02020202020202020202020202020202 epoch=7 "
    "holder=0101010101010101010101010101010101010101010101010101010101010101 base=7:40 end=41 "
    "config=2:3 policy=7:1 k=0 level=2 paused=0 in_use=1 write=99:5 sum=9374113440930240649";

TEST_CASE("authority: the record's format is fixed") {
    const AuthorityRecord record{config_of(2, 0, 1).group,
                                 Epoch(7),
                                 key_of(0),
                                 {Epoch(2), 3},
                                 {Epoch(7), Lsn(40)},
                                 Lsn(41),
                                 {.id = {Epoch(7), 1}},
                                 true,
                                 99,
                                 5};
    CHECK(to_string(record) == kRecord);
    CHECK(parse_authority_record(kRecord) == record);
}

TEST_CASE("authority: a record that is cut or changed anywhere is none") {
    for (size_t at = 0; at < kRecord.size(); ++at) {
        std::string changed = kRecord;
        changed[at] ^= 1;
        CHECK_FALSE(parse_authority_record(changed));
        CHECK_FALSE(parse_authority_record(kRecord.substr(0, at)));
    }
}

TEST_CASE_FIXTURE(VoterFixture, "authority: its grant does not end a promise to an older leader") {
    config = config_with_authority(4);
    restart();
    adopt(1, 1);
    renew(1, 1);
    Token token = token_of(config, 2, 2, {2, 3, 1});
    add_authoritys_grant(token, 2);
    REQUIRE(voter->adopt(token).ok());
    SUBCASE("in one process") { persist(); }
    SUBCASE("after a restart") { crash(true); }
    SUBCASE("after a reboot") { crash(false); }
    renew(2, 2);
    CHECK(find_message<RenewAck>(actions) == nullptr);
    pass(config.timing.promise - 1ms);
    renew(2, 2);
    pass(1ms);
    CHECK(voter->campaign_after() > now + config.timing.heartbeat);
    renew(2, 2);
    CHECK(find_message<RenewAck>(actions) != nullptr);
}

TEST_CASE("authority: only the candidate signs its grant") {
    const Config config = config_with_authority(2);
    for (const int signed_by : {0, 1}) {
        Token token = token_of(config, 2, 0, {0});
        add_authoritys_grant(token, signed_by);
        CHECK(verify(token, config, SimSigner(1)).ok() == (signed_by == 0));
    }
}

TEST_CASE("authority: a member that may not lead cannot claim its grant") {
    Config config = config_with_authority(2);
    config.members[0].nofailover = true;
    Token token = token_of(config, 2, 0, {0});
    add_authoritys_grant(token, 0);
    CHECK_FALSE(verify(token, config, SimSigner(1)).ok());
    token.terms.kind = VoteKind::accept_loss;
    CHECK_FALSE(has_quorum(token, config));
}

TEST_CASE("authority: a hand-over that relies on it needs the data grants") {
    const Config config = config_with_authority(4);
    Token token = token_of(config, 4, 0, {0, 1});
    token.terms.kind = VoteKind::handover;
    add_authoritys_grant(token, 0);
    CHECK_FALSE(has_quorum(token, config));
}

TEST_CASE(
    "authority: the last leader is elected again over its own degrade, not over a later one") {
    const Config config = config_with_authority(2);
    Token token = token_of(config, 6, 0, {0}, point(4, 10));
    add_authoritys_grant(token, 0);
    token.grants.back().policy = {.id = {Epoch(4), 1}, .k = 0};
    CHECK_FALSE(has_quorum(token, config));
    token.terms.kind = VoteKind::again;
    CHECK(has_quorum(token, config));
    token.grants.back().policy.id.epoch = Epoch(5);
    CHECK_FALSE(has_quorum(token, config));
}

TEST_CASE_FIXTURE(ClusterFixture, "authority: a replica forgets failed writes beside a leader") {
    make(config_with_authority(2));
    run(30s);
    const int leader = primary();
    authority_is_full = cut[leader] = true;
    run(3 * config.timing.lease / 4);
    CHECK_FALSE(node(1 - leader).view().authority->would_elect);
    authority_is_full = cut[leader] = false;
    run(30s);
    CHECK(node(1 - leader).view().authority->would_elect);
}

TEST_CASE_FIXTURE(ClusterFixture, "authority: a leader's next Node goes on with its series") {
    make(degrading(config_with_authority(2)));
    run(30s);
    const int leader = primary();
    cut[1 - leader] = true;
    run(10s);
    restart_in_process(leader);
    run(config.timing.lease / 2);
    CHECK(is_open(leader));
}

TEST_CASE("authority: a group has at most one") {
    Config config = config_with_authority(2);
    CHECK(why_invalid(config) == "");
    config.members.push_back({.node = authority_key("there"), .witness = true});
    CHECK(why_invalid(config).find("at most one authority") != std::string::npos);
}

}  // namespace
}  // namespace tanist::failover

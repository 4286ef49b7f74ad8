// Whole nodes in a small cluster with instant messages and disks: elections, commits, hand-over.
#include "failover/core/node.h"

#include <doctest/doctest.h>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

// Three data members, k = 1, with a primary.
struct Three : ClusterFixture {
    int old = -1;
    Three() { elect(config_of(3, 0, 1)); }
    void elect(const Config& with) {
        make(with);
        run(1s);
        old = primary();
        REQUIRE(old >= 0);
        REQUIRE(is_open(old));
    }
    int other(int than) const { return (than + 1) % 3; }
};

// The same with k = 0.
struct Asynchronous : ClusterFixture {
    struct Fault {
        bool writable, lacks_commits;
    };
    int old = -1;
    explicit Asynchronous(uint64_t lag_max = 0) {
        Config with = config_of(3, 0, 0);
        with.lag_max_on_failover = lag_max;
        make(with);
        run(1s);
        old = primary();
    }
    // The primary's disk makes no progress in this time.
    void fail_disk(Fault fault, Nanos time) {
        LogState& log = logs.at(static_cast<size_t>(old));
        log.writable = fault.writable;
        log.lacks_commits = fault.lacks_commits;
        step(old, event::LogMoved{log});
        for (const Instant end = now + time; now < end; now = now + 10ms) {
            for (int i = 0; i < 3; ++i)
                step(i, i == old ? Event(event::Tick{}) : Event(event::Progress{}));
        }
    }
};

}  // namespace

TEST_CASE_FIXTURE(Three, "node: a new group elects one primary, and it opens") {
    int holders = 0;
    for (auto& node : nodes) holders += node->leader().active();
    CHECK(holders == 1);
    CHECK(node(old).leader().committed().lsn == Lsn(1));
}

TEST_CASE_FIXTURE(Three, "node: V2, an isolated replica changes nothing when it comes back") {
    const Epoch before = node(old).leader().epoch();
    cut[other(old)] = true;
    run(10s);
    CHECK(is_open(old));
    cut[other(old)] = false;
    run(10s);
    CHECK(primary() == old);
    CHECK(node(old).leader().epoch() == before);
}

TEST_CASE_FIXTURE(Three, "node: B17a, a primary that is alone closes its gate, then is replaced") {
    cut[old] = true;
    const Instant lost = now;
    while (now < gates[static_cast<size_t>(old)].until) run(10ms);
    CHECK(now - lost <= config.timing.lease);
    CHECK(primary() == -1);  // nobody opens before the gate is closed
    run(config.timing.promise);
    const int next = primary();
    REQUIRE(next >= 0);
    CHECK(next != old);
    CHECK(is_open(next));
    CHECK_FALSE(is_open(old));
}

TEST_CASE_FIXTURE(Three, "node: answers that come too late for a lease get no renewals") {
    drops = {{other(old), old}, {other(other(old)), old}};
    run(config.timing.lease);
    const Epoch epoch = node(old).leader().epoch();
    const auto answer_after = [&](Nanos trip) {
        const PromiseAnswer answer{static_cast<uint64_t>((now + -trip).ns), epoch, {}, false};
        return node(old).step(event::Received{key_of(other(old)), answer}, now);
    };
    CHECK(find_message<Renew>(answer_after(config.timing.lease - config.timing.guard)) == nullptr);
    CHECK(find_message<Renew>(answer_after(config.timing.heartbeat)) != nullptr);
}

TEST_CASE_FIXTURE(VoterFixture, "voter: its patience doubles with each change of candidate") {
    const auto patience_after_vote = [&](uint64_t epoch, int candidate) {
        pass(config.timing.promise);
        ask(epoch, candidate);
        return (voter->campaign_after() - now) / config.timing.round;
    };
    CHECK(patience_after_vote(1, 1) == 10);
    CHECK(patience_after_vote(2, 2) == 20);
    CHECK(patience_after_vote(3, 2) == 10);
    CHECK(patience_after_vote(4, 1) == 20);
    adopt(4, 1);
    renew(4, 1);
    CHECK(patience_after_vote(5, 2) == 10);
}

TEST_CASE("node: a primary gets its lease back from a witness, which never speaks first") {
    ClusterFixture cluster;
    cluster.make(config_of(2, 1, 0));
    cluster.run(1s);
    const int leader = cluster.primary();
    cluster.cut[1 - leader] = cluster.cut[2] = true;
    cluster.run(10s);
    cluster.cut[2] = false;
    cluster.run(cluster.config.timing.heartbeat + 10ms);
    CHECK(cluster.is_open(leader));
}

TEST_CASE_FIXTURE(Three, "node: an old primary that returns steps down before it serves") {
    cut[old] = true;
    run(6s);
    const int next = primary();
    cut[old] = false;
    run(2 * config.timing.heartbeat);
    CHECK_FALSE(node(old).leader().active());
    CHECK(gates[static_cast<size_t>(old)].state == GateState::closed);
    CHECK(node(old).admit(node(next).leader().epoch(), key_of(next)) == Voter::Admission::take);
}

TEST_CASE_FIXTURE(Three, "node: a restart never restores the role") {
    NodeStart start;
    start.config = config;
    start.voter.hard_state = node(old).voter().hard_state();
    start.voter.condition = HardStateCondition::good;
    start.voter.token = node(old).voter().token();
    start.log = logs[static_cast<size_t>(old)];
    Actions actions;
    Node again(start, *signers[static_cast<size_t>(old)], now, actions);
    CHECK_FALSE(again.leader().active());
    const auto* gate = find_action<action::SetGate>(actions);
    REQUIRE(gate != nullptr);
    CHECK(gate->gate.state == GateState::closed);
}

TEST_CASE_FIXTURE(
    Three, "node: B14, a switchover passes the epoch on at once, without a promise to wait") {
    const int to = other(old);
    const Instant asked = now;
    step(old, event::SwitchOver{key_of(to)});
    run(100ms);
    CHECK(primary() == to);
    CHECK(is_open(to));
    CHECK(now - asked < 200ms);
    CHECK_FALSE(node(old).leader().active());
    CHECK(node(to).voter().token()->terms.kind == VoteKind::handover);
}

TEST_CASE_FIXTURE(Three,
                  "node: B14, a target that does not catch up is given up, the old goes on") {
    const int to = other(old);
    const Epoch before = node(old).leader().epoch();
    cut[to] = true;
    append(old, before.value);
    step(old, event::SwitchOver{key_of(to)});
    CHECK(gates[static_cast<size_t>(old)].state == GateState::waiting);
    run(config.timing.drain + 100ms);
    CHECK(primary() == old);
    CHECK(is_open(old));
    CHECK(node(old).leader().epoch() == before);
    CHECK(reports.back().find("given up") != std::string::npos);
}

TEST_CASE_FIXTURE(Three, "node: a switchover to nobody is refused, nothing happens") {
    step(old, event::SwitchOver{key_of(77)});
    CHECK(reports.back().find("refused") != std::string::npos);
    CHECK(is_open(old));
}

TEST_CASE_FIXTURE(Three, "node: a successor that has missed the release gets it again") {
    const int to = (old + 1) % 3;
    run(300ms);
    cut[to] = true;
    step(old, event::SwitchOver{key_of(to)});
    run(50ms);
    cut[to] = false;
    run(200ms);
    CHECK(primary() == to);
}

TEST_CASE("node: a switchover of an asynchronous group needs no third member") {
    ClusterFixture cluster;
    cluster.make(config_of(3, 0, 0));
    cluster.run(1s);
    const int old = cluster.primary();
    const int to = (old + 1) % 3;
    cluster.run(300ms);
    cluster.cut[(old + 2) % 3] = true;
    cluster.step(old, event::SwitchOver{key_of(to)});
    cluster.run(200ms);
    CHECK(cluster.primary() == to);
    CHECK(cluster.is_open(to));
}

TEST_CASE_FIXTURE(Three, "node: C1, a commit needs k acknowledgements and the own copy") {
    cut[other(old)] = cut[other(other(old))] = true;
    const Lsn before = node(old).leader().committed().lsn;
    append(old, node(old).leader().epoch().value);
    CHECK(node(old).leader().committed().lsn == before);
    cut[other(old)] = false;
    follow(other(old), old);
    CHECK(node(old).leader().committed().lsn == before.next());
}

TEST_CASE("node: C1, nothing commits before a majority has the leader's config") {
    ClusterFixture cluster;
    Config newer = config_of(4, 0, 1);
    newer.id.version = 2;
    cluster.make(newer);
    Actions first;
    for (const int i : {1, 2}) {
        const NodeStart start{config_of(3, 0, 1), {}, {}, 0};
        cluster.nodes[i] = std::make_unique<Node>(start, *cluster.signers[i], cluster.now, first);
        cluster.step(i, event::MayStand{false});
        cluster.perform(i, first);
    }
    cluster.run(1s);
    REQUIRE(cluster.primary() == 0);
    CHECK(cluster.node(0).leader().committed().lsn == Lsn(0));
}

TEST_CASE_FIXTURE(Three, "node: C2, what the primary has not synced itself is not committed") {
    LogState& log = logs[static_cast<size_t>(old)];
    const Lsn before = node(old).leader().committed().lsn;
    const Epoch epoch = node(old).leader().epoch();
    log.end = point(epoch.value, log.end.position.lsn.value + 1);
    step(old, event::LogMoved{log});
    const Lsn end = log.end.position.lsn;
    for (int i : {other(old), other(other(old))}) {
        step(old, event::Acknowledged{key_of(i), epoch, end, before});
    }
    CHECK(node(old).leader().committed().lsn == before);
    log.durable = end;
    step(old, event::LogMoved{log});
    CHECK(node(old).leader().committed().lsn == end);
}

TEST_CASE_FIXTURE(Three, "node: L5, an answer to a renewal from the future extends no lease") {
    const Instant before = node(old).leader().lease_until();
    const Epoch epoch = node(old).leader().epoch();
    now = now + 1ms;
    step(old, event::Received{key_of(other(old)), RenewAck{epoch, now + 1ns, epoch}});
    CHECK(node(old).leader().lease_until() == before);
    step(old, event::Received{key_of(other(old)), RenewAck{epoch, now, epoch}});
    CHECK(node(old).leader().lease_until() == now + config.timing.lease);
}

TEST_CASE_FIXTURE(Three, "node: acks of another epoch count nothing") {
    append(old, node(old).leader().epoch().value);
    const Lsn end = logs[static_cast<size_t>(old)].end.position.lsn;
    const Lsn before = node(old).leader().committed().lsn;
    step(old, event::Acknowledged{key_of(other(old)), Epoch(0), end, end});
    CHECK(node(old).leader().committed().lsn == before);
}

TEST_CASE_FIXTURE(Three, "node: L6, a primary whose disk makes no progress gives its epoch up") {
    const Epoch before = node(old).leader().epoch();
    const Instant begin = now;
    while (node(old).leader().active() && now - begin < 5s) {
        now = now + 10ms;
        for (int i = 0; i < 3; ++i) {
            if (i != old) step(i, event::Progress{});
            step(i, event::Tick{});
        }
    }
    CHECK(now - begin <= config.timing.lease + config.timing.heartbeat + 10ms);
    run(300ms);
    REQUIRE(primary() >= 0);
    CHECK(primary() != old);
    CHECK(node(primary()).leader().epoch() > before);
}

TEST_CASE("node: a witness writes its newest watermark when it is stopped") {
    ClusterFixture cluster;
    cluster.make(config_of(2, 1, 0));
    cluster.run(1s);
    const int leader = cluster.primary();
    cluster.append(leader, cluster.node(leader).leader().epoch().value);
    cluster.run(1s);
    const Actions actions = cluster.node(2).step(event::CleanStop{}, cluster.now);
    REQUIRE(find_action<action::Persist>(actions) != nullptr);
    CHECK(find_action<action::Persist>(actions)->hard_state.commit_hint.lsn == Lsn(2));
}

TEST_CASE("node: on_app_exit = release, the others need not wait") {
    ClusterFixture cluster;
    Config config = config_of(3, 0, 1);
    config.on_app_exit = OnAppExit::release;
    cluster.make(config);
    cluster.run(1s);
    const int old = cluster.primary();
    cluster.step(old, event::AppGone{});
    cluster.run(200ms);
    REQUIRE(cluster.primary() >= 0);
    CHECK(cluster.primary() != old);
}

TEST_CASE_FIXTURE(Three, "node: a log that cannot be written gives the lease back at once") {
    logs[static_cast<size_t>(old)].writable = false;
    step(old, event::LogMoved{logs[static_cast<size_t>(old)]});
    run(200ms);  // far less than a promise
    REQUIRE(primary() >= 0);
    CHECK(primary() != old);
}

TEST_CASE_FIXTURE(Three, "node: a log that cannot be written is kept where nobody follows") {
    for (int i = 0; i < 3; ++i) cut[i] = i != old;
    run(4 * config.timing.heartbeat);
    logs[static_cast<size_t>(old)].writable = false;
    step(old, event::LogMoved{logs[static_cast<size_t>(old)]});
    CHECK(node(old).leader().active());
}

TEST_CASE_FIXTURE(Asynchronous, "node: a full disk elects nobody until the log has all commits") {
    fail_disk({.writable = false, .lacks_commits = true}, 10s);
    CHECK(node(old).view().withholds_release);
    CHECK(primary() == old);
    CHECK(!is_open(old));
    fail_disk({.writable = false, .lacks_commits = false}, 1s);
    CHECK(primary() != old);
    CHECK(primary() >= 0);
}

TEST_CASE_FIXTURE(Asynchronous, "node: a disk that hangs ends the lease, and the epoch goes on") {
    const Epoch before = node(old).leader().epoch();
    fail_disk({.writable = true, .lacks_commits = false}, 10s);
    CHECK(!is_open(old));
    run(1s);
    CHECK(is_open(old));
    CHECK(node(old).leader().epoch() == before);
}

TEST_CASE("node: if a loss is allowed, commits that the log lacks delay no release") {
    Asynchronous cluster(1000);
    cluster.fail_disk({.writable = false, .lacks_commits = true}, 200ms);
    CHECK(cluster.primary() != cluster.old);
    CHECK(cluster.primary() >= 0);
}

TEST_CASE_FIXTURE(Three, "node: on_app_exit = keep, the lease stays") {
    step(old, event::AppGone{});
    CHECK(is_open(old));
}

TEST_CASE_FIXTURE(Three, "node: pause is stored by a majority, then nobody is elected") {
    step(old, event::Pause{true});
    CHECK(node(old).view().policy.paused);
    cut[old] = true;
    run(10s);
    CHECK(primary() == -1);
    const int candidate_rank = other(old);
    OperatorCert order = order_of(config, VoteKind::ordered, 0, candidate_rank);
    step(candidate_rank, event::Promote{order});
    run(100ms);
    CHECK(primary() == candidate_rank);
    CHECK(node(candidate_rank).view().policy.paused);  // it lasts until somebody resumes
    step(candidate_rank, event::Pause{false});
    CHECK_FALSE(node(candidate_rank).view().policy.paused);
}

TEST_CASE_FIXTURE(Three, "node: a voter that has missed the pause is not elected") {
    cut[other(old)] = true;
    step(old, event::Pause{true});
    cut[other(old)] = false;
    cut[old] = true;
    run(10s);
    CHECK(primary() == -1);
}

TEST_CASE_FIXTURE(Three, "node: a voter that has missed the resume prevents no election") {
    step(old, event::Pause{true});
    cut[other(old)] = true;
    step(old, event::Pause{false});
    cut[other(old)] = false;
    step(other(old), event::MayStand{false});
    cut[old] = true;
    run(10s);
    CHECK(primary() == other(other(old)));
}

TEST_CASE_FIXTURE(Three, "node: a voter that has missed the resume is elected if no other stands") {
    step(old, event::Pause{true});
    cut[other(old)] = true;
    step(old, event::Pause{false});
    step(other(other(old)), event::MayStand{false});
    cut[other(old)] = false;
    cut[old] = true;
    run(10s);
    CHECK(primary() == other(old));
}

TEST_CASE_FIXTURE(Three, "node: a paused group hands over on order") {
    step(old, event::Pause{true});
    const int next = other(old);
    step(old, event::SwitchOver{key_of(next)});
    step(old, event::Drained{});
    run(100ms);
    CHECK(primary() == next);
}

TEST_CASE("node: B7, two and a witness go on alone when degrade is allowed, and restore") {
    ClusterFixture cluster;
    Config config = config_of(2, 1, 1);
    config.on_unavailable = OnUnavailable::degrade;
    cluster.make(config);
    cluster.run(1s);
    const int old = cluster.primary();
    const int replica = 1 - old;
    cluster.cut[replica] = true;
    cluster.append(old, cluster.node(old).leader().epoch().value);
    const Lsn end = cluster.logs[static_cast<size_t>(old)].end.position.lsn;
    cluster.run(config.timing.degrade_after - 100ms);
    CHECK(cluster.node(old).leader().committed().lsn < end);
    cluster.run(500ms);
    CHECK(cluster.node(old).leader().policy().k == 0);
    CHECK(cluster.node(old).leader().committed().lsn >= end);
    CHECK(cluster.node(2).voter().hard_state().policy.k == 0);  // the witness stored it
    cluster.cut[replica] = false;
    cluster.run(1s);
    CHECK(cluster.node(old).leader().policy().k == 1);
    CHECK(cluster.node(2).voter().hard_state().policy.k == 1);
}

// SOLODEGRADE: without the witness nothing weaker may be used.
TEST_CASE("node: B7, no degrade without a majority") {
    ClusterFixture cluster;
    Config config = config_of(2, 1, 1);
    config.on_unavailable = OnUnavailable::degrade;
    cluster.make(config);
    cluster.run(1s);
    const int old = cluster.primary();
    cluster.cut[1 - old] = cluster.cut[2] = true;
    cluster.append(old, cluster.node(old).leader().epoch().value);
    const Lsn before = cluster.node(old).leader().committed().lsn;
    cluster.run(10s);
    CHECK(cluster.node(old).leader().committed().lsn == before);
}

TEST_CASE("node: forced promotion, without a majority, outranks all that the others count") {
    ClusterFixture cluster;
    cluster.make(config_of(3, 0, 1));
    cluster.run(1s);
    const int old = cluster.primary();
    const int candidate_rank = (old + 1) % 3;
    cluster.cut[old] = cluster.cut[(old + 2) % 3] = true;
    const Epoch before = cluster.node(old).leader().epoch();
    const Epoch forced = *forced_epoch(before, 0x1234);
    cluster.step(candidate_rank, event::Promote{order_of(cluster.config, VoteKind::forced,
                                                         forced.value, candidate_rank)});
    CHECK(cluster.node(candidate_rank).leader().epoch() == forced);
    CHECK(forced > before);
    cluster.cut[(old + 2) % 3] = false;
    cluster.run(1s);
    CHECK(cluster.is_open(candidate_rank));
    cluster.cut[old] = false;
    cluster.run(1s);
    CHECK_FALSE(cluster.node(old).leader().active());
}

TEST_CASE_FIXTURE(Three, "node: a ballot that cannot be written stops the node") {
    step(old, event::PersistFailed{"no space"});
    CHECK(node(old).view().role == NodeRole::stopped);
    CHECK(gates[static_cast<size_t>(old)].state == GateState::closed);
    CHECK_FALSE(node(old).may_ack(node(old).voter().promised()));
    run(6s);
    CHECK(primary() != old);
}

TEST_CASE("node: an epoch far ahead gets no vote, and deposes nobody") {
    ClusterFixture cluster;
    cluster.make(config_of(3, 0, 1));
    const Epoch far = make_epoch({60000, 0, 1});
    cluster.send_to(1, 0, VoteAsk{terms_of(cluster.config, far.value, 1, {}), false, {}, {}});
    CHECK(cluster.node(0).voter().promised() < far);
    cluster.run(1s);
    const int leader = cluster.primary();
    cluster.send_to((leader + 1) % 3, leader, RenewAck{Epoch(1), {}, far});
    CHECK(cluster.is_open(leader));
}

TEST_CASE("node: a new epoch outranks a degrade that only the witness may have stored") {
    ClusterFixture cluster;
    Config config = config_of(2, 1, 1);
    config.on_unavailable = OnUnavailable::degrade;
    cluster.make(config);
    cluster.run(1s);
    const Voter& replica = cluster.node(1 - cluster.primary()).voter();
    CHECK(replica.hard_state().policy.id.epoch == replica.promised());
}

TEST_CASE_FIXTURE(VoterFixture, "voter: lossy, unlogged commits count while it can lead itself") {
    config = config_of(3, 0, 0);
    config.lag_max_on_failover = 5;
    restart();
    node_context.log.lacks_commits = true;
    ask(2, 1);
    CHECK(refused() == RefuseReason::log);
    node_context.log.writable = false;
    ask(2, 1);
    CHECK(granted());
}

TEST_CASE("node: a voter does not wait for the leader of a token from before its list") {
    VoterFixture old;
    old.adopt(2, 1);
    old.crash(true);
    old.start.promise = Promise{key_of(1), Epoch(2), old.now};
    old.config.id = {Epoch(4), 2};
    Node node({old.config, old.start, {}, 7}, old.signer, old.now, old.actions);
    node.step(event::Persisted{node.voter().hard_state().serial}, old.now);
    const VoteAsk ask{terms_of(old.config, 5, 2, {}), true, {}, {}};
    CHECK(find_message<PreGrant>(node.step(event::Received{key_of(2), ask}, old.now)));
}

TEST_CASE_FIXTURE(Three, "node: an announcement from before a withdrawal permits no list") {
    const Epoch epoch = node(old).leader().epoch();
    step(old, event::AnnounceList{epoch, 1});
    CHECK(node(old).view().announced == 1);
    cut[other(old)] = cut[other(other(old))] = true;
    step(old, event::WithdrawList{});
    step(old, event::AnnounceList{epoch, 2});
    CHECK(node(old).view().announced == 0);
    cut.clear();
    run(1s);
    CHECK(node(old).view().announced == 2);
}

TEST_CASE_FIXTURE(Three, "node: a leader with a rival closes its gate without a lease") {
    step(old, event::AnnounceList{node(old).leader().epoch(), 1});
    cut[old] = true;
    run(6s);
    const int next = primary();
    CHECK(node(next).view().gate.state == GateState::waiting);
    cut[3 - old - next] = true;
    run(6s);
    CHECK(node(next).view().gate.state == GateState::closed);
}

TEST_CASE_FIXTURE(Three, "node: a barrier does not wait for the higher k of an earlier list") {
    const Epoch epoch = node(old).leader().epoch();
    send_to(old, other(old), PolicyStore{epoch, Policy{{epoch, 9}, 2}});
    cut[old] = true;
    run(6s);
    CHECK(is_open(primary()));
}

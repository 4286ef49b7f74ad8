#include "replicator/primary/ship/replica_progress.h"

#include <doctest/doctest.h>

#include <variant>

using namespace tanist;

namespace {

namespace ev = replica_progress_event;
namespace act = replica_progress_action;

// A primary of epoch 3 whose log holds records 1 to 10, and its view of one replica.
struct ReplicaProgressFixture {
    Instant now{1'000'000'000};
    LogView log = [] {
        LogView view;
        view.base = {Position{Epoch(3), Lsn(0)}, Chain{}};
        view.first = Lsn(1);
        view.end = {Position{Epoch(3), Lsn(10)}, Chain{{10}}};
        view.committed = Lsn(10);
        view.bytes = 1000;
        return view;
    }();
    ReplicaProgress progress{identity(), 7};
    std::vector<ReplicaProgressAction> actions;
    uint64_t session = 0;
    uint64_t syncs = 0;  // for so many the replica has begun its log anew

    static PrimaryIdentity identity() {
        PrimaryIdentity self;
        self.cluster = ClusterId{{1}};
        self.group = GroupId{{2}};
        self.epoch = Epoch(3);
        return self;
    }
    void step(const ReplicaProgressEvent& event) { actions = progress.step(event, log, now); }
    void wait(Nanos time) {
        now = now + time;
        step(ev::Tick{});
    }
    void receive(Body body, uint64_t epoch = 3) {
        Envelope envelope;
        envelope.session = session;
        envelope.epoch = Epoch(epoch);
        envelope.offset = syncs;
        step(ev::Received{envelope, std::move(body)});
    }
    void receive_on_sync_socket(Body body) {
        Envelope envelope;
        envelope.session = session;
        envelope.epoch = Epoch(3);
        step(ev::SyncReceived{envelope, std::move(body)});
    }
    template <class T>
    const T* action() const {
        for (const ReplicaProgressAction& action : actions) {
            if (auto* found = std::get_if<T>(&action)) return found;
        }
        return nullptr;
    }
    // Says HELLO, which begins a session.
    void connect() {
        step(ev::Tick{});
        REQUIRE(action<act::Connect>() != nullptr);
        session = action<act::Send>()->message.envelope.session;
    }
    // A replica that has everything up to `end` of our history.
    void welcome(uint64_t end, const Chain& chain) {
        Welcome welcome;
        welcome.cluster = identity().cluster;
        welcome.group = identity().group;
        welcome.state = ReplicaState::following;
        welcome.end = Position{Epoch(3), Lsn(end)};
        welcome.end_chain = chain;
        welcome.durable = welcome.applied = Lsn(end);
        welcome.credit = limits::kCreditWindowBytes;
        receive(welcome);
    }
    void stream() {
        connect();
        welcome(10, Chain{{10}});
        REQUIRE(progress.view().state == PeerState::streaming);
    }
    void ack(uint64_t received, uint64_t applied) {
        Ack ack;
        ack.received = ack.durable = Lsn(received);
        ack.applied = Lsn(applied);
        ack.credit = limits::kCreditWindowBytes;
        receive(ack);
    }
    // The log gets `count` records of 100 bytes.
    void log_grows(uint64_t count) {
        log.end.position.lsn = Lsn(log.end.position.lsn.value + count);
        log.committed = log.end.position.lsn;
        log.bytes += 100 * count;
        step(ev::Tick{});
    }
};

}  // namespace

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: a replica with our history gets what it lacks") {
    connect();
    welcome(4, Chain{{4}});
    REQUIRE(action<act::LookUp>() != nullptr);
    step(ev::HistoryLookedUp{Lsn(4), LogPoint{Position{Epoch(3), Lsn(4)}, Chain{{4}}}});
    REQUIRE(action<act::SendRecords>() != nullptr);
    CHECK(action<act::SendRecords>()->lsn == Lsn(5));
    CHECK(action<act::SendRecords>()->last == Lsn(10));
    CHECK(action<act::Acknowledged>()->durable == Lsn(4));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: only an update of its own late list counts") {
    stream();
    log_grows(5);
    const LateFiles known{Lsn(11), {1, 2}}, other{Lsn(11), {1, 2, 3}};
    receive(Ack{Lsn(15), Lsn(15), Lsn(10), 0, 0, known});
    receive(Ack{Lsn(15), Lsn(15), Lsn(10), 0, 0, {}, {{Lsn(15), other.hash_of_names()}}});
    CHECK(action<act::Acknowledged>() == nullptr);
    receive(Ack{Lsn(15), Lsn(15), Lsn(10), 0, 0, {}, {{Lsn(14), known.hash_of_names()}}});
    CHECK(action<act::Acknowledged>()->late == LateFiles{Lsn(14), known.names});
}

// Equal numbers are not equal history: its acknowledgements must never count.
TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: a replica of another history is synced, not counted") {
    connect();
    welcome(10, Chain{{99}});
    CHECK(action<act::StartSync>() != nullptr);
    CHECK(action<act::Acknowledged>() == nullptr);
    ack(10, 10);
    CHECK(action<act::Acknowledged>() == nullptr);
    CHECK(progress.view().needs == Lsn(0));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: superseded is a refusal, and it comes again later") {
    stream();
    const uint64_t first = session;
    receive(Refuse{RefuseCode::superseded, "a newer session took over"});
    CHECK(action<act::Disconnect>() != nullptr);
    CHECK(progress.view().state == PeerState::refused);
    CHECK(progress.view().reason == "superseded: a newer session took over");
    CHECK(action<act::Connect>() == nullptr);
    now = progress.deadline();
    connect();
    CHECK(session != first);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: every refusal in a row lengthens the pause") {
    Nanos last(0);
    for (int i = 0; i < 4; ++i) {
        connect();
        receive(Refuse{RefuseCode::storage, "the disk is full"});
        const Nanos pause = progress.deadline() - now;
        CHECK(pause > last / 2);
        CHECK(pause >= limits::kReconnectMin * (1 << i) / 2);
        CHECK(pause <= limits::kReconnectMin * (1 << i));
        last = pause;
        now = progress.deadline();
    }
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: a newer epoch in an answer is a refusal") {
    stream();
    receive(Ack{}, 4);
    CHECK(progress.view().state == PeerState::refused);
    CHECK(progress.view().reason.find("epoch 4") != std::string::npos);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: NeedSync begins a sync, and its end counts again") {
    stream();
    receive(NeedSync{"its database was replaced"});
    REQUIRE(action<act::StartSync>() != nullptr);
    CHECK(progress.view().state == PeerState::syncing);
    CHECK(progress.view().reason == "its database was replaced");
    SyncBegin begin;
    begin.base = log.end.position;
    step(ev::SyncSourceReady{begin});
    CHECK(progress.view().needs == Lsn(11));
    receive_on_sync_socket(SyncAsk{.ask = 1, .first = 1, .count = 8, .hashes = {}});
    CHECK(action<act::AnswerSyncAsk>() != nullptr);
    receive_on_sync_socket(SyncAsk{.ask = 2, .first = 0, .count = 0, .hashes = {}});
    REQUIRE(action<act::SettleSync>() != nullptr);
    step(ev::SyncSourceEnded{log.end.position});
    syncs = 1;
    ack(10, 9);
    CHECK(action<act::Acknowledged>() == nullptr);
    ack(10, 10);
    CHECK(action<act::StopSync>() != nullptr);
    CHECK(action<act::Acknowledged>()->applied == Lsn(10));
    CHECK(progress.view().state == PeerState::streaming);
}

// The two sockets keep no order between them: an acknowledgement may be as old as the sync.
TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: what was said of a log that is gone does not count") {
    stream();
    receive(NeedSync{"its database was replaced"});
    SyncBegin begin;
    begin.base = log.end.position;
    step(ev::SyncSourceReady{begin});
    CHECK(action<act::Send>()->message.envelope.offset == 1);
    receive_on_sync_socket(SyncAsk{.ask = 1, .first = 0, .count = 0, .hashes = {}});
    step(ev::SyncSourceEnded{log.end.position});
    ack(10, 10);
    CHECK(action<act::Acknowledged>() == nullptr);
    CHECK(progress.view().state == PeerState::syncing);
    syncs = 1;
    ack(10, 10);
    CHECK(action<act::Acknowledged>() != nullptr);
    CHECK(progress.view().state == PeerState::streaming);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: a sync that fails lengthens the pause, too") {
    for (int i = 0; i < 4; ++i) {
        syncs = 0;
        connect();
        welcome(4, Chain{{4}});
        step(ev::HistoryLookedUp{Lsn(4), std::nullopt});
        SyncBegin begin;
        begin.base = log.end.position;
        step(ev::SyncSourceReady{begin});
        syncs = action<act::Send>()->message.envelope.offset;
        ack(10, 10);
        receive(Refuse{RefuseCode::storage, "the disk is full"});
        CHECK(progress.deadline() - now >= limits::kReconnectMin * (1 << i) / 2);
        now = progress.deadline();
    }
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: an ordered sync begins while it streams") {
    stream();
    step(ev::SyncOrdered{"by an operator"});
    CHECK(action<act::StartSync>() != nullptr);
    CHECK(progress.view().reason == "by an operator");
    step(ev::SyncOrdered{"again"});
    CHECK(action<act::StartSync>() == nullptr);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: a second NeedSync gives up the first sync") {
    stream();
    receive(NeedSync{"first"});
    receive(NeedSync{"second"});
    CHECK(action<act::StopSync>() != nullptr);
    CHECK(action<act::StartSync>() != nullptr);
    CHECK(progress.view().reason == "second");
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: an answer of an older session changes nothing") {
    stream();
    session += 1;
    receive(Refuse{RefuseCode::superseded, "late"});
    receive(NeedSync{"late"});
    CHECK(actions.empty());
    CHECK(progress.view().state == PeerState::streaming);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: an acknowledgement that comes again says nothing new") {
    stream();
    log_grows(2);
    ack(11, 10);
    CHECK(action<act::Acknowledged>()->durable == Lsn(11));
    ack(11, 10);
    CHECK(action<act::Acknowledged>() == nullptr);
    ack(12, 12);
    ack(11, 10);  // late
    CHECK(action<act::Acknowledged>() == nullptr);
    CHECK(progress.view().durable == Lsn(12));
    CHECK(progress.view().applied == Lsn(12));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: one that was lost is made good by the next") {
    stream();
    log_grows(5);
    ack(15, 10);
    CHECK(action<act::Acknowledged>()->durable == Lsn(15));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: the last one that was lost is made good by WELCOME") {
    stream();
    log_grows(1);
    step(ev::LinkFailed{"gone"});
    wait(limits::kReconnectMax);
    session = action<act::Send>()->message.envelope.session;
    welcome(11, log.end.chain);
    REQUIRE(action<act::Acknowledged>() != nullptr);
    CHECK(action<act::Acknowledged>()->durable == Lsn(11));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: what was never sent cannot be acknowledged") {
    stream();
    ack(11, 10);
    CHECK(action<act::Disconnect>() != nullptr);
    CHECK(progress.view().state == PeerState::connecting);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: silence ends a session, and not before its time") {
    stream();
    wait(limits::kPeerSilentAfter - Nanos(1));
    CHECK(action<act::Disconnect>() == nullptr);
    wait(Nanos(1));
    CHECK(action<act::Disconnect>() != nullptr);
    CHECK(progress.view().reason == "it went silent");
}

// The log is kept for a replica that only has to reconnect.
TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: what a replica lacks is needed while it is away") {
    stream();
    log_grows(5);
    receive(Refuse{RefuseCode::shutting_down, "it restarts"});
    CHECK(progress.view().state == PeerState::connecting);
    CHECK(progress.view().needs == Lsn(11));
}

// The commit that was held back is settled; the record of the next one says so as well.
TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: news for readers alone wait as long as they are told") {
    stream();
    log.end.position.lsn = Lsn(11);
    step(ev::Tick{});
    REQUIRE(action<act::SendRecords>() != nullptr);
    step(ev::Sent{100, Lsn(12), 0});
    log.committed = Lsn(11);
    log.news_waits_until = now + Nanos(1'000'000);
    step(ev::Tick{});
    CHECK(action<act::Send>() == nullptr);
    CHECK(progress.deadline() == log.news_waits_until);
    now = log.news_waits_until;
    step(ev::Tick{});
    REQUIRE(action<act::Send>() != nullptr);
    CHECK(std::get<Heartbeat>(action<act::Send>()->message.body).committed == Lsn(11));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture, "follower: while commits wait, it hears of a sync soon") {
    log.sends_synced = true;
    stream();
    log.synced = Lsn(10);
    REQUIRE(progress.deadline() == now + std::chrono::milliseconds(20));
    wait(std::chrono::milliseconds(20));
    CHECK(action<act::Send>() != nullptr);
    CHECK(progress.deadline() == now + limits::kHeartbeatEvery);
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "follower: what a replica has received is needed until it is durable there") {
    stream();
    log_grows(5);
    receive(Ack{.received = Lsn(15), .durable = Lsn(12), .applied = Lsn(12)});
    CHECK(progress.view().received == Lsn(15));
    CHECK(progress.view().needs == Lsn(13));
}

TEST_CASE_FIXTURE(ReplicaProgressFixture,
                  "progress: a replica of another history hears of no commit") {
    connect();
    welcome(10, Chain{{99}});
    REQUIRE(progress.view().state == PeerState::syncing);
    wait(limits::kHeartbeatIdleEvery);
    REQUIRE(action<act::Send>() != nullptr);
    CHECK(std::get<Heartbeat>(action<act::Send>()->message.body).committed == Lsn(0));
}

// A promotion with manual failover: the members promise its epoch before it is used, and what they
// say then decides. One of them is played by the test, to say it at the right moment.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <atomic>
#include <thread>

#include "failover/adapters/hard_state_store.h"
#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/message.h"
#include "replicator/config/node_file.h"
#include "replicator/members/identity.h"
#include "replicator/members/member_list.h"
#include "replicator/wire/link.h"
#include "replicator/wire/message.h"
#include "tests/support/trio.h"

using namespace tanist;
using namespace tanist::testing;
using namespace std::chrono_literals;

namespace {

NodeFile node_of(const TrioNode& node) {
    auto file = read_node_file(Layout(node.db).node());
    REQUIRE(file.ok());
    return *file;
}

NodeKey key_of(const TrioNode& node) { return Identity::load(Layout(node.db).identity())->key(); }

Epoch promised_by(const TrioNode& node) {
    const auto store =
        failover::HardStateStore::open(Layout(node.db).directory, key_of(node), false, {});
    const auto& hard_state = store->found().hard_state;
    return hard_state ? hard_state->promised : Epoch(0);
}

// SQLite's write lock, as another process would hold it.
class WriteLock {
  public:
    explicit WriteLock(const std::string& db) : fd_(::open((db + "-shm").c_str(), O_RDWR)) {
        struct flock byte {};
        byte.l_type = F_WRLCK;
        byte.l_start = 120;
        byte.l_len = 1;
        REQUIRE(::fcntl(fd_, F_OFD_SETLK, &byte) == 0);
    }
    ~WriteLock() { ::close(fd_); }

  private:
    int fd_;
};

void send(Link& link, LinkId to, const Message& message) {
    Bytes envelope;
    Bytes body;
    encode(message, envelope, body);
    link.send(to, envelope, std::move(body));
}

// Answers where a member's daemon was, in its name, with the status that it had.
class Played {
  public:
    explicit Played(Trio& trio)
        : file_(node_of(trio.c)), status_(trio.run("status c.db --json").text) {
        trio.c.daemon.kill();
        link_ = std::move(Link::create()).value();
        REQUIRE(link_->bind(trio.c.endpoint).ok());
        candidate_ = link_->connect(trio.b.endpoint).value();
        self_ = Identity::load(Layout(trio.c.db).identity()).value();
    }
    ~Played() {
        stopping_ = true;
        if (thread_.joinable()) thread_.join();
    }
    std::function<void(Epoch)> before_answer = [](Epoch) {};
    bool silent = false;                            // says nothing to a candidate
    std::optional<failover::RefuseReason> refuses;  // the vote, after it said that it would grant
    void play() {
        thread_ = std::thread([this] {
            while (!stopping_) {
                link_->wait({}, 10ms);
                while (auto incoming = link_->receive()) take(*incoming);
            }
        });
    }

  private:
    void take(const Incoming& incoming) {
        const Envelope asked = decode_envelope(incoming.envelope).value();
        if (asked.type == MessageType::status_ask)
            send_message(*link_, incoming.from, asked.session, file_.epoch, StatusText{status_});
        if (asked.type != MessageType::vote || silent) return;
        const Body body = decode_body(asked, incoming.body.bytes()).value();
        const failover::Message message =
            failover::decode_message(std::get<Vote>(body).message).value();
        if (const auto* ask = std::get_if<failover::VoteAsk>(&message))
            send_message(*link_, candidate_, 0, {}, Vote{self_->key(), encode(answer_to(*ask))});
    }
    failover::Message answer_to(const failover::VoteAsk& ask) {
        const failover::GrantTerms& terms = ask.terms;
        if (ask.pre) return failover::PreGrant{terms.epoch, terms.nonce, true, {}, file_.epoch};
        before_answer(terms.epoch);
        if (refuses)
            return failover::Refuse{terms.epoch, terms.nonce, false, *refuses, {}, {}, {}, {}, {}};
        failover::Grant grant{self_->key(), true, {}, {}};
        grant.signature.bytes = self_->sign(signed_bytes(terms, grant)).bytes;
        return failover::VoteGrant{terms.epoch, terms.nonce, grant};
    }

    NodeFile file_;
    std::optional<Identity> self_;
    LinkId candidate_ = 0;
    std::string status_;
    std::unique_ptr<Link> link_;
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

// A primary of that epoch says HELLO to a replica, and it is on the replica's disk.
void greet(const TrioNode& replica, Epoch epoch, const MemberList* list = nullptr) {
    const NodeFile file = node_of(replica);
    auto link = std::move(Link::create()).value();
    Message message;
    message.envelope.session = 1;
    message.envelope.epoch = epoch;
    Hello hello;
    hello.cluster = file.cluster;
    hello.group = file.group;
    hello.node.bytes[0] = 1;
    hello.name = "another";
    message.body = hello;
    const LinkId to = link->connect(replica.endpoint).value();
    send(*link, to, message);
    if (list != nullptr) send_message(*link, to, 1, epoch, MembersList{encode_member_list(*list)});
    eventually([&] {
        link->wait({}, 5ms);
        return node_of(replica).epoch == epoch;
    });
}

struct Promotion {
    Trio trio;
    std::optional<Played> played;

    Promotion() {
        REQUIRE(trio.a.writes());
        REQUIRE(Trio::equal_soon(trio.a, {&trio.b, &trio.c}));
        trio.a.daemon.kill();
        // The played member repeats one status for ever.
        REQUIRE(eventually([&] { return trio.json("status c.db")["link"] != "connected"; }));
        played.emplace(trio);
    }
    Outcome promote() {
        played->play();
        return trio.run("promote b.db --yes");
    }
    bool is_a_replica_still() { return trio.role(trio.b) == "replica" && !trio.b.writes(); }
};

}  // namespace

// Only the members' memory keeps an old primary from being confirmed again.
TEST_CASE("claim: a promotion that died before its gate opened has fenced the old primary") {
    Trio trio;
    REQUIRE(trio.a.writes());
    REQUIRE(Trio::equal_soon(trio.a, {&trio.b, &trio.c}));
    trio.a.daemon.kill();
    const Epoch before = node_of(trio.c).epoch;
    {
        const WriteLock keeps_the_gate_shut(trio.b.db);
        // Only force begins an election beside that lock. A majority answers, so it still votes.
        std::thread order([&] { trio.run("promote b.db --yes --force --accept-loss"); });
        const bool kept = eventually([&] { return promised_by(trio.c) > before; });
        trio.b.daemon.kill();
        order.join();
        REQUIRE(kept);
    }
    CHECK(node_of(trio.b).role == Role::replica);
    trio.a.start(trio.dir);
    CHECK(eventually([&] { return trio.role(trio.a) == "replica"; }));
    CHECK_FALSE(trio.a.writes());
    trio.b.start(trio.dir);
    const Outcome again = trio.run("promote b.db --yes");
    REQUIRE_MESSAGE(again.code == 0, again.text);
    CHECK(trio.b.writes());
    CHECK(Trio::equal_soon(trio.b, {&trio.a, &trio.c}));
    CHECK(trio.json("diverged list a.db")["diverged"].empty());
}

TEST_CASE("claim: a member that answered the plan and then no more is not counted") {
    Promotion promotion;
    promotion.played->silent = true;
    const Outcome refused = promotion.promote();
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("the voters did not agree"), refused.text);
    CHECK(promotion.is_a_replica_still());
    CHECK(promised_by(promotion.trio.b) == node_of(promotion.trio.a).epoch);
    CHECK(promotion.trio.run("promote b.db --yes --force --accept-loss --assert-fenced a")
              .says("NOT FENCED"));
    CHECK(promotion.trio.b.writes());
}

TEST_CASE("claim: what a member confirmed after the plan is not given up") {
    Promotion promotion;
    promotion.played->refuses = failover::RefuseReason::log;
    const Outcome refused = promotion.promote();
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("c: its log goes further"), refused.text);
    CHECK(promotion.is_a_replica_still());
}

TEST_CASE("claim: who kept a higher epoch meanwhile does not open a lower one") {
    Promotion promotion;
    Epoch higher;
    promotion.played->before_answer = [&](Epoch claimed) {
        higher = Epoch(claimed.value + 1);
        greet(promotion.trio.b, higher);
    };
    const Outcome refused = promotion.promote();
    CHECK(refused.code == 3);
    CHECK_MESSAGE(refused.says("another node was elected"), refused.text);
    CHECK(promotion.is_a_replica_still());
    CHECK(node_of(promotion.trio.b).epoch == higher);
}

// The primary of that epoch came after this daemon's start, and nobody is left to tell its epoch.
TEST_CASE(
    "claim: a replica that is left alone opens an epoch above the last one that it followed") {
    Trio trio;
    trio.a.daemon.kill();
    trio.c.daemon.kill();
    failover::EpochParts parts = failover::parts_of(node_of(trio.b).epoch);
    ++parts.generation;
    parts.forced_nonce = UINT16_MAX;
    const Epoch followed = failover::make_epoch(parts);
    greet(trio.b, followed);
    const Outcome done = trio.run("promote b.db --yes --force --accept-loss --assert-fenced a");
    CHECK_MESSAGE(done.code == 0, done.text);
    CHECK(node_of(trio.b).epoch > followed);
}

// Nobody keeps it then, until they meet.
TEST_CASE("claim: a forced promotion that nobody heard of says so, and fences whom it meets") {
    Trio trio;
    trio.a.daemon.kill();
    trio.c.daemon.kill();
    const Outcome done = trio.run("promote b.db --yes --force --accept-loss --assert-fenced a");
    CHECK_MESSAGE(done.code == 0, done.text);
    CHECK(done.says("NOT FENCED"));
    trio.c.start(trio.dir);
    CHECK(eventually([&] { return node_of(trio.c).epoch == node_of(trio.b).epoch; }));
    trio.b.daemon.kill();
    trio.a.start(trio.dir);
    CHECK(eventually([&] { return trio.role(trio.a) == "replica"; }));
}

TEST_CASE("claim: no force opens an epoch below another operator's") {
    Promotion promotion;
    promotion.played->refuses = failover::RefuseReason::stale;
    promotion.played->play();
    CHECK(promotion.trio.run("promote b.db --yes --force --accept-loss --assert-fenced a").code ==
          3);
    CHECK(promotion.is_a_replica_still());
}

TEST_CASE_FIXTURE(Trio, "claim: a replica that does not know the members is no majority") {
    a.daemon.kill();
    std::filesystem::remove(Layout(b.db).members());
    CHECK(run("promote b.db --yes").code == 3);
}

TEST_CASE("claim: of two operators at once, at most one is told that the node is the primary") {
    for (int round = 0; round < 5; ++round) {
        Trio trio;
        trio.a.daemon.kill();
        Outcome at_c;
        std::thread other([&] { at_c = trio.run("promote c.db --yes"); });
        const Outcome at_b = trio.run("promote b.db --yes");
        other.join();
        CHECK_MESSAGE((at_b.code != 0 || at_c.code != 0), (at_b.text + at_c.text));
        CHECK_FALSE((trio.b.writes() && trio.c.writes()));
    }
}

TEST_CASE_FIXTURE(Trio, "claim: a manual promotion leaves a token with the votes of a quorum") {
    a.daemon.kill();
    must("promote b.db --yes");
    const auto store = failover::HardStateStore::open(Layout(b.db).directory, key_of(b), true, {});
    CHECK(store->found().token.value().grants.size() == 2);
    CHECK(store->found().token->epoch() == node_of(b).epoch);
    CHECK(run("token verify b.db").code == 0);
}

TEST_CASE_FIXTURE(Trio, "claim: a replica that has lost its log makes no promotion safe") {
    REQUIRE(a.writes());
    REQUIRE(equal_soon(a, {&b, &c}));
    a.daemon.kill();
    REQUIRE(run("promote c.db --dry-run").code == 0);
    REQUIRE(b.daemon.stop() == 0);
    std::filesystem::remove_all(Layout(b.db).log());
    b.start(dir);
    const Outcome refused = run("promote c.db --yes");
    CHECK_MESSAGE((refused.code == 3 && refused.says("too few")), refused.text);
}

TEST_CASE_FIXTURE(Trio, "claim: unfence opens the gate that a failed fence has closed") {
    if (shell(dir, "chattr +i a.db-tanist/node").code != 0) {
        MESSAGE("not tested: needs root and a file system with chattr");
        return;
    }
    const Outcome fenced = run("fence a.db");
    const auto gate = Control::open(Layout(a.db).control(), false, false);
    shell(dir, "chattr -i a.db-tanist/node");
    REQUIRE((fenced.code != 0 && static_cast<Role>((*gate)->role.load()) == Role::fenced));
    CHECK(run("status a.db").says("a fence could not be written"));
    CHECK(run("unfence a.db").says("takes writes again"));
    CHECK(json("status a.db")["problem"] == "");
    CHECK(static_cast<Role>((*gate)->role.load()) == Role::primary);
}

TEST_CASE_FIXTURE(Trio, "claim: a fenced primary votes, and its vote ends its role") {
    c.daemon.kill();
    must("fence a.db");
    Outcome promoted;
    const auto is_promoted = [&] { return (promoted = run("promote b.db --yes")).code == 0; };
    REQUIRE_MESSAGE(eventually(is_promoted), promoted.text);
    CHECK(run("unfence a.db").code == 3);
    CHECK(b.writes());
    CHECK(equal_soon(b, {&a}));
}

TEST_CASE_FIXTURE(Trio, "claim: a promoted node leads again after its restart, without any vote") {
    a.daemon.kill();
    must("promote b.db --yes");
    for (TrioNode* node : {&b, &c}) node->daemon.kill();
    b.start(dir);
    CHECK(b.writes());
}

TEST_CASE_FIXTURE(Trio, "claim: a primary gives no key a right on a node that invited nobody") {
    a.daemon.kill();
    MemberList list = read_member_list(Layout(b.db)).value();
    for (Member& member : list.nodes) member.plain = false;
    list.node_of(key_of(a))->rights = kPrimaryRights;
    sign_list(list, Identity::load(Layout(a.db).identity()).value());
    greet(b, Epoch(9), &list);
    CHECK(eventually([&] { return b.daemon.says("keys come only by an invitation"); }));
    CHECK_FALSE(read_member_list(Layout(b.db))->has_keys());
}

TEST_CASE_FIXTURE(Promotion, "claim: a candidate that dies with only its own vote deposes nobody") {
    played->before_answer = [&](Epoch) { ::kill(trio.b.daemon.pid(), SIGKILL); };
    REQUIRE(promote().code != 0);
    trio.b.daemon.kill();  // waits for its end
    trio.b.start(trio.dir);
    trio.a.start(trio.dir);
    CHECK(trio.a.writes());
    CHECK(Trio::equal_soon(trio.a, {&trio.b}));
}

TEST_CASE_FIXTURE(Trio, "claim: a forced promotion says its risk before it asks the daemon") {
    b.daemon.kill();
    CHECK(run("promote b.db --yes --force --accept-loss --assert-fenced a").says("even confirmed"));
}

// tests/failover/force_floor shows that both must open.
TEST_CASE_FIXTURE(Trio, "claim: when two forced nodes meet, one saves its commits and says so") {
    for (TrioNode* node : {&a, &b, &c}) node->daemon.kill();
    for (TrioNode* node : {&b, &c}) {
        node->start(dir);
        must("promote " + node->db + " --yes --force --accept-loss --assert-fenced a");
        REQUIRE(node->writes());
        node->pause();
    }
    const auto [winner, loser] =
        node_of(b).epoch > node_of(c).epoch ? std::pair(&b, &c) : std::pair(&c, &b);
    for (TrioNode* node : {&b, &c}) node->go_on();
    CHECK(
        eventually([this, db = loser->db] { return run("status " + db).says("two promotions"); }));
    CHECK(json("diverged list " + loser->db)["diverged"].size() == 1);
    CHECK((winner->writes() && !loser->writes() && equal_soon(*winner, {loser})));
}

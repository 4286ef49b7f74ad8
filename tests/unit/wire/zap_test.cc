// Keys and connections: who gets in, under which name, and what happens when the list changes.
#include <doctest/doctest.h>
#include <sodium.h>

#include <chrono>

#include "replicator/os/random.h"
#include "replicator/wire/message.h"
#include "replicator/wire/zmq_zap.h"
#include "tests/support/temp_dir.h"

namespace tanist {
namespace {

using namespace std::chrono_literals;

CurvePair new_pair() {
    CurvePair pair;
    REQUIRE(crypto_box_keypair(pair.open.bytes.data(), pair.secret.data()) == 0);
    return pair;
}

AllowedKey allow(const CurvePair& pair, Right right) {
    return {pair.open, random_id<NodeKey>(), Rights{}.with(right)};
}

std::vector<std::string> zap_request(const CurveKey& key) {
    return {"1.0",
            "7",
            kZapDomain,
            "10.0.0.1",
            "",
            "CURVE",
            {reinterpret_cast<const char*>(key.bytes.data()), key.bytes.size()}};
}

// A server and its clients, all in this thread.
struct Doors {
    CurvePair server_pair = new_pair();
    std::unique_ptr<Link> server = std::move(Link::create()).value();
    std::vector<std::unique_ptr<Link>> clients;
    std::string endpoint;

    explicit Doors(const Admission& admission, const std::string& at = "tcp://127.0.0.1:*") {
        REQUIRE(server->secure(server_pair, admission).ok());
        auto bound = server->bind_secured(at);
        REQUIRE(bound.ok());
        endpoint = *bound;
    }
    struct Client {
        Link* link;
        LinkId to;
        bool say(uint8_t mark) const { return link->send(to, Bytes(kEnvelopeBytes, mark), {}); }
    };
    Client client(const CurvePair& own, const CurveKey& expected) {
        clients.push_back(std::move(Link::create()).value());
        Link* link = clients.back().get();
        REQUIRE(link->secure(own, {}).ok());
        auto to = link->connect_secured(endpoint, expected);
        REQUIRE(to.ok());
        return {link, *to};
    }
    Client client(const CurvePair& own) { return client(own, server_pair.open); }
    std::optional<Incoming> hear(int rounds = 30'000) {
        for (int round = 0; round < rounds; ++round) {
            for (auto& link : clients) link->wait({}, 1ms);
            server->wait({}, 2ms);
            if (auto incoming = server->receive()) return incoming;
        }
        return std::nullopt;
    }
};

constexpr int kNobody = 100;  // rounds in which a stranger would have been heard long ago

}  // namespace

TEST_CASE("zap: a message carries the node and the rights of the key it came with") {
    const CurvePair pair = new_pair();
    const AllowedKey allowed = allow(pair, Right::lead);
    Doors doors({{allowed}, false});
    REQUIRE(doors.client(pair).say(1));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->caller.kind == Caller::Kind::member);
    CHECK(heard->caller.node == allowed.node);
    CHECK(heard->caller.curve == pair.open);
    CHECK(heard->caller.rights.has(Right::lead));
    CHECK_FALSE(heard->caller.rights.has(Right::admit));
}

TEST_CASE("zap: a key that is not on the list is never heard, and the next one is") {
    const CurvePair good = new_pair();
    Doors doors({{allow(good, Right::lead)}, false});
    doors.client(new_pair()).say(1);
    CHECK_FALSE(doors.hear(kNobody));
    REQUIRE(doors.client(good).say(2));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->envelope.bytes()[0] == 2);
}

TEST_CASE("zap: without keys nobody gets in, and nothing is bound") {
    const CurvePair good = new_pair();
    Doors doors({{allow(good, Right::lead)}, false});
    auto plain = std::move(Link::create()).value();
    auto to = plain->connect(doors.endpoint);
    REQUIRE(to.ok());
    plain->send(*to, Bytes(kEnvelopeBytes, 1), {});
    for (int round = 0; round < kNobody; ++round) {
        plain->wait({}, 1ms);
        doors.server->wait({}, 1ms);
        CHECK_FALSE(doors.server->receive());
    }
    CHECK(plain->bind_secured("tcp://127.0.0.1:*").error().code == Errc::invalid);
    CHECK(plain->connect_secured(doors.endpoint, doors.server_pair.open).error().code ==
          Errc::invalid);
}

TEST_CASE("zap: a client does not talk to a server with another key than it expects") {
    const CurvePair good = new_pair();
    Doors doors({{allow(good, Right::lead)}, false});
    doors.client(good, new_pair().open).say(1);
    CHECK_FALSE(doors.hear(kNobody));
}

TEST_CASE("zap: a client reaches a server under either of two keys, and learns which") {
    const CurvePair good = new_pair();
    Doors doors({{allow(good, Right::lead)}, false});
    const AllowedKey used = allow(doors.server_pair, Right::lead);
    const AllowedKey unused = allow(new_pair(), Right::lead);
    Link& link = *doors.client(good).link;
    for (const auto& [one, other] : {std::pair(used, unused), std::pair(unused, used)}) {
        Doors::Client{&link, link.connect_to_either(doors.endpoint, one, other).value()}.say(1);
        REQUIRE(doors.server->send(doors.hear().value().from, Bytes(kEnvelopeBytes, 2), {}));
        std::optional<Incoming> answer;
        while (!(answer = link.receive())) link.wait({}, 1s);
        CHECK(answer->caller.node == used.node);
    }
}

TEST_CASE("zap: a stranger is heard only while strangers are admitted, and is told apart") {
    const CurvePair stranger = new_pair();
    Doors doors({{}, true});
    auto client = doors.client(stranger);
    REQUIRE(client.say(1));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->caller.kind == Caller::Kind::stranger);
    CHECK(heard->caller.curve == stranger.open);
    CHECK(heard->caller.node.is_zero());
    CHECK(heard->caller.rights.bits == 0);
    REQUIRE(doors.server->secure(doors.server_pair, {{}, false}).ok());
    client.say(2);
    CHECK_FALSE(doors.hear(kNobody));
}

TEST_CASE("zap: a key that is taken off is cut at once, the others come back") {
    const CurvePair leaves = new_pair();
    const CurvePair stays = new_pair();
    const AllowedKey kept = allow(stays, Right::lead);
    Doors doors({{allow(leaves, Right::lead), kept}, false});
    auto first = doors.client(leaves);
    auto second = doors.client(stays);
    REQUIRE(first.say(1));
    REQUIRE(doors.hear());
    REQUIRE(second.say(2));
    auto before = doors.hear();
    REQUIRE(before);
    first.say(3);  // on its way when the list changes
    REQUIRE(doors.server->secure(doors.server_pair, {{kept}, false}).ok());
    CHECK_FALSE(doors.hear(kNobody));
    CHECK_FALSE(doors.server->send(before->from, Bytes(kEnvelopeBytes, 1), {}));
    // The rule of a session: a new socket after a break.
    REQUIRE(doors.client(stays).say(4));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->caller.node == kept.node);
    doors.client(leaves).say(5);
    CHECK_FALSE(doors.hear(kNobody));
}

TEST_CASE("zap: rights are those of now, not those of the handshake") {
    const CurvePair pair = new_pair();
    AllowedKey key = allow(pair, Right::lead);
    Doors doors({{key}, false});
    auto client = doors.client(pair);
    REQUIRE(client.say(1));
    REQUIRE(doors.hear());
    key.rights = {};
    REQUIRE(doors.server->secure(doors.server_pair, {{key}, false}).ok());
    REQUIRE(client.say(2));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->caller.rights.bits == 0);
}

// libzmq's client never asks again after a 400: the caller must close and connect anew.
TEST_CASE("zap: who was refused gets in with a new connection once it is on the list") {
    const CurvePair late = new_pair();
    Doors doors({{}, false});
    auto refused = doors.client(late);
    refused.say(1);
    CHECK_FALSE(doors.hear(kNobody));
    REQUIRE(doors.server->secure(doors.server_pair, {{allow(late, Right::lead)}, false}).ok());
    refused.link->close(refused.to);
    REQUIRE(doors.client(late).say(2));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->envelope.bytes()[0] == 2);
}

TEST_CASE("zap: a server with a new pair is reached under the new key and not under the old") {
    const CurvePair pair = new_pair();
    const Admission admission{{allow(pair, Right::lead)}, false};
    Doors doors(admission);
    const CurveKey old = doors.server_pair.open;
    doors.server_pair = new_pair();
    REQUIRE(doors.server->secure(doors.server_pair, admission).ok());
    doors.client(pair, old).say(1);
    CHECK_FALSE(doors.hear(kNobody));
    REQUIRE(doors.client(pair).say(2));
    CHECK(doors.hear());
}

// libzmq removes the path of the socket that is replaced, in its own time.
TEST_CASE("zap: an ipc endpoint that is bound anew is there") {
    TempDir dir;
    const CurvePair pair = new_pair();
    const Admission admission{{allow(pair, Right::lead)}, false};
    Doors doors(admission, "ipc://" + dir.path("socket"));
    for (uint8_t round = 1; round < 6; ++round) {
        CAPTURE(round);
        doors.server_pair = new_pair();
        REQUIRE(doors.server->secure(doors.server_pair, admission).ok());
        REQUIRE(doors.client(pair).say(round));
        auto heard = doors.hear();
        REQUIRE(heard);
        CHECK(heard->envelope.bytes()[0] == round);
    }
}

TEST_CASE("zap: the largest body passes CURVE") {
    const CurvePair pair = new_pair();
    Doors doors({{allow(pair, Right::lead)}, false});
    auto client = doors.client(pair);
    REQUIRE(client.link->send(client.to, Bytes(kEnvelopeBytes, 1), Bytes(limits::kFrameBytesMax)));
    auto heard = doors.hear();
    REQUIRE(heard);
    CHECK(heard->body.bytes().size() == limits::kFrameBytesMax);
}

namespace {

// What a socket of libzmq hears of a client whose key a handler would accept.
bool heard_by(zmq::context_t& context, ZapHandler* handler, const AllowedKeys& list,
              const CurvePair& server_pair, const CurvePair& client_pair) {
    zmq::socket_t server(context, zmq::socket_type::router);
    zmq::socket_t client(context, zmq::socket_type::dealer);
    for (zmq::socket_t* socket : {&server, &client}) socket->set(zmq::sockopt::linger, 0);
    set_curve_server(server, server_pair, kZapDomain);
    set_curve_client(client, client_pair, server_pair.open);
    server.bind("tcp://127.0.0.1:*");
    client.connect(server.get(zmq::sockopt::last_endpoint));
    client.send(zmq::str_buffer("hello"), zmq::send_flags::dontwait);
    for (int round = 0; round < (handler != nullptr ? 30'000 : kNobody); ++round) {
        if (handler != nullptr) handler->serve(list);
        std::vector<zmq::pollitem_t> items = {{server.handle(), 0, ZMQ_POLLIN, 0}};
        if (zmq::poll(items, 2ms) > 0) return true;
    }
    return false;
}

}  // namespace

TEST_CASE("zap: no handler, or one that was killed, means nobody") {
    const CurvePair server = new_pair();
    const CurvePair client = new_pair();
    const AllowedKeys list({{allow(client, Right::lead)}, false});
    zmq::context_t context;
    CHECK_FALSE(heard_by(context, nullptr, list, server, client));
    {
        ZapHandler handler(context);
        CHECK(heard_by(context, &handler, list, server, client));
        // Alive, but its thread hangs.
        CHECK_FALSE(heard_by(context, nullptr, list, server, client));
    }
    CHECK_FALSE(heard_by(context, nullptr, list, server, client));
}

TEST_CASE("zap: only CURVE, only our domain, only whole requests") {
    const CurvePair pair = new_pair();
    const AllowedKey key = allow(pair, Right::lead);
    const AllowedKeys list({{key}, false});
    const std::vector<std::string> good = zap_request(pair.open);
    CHECK(answer_zap(good, list).status == "200");
    CHECK(answer_zap(good, list).user_id == to_string(key.node));
    for (auto [at, text] : {std::pair{0, "2.0"}, {2, "other"}, {5, "NULL"}, {6, "short"}}) {
        CAPTURE(text);
        std::vector<std::string> bad = good;
        bad[static_cast<size_t>(at)] = text;
        CHECK(answer_zap(bad, list).status != "200");
        CHECK(answer_zap(bad, list).user_id.empty());
    }
    CHECK(answer_zap({}, list).status == "500");
}

// The bound of issue C is 1 ms for each handshake; this is a count, not a clock: one lookup.
TEST_CASE("zap: a thousand keys are told apart") {
    Admission admission;
    for (int i = 0; i < 1000; ++i) {
        admission.keys.push_back({random_id<CurveKey>(), random_id<NodeKey>(), {}});
    }
    AllowedKeys list(admission);
    for (const AllowedKey& key : admission.keys) {
        CHECK(answer_zap(zap_request(key.curve), list).user_id == to_string(key.node));
        REQUIRE(list.caller(to_string(key.node)) != nullptr);
        CHECK(list.caller(to_string(key.node))->curve == key.curve);
    }
    CHECK(list.caller("") == nullptr);
    CHECK(list.caller(to_string(random_id<NodeKey>())) == nullptr);
    CHECK(list.caller("?" + std::string(64, 'a')) == nullptr);
}

}  // namespace tanist

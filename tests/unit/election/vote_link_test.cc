// A voter's own connection to another voter, which is heard over the other's connection.
#include "replicator/election/vote_link.h"

#include <doctest/doctest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replicator/members/identity.h"
#include "replicator/os/file.h"
#include "tests/support/eventually.h"
#include "tests/support/tcp_listener.h"
#include "tests/support/temp_dir.h"

using namespace tanist;
using namespace std::chrono_literals;

namespace {

// Nothing that is sent to it gets there.
struct MutePort : testing::TcpListener {
    std::vector<int> callers;
    ~MutePort() {
        for (const int caller : callers) ::close(caller);
    }
    // libzmq itself calls again after three seconds of silence.
    bool is_called() {
        pollfd called{fd, POLLIN, 0};
        if (::poll(&called, 1, 1000) != 1) return false;
        callers.push_back(::accept(fd, nullptr, nullptr));
        return true;
    }
};

// A node that votes, before it knows its list.
struct Home {
    TempDir dir;
    NodeKey self;
    VoteLink link;
    Instant now{1'000'000'000'000};

    Home() : link(Layout(dir.path("a.db")), Settings{}) {
        const Layout layout(dir.path("a.db"));
        REQUIRE(make_directory(layout.directory).ok());
        auto made = load_or_create_identity(layout.identity());
        REQUIRE(made.ok());
        self = *made;
    }
};

struct Correspondence : Home {
    MutePort port;
    NodeKey other;

    explicit Correspondence(failover::Timing timing = {}) {
        other.bytes[0] = 7;
        VoterList list;
        list.config.id = {Epoch(1), 1};
        list.config.timing = timing;
        list.addresses = {{.name = "a", .endpoint = "tcp://127.0.0.1:1", .key = self},
                          {.name = "b", .endpoint = port.endpoint, .key = other, .plain = true}};
        REQUIRE(link.open(list).ok());
    }
    // It sends, and hears the other one, again and again.
    void talk(Nanos how_long) {
        for (const Instant end = now + how_long; now < end; now = now + 100ms) {
            link.send(other, failover::PromiseAsk{1}, now);
            link.heard(other, now);
            link.maintain(now);
        }
    }
};

// A voter that says which list it has.
struct Voter {
    std::unique_ptr<Link> link = std::move(Link::create()).value();
    Member address{.plain = true};
    failover::ConfigId has;
    bool got_list = false;
    LinkId connection = 0;  // the newest that has brought a message

    explicit Voter(uint8_t key) {
        address.key.bytes[0] = key;
        address.endpoint = link->bind("tcp://127.0.0.1:*").value();
    }
    void answer() {
        link->wait({}, 0s);
        while (auto incoming = link->receive()) {
            auto envelope = decode_envelope(incoming->envelope);
            auto body = decode_body(*envelope, incoming->body.bytes());
            connection = std::max(connection, incoming->from);
            if (envelope->type != MessageType::voters) continue;
            got_list |= !std::get<Voters>(*body).list.empty();
            Message have;
            have.body = VotersHave{.node = address.key, .epoch = has.epoch, .version = has.version};
            Bytes head;
            Bytes text;
            encode(have, head, text);
            link->send(incoming->from, head, std::move(text));
        }
    }
};

// A primary hands its new list to a voter with data and to a witness.
struct Handing : Home {
    Voter data{7};
    Voter witness{8};
    VoterList list;

    explicit Handing(failover::Timing timing = {}) {
        list.config.timing = timing;
        list.config.id = {Epoch(3), 1};
        list.addresses = {
            {.name = "a", .endpoint = "tcp://127.0.0.1:1", .key = self},
            data.address,
            witness.address,
        };
        list.config.members = {{.node = self},
                               {.node = data.address.key},
                               {.node = witness.address.key, .witness = true}};
        REQUIRE(link.open(list).ok());
    }
    // It is asked, and its answer arrives.
    void hear(const Voter& voter) {
        CHECK(testing::eventually([&] {
            link.maintain(now);
            link.wait({}, 1ms);
            data.answer();
            witness.answer();
            return link.heard_at(voter.address.key) == now;
        }));
    }
    void hear_both_after(Nanos pause) {
        now = now + pause;
        hear(data);
        hear(witness);
    }
};

}  // namespace

// With the newer list, the witness would refuse a voter that knows an older one. The witness may
// not lead, so it could not pass the list on.
TEST_CASE("vote link: a witness gets the list when the voter with data has it") {
    Handing with;
    with.hear_both_after(0s);
    CHECK(with.data.got_list);
    CHECK_FALSE(with.witness.got_list);
    with.data.has = with.list.config.id;
    with.hear_both_after(500ms);
    with.now = with.now + 500ms;
    with.hear(with.witness);
    CHECK(with.witness.got_list);
}

TEST_CASE("vote link: a witness gets the list though a voter with data does not take it for long") {
    Handing with;
    with.hear_both_after(0s);
    CHECK_FALSE(with.witness.got_list);
    with.hear_both_after(2s);
    CHECK(with.witness.got_list);
}

TEST_CASE("vote link: a connection that fails is tried again, even if other voters are heard") {
    Correspondence with;
    with.talk(500ms);
    REQUIRE(with.port.is_called());
    with.talk(2s);
    CHECK(with.port.is_called());
}

TEST_CASE("vote link: what has not come about in time gets twice the time at the next attempt") {
    Correspondence with;
    with.talk(500ms);
    REQUIRE(with.port.is_called());
    with.talk(1s);
    REQUIRE(with.port.is_called());
    with.talk(1500ms);
    CHECK_FALSE(with.port.is_called());
    with.talk(1s);
    CHECK(with.port.is_called());
}

TEST_CASE("vote link: with wan the first attempt lasts for a distant handshake") {
    Correspondence with(timing_of(failover::TimingProfile::wan));
    with.talk(500ms);
    REQUIRE(with.port.is_called());
    with.talk(3s);
    CHECK_FALSE(with.port.is_called());
}

TEST_CASE("vote link: with wan silence ends a connection after two heartbeats, and within three") {
    for (const Nanos silence : {2s, 3s}) {
        Handing with(timing_of(failover::TimingProfile::wan));
        with.hear_both_after(0s);
        const LinkId first = with.data.connection;
        with.link.send(with.data.address.key, failover::PromiseAsk{1}, with.now);
        with.hear_both_after(silence);
        CHECK((with.data.connection != first) == (silence == 3s));
    }
}

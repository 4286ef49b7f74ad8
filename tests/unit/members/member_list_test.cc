#include "replicator/members/member_list.h"

#include <doctest/doctest.h>

#include "replicator/os/file.h"
#include "replicator/os/random.h"
#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

constexpr Rights kLeader{7};

Identity someone() { return std::move(Identity::create()).value(); }

Member node_with(const Identity& identity, const std::string& name, Rights rights = {}) {
    return {.name = name,
            .endpoint = "tcp://" + name + ":7400",
            .key = identity.key(),
            .old_key = {},
            .rights = rights};
}

// A cluster of a leader and one replica.
struct Lists {
    TempDir dir;
    Layout layout{dir.path("a.db")};
    Identity leader = someone();
    Identity replica = someone();
    MemberList list;
    Lists() {
        REQUIRE(make_directory(layout.directory).ok());
        list.cluster = random_id<ClusterId>();
        REQUIRE(add_member(list, node_with(leader, "leader", kLeader)).ok());
        REQUIRE(add_member(list, node_with(replica, "replica")).ok());
        sign_list(list, leader);
    }
    // The list as `by` would change it.
    MemberList next(const Identity& by) const {
        MemberList changed = list;
        REQUIRE(add_member(changed, node_with(someone(), "third")).ok());
        sign_list(changed, by);
        return changed;
    }
};

Member plain_at(int port) {
    return {.endpoint = "tcp://127.0.0.1:" + std::to_string(port), .plain = true};
}

bool refused(const MemberList& held, const MemberList& offered, const std::string& because) {
    const std::string why = why_list_refused(held, offered, {});
    CAPTURE(why);
    return why.find(because) != std::string::npos && !because.empty();
}

}  // namespace

TEST_CASE("member_list: what is written is read, and what is encoded is decoded") {
    Lists lists;
    REQUIRE(write_member_list(lists.layout, lists.list).ok());
    CHECK(read_member_list(lists.layout).value() == lists.list);
    CHECK(decode_member_list(encode_member_list(lists.list)).value() == lists.list);
    CHECK(read_member_list(Layout(lists.dir.path("absent"))).value().version == 0);
}

TEST_CASE("member_list: a newer list of one who may admit is taken") {
    Lists lists;
    CHECK(why_list_refused(lists.list, lists.next(lists.leader), {}) == "");
}

TEST_CASE("member_list: nobody gives himself a right, and a stranger signs nothing") {
    Lists lists;
    CHECK(refused(lists.list, lists.next(lists.replica), "may not admit"));
    CHECK(refused(lists.list, lists.next(someone()), "may not admit"));
    // By the new list the replica may; what counts is the one that is held.
    MemberList usurped = lists.list;
    usurped.nodes[1].rights = kLeader;
    sign_list(usurped, lists.replica);
    CHECK(refused(lists.list, usurped, "may not admit"));
}

TEST_CASE("member_list: an old list, the same again, or one of another cluster is refused") {
    Lists lists;
    const MemberList newer = lists.next(lists.leader);
    CHECK(refused(newer, lists.list, "holds version 2"));
    CHECK(refused(lists.list, lists.list, "holds version 1"));
    MemberList other = newer;
    other.cluster = random_id<ClusterId>();
    sign_list(other, lists.leader);
    CHECK(refused(lists.list, other, "another cluster"));
}

TEST_CASE("member_list: every byte is covered by the signature") {
    Lists lists;
    const Bytes good = encode_member_list(lists.next(lists.leader));
    for (size_t at = 0; at < good.size(); ++at) {
        Bytes bad = good;
        bad[at] ^= 1;
        Result<MemberList> decoded = decode_member_list(bad);
        CAPTURE(at);
        CHECK((!decoded.ok() || !why_list_refused(lists.list, *decoded, {}).empty()));
    }
}

TEST_CASE("member_list: cut anywhere, or longer, it is corrupt") {
    const Bytes good = encode_member_list(Lists().list);
    for (size_t length = 0; length < good.size(); ++length) {
        CHECK_FALSE(decode_member_list(ByteView(good).first(length)).ok());
    }
    Bytes longer = good;
    longer.push_back(0);
    CHECK_FALSE(decode_member_list(longer).ok());
}

TEST_CASE("member_list: the first list must come from the one who was invited") {
    Lists lists;
    CHECK(why_list_refused({}, lists.list, lists.leader.key()) == "");
    CHECK(why_list_refused({}, lists.list, someone().key()) != "");
    CHECK(why_list_refused({}, lists.list, NodeKey{}) != "");
}

TEST_CASE("member_list: during a rotation both keys are one node, and afterwards only the new") {
    Lists lists;
    const Identity fresh = someone();
    MemberList rotating = lists.list;
    rotating.nodes[0].old_key = lists.leader.key();
    rotating.nodes[0].key = fresh.key();
    sign_list(rotating, lists.leader);
    CHECK(why_list_refused(lists.list, rotating, {}) == "");
    CHECK(rotating.allowed().size() == 3);
    CHECK(rotating.rights_of(lists.leader.key()) == kLeader);
    MemberList done = rotating;
    done.nodes[0].old_key = {};
    sign_list(done, fresh);
    CHECK(why_list_refused(rotating, done, {}) == "");
    MemberList late = done;
    sign_list(late, lists.leader);
    CHECK(refused(done, late, "may not admit"));
}

TEST_CASE("member_list: names, keys and endpoints are there once") {
    Lists lists;
    CHECK(add_member(lists.list, node_with(someone(), "leader")).error().code == Errc::refused);
    CHECK(add_member(lists.list, node_with(lists.replica, "x")).error().code == Errc::refused);
    Member taken = node_with(someone(), "y");
    taken.endpoint = "tcp://replica:7400";
    CHECK(add_member(lists.list, taken).error().code == Errc::refused);
    Member keyless;
    keyless.name = "z";
    CHECK(add_member(lists.list, keyless).error().code == Errc::invalid);
    Member wrong = node_with(someone(), "two words");
    CHECK(add_member(lists.list, wrong).error().code == Errc::invalid);
    Member mighty = node_with(someone(), "m");
    mighty.rights.bits = 0x100;
    CHECK(add_member(lists.list, mighty).error().code == Errc::invalid);
}

TEST_CASE("member_list: a file that somebody changed is corrupt") {
    Lists lists;
    Bytes bytes = encode_member_list(lists.list);
    bytes[bytes.size() - 20] ^= 1;  // within a key or a name
    REQUIRE(replace_file(lists.layout.members(), bytes).ok());
    CHECK(read_member_list(lists.layout).error().code == Errc::corrupt);
}

TEST_CASE_FIXTURE(Lists, "member_list: odd names, plain members and voters survive the text") {
    REQUIRE(add_member(list, {.name = "odd\"na\\me",
                              .endpoint = "ipc:///run/a \"b\".sock",
                              .plain = true,
                              .witness = true,
                              .of_settings = true})
                .ok());
    list.voters = {1, 0, 255};
    sign_list(list, leader);
    CHECK(decode_member_list(encode_member_list(list)).value() == list);
}

TEST_CASE_FIXTURE(Lists,
                  "member_list: a later primary's list outranks higher versions of earlier ones") {
    const MemberList earlier = next(leader);
    list.epoch = Epoch(2);
    sign_copy(list, leader);
    CHECK(why_list_refused(earlier, list, {}) == "");
    CHECK(refused(list, earlier, "of epoch 2"));
}

TEST_CASE_FIXTURE(Lists, "member_list: the key of a plain member is unique and admits nobody") {
    REQUIRE(add_member(list, plain_at(1)).ok());
    const NodeKey key = someone().key();
    enter_key(list, plain_at(1).endpoint, key);
    enter_key(list, plain_at(1).endpoint, leader.key());
    CHECK(list.named("127.0.0.1:1")->key == key);
    CHECK(list.allowed().size() == 2);
    CHECK_FALSE(list.may_lead(key));
}

TEST_CASE_FIXTURE(Lists, "member_list: a plain member needs a real port on this machine") {
    CHECK(add_member(list, {.endpoint = "tcp://127.0.0.1:*", .plain = true}).error().code ==
          Errc::invalid);
    CHECK(add_member(list, {.endpoint = "tcp://10.0.0.1:7401", .plain = true}).error().code ==
          Errc::refused);
}

TEST_CASE("member_list: there is a bound") {
    MemberList list;
    for (int i = 0; i < int{limits::kMembersMax}; ++i)
        REQUIRE(add_member(list, plain_at(1000 + i)).ok());
    CHECK(add_member(list, plain_at(999)).error().code == Errc::refused);
}

TEST_CASE_FIXTURE(Lists, "member_list: a complaint about a file of format 1 names its line") {
    REQUIRE(
        replace_file(layout.members(), view_of("[[member]]\nendpoint = \"x\"\ncolour = \"red\"\n"))
            .ok());
    CHECK(read_member_list(layout).error().message ==
          layout.members() + ":3: unknown field colour");
}

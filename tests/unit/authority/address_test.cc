#include "replicator/authority/address.h"

#include <doctest/doctest.h>

namespace tanist {
namespace {

TEST_CASE("address: parameters are no part of the place") {
    CHECK(parse_authority_address("s3://votes/a/b?region=eu-west-1")->place == "s3://votes/a/b");
    CHECK(parse_authority_address("kubernetes://app?account=/a")->place == "kubernetes://app");
}

TEST_CASE("address: a Lease is in the pod's namespace unless another is named") {
    CHECK(parse_authority_address("kubernetes://app")->space == "");
    CHECK(parse_authority_address("kubernetes://notes/app")->space == "notes");
}

TEST_CASE("address: etcd uses TLS unless it is turned off") {
    CHECK(parse_authority_address("etcd://a:1,[::1]:2/k")->servers[1] == "https://[::1]:2");
    CHECK(parse_authority_address("etcd://a:1/k?tls=off")->servers[0] == "http://a:1");
}

TEST_CASE("address: what is incomplete, unknown or unsafe is refused") {
    for (const char* text :
         {"", "/a/directory", "consul://a:1/k", "s3://votes", "kubernetes://", "kubernetes://App",
          "kubernetes://a/b/c", "kubernetes://app?server=http://a", "etcd://a:1", "etcd:///k",
          "etcd://a/k", "etcd://a:1/k?user=u", "etcd://a:1/k?ca=relative", "etcd://a:1/k?tls=on",
          "etcd://a:1/k?tls=off&ca=/a"}) {
        CHECK_MESSAGE(!parse_authority_address(text).ok(), text);
    }
}

TEST_CASE("address: a password is refused and not repeated") {
    for (const char* text :
         {"etcd://u:hush@a:1/k", "etcd://a:1/k?password=hush", "s3://u:hush@b/k"}) {
        CHECK(parse_authority_address(text).error().message.find("hush") == std::string::npos);
    }
}

}  // namespace
}  // namespace tanist

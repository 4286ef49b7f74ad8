#include "replicator/config/location.h"

#include <doctest/doctest.h>

using namespace tanist;

TEST_CASE("location: a bucket is written in one form, with TLS unless http is named") {
    CHECK(to_string(parse_location("s3://b//p/?region=r&endpoint=host:9000/")->child("c")) ==
          "s3://b/p/c?endpoint=https://host:9000&region=r");
}

TEST_CASE("location: a mistake is refused, and a password in it is not repeated") {
    for (const char* text :
         {"", "gs://b", "s3://", "s3:/b", "s3://b/..", "s3://b?key=hunter2", "s3://me:hunter2@b"}) {
        CHECK(parse_location(text).error().message.find("hunter2") == std::string::npos);
    }
}

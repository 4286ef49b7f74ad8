#include "replicator/base/text/utc_time.h"

#include <doctest/doctest.h>

using namespace tanist;

TEST_CASE("utc_time: the usual ways to write a time mean the same moment") {
    for (const char* text :
         {"2028-02-29T23:30:00Z", "20280229T233000.000Z", "2028-03-01 05:00+05:30",
          "2028-02-29 15:30:00 -0800", "2028-03-01T00:30:00,000999+01"}) {
        CHECK(to_string(parse_utc_time(text).value()) == "2028-02-29T23:30:00.000Z");
    }
}

TEST_CASE("utc_time: a time without a zone, and one that does not exist, are refused") {
    for (const char* text : {"", "2028-02-29", "2028-02-29T23:30:00", "2027-02-29T23:30:00Z",
                             "2028-02-29T24:30Z", "2028-02-29T23:30:00Z+01"}) {
        CHECK(!parse_utc_time(text));
    }
}

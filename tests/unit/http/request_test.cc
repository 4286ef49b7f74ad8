#include "replicator/http/request.h"

#include <doctest/doctest.h>

namespace tanist {

TEST_CASE("http request: path and lag are found, whatever else the query says") {
    const auto request = parse_request("GET /replica?x=1&lag=5%73&lag=9s HTTP/1.1\r\n\r\n");
    REQUIRE(request);
    CHECK(request->method == "GET");
    CHECK(request->path == "/replica");
    CHECK(request->lag == "5s");
}

TEST_CASE("http request: what is no request line is nothing") {
    for (const char* text : {"", "GET", "GET /", "GET / SIP/2.0\r\n\r\n", "\r\n\r\n"}) {
        CAPTURE(text);
        CHECK_FALSE(parse_request(text));
    }
}

TEST_CASE("http request: a lone percent sign stands for itself") {
    CHECK(parse_request("GET /100%?lag=%z HTTP/1.0\n\n")->path == "/100%");
    CHECK(parse_request("GET /100%?lag=%z HTTP/1.0\n\n")->lag == "%z");
}

TEST_CASE("http request: every host but localhost and an IP address is foreign") {
    const auto foreign = [](const std::string& header) {
        return names_foreign_host(*parse_request("GET / HTTP/1.1\r\n" + header + "\r\n\r\n"));
    };
    for (const char* own : {"", "Host: LocalHost:80", "Host:127.0.0.1", "Host: [::1]:7480"}) {
        CHECK_MESSAGE(!foreign(own), std::string(own));
    }
    for (const char* other : {"hOST:\tx.example:7480", "Host: 127.0.0.1.example", "Host: cafe",
                              "Host: localhost.example", "X-Host: localhost\r\nHost: x"}) {
        CHECK_MESSAGE(foreign(other), std::string(other));
    }
}

TEST_CASE("http response: HEAD gets the length and not the body") {
    const HttpAnswer answer{200, "text/plain", "four"};
    CHECK(response_text(answer, false).ends_with("\r\n\r\nfour"));
    CHECK(response_text(answer, true).ends_with("\r\n\r\n"));
    CHECK(response_text(answer, true).find("Content-Length: 4\r\n") != std::string::npos);
}

}  // namespace tanist

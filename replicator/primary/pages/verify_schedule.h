// Decides when the verifier compares which pages with which replicas, if nobody has ordered it.
//
// A pass begins once in each interval. It takes each replica through all pages, in short parts with
// pauses between them. Each replica has its own next page. So an absent replica delays no other,
// and continues where it was.
//
// Engines may live for less than a pass, so the file <db>-tanist/verifying keeps to_json():
//   {"began_unix_ns": 1798761600000000000,
//    "replicas": [{"endpoint": "tcp://b:7401", "next_page": 51201, "failure": ""}]}
//
// Pure. One thread. A replica is named by its endpoint.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "replicator/base/instant.h"
#include "replicator/base/text/json_text.h"

namespace tanist {

class VerifySchedule {
  public:
    using Replicas = std::vector<std::string>;
    struct Part {
        Replicas replicas;
        uint32_t first_page = 0;
    };

    // `kept`: an earlier to_json(). If it is anything else, the interval counts from the set-up.
    VerifySchedule(Nanos interval, const Json& kept, int64_t set_up_unix_ns);
    Json to_json() const;

    Nanos until_pass(int64_t now_unix_ns) const;  // zero: call begin_pass()
    // A replica that has not finished the former pass continues it.
    void begin_pass(const Replicas& members, int64_t now_unix_ns);
    bool awaits(const std::string& replica) const { return awaited_.contains(replica); }
    bool awaits_any() const { return !awaited_.empty(); }

    // Nothing: none of the `available` replicas is due.
    std::optional<Part> next_part(const Replicas& available, Instant now) const;
    Nanos pause_after(Nanos part_took) const;

    // These ignore a replica that is not awaited.
    void advance(const std::string& replica, uint32_t next_page);
    void postpone(const std::string& replica, std::string failure, Instant now);
    void finish(const std::string& replica) { awaited_.erase(replica); }

  private:
    struct Progress {
        uint32_t next_page = 1;
        std::string failure;  // of the last part; "": none
        Instant due;
    };

    Nanos retry_after() const { return interval_ / 24; }

    Nanos interval_;
    int64_t began_unix_ns_;
    std::map<std::string, Progress> awaited_;
};

}  // namespace tanist

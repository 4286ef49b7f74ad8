#include "replicator/shm/rules_in_force.h"

#include <doctest/doctest.h>

#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

constexpr AckRule kOne{AckLevel::durable, 1, false};
constexpr AckRule kTwo{AckLevel::durable, 2, false};
constexpr AckRule kApplied{AckLevel::applied, 1, false};

struct TwoReplicas {
    TempDir dir;
    Control control = Control::open(dir.path("control"), true, false).value();
    const Instant now = boot_now();
    TwoReplicas() { control->peers = 2; }
};

}  // namespace

TEST_CASE_FIXTURE(TwoReplicas, "rules in force: each rule of a connection lasts ten minutes") {
    report_policy(control, {.rule = kTwo}, now);
    report_policy(control, {.rule = kOne}, now + 9min);
    CHECK(rules_in_force(control, now + 9min) == std::vector{kTwo, kOne});
    CHECK(rules_in_force(control, now + 11min) == std::vector{kOne});
}

TEST_CASE_FIXTURE(TwoReplicas, "rules in force: a rule that degrades by itself is none") {
    report_policy(control, {.rule = kTwo, .on_timeout = OnTimeout::degrade}, now);
    CHECK(rules_in_force(control, now).empty());
}

TEST_CASE_FIXTURE(TwoReplicas, "rules in force: the voters do not degrade `applied`") {
    control.set_commit_rule({.rule = kApplied, .on_timeout = OnTimeout::degrade}, {});
    control->confirmations = 2;
    control->following = ReplicaCounts{.durable = 1, .applied = 0};
    CHECK(unmet_rule(control, now) == "applied:1");
}

TEST_CASE_FIXTURE(TwoReplicas, "rules in force: an order waives only what cannot be met") {
    control.set_commit_rule({.rule = kTwo}, {});
    control->following = ReplicaCounts{.durable = 1, .applied = 0};
    REQUIRE(order_degrade(control).ok());
    CHECK((is_waived(control, kTwo) && is_waived(control, kApplied) && !is_waived(control, kOne)));
    control->following = ReplicaCounts{};
    report_policy(control, {.rule = kOne}, now);
    CHECK(unmet_rule(control, now) == "durable:1");
}

TEST_CASE_FIXTURE(TwoReplicas, "rules in force: many timeouts of one rule displace no other") {
    report_policy(control, {.rule = kTwo}, now);
    for (int i = 1; i < 20; ++i)
        report_policy(control, {.rule = kOne, .timeout = i * 1s}, now + 1s);
    CHECK(needed_by_connections(control, now + 1s) == 2);
}

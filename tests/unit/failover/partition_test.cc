// Lasting faults. The simulator draws some of them; here every partial partition is tried.
#include <doctest/doctest.h>

#include <bit>

#include "tests/unit/failover/failover_fixture.h"

using namespace tanist;
using namespace tanist::failover;

namespace {

struct Partitioned : ClusterFixture {
    // Each bit of `pattern` loses one direction of a link, or both.
    Partitioned(const Config& with, unsigned pattern, bool by_direction) {
        make(with);
        run(1s);
        for (int from = 0; from < size(); ++from) {
            for (int to = by_direction ? 0 : from; to < size(); ++to) {
                if (to == from || (std::exchange(pattern, pattern >> 1) & 1) == 0) continue;
                drops.insert({from, to});
                if (!by_direction) drops.insert({to, from});
            }
        }
    }
    int size() const { return static_cast<int>(nodes.size()); }

    // Whether these members all reach each other, and can elect and confirm without the rest.
    bool is_quorum(unsigned members) const {
        int data = 0;
        for (int a = 0; a < size(); ++a) {
            if ((members >> a & 1) == 0) continue;
            data += config.members[static_cast<size_t>(a)].syncs();
            for (int b = 0; b < a; ++b) {
                if ((members >> b & 1) != 0 && !is_linked(a, b)) return false;
            }
        }
        const int k = config.sync_k;
        return 2 * std::popcount(members) > size() && data > std::max<int>(k_max(config) - k, k);
    }
    bool has_quorum() const {
        for (unsigned members = 0; members < 1u << size(); ++members) {
            if (is_quorum(members)) return true;
        }
        return false;
    }
    bool settles_on_a_primary() {
        run(config.timing.lease + 3 * config.timing.promise);
        const int first = primary();
        if (first < 0 || !is_open(first)) return false;
        const Epoch epoch = node(first).leader().epoch();
        run(config.timing.lease + config.timing.promise);
        return primary() == first && is_open(first) && node(first).leader().epoch() == epoch;
    }
};

// Returns the patterns in which a quorum is left without a lasting primary.
std::string stuck_patterns(const Config& config, bool by_direction) {
    const size_t size = config.members.size();
    std::string stuck;
    for (unsigned pattern = 0; pattern < 1u << size * (size - 1) / (by_direction ? 1 : 2);
         ++pattern) {
        Partitioned cluster(config, pattern, by_direction);
        if (cluster.has_quorum() && !cluster.settles_on_a_primary())
            stuck += " " + std::to_string(pattern);
    }
    return stuck;
}

}  // namespace

TEST_CASE("partitions: a quorum of three voters has a primary, whichever directions are lost") {
    CHECK(stuck_patterns(config_of(3, 0, 1), true) == "");
    CHECK(stuck_patterns(config_of(2, 1, 1), true) == "");
}

TEST_CASE("partitions: a primary that hears nobody stores no degrade, so the replica is elected") {
    Partitioned cluster(degrading(config_of(2, 1, 1)), 0, true);
    const int old = cluster.primary();
    cluster.drops = {{1 - old, old}, {2, old}};
    cluster.append(old, cluster.node(old).leader().epoch().value);
    cluster.run(15s);
    CHECK(cluster.is_open(1 - old));
}

TEST_CASE("partitions: a degraded primary that is elected again waits for no second timeout") {
    Config config = degrading(config_of(2, 1, 1));
    config.timing.degrade_after = 1min;
    Partitioned cluster(config, 0, true);
    const int old = cluster.primary();
    cluster.cut[1 - old] = true;
    cluster.append(old, cluster.node(old).leader().epoch().value);
    cluster.run(2min);
    cluster.restart_in_process(old);
    cluster.run(20s);
    CHECK(cluster.is_open(old));
}

TEST_CASE("partitions: an elected node that cannot open gives way ever less often") {
    Partitioned cluster(config_of(2, 1, 1), 0, true);
    const int old = cluster.primary();
    cluster.cut[old] = true;
    cluster.run(30s);
    const Epoch first = cluster.node(1 - old).leader().epoch();
    cluster.cut[old] = false;
    cluster.drops = {{1 - old, old}};  // the fixture then carries no records in either direction
    cluster.run(10min);
    const uint64_t terms = cluster.node(2).voter().promised().value - first.value;
    CHECK((terms > 0 && terms < 20));
}

TEST_CASE("partitions: a short timeout degrades before the next heartbeat") {
    Config config = degrading(config_of(2, 1, 1));
    config.timing.degrade_after = 40ms;
    for (Nanos phase = 0ms; phase < config.timing.heartbeat; phase += 50ms) {
        Partitioned cluster(config, 0, true);
        cluster.run(phase + 10ms);
        const int old = cluster.primary();
        cluster.cut[1 - old] = true;
        cluster.append(old, cluster.node(old).leader().epoch().value);
        cluster.run(60ms);
        CHECK(cluster.node(old).leader().policy().k == 0);
    }
}

TEST_CASE("partitions: a degrade does not wait for the sync of the primary's own log") {
    Partitioned cluster(degrading(config_of(2, 1, 1)), 0, true);
    const int old = cluster.primary();
    cluster.cut[1 - old] = true;
    LogState& log = cluster.logs[static_cast<size_t>(old)];
    log.end.position.lsn = log.end.position.lsn.next();
    cluster.step(old, event::LogMoved{log});
    cluster.run(cluster.config.timing.degrade_after);
    CHECK(cluster.node(old).leader().policy().k == 0);
}

TEST_CASE("partitions: a primary that gets no answers to its writes leaves the authority alone") {
    Partitioned cluster(degrading(config_with_authority(2)), 0, true);
    cluster.run(30s);
    const int old = cluster.primary();
    cluster.drops = {{old, 1 - old}, {1 - old, old}};
    cluster.loses_write_answers = old;
    cluster.run(15s);
    CHECK(cluster.is_open(1 - old));
}

TEST_CASE("partitions: a primary that has no majority with the authority leaves it alone") {
    Config config = config_with_authority(4);
    config.sync_k = 2;
    Partitioned cluster(degrading(config), 0, true);
    cluster.run(30s);
    const int old = cluster.primary();
    cluster.cut[(old + 1) % 4] = true;
    for (int other = 0; other < 4; ++other) cluster.drops.insert({other, old});
    cluster.run(20s);
    CHECK(cluster.primary() != old);
}

TEST_CASE("partitions: a quorum of four voters has a primary, whichever links are cut") {
    CHECK(stuck_patterns(config_of(3, 1, 1), false) == "");
}

TEST_CASE("partitions: the same with more patterns and voters, for minutes" * doctest::skip()) {
    CHECK(stuck_patterns(config_of(4, 0, 1), true) == "");
    CHECK(stuck_patterns(config_of(3, 1, 1), true) == "");
    CHECK(stuck_patterns(config_of(5, 0, 1), false) == "");
    CHECK(stuck_patterns(config_of(5, 0, 2), false) == "");
    CHECK(stuck_patterns(config_of(3, 2, 1), false) == "");
}

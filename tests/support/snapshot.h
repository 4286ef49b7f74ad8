// An earlier state of the disk of the node `a`: a snapshot, or what a power cut has left.
#pragma once

#include <doctest/doctest.h>

#include <filesystem>

#include "tests/support/daemons.h"

namespace tanist::testing {

inline void take_snapshot_of_a(const TempDir& dir) {
    REQUIRE(shell(dir, "sh -c 'mkdir then; cp -a a.db* then'").code == 0);
}

// The node's next start takes the snapshot for the disk of an earlier boot.
inline void end_boot_of_snapshot(const TempDir& dir) {
    std::filesystem::remove(dir.path("then/a.db-tanist/control"));
    REQUIRE(shell(dir, "sed -i '/^boot/y/0123456789/1234567890/' then/a.db-tanist/node").code == 0);
}

// The node's directory stays the same one. Requires: its daemon has ended.
inline void restore_snapshot_of_a(const TempDir& dir) {
    REQUIRE(shell(dir, "sh -c 'rm -rf a.db-tanist/* a.db-???; cp -a then/* .'").code == 0);
}

}  // namespace tanist::testing

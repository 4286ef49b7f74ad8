#include "replicator/shm/bypass.h"

#include <doctest/doctest.h>

#include "tests/support/temp_dir.h"

using namespace tanist;

// Otherwise a killed writer would keep the engine polling for ever.
TEST_CASE("bypass: only a write that has ended counts as recent") {
    TempDir dir;
    const auto control = Control::open(dir.path("control"), true, false);
    REQUIRE(control.ok());
    record_write_begin(*control, kOnlyFile);
    CHECK_FALSE(has_written_within(*control, kOnlyFile, 3600s));
    record_write_end(*control, kOnlyFile);
    CHECK(has_written_within(*control, kOnlyFile, 3600s));
    CHECK_FALSE(has_written_within(*control, kOnlyFile, 0s));
}

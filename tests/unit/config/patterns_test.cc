#include "replicator/config/patterns.h"

#include <doctest/doctest.h>

#include "tests/support/eventually.h"
#include "tests/support/temp_dir.h"

using namespace tanist;

TEST_CASE("patterns: a remembered list of files that are behind does not hide the next list") {
    TempDir folder;
    const Layout group(folder.root() + Layout::kPack);
    REQUIRE(make_directory(group.directory).ok());
    REQUIRE(write_names(group.behind(), {"a.db"}).ok());
    FileStat lacked_in;
    REQUIRE(testing::eventually(
        [&] { return !follows_pack(group, "b.db", &lacked_in) && lacked_in.inode; }));
    REQUIRE(write_names(group.behind(), {}).ok());  // the next list may get the same inode
    REQUIRE(write_names(group.behind(), {"b.db"}).ok());
    CHECK(follows_pack(group, "b.db", &lacked_in));
}

TEST_CASE("patterns: a list is empty only if its directory is there and lacks it") {
    TempDir folder;
    const Layout group(folder.root() + Layout::kPack);
    CHECK_FALSE(read_behind(group).ok());
    CHECK_FALSE(read_names(group.doubted()).ok());
    REQUIRE(make_directory(group.directory).ok());
    CHECK(read_behind(group)->empty());
    CHECK(read_names(group.doubted())->empty());
}

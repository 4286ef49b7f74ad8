#include "replicator/config/trust.h"

#include <doctest/doctest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "tests/support/temp_dir.h"

using namespace tanist;
namespace fs = std::filesystem;

namespace {

constexpr uid_t kNobody = 65534;

struct Database {
    TempDir dir;
    std::string db = dir.path("app.db");
    std::string directory = db + "-tanist";

    Database() {
        fs::permissions(dir.root(), fs::perms(01777));
        std::ofstream(db) << "x";
        REQUIRE(make_directory(directory).ok());
    }
    DirectoryTrust judged() const { return judge_directory(db, directory).trust; }
    static void give_to_nobody(const std::string& path) {
        REQUIRE(::chown(path.c_str(), kNobody, kNobody) == 0);
    }
};

}  // namespace

TEST_CASE_FIXTURE(Database, "trust: a directory that others could write is not read") {
    fs::permissions(directory, fs::perms(0770));
    CHECK(judged() == DirectoryTrust::ours);  // nobody has put anything there yet
    std::ofstream(directory + "/members") << "x";
    fs::permissions(directory, fs::perms(0770));
    CHECK(judged() == DirectoryTrust::refused);
    CHECK(check_directory(db, directory).error().code == Errc::refused);
}

// Everybody who can read a directory can lock it.
TEST_CASE_FIXTURE(Database, "trust: others lose the right to read our directory") {
    std::ofstream(directory + "/members") << "x";
    fs::permissions(directory, fs::perms(0755));
    CHECK(judged() == DirectoryTrust::ours);
    CHECK((stat_path(directory)->mode & 0777) == 0700);
}

TEST_CASE_FIXTURE(Database, "trust: a third user's directory says nothing of our database") {
    if (::geteuid() != 0) return;
    give_to_nobody(directory);
    CHECK(judged() == DirectoryTrust::foreign);
    give_to_nobody(db);  // it was he who set it up
    CHECK(judged() == DirectoryTrust::refused);
}

TEST_CASE_FIXTURE(Database, "trust: without the sticky bit, a new owner ends no replication") {
    if (::geteuid() != 0) return;
    fs::permissions(dir.root(), fs::perms(0777));
    give_to_nobody(directory);
    CHECK(judged() == DirectoryTrust::refused);
}

TEST_CASE_FIXTURE(Database,
                  "trust: a link to a directory is judged by the user who made the link") {
    if (::geteuid() != 0) return;
    fs::rename(directory, dir.path("elsewhere"));
    fs::create_symlink(dir.path("elsewhere"), directory);
    CHECK(judged() == DirectoryTrust::ours);
    REQUIRE(::lchown(directory.c_str(), kNobody, kNobody) == 0);
    CHECK(judged() == DirectoryTrust::foreign);
}

TEST_CASE_FIXTURE(Database, "trust: what is no regular file is not read, and nobody waits for it") {
    REQUIRE(::mkfifo(dir.path("pipe").c_str(), 0600) == 0);
    CHECK(read_trusted_file(dir.path("pipe"), 100).error().code == Errc::refused);
}

TEST_CASE_FIXTURE(Database,
                  "trust: a directory stays in its place when it is renamed, not copied") {
    const std::string place = *place_of(directory);
    fs::rename(directory, dir.path("renamed"));
    CHECK(*is_place(dir.path("renamed"), place));
    fs::copy(dir.path("renamed"), dir.path("copied"));
    CHECK_FALSE(*is_place(dir.path("copied"), place));
    CHECK_FALSE(*is_place(directory, ""));
}

TEST_CASE_FIXTURE(Database, "trust: a directory that is restored where it was is in its place") {
    if (!fs::exists("/etc/machine-id") || fs::is_empty("/etc/machine-id")) return;
    const std::string place = *place_of(directory);
    fs::rename(directory, dir.path("lost"));
    fs::create_directory(directory);
    CHECK(*is_place(directory, place));
}

TEST_CASE_FIXTURE(Database, "trust: a user who knows the path cannot name the place in advance") {
    if (::geteuid() != 0) return;
    fs::remove(directory);
    give_to_nobody(db);
    const std::string forged = [&] {
        const ActingAsOwner neighbour(db);
        return *place_of(directory);
    }();
    fs::create_directory(directory);
    CHECK_FALSE(*is_place(directory, forged));
}

TEST_CASE_FIXTURE(Database, "trust: a link has a place of its own, which its copy lacks") {
    fs::create_symlink(directory, dir.path("link"));
    CHECK_FALSE(*is_place(dir.path("link"), *place_of(directory)));
    const std::string place = *place_of(dir.path("link"));
    CHECK(*is_place(dir.path("link"), place));
    fs::copy_symlink(dir.path("link"), dir.path("copied"));
    CHECK_FALSE(*is_place(dir.path("copied"), place));
}

TEST_CASE_FIXTURE(Database, "trust: each open checks the file and the directory that it finds") {
    if (::geteuid() != 0) return;
    const std::string ballot = directory + "/ballot";
    REQUIRE(File::open(ballot, File::Mode::create).ok());
    SUBCASE("another user's file") { give_to_nobody(ballot); }
    SUBCASE("a file that others can write") { fs::permissions(ballot, fs::perms(0660)); }
    SUBCASE("another user's directory") { give_to_nobody(directory); }
    SUBCASE("another user's link to our directory") {
        fs::rename(directory, dir.path("elsewhere"));
        fs::create_symlink("elsewhere", directory);
        REQUIRE(::lchown(directory.c_str(), kNobody, kNobody) == 0);
    }
    for (const auto mode : {File::Mode::read, File::Mode::write, File::Mode::create})
        CHECK_FALSE(File::open(ballot, mode).ok());
}

// Other VFSes above and below the extension's, in a stock SQLite of this process.
#include <doctest/doctest.h>
#include <sqlite3.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"
#include "tests/support/load_without_daemon.h"
#include "tests/support/temp_dir.h"

using namespace tanist;

namespace {

// A name between two pages that nobody may read: whatever looks around it dies.
class LoneName {
  public:
    enum class At { start, end };
    LoneName(const char* name, At at) {
        auto* pages = static_cast<char*>(
            ::mmap(nullptr, 3 * kPage, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
        const size_t bytes = std::strlen(name) + 1;
        text_ = pages + kPage + (at == At::start ? 0 : kPage - bytes);
        std::memcpy(text_, name, bytes);
        ::mprotect(pages, kPage, PROT_NONE);
        ::mprotect(pages + 2 * kPage, kPage, PROT_NONE);
    }
    const char* text() const { return text_; }  // for ever: "unix" keeps it

  private:
    static constexpr size_t kPage = 4096;
    char* text_;
};

// As SQLite's "multiplex" does: names of its own, for "tanist" beneath. Those of main databases are
// made for SQLite's functions, which "unix" calls with them.
sqlite3_vfs naming_vfs(const char* vfs_name, LoneName::At at) {
    static LoneName::At place;
    place = at;
    sqlite3_vfs* below = sqlite3_vfs_find("tanist");
    REQUIRE(below != nullptr);
    sqlite3_vfs vfs = *below;
    vfs.zName = vfs_name;
    vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
        sqlite3_vfs* tanist = sqlite3_vfs_find("tanist");
        const char* own = nullptr;
        if ((flags & SQLITE_OPEN_MAIN_DB) != 0) {
            static std::vector<const char*> kept;
            own = kept.emplace_back(sqlite3_create_filename(name, "", "", 0, nullptr));
        } else if (name != nullptr) {
            own = LoneName(name, place).text();
        }
        return tanist->xOpen(tanist, own, file, flags & ~SQLITE_OPEN_URI, out);
    };
    return vfs;
}

// The extended code of the first statement that fails, or SQLITE_OK.
int run_through(const char* vfs, const std::string& path, const std::string& sql) {
    sqlite3* db = nullptr;
    const int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    int rc = sqlite3_open_v2(path.c_str(), &db, flags, vfs);
    if (rc == SQLITE_OK) rc = sqlite3_exec(db, sql.c_str(), nullptr, nullptr, nullptr);
    if (rc != SQLITE_OK) rc = sqlite3_extended_errcode(db);
    sqlite3_close(db);
    return rc;
}

doctest::skip if_header_comes_first() {
    return doctest::skip(sqlite3_libversion_number() >= 3055000);
}

constexpr int kNotConfirmed = SQLITE_IOERR | (84 << 8);
constexpr int kCommittedUnconfirmed = SQLITE_IOERR | (85 << 8);

using Write = int (*)(sqlite3_file*, const void*, int, sqlite3_int64);
sqlite3_io_methods wal_below;

// Registers a VFS above "tanist" whose WAL has this xWrite, and returns its name.
const char* vfs_above(Write write) {
    static sqlite3_io_methods methods;
    static Write wal_write;
    static sqlite3_vfs vfs = *sqlite3_vfs_find("tanist");
    wal_write = write;
    vfs.zName = "above";
    vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
        sqlite3_vfs* tanist = sqlite3_vfs_find("tanist");
        const int rc = tanist->xOpen(tanist, name, file, flags, out);
        if (rc != SQLITE_OK || (flags & SQLITE_OPEN_WAL) == 0) return rc;
        methods = wal_below = *std::exchange(file->pMethods, &methods);
        methods.xWrite = wal_write;
        return rc;
    };
    REQUIRE(sqlite3_vfs_register(&vfs, 0) == SQLITE_OK);
    return vfs.zName;
}

// As a VFS that encrypts does: it reads a frame's page number before it writes the page.
int write_after_reading(sqlite3_file* wal, const void* in, int count, sqlite3_int64 at) {
    uint32_t pgno = 0;
    if (count >= 512) wal_below.xRead(wal, &pgno, sizeof pgno, at - 24);
    return count >= 512 && pgno == 0 ? SQLITE_CORRUPT : wal_below.xWrite(wal, in, count, at);
}

// Writes each frame as another SQLite does: the page first, as 3.55, or both parts in one call.
template <bool kJoins>
int write_reordered(sqlite3_file* wal, const void* in, int count, sqlite3_int64 at) {
    static std::string frame;
    if (at == 0) return wal_below.xWrite(wal, in, count, at);
    frame.resize(count == 24 ? 0 : 24);
    frame.append(static_cast<const char*>(in), static_cast<size_t>(count));
    if (count == 24) return SQLITE_OK;
    if (!kJoins) wal_below.xWrite(wal, in, count, at);
    return wal_below.xWrite(wal, frame.data(), kJoins ? 24 + count : 24, at - 24);
}
constexpr Write kPageFirst = write_reordered<false>, kJoined = write_reordered<true>;

// A replicated database with the table t(x), open through `vfs`.
struct Replicated {
    explicit Replicated(const char* vfs, int page_bytes = 4096) {
        const std::string made = "PRAGMA page_size=" + std::to_string(page_bytes) +
                                 "; PRAGMA journal_mode=WAL; CREATE TABLE t(x)";
        REQUIRE(run_through(nullptr, path, made) == SQLITE_OK);
        const std::string uri = "file:" + path + "?replicas=tcp://127.0.0.1:1";
        REQUIRE(sqlite3_open_v2(uri.c_str(), &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_URI, vfs) ==
                SQLITE_OK);
    }
    ~Replicated() { sqlite3_close(db); }
    int run(const char* sql) { return sqlite3_exec(db, sql, nullptr, nullptr, nullptr); }
    void take_role(Role role) {
        auto control = Control::open(Layout(path).control(), false, false);
        REQUIRE(control.ok());
        (*control)->role = static_cast<uint32_t>(role);
    }
    // Commits a table that no replica confirms, and returns the extended code.
    int commit_in_vain() {
        take_role(Role::primary);
        run("PRAGMA tanist_ack_timeout='10ms'; PRAGMA tanist_ack='durable:1'; "
            "CREATE TABLE unconfirmed(x)");
        return sqlite3_extended_errcode(db);
    }
    // Runs `sql` on what SQLite recovers from the file and its WAL.
    int run_on_recovered(const std::string& sql) {
        for (const std::string end : {"", "-wal"})
            std::filesystem::copy_file(path + end, dir.path("copy.db") + end);
        return run_through(nullptr, dir.path("copy.db"), sql);
    }

    TempDir dir;
    const std::string path = dir.path("app.db");
    sqlite3* db = nullptr;
};

uint64_t writes_of_this_thread() {
    std::ifstream io("/proc/thread-self/io");
    uint64_t count = 0;
    for (std::string name; io >> name >> count && name != "syscw:";) {
    }
    return count;
}

}  // namespace

TEST_CASE("vfs stack: a VFS above may name the files itself") {
    tanist::testing::load_without_daemon();
    for (const auto at : {LoneName::At::start, LoneName::At::end}) {
        sqlite3_vfs naming = naming_vfs("naming", at);
        REQUIRE(sqlite3_vfs_register(&naming, 0) == SQLITE_OK);
        TempDir dir;
        const std::string write = "CREATE TABLE t(x); INSERT INTO t VALUES(1)";
        CHECK(run_through("naming", dir.path("plain.db"), "PRAGMA journal_mode=WAL; " + write) ==
              SQLITE_OK);
        ::setenv("TANIST_REPLICAS", "tcp://127.0.0.1:1", 1);
        CHECK(run_through("naming", dir.path("app.db"), write) == SQLITE_OK);
        ::unsetenv("TANIST_REPLICAS");
        // A commit can be held back only where the WAL is known to belong to its database.
        auto control = Control::open(Layout(dir.path("app.db")).control(), false, false);
        REQUIRE(control.ok());
        (*control)->role = static_cast<uint32_t>(Role::primary);
        CHECK(run_through("naming", dir.path("app.db"),
                          "PRAGMA tanist_ack_timeout='10ms'; PRAGMA tanist_ack='durable:1'; "
                          "INSERT INTO t VALUES(2)") == kNotConfirmed);
        sqlite3_vfs_unregister(&naming);
    }
}

TEST_CASE("vfs stack: a frame's header and page are one write" * if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    Replicated app("tanist");
    REQUIRE(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    const uint64_t before = writes_of_this_thread();
    for (int i = 0; i < 20; ++i) REQUIRE(app.run("INSERT INTO t VALUES(1)") == SQLITE_OK);
    CHECK(writes_of_this_thread() - before < 30);
}

TEST_CASE("vfs stack: a VFS above reads the header that it has just written" *
          if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    CHECK(Replicated(vfs_above(write_after_reading)).run("INSERT INTO t VALUES(1)") == SQLITE_OK);
}

TEST_CASE("vfs stack: a commit that rewrites spilled frames can be recovered") {
    tanist::testing::load_without_daemon();
    for (const int page_bytes : {512, 8192, 65536}) {
        Replicated app("tanist", page_bytes);
        REQUIRE(app.run("PRAGMA cache_size=1; BEGIN; INSERT INTO t VALUES(zeroblob(200000)); "
                        "UPDATE t SET x = randomblob(200000); CREATE TABLE last(x); COMMIT") ==
                SQLITE_OK);
        CHECK(app.run_on_recovered("SELECT * FROM last") == SQLITE_OK);
    }
}

TEST_CASE("vfs stack: a commit can be recovered in whichever way its frames are written" *
          if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    for (const Write write : {kPageFirst, kJoined}) {
        Replicated app(vfs_above(write));
        REQUIRE(app.run("CREATE TABLE last(x)") == SQLITE_OK);
        CHECK(app.run_on_recovered("SELECT * FROM last") == SQLITE_OK);
    }
}

TEST_CASE("vfs stack: a commit is held back if its pages come before their headers" *
          if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    Replicated app(vfs_above(kPageFirst));
    CHECK(app.commit_in_vain() == kNotConfirmed);
    CHECK(app.run_on_recovered("SELECT * FROM unconfirmed") == SQLITE_ERROR);
}

TEST_CASE("vfs stack: a commit that could not be held back still waits for its rule" *
          if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    CHECK(Replicated(vfs_above(kJoined)).commit_in_vain() == kCommittedUnconfirmed);
}

TEST_CASE("vfs stack: a fence stops a transaction in whichever way its frames are written" *
          if_header_comes_first()) {
    tanist::testing::load_without_daemon();
    for (const Write write : {kPageFirst, kJoined}) {
        Replicated app(vfs_above(write));
        REQUIRE(app.run("BEGIN; INSERT INTO t VALUES(1)") == SQLITE_OK);
        app.take_role(Role::fenced);
        CHECK(app.run("COMMIT") == SQLITE_IOERR);
    }
}

TEST_CASE("vfs stack: a key is refused where SQLite would use it") {
    tanist::testing::load_without_daemon();
    Replicated app("tanist");
    CHECK(app.run("PRAGMA key='secret'") == SQLITE_OK);
    sqlite3_vfs ciphers = *sqlite3_vfs_find("unix");
    ciphers.zName = "multipleciphers-unix";
    REQUIRE(sqlite3_vfs_register(&ciphers, 0) == SQLITE_OK);
    CHECK(app.run("PRAGMA key='secret'") == SQLITE_ERROR);
    CHECK(app.run("PRAGMA key=''") == SQLITE_OK);
    sqlite3_vfs_unregister(&ciphers);
}

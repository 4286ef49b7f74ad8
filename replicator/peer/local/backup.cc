#include "replicator/peer/local/backup.h"

#include <algorithm>

#include "replicator/apply/intent.h"
#include "replicator/config/node_file.h"
#include "replicator/config/trust.h"
#include "replicator/os/disk.h"
#include "replicator/os/owner.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/integrity.h"
#include "replicator/sqlite/overwrite_watch.h"
#include "replicator/sync/page_hashes.h"
#include "replicator/sync/page_reader.h"

namespace tanist {
namespace {

constexpr size_t kBytesTogether = 1u << 20;
constexpr Nanos kPositionPatience = 2s;
constexpr Nanos kPositionPoll = 50ms;
constexpr uint8_t kWal = 2;

// A snapshot of the database.
struct Moment {
    std::unique_ptr<SqliteHandle> database;
    std::optional<PageReader> pages;
    std::optional<Position> position;
    SharedLock file;
    OverwriteWatch overwrites;
    FileSample sample;

    Status begin() {
        TANIST_TRY(database->run("BEGIN; PRAGMA schema_version"));
        pages = TANIST_TRY(PageReader::open(*database));
        TANIST_TRY(pages->freeze());
        sample = overwrites.sample();
        return ok_status();
    }
    // The read transaction stops no `cp`. If the snapshot has frames, a checkpoint may write, too.
    bool was_overwritten() {
        return overwrites.take_truncation() ||
               (!pages->has_wal() && overwrites.differs_from(sample));
    }
};

// Nothing: a commit is in progress, or the intent is from an earlier boot.
Result<std::optional<Position>> noted_position(const IntentFile& intent) {
    const std::optional<Intent> last = TANIST_TRY(intent.read());
    const bool is_known =
        last && !last->syncing && last->done == last->target && last->boot == intent.boot();
    return is_known ? std::optional(last->done.position) : std::nullopt;
}

// If the replica commits between the two reads of its intent, takes another snapshot.
Status begin_on_replica(const Layout& layout, Moment& moment) {
    // An empty intent would hide from the daemon that it was lost.
    if (!path_exists(layout.intent())) return moment.begin();
    IntentFile intent = TANIST_TRY(IntentFile::open(layout.intent()));
    for (const Instant give_up = boot_now() + kPositionPatience;;) {
        const std::optional<Position> before = TANIST_TRY(noted_position(intent));
        TANIST_TRY(moment.begin());
        const std::optional<Position> after = TANIST_TRY(noted_position(intent));
        if (before == after) moment.position = before;
        if (moment.position || boot_now() >= give_up) return ok_status();
        TANIST_TRY(moment.database->run("ROLLBACK"));
    }
}

// The position of the snapshot's last commit. Waits if capture has not logged it yet.
std::optional<Position> captured_position(const Layout& layout, const WalIndexHeader& at) {
    Result<Control> control = Control::open(layout.control(), false, false);
    if (!control) return {};
    const WalMoment commit{at.change, at.salt.salt1, at.salt.salt2, at.max_frame};
    const bool lives = engine_lives(layout.ship_lock());
    const Instant asked = boot_now();
    for (const Instant give_up = asked + (lives ? kPositionPatience : Nanos(0));;) {
        const uint32_t tick = (*control)->captured_tick.load();
        // All new WALs have zero salts, so only a later look shows that capture means this one.
        const bool is_known = at.salt != WalSalt{} || (*control)->caught_up_ns.load() > asked.ns;
        const CapturedPoint now = control->captured();
        const bool there = now.salt1 == commit.salt1 && now.salt2 == commit.salt2 &&
                           now.frame == commit.frame && now.position.lsn.value != 0;
        if (there && is_known) return now.position;
        if (const std::optional<Lsn> lsn = control->find_commit_lsn(commit)) {
            return Position{now.position.epoch, *lsn};
        }
        if (boot_now() >= give_up) return {};
        control->wake_engine(true);
        control->wait_captured(tick, kPositionPoll);
    }
}

Status begin(const SqliteApi& api, const Layout& layout, Moment& moment) {
    const ActingAsOwner owner(layout.db);
    TANIST_TRY(check_directory(layout.db, layout.directory));
    moment.database = TANIST_TRY(SqliteHandle::open(api, layout.db, {.leaves_wal_as_found = true}));
    moment.file = TANIST_TRY(SharedLock::open(layout.db));
    moment.overwrites.follow(moment.file);
    const Result<NodeFile> node = read_node_file(layout.node());
    if (!node || TANIST_TRY(is_copy(layout, *node))) return moment.begin();
    if (node->role == Role::replica) return begin_on_replica(layout, moment);
    TANIST_TRY(moment.begin());
    moment.position = captured_position(layout, moment.pages->shows());
    return ok_status();
}

Status has_room(const std::string& out, uint64_t bytes) {
    const Result<uint64_t> room = free_bytes(directory_of(out));
    if (!room || *room >= bytes) return ok_status();
    return Error{Errc::no_space, "the backup needs " + size_text(bytes) + ", and " +
                                     size_text(*room) + " are free on the disk of " + out};
}

Result<uint64_t> copy_pages(PageReader& pages, File& out) {
    const size_t page_bytes = pages.page_bytes();
    const auto together = static_cast<uint32_t>(kBytesTogether / page_bytes);
    const uint32_t count = used_pages(pages);
    TANIST_TRY(has_room(out.path(), uint64_t{count} * page_bytes));
    Bytes images;
    for (uint32_t done = 0; done < count;) {
        const uint32_t part = std::min(together, count - done);
        images.resize(part * page_bytes);
        TANIST_TRY(pages.read(done + 1, images));
        if (done == 0 && images[kWriteVersionAt] == kWriteVersionMoved)
            return refused("the database was moved to another group; back it up there");
        TANIST_TRY(out.write_at(uint64_t{done} * page_bytes, images));
        done += part;
    }
    return uint64_t{count} * page_bytes;
}

}  // namespace

Result<Backup> back_up(const SqliteApi& api, const Layout& layout, const BackupAsk& ask) {
    const std::unique_ptr<UnfinishedFile> unfinished = TANIST_TRY(UnfinishedFile::create(ask.out));
    File& copy = unfinished->file();
    Moment moment;
    TANIST_TRY(begin(api, layout, moment));
    const uint64_t bytes = TANIST_TRY(copy_pages(*moment.pages, copy));
    if (moment.was_overwritten())
        return refused(layout.db + " was overwritten meanwhile, so no backup was made; try again");
    Backup done{bytes, moment.position};
    {
        const ActingAsOwner owner(layout.db);
        moment = {};  // SQLite may now restart or remove the WAL
    }
    TANIST_TRY(copy.write_at(kWriteVersionAt, ByteView(&kWal, 1)));
    if (ask.check) {
        const Integrity found = TANIST_TRY(find_damage_in_copy(api, copy.path()));
        if (!found.damage.empty()) return corrupt("integrity_check: " + found.damage);
        done.unchecked = found.unchecked;
    }
    TANIST_TRY(unfinished->finish());
    return done;
}

}  // namespace tanist

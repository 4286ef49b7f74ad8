// The new file is made first, and follows the old one under our WRITE lock until its replicas have
// it. Writers pause only for the last few pages. The old file is the database until one
// commit empties it. After an interruption, only the next run can tell whether that commit counts.
#include "replicator/group/move/move.h"

#include "replicator/apply/wal_writer.h"
#include "replicator/config/state/moves.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/move/move_side.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/clock.h"
#include "replicator/os/event.h"
#include "replicator/shm/bypass.h"
#include "replicator/sqlite/btree/failing_views.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {
namespace {

constexpr int kMoveRoundsMax = 20;
constexpr int kHoldsMax = 4;
constexpr uint64_t kPauseBytes = 1u << 20;
constexpr Nanos kQuickRound = 20ms;
constexpr Nanos kPassiveCheckpointGivesUp = 2ms;
constexpr Nanos kReplicasFollowWithin = 1h;

class ViewedPages final : public PageSource {
  public:
    ViewedPages(FileView& view, PageList pages) : view_(view), pages_(std::move(pages)) {}
    uint32_t page_count() const override { return static_cast<uint32_t>(pages_.size()); }
    uint32_t page_bytes() const override { return view_.page_bytes(); }
    uint32_t db_pages() const override { return view_.pages(); }
    bool keeps_write_version() const override { return true; }
    Result<Pgno> page(uint32_t index, MutableBytes image) override {
        TANIST_TRY(view_.read(pages_[index], image));
        if (index + 1 == pages_.size()) TANIST_TRY(view_.check());
        return Pgno(pages_[index]);
    }

  private:
    FileView& view_;
    const PageList pages_;
};

Status remove_database(const std::string& path) {
    TANIST_TRY(remove_path(path));
    return remove_wal_of(path);
}

// The file comes last, so whoever finds it also finds our lock.
Status rename_database(const std::string& from, const std::string& to) {
    Status done = remove_wal_of(to);
    for (const char* suffix : {"-shm", "-wal", ""}) {
        if (done) done = rename_to_new(from + suffix, to + suffix);
    }
    if (done) return done;
    if (!TANIST_TRY(is_there(to))) TANIST_TRY(remove_wal_of(to));
    return done;
}

std::string key_of(int64_t identity) { return std::to_string(identity) + ":"; }
std::string key_of(const FileStamp& file) { return key_of(file.identity()); }
std::string new_key_in(const std::string& line) {
    const std::string keys = line.substr(0, line.find(' '));
    return keys.substr(keys.find(':') + 1);
}

Result<std::string> key_at(const std::string& path) {
    const Result<FileStamp> file = stamp_of(path);
    if (file) return key_of(*file);
    if (file.error().code != Errc::not_found) return file.error();
    return std::string("none");
}

// A status takes the lock for a moment, to see whether a move is running.
Result<File> take_move_lock(const std::string& path) {
    File file = TANIST_TRY(File::open(path, File::Mode::create));
    for (int tries = 0; tries < kMoveRoundsMax; ++tries, pause_for(1ms)) {
        if (TANIST_TRY(file.try_lock(true))) return file;
    }
    return Error{Errc::busy, "another move uses " + directory_of(path) + "; try again"};
}

Error may_have_moved(const Error& why) {
    return {Errc::unknown_outcome,
            why.message + "; the move may have happened, so remove neither file, and run it again"};
}

// A full disk would stop all databases of the group. The file, the pack and the log take room.
Status check_room_for_move(const GroupFile& file, const FileView& view) {
    constexpr uint64_t kSpareBytes = 64u << 20;  // for the pack's WAL and two segments
    // A page of the pack holds only one page of 2 KiB.
    const uint64_t packed = view.bytes() + view.bytes() / (view.page_bytes() <= 2048 ? 1 : 7);
    const std::pair<std::string, uint64_t> parts[] = {
        {directory_of(file.group.path_of(file.name)), view.bytes()},
        {file.group.root(), packed},
        {file.group.directory, std::min(packed, limits::kLogBytesMax) + kSpareBytes}};
    if (!path_exists(parts[0].first))
        return refused(parts[0].first + " does not exist; mount or make that directory");
    std::map<uint64_t, uint64_t> needed;  // by device
    for (const auto& [directory, more] : parts)
        needed[TANIST_TRY(stat_path(directory)).device] += more;
    for (const auto& [directory, unused] : parts) {
        const uint64_t all = needed[TANIST_TRY(stat_path(directory)).device];
        if (all <= TANIST_TRY(free_bytes(directory))) continue;
        return Error{Errc::no_space, "the move needs " + std::to_string((all >> 20) + 1) +
                                         " MiB on the disk of " + directory + "; make room there"};
    }
    return ok_status();
}

struct Move {
    const SqliteApi& api;
    MoveSide from;
    MoveSide to;
    FileView view{api, from.path};
    FilePlace copied = {};
    std::unique_ptr<SqliteHandle> target = {};
    const std::string arguments = move_arguments(from.path, to.path);
    std::string interrupted = {};  // the arguments of an earlier run of this move
    Bytes first_page = {};         // of the target
    Bytes views = {};              // for the old file
    Instant held = {};

    Status open();
    Error unless_interrupted(const Error& error) const;
    Status copy_newest(const std::function<Status(PageList)>& write);
    Status open_old_file();
    Status hold_old_file(const MoveSide::Chore& meanwhile);
    Status record(bool has_begun) const;
    Result<bool> finish_interrupted();
    Result<bool> decide_interrupted(const std::string& line);
    Status create();
    Status fill_and_lock(const std::string& path);
    Error abandon(const Error& why);
    Status remove_target();
    Status copy_changes();
    Status make_way_for_checkpoint();
    Status catch_up(const MoveSide::Chore& meanwhile);
    Status catch_up_and_hold();
    void close_target();
    Moved complete(Nanos pause);
};

Status Move::open() {
    TANIST_TRY(from.open());
    TANIST_TRY(to.open());
    if (from.rule.waits()) to.make_durable();
    TANIST_TRY(from.has_replicas());
    return to.has_replicas();
}

// While an earlier run is undecided, a plain error would read as if nothing had moved.
Error Move::unless_interrupted(const Error& error) const {
    const Result<NameSet> lines = read_moves(from.file.group);
    const bool is_open = lines && std::ranges::count(*lines, arguments, arguments_in) != 0;
    return is_open ? may_have_moved(error) : error;
}

Status Move::copy_newest(const std::function<Status(PageList)>& write) {
    const Instant give_up = boot_now() + kWritersWaitLongest;  // a checkpoint keeps the pin away
    for (int tries = 1;; ++tries, pause_for(1ms)) {
        const Status viewed = view.refresh_steadily();
        TANIST_TRY(from.check_file());
        auto pages = viewed ? view.changed_since(copied) : viewed.error();
        if (pages && !*pages) add_range(pages->emplace(), 0, view.pages());
        const Status done = pages ? write(std::move(**pages)) : pages.error();
        if (done) copied = view.place();
        if (done || done.error().code != Errc::busy) return done;
        if (tries >= kMoveRoundsMax && boot_now() >= give_up) return done;
    }
}

Status Move::open_old_file() {
    TANIST_TRY(
        SqliteHandle::open(api, from.path, {.switch_to_wal = true, .leaves_wal_as_found = true}));
    from.first = TANIST_TRY(stamp_of(from.path));
    for (int tries = 0; tries < kMoveRoundsMax && !view.keep(); ++tries) pause_for(kQuickRound);
    return view.keep();
}

Status Move::hold_old_file(const MoveSide::Chore& meanwhile) {
    for (const Instant give_up = boot_now() + kWritersWaitLongest; !view.hold(); pause_for(50us)) {
        TANIST_TRY(meanwhile());
        if (boot_now() >= give_up) return view.hold();
    }
    return ok_status();
}

// Only the old group's line is believed, so that line is written first and removed last.
Status Move::record(bool has_begun) const {
    for (const MoveSide* side : has_begun ? std::array{&from, &to} : std::array{&to, &from}) {
        const std::string path = side->file.group.moves();
        NameSet lines = TANIST_TRY(read_moves(side->file.group));
        std::erase_if(lines, [&](const auto& one) {
            return arguments_in(one) == arguments || arguments_in(one) == interrupted;
        });
        if (has_begun) lines.insert(key_of(*from.first) + key_of(*to.first) + " " + arguments);
        TANIST_TRY(write_names(path, lines));
    }
    return ok_status();
}

// True: an earlier run has moved the database. False: this run may begin.
Result<bool> Move::finish_interrupted() {
    TANIST_TRY(remove_database(unfinished_path(to.path)));
    const std::string old_key = TANIST_TRY(key_at(from.path));
    const NameSet begun = TANIST_TRY(read_moves(from.file.group));
    for (const std::string& line : begun) {
        // The file may be the old copy that an earlier move has made.
        if (new_key_in(line) == old_key) return refused(advice_for(from.file.group, line));
        if (!line.starts_with(old_key)) continue;
        // A second move would empty the old file, and the first would seem to have happened. The
        // paths of the same move differ if a directory was renamed.
        const bool is_same = line.ends_with(move_arguments("", to.path)) ||
                             new_key_in(line) == TANIST_TRY(key_at(to.path));
        if (!is_same) return refused(advice_for(from.file.group, line));
        interrupted = arguments_in(line);
        return decide_interrupted(line);
    }
    const NameSet lines = TANIST_TRY(read_moves(to.file.group));
    const bool has_left_copy =
        std::ranges::count(lines, arguments, arguments_in) != 0 && path_exists(to.path);
    if (has_left_copy) TANIST_TRY(from.await_removal(api));
    TANIST_TRY(record(false));
    const std::string is_other = from.path + " is no longer the file of the interrupted move, so ";
    if (has_left_copy) return refused(is_other + to.path + " stays; it may lack the last commits");
    // The status has advised this command for the former file.
    if (std::ranges::count(begun, arguments, arguments_in) == 0) return false;
    return refused(is_other + "nothing was moved; to move the present file, run this again");
}

Result<bool> Move::decide_interrupted(const std::string& line) {
    const std::string new_key = TANIST_TRY(key_at(to.path));
    const bool has_copy = new_key_in(line) == new_key;
    TANIST_TRY(open_old_file());
    TANIST_TRY(hold_old_file(ok_status));
    const std::optional<int64_t> successor = TANIST_TRY(view.successor());
    const bool is_moved = successor.has_value();
    const Status decided = view.commit_again();
    view.release();
    TANIST_TRY(decided);
    TANIST_TRY(from.await(kWritersWaitLongest));
    if (!is_moved && !path_exists(to.path)) TANIST_TRY(remove_wal_of(to.path));
    TANIST_TRY(record(false));
    if (is_moved && key_of(*successor) == new_key) return true;
    if (successor.value_or(0) != 0 && key_of(*successor) != new_key_in(line)) {
        return refused("another move has taken " + from.path + " elsewhere, so " + to.path +
                       " may lack commits; use the file that the other move has made");
    }
    if (is_moved == has_copy) return is_moved;
    if (is_moved) {
        return refused(from.path + " was moved, and then " + to.path +
                       " was renamed, removed or replaced; if it is gone, the new group's replicas "
                       "keep it for a while in removed/");
    }
    return refused("the interrupted move did not happen, and " + from.path +
                   " is the database; unless a program has written its copy " + to.path +
                   ", remove that and its -wal, and move again");
}

Status Move::create() {
    const auto refuse_taken = [&]() -> Status {
        for (const std::string& path : {to.path, to.path + "-wal"}) {
            if (path_exists(path)) return refused(path + " exists already; move it away");
        }
        return ok_status();
    };
    const auto refuse_target = [&]() -> Status {
        TANIST_TRY(refuse_taken());
        return check_room_for_move(to.file, view);
    };
    // The move would overwrite the pack and the replicas, which may have the only good copies.
    const std::string differing = from.file.group.differing();
    if (TANIST_TRY(read_names(differing)).contains(from.file.name)) {
        return refused(from.path +
                       " differed from the pack, so it may be damaged; see the status, " +
                       "and move it after you have removed " + differing);
    }
    // Our open would join a WAL to a file that the daemon leaves alone, or make a second WAL.
    const auto late = TANIST_TRY(await_packer(api, from.file.group, from.file.name));
    if (!late.empty()) return refused("nothing was moved: " + late.begin()->second);
    // Our open would leave a -wal and a -shm with that mode, which outlast a later chmod.
    if (is_write_protected(from.path))
        return refused(from.path + " is write-protected, and a move must empty it; allow writes");
    // Our open turns the file to WAL mode, and a refusal should change nothing.
    static_cast<void>(view.refresh());  // it reads the mode even if the file is locked
    if (!view.is_wal_mode()) TANIST_TRY(refuse_target());
    view.close();
    TANIST_TRY(open_old_file());
    const auto refuse_moved = [&](const PageList&) -> Status {
        if (!TANIST_TRY(view.successor())) return view.check();
        return invalid(from.path + " was moved already; remove it");
    };
    TANIST_TRY(copy_newest(refuse_moved));
    copied = {};
    TANIST_TRY(refuse_target());
    const std::string unfinished = unfinished_path(to.path);
    Status done = fill_and_lock(unfinished);
    if (done) done = refuse_taken();
    if (done) done = rename_database(unfinished, to.path);
    if (!done && remove_database(unfinished)) static_cast<void>(record(false));
    return done;
}

Status Move::fill_and_lock(const std::string& path) {
    {
        File out = TANIST_TRY(File::open(path, File::Mode::create_new));
        to.first = TANIST_TRY(stamp_of(path));
        TANIST_TRY(record(true));
        TANIST_TRY(copy_permissions(from.path, out));
        TANIST_TRY(copy_newest([&](const PageList& pages) { return view.copy_to(out, pages); }));
        TANIST_TRY(out.sync_data());
    }
    first_page.resize(view.page_bytes());
    target = TANIST_TRY(SqliteHandle::open(api, path, {}));
    TANIST_TRY(target->read_db(0, first_page));
    return target->lock(kLockWrite, 1, true);
}

// If both files may stay, their line stays in the status. A needless line only costs another run.
Error Move::abandon(const Error& why) {
    view.release();
    view.unpin();
    const auto is_gone = [](const Status& file) {
        return !file && file.error().code == Errc::refused;
    };
    const Status is_ours = to.check_file(), old_file = from.check_file();
    if (is_ours && is_gone(old_file)) {
        static_cast<void>(record(false));
        return Error(why).in(from.path + " is gone, so its copy " + to.path + " stays");
    }
    Error error = Error(why).in("nothing was moved");
    to.cancelled = nullptr;
    if (!is_gone(is_ours) && !(is_ours && old_file && remove_target())) {
        error.message += "; the copy " + to.path +
                         " stays, so let no program use it; for advice, run this again";
        return error;
    }
    if (is_ours && !to.check_group())
        error.message += "; if a node of the new group keeps " + to.file.name + ", remove it there";
    static_cast<void>(record(false));
    return error;
}

// A program may wait for our lock, so the WAL gets the mark. A program may also have opened the
// file without reading it. That one will use the WAL of the next file with this name, so the
// deleted file must be empty and marked, too. A program that has read the file sees only the mark
// in the WAL. Without that mark, it would commit to a deleted file.
Status Move::remove_target() {
    const Status marked = commit_moved(*target, first_page, from.first->identity(), {});
    if (!marked && TANIST_TRY(SharedLock::open(to.path)).others()) return marked;
    for (int tries = 0; marked && tries < kMoveRoundsMax; ++tries, pause_for(kQuickRound)) {
        const auto written = target->checkpoint_passive();
        if (written && written->backfilled == written->wal_frames) break;
    }
    Result<File> file = File::open_unchecked(to.path, File::Mode::write);
    const auto set = [&](size_t at, const unsigned char& version) {
        if (file) static_cast<void>(file->write_at(at, ByteView(&version, 1)));
    };
    set(kWriteVersionAt, kWriteVersionMoved);
    TANIST_TRY(remove_path(to.path));
    set(kReadVersionAt, kReadVersionDeleted);  // the packer must not find this
    return remove_wal_of(to.path);
}

Status Move::copy_changes() {
    return copy_newest([&](PageList list) {
        ViewedPages pages(view, std::move(list));
        return pages.page_count() == 0
                   ? view.check()
                   : WalWriter(*target, *target).commit_under_lock(pages, Synchronous::full);
    });
}

// A FULL, RESTART or TRUNCATE checkpoint stops all writers while it waits for our pin. The WAL is
// copied to its end first, so that the next WAL continues the copy.
Status Move::make_way_for_checkpoint() {
    const auto lasts = [&](Nanos time) {
        for (const Instant end = boot_now() + time; boot_now() < end; pause_for(100us)) {
            if (!view.has_blocking_checkpoint()) return false;
        }
        return true;
    };
    if (!lasts(kPassiveCheckpointGivesUp)) return ok_status();
    TANIST_TRY(copy_changes());
    view.unpin();
    lasts(kWritersWaitLongest);
    return copy_changes();
}

Status Move::catch_up(const MoveSide::Chore& meanwhile) {
    for (int rounds = 0; rounds < kMoveRoundsMax; ++rounds) {
        const Instant began = boot_now();
        TANIST_TRY(copy_changes());
        TANIST_TRY(to.await(kReplicasFollowWithin, meanwhile));
        TANIST_TRY(from.await(kReplicasFollowWithin, meanwhile));
        if (boot_now() - began < kQuickRound) break;
    }
    return ok_status();
}

Status Move::catch_up_and_hold() {
    const auto make_way = [&] { return make_way_for_checkpoint(); };
    TANIST_TRY(sync_directory(directory_of(to.path)));
    // The newest state of the old archive is about to lose the database. The second round takes the
    // commits from the time of the first.
    for (int rounds = 0; rounds < 2 && from.archives() && to.archives(); ++rounds) {
        TANIST_TRY(copy_changes());
        TANIST_TRY(to.await_archive(kReplicasFollowWithin, make_way));
    }
    views = TANIST_TRY(failing_views(api, from.path, unfinished_path(to.path)));
    // A large commit may end just before we get the lock. Writers must not wait for its copy.
    for (int holds = 1;; ++holds, view.release()) {
        TANIST_TRY(catch_up(make_way));
        TANIST_TRY(hold_old_file(make_way));
        held = boot_now();
        const auto left = view.changed_since(copied);
        const bool is_little = left && *left && (*left)->size() <= kPauseBytes / view.page_bytes();
        if (is_little || holds == kHoldsMax) break;
    }
    TANIST_TRY(copy_changes());
    TANIST_TRY(to.await(kWritersWaitLongest));
    return from.check();
}

// A last close keeps all programs out. So the WAL is written back before it, and an open descriptor
// delays the freeing of its pages.
void Move::close_target() {
    const Result<File> wal = File::open_unchecked(to.path + "-wal", File::Mode::read);
    target.reset();  // it knows the file by its former name, so it writes no WAL back
    const auto last = SqliteHandle::open(api, to.path, {});
    if (!last) return;
    static_cast<void>(write_back_safely(api, **last));  // after a failure, the close tries again
    (*last)->leave_no_wal();
}

// Writers do not wait for the archive, so it gets their last commits after the move.
Moved Move::complete(Nanos pause) {
    const auto archive = [&]() -> Status {
        if (!to.archives()) return refused("the new group has no archive");
        to.first = TANIST_TRY(stamp_of(to.path));
        return to.await_archive(kStalledAfter);
    };
    const auto warning = [&]() -> std::string {
        const auto has_command = [](const MoveSide& side) {
            return side.control.archive(ArchiveKind::command).has_value();
        };
        if (has_command(from) && !has_command(to) && !to.archives())
            return "the new group has neither an archive_command nor an archive";
        if (!from.archives()) return "";
        if (const Status archived = archive(); !archived)
            return "a restore may lack commits: " + archived.error().message;
        const Status emptied = from.await_archive(kStalledAfter);
        return emptied ? ""
                       : "a restore of the old group may still have the database: " +
                             emptied.error().message;
    };
    Moved moved{pause, from.ack, to.ack, warning()};
    const Result<FileStat> before = stat_path(from.path), after = stat_path(to.path);
    if (before && after && before->group != after->group &&
        (before->mode & 0066) != (after->mode & 0066)) {
        moved.warning += (moved.warning.empty() ? "" : "; also, ") + to.path +
                         " has another mode, because it could not get the old file's Unix group";
    }
    return moved;
}

}  // namespace

Result<Moved> move_database(const SqliteApi& api, const GroupFile& from, const GroupFile& to,
                            const std::atomic<bool>& cancelled) {
    TANIST_TRY(check_name(to.name));
    if (from.group.path_of(from.name) == to.group.path_of(to.name))
        return invalid(from.name + " is in that group already; name another one with --to");
    Move move{api, {from, &cancelled}, {to, &cancelled}};
    if (const Status opened = move.open(); !opened) return move.unless_interrupted(opened.error());
    // Two moves would share the unfinished file, or make two databases of one.
    std::vector<File> locks;
    for (const std::string& path : std::set{from.group.move_lock(), to.group.move_lock()})
        locks.push_back(TANIST_TRY(take_move_lock(path)));
    const Result<bool> is_done = move.finish_interrupted();
    if (!is_done) return move.unless_interrupted(is_done.error());
    if (*is_done) return move.complete({});
    TANIST_TRY(move.create());
    if (const Status ready = move.catch_up_and_hold(); !ready) return move.abandon(ready.error());
    move.from.cancelled = nullptr;
    // After a failover of the old group, a replica without this commit would take writes again.
    record_write_begin(move.from.control, move.from.first->inode);  // or it counts as a bypass
    const Status marked = move.view.commit_moved(move.to.first->identity(), move.views);
    record_write_end(move.from.control, move.from.first->inode);
    move.view.release();
    const Result<Lsn> gone = marked ? move.from.await(kWritersWaitLongest) : marked.error();
    if (!gone) return may_have_moved(gone.error());
    move.target->unlock(kLockWrite, 1, true);
    const Nanos pause = boot_now() - move.held;
    move.close_target();
    static_cast<void>(move.record(false));
    return move.complete(pause);
}

}  // namespace tanist

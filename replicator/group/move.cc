// The new file is made first, and follows the old one under our WRITE lock until its replicas have
// it. Writers pause only for the last few pages. The old file is the database until one
// commit empties it.
#include "replicator/apply/wal_writer.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/clock.h"
#include "replicator/shm/pack_request.h"

namespace tanist {
namespace {

constexpr int kMoveRoundsMax = 20;
constexpr Nanos kQuickRound = 20ms;
constexpr Nanos kWritersWaitLongest = 3s;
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

// One of the two files, and its group.
struct MoveSide {
    GroupFile file;
    const std::atomic<bool>* cancelled;  // null: it is too late for that
    std::string path = file.group.path_of(file.name);
    Control control = {};
    uint64_t epoch = 0;
    std::string ack = {};
    AckRule rule = {};  // for the move: that of commits, but durable on some replica

    Status open() {
        Result<Control> opened = Control::open(file.group.control(), false, true);
        if (opened) control = std::move(*opened);
        if (control) epoch = control->epoch.load();
        TANIST_TRY(check());
        rule = unpack_commit_policy(control->commit_policy.load()).rule;
        ack = to_string(rule);
        if (rule.waits() || control->peers.load() > 0) make_durable();
        return ok_status();
    }
    void make_durable() {
        if (!rule.waits()) rule.replicas = 1;
        rule.level = AckLevel::durable;
    }
    Status check() const {
        if (cancelled != nullptr && *cancelled) return refused("a signal has ended the move");
        if (control && static_cast<Role>(control->role.load()) == Role::fenced)
            return refused(file.group.root() + " is fenced; see: tanist status");
        if (control && engine_lives(file.group.ship_lock()) && control->epoch.load() == epoch &&
            static_cast<Role>(control->role.load()) == Role::primary &&
            control->group.files_lead.load() != 0 &&
            lease_gate(*control, boot_now()) == LeaseGate::open)
            return ok_status();
        return refused("no primary of " + file.group.root() +
                       " runs here; start it, or switch the group over to here");
    }
    Status has_replicas() const {
        const uint32_t peers = control->peers.load();
        uint32_t streaming = 0;
        for (uint32_t i = 0; i < peers; ++i)
            streaming += control.peer(i).state == PeerState::streaming;
        if (!rule.waits() || streaming >= replicas_needed(rule, peers)) return ok_status();
        return refused("too few replicas follow " + file.group.root() +
                       " to protect the database; see: tanist status");
    }
    // Waits as a commit to the file would.
    Status await(Nanos patience) const {
        const FileStamp stamp = TANIST_TRY(stamp_of(path));
        WakePipe pipe;
        PackQuestion question(file.group, control, pipe, {file.name, stamp.inode});
        std::optional<Lsn> lsn;
        for (const Instant began = boot_now(); boot_now() < began + patience; pause_for(500us)) {
            if (!lsn) lsn = question.answer(control);
            if (!lsn) TANIST_TRY(refuse_problem(file.group, file.name, began));
            const AckPoints acks = control.acks();
            TANIST_TRY(check());
            if (lsn && (!rule.waits() || satisfied(rule, acks.all(), control->peers.load(), *lsn)))
                return ok_status();
            TANIST_TRY(has_replicas());
        }
        return Error{Errc::busy, path + " was not replicated in time; see: tanist status"};
    }
};

struct Move {
    const SqliteApi& api;
    MoveSide from;
    MoveSide to;
    FileView view{api, from.path};
    FilePlace copied = {};
    std::unique_ptr<SqliteHandle> target = {};
    Bytes first_page = {};  // of the target
    Instant held = {};

    Status copy_newest(const std::function<Status(PageList)>& write);
    Status create();
    Status fill_and_lock(const std::string& path);
    Error abandon(const Error& why);
    Status follow(Nanos patience);
    Status catch_up_and_hold();
};

Status Move::copy_newest(const std::function<Status(PageList)>& write) {
    for (int tries = 1;; ++tries, pause_for(1ms)) {
        const Status viewed = view.refresh_steadily();
        auto pages = viewed ? view.changed_since(copied) : viewed.error();
        if (pages && !*pages) add_range(pages->emplace(), 0, view.pages());
        const Status done = pages ? write(std::move(**pages)) : pages.error();
        if (done && view.is_moved()) return invalid(from.path + " was moved already; remove it");
        if (done) copied = view.place();
        if (done || done.error().code != Errc::busy || tries == kMoveRoundsMax) return done;
    }
}

Status Move::create() {
    const auto refuse_taken = [&]() -> Status {
        if (!path_exists(to.path) && !path_exists(to.path + "-wal")) return ok_status();
        return refused(to.path + " exists already; move it away");
    };
    TANIST_TRY(refuse_taken());
    TANIST_TRY(SqliteHandle::open(api, from.path, {.switch_to_wal = true}));
    for (int tries = 0; tries < kMoveRoundsMax && !view.keep(); ++tries) pause_for(kQuickRound);
    TANIST_TRY(view.keep());
    const std::string unfinished = unfinished_path(to.path);
    Status done = fill_and_lock(unfinished);
    if (done) done = refuse_taken();
    if (done) done = remove_wal_of(to.path);
    // The file comes last, so whoever finds it also finds our lock.
    for (const char* suffix : {"-shm", "-wal", ""}) {
        if (done) done = rename_to_new(unfinished + suffix, to.path + suffix);
    }
    if (!done) static_cast<void>(remove_database(unfinished));
    return done;
}

Status Move::fill_and_lock(const std::string& path) {
    TANIST_TRY(remove_database(path));
    {
        File out = TANIST_TRY(File::open(path, File::Mode::create_new));
        TANIST_TRY(copy_permissions(from.path, out));
        TANIST_TRY(copy_newest([&](const PageList& pages) { return view.copy_to(out, pages); }));
        TANIST_TRY(out.sync_data());
    }
    first_page.resize(view.page_bytes());
    target = TANIST_TRY(SqliteHandle::open(api, path, {}));
    TANIST_TRY(target->read_db(0, first_page));
    return target->lock(kLockWrite, 1, true);
}

// A program may wait for our lock. It must not commit to the deleted file.
Error Move::abandon(const Error& why) {
    view.release();
    if (!path_exists(from.path))
        return Error(why).in(from.path + " is gone, so its copy " + to.path + " stays");
    static_cast<void>(commit_moved(*target, first_page));
    const Status removed = remove_database(to.path);
    to.cancelled = nullptr;
    Error error = Error(why).in("nothing was moved");
    if (!removed || !to.check())
        error.message += "; if a node of the new group keeps " + to.file.name + ", remove it there";
    return error;
}

Status Move::follow(Nanos patience) {
    TANIST_TRY(copy_newest([&](PageList list) {
        ViewedPages pages(view, std::move(list));
        return pages.page_count() == 0 ? view.check()
                                       : WalWriter(*target, *target).commit_under_lock(pages, true);
    }));
    return to.await(patience);
}

Status Move::catch_up_and_hold() {
    TANIST_TRY(sync_directory(directory_of(to.path)));
    for (int rounds = 0; rounds < kMoveRoundsMax; ++rounds) {
        const Instant began = boot_now();
        TANIST_TRY(follow(kReplicasFollowWithin));
        TANIST_TRY(from.await(kReplicasFollowWithin));
        if (boot_now() - began < kQuickRound) break;
    }
    for (const Instant give_up = boot_now() + kWritersWaitLongest; !view.hold(); pause_for(50us)) {
        if (boot_now() >= give_up) TANIST_TRY(view.hold());
    }
    held = boot_now();
    TANIST_TRY(follow(kWritersWaitLongest));
    return from.check();
}

}  // namespace

Result<Moved> move_database(const SqliteApi& api, const GroupFile& from, const GroupFile& to,
                            const std::atomic<bool>& cancelled) {
    TANIST_TRY(check_name(to.name));
    Move move{api, {from, &cancelled}, {to, &cancelled}};
    TANIST_TRY(move.from.open());
    TANIST_TRY(move.to.open());
    if (move.from.rule.waits()) move.to.make_durable();
    TANIST_TRY(move.from.has_replicas());
    TANIST_TRY(move.to.has_replicas());
    // Two moves would share the unfinished file, or make two databases of one.
    std::vector<File> locks;
    for (const std::string& directory : std::set{from.group.directory, to.group.directory}) {
        Result<File> file = File::open(directory + "/move.lock", File::Mode::create);
        if (!TANIST_TRY(file ? file->try_lock(true) : file.error()))
            return Error{Errc::busy, "another move uses " + directory + "; try again"};
        locks.push_back(std::move(*file));
    }
    TANIST_TRY(move.create());
    if (const Status ready = move.catch_up_and_hold(); !ready) return move.abandon(ready.error());
    move.from.cancelled = nullptr;
    // After a failover of the old group, a replica without this commit would take writes again.
    Status gone = move.view.commit_moved();
    move.view.release();
    if (gone) gone = move.from.await(kWritersWaitLongest);
    if (!gone) {
        return Error{Errc::unknown_outcome, gone.error().message + "; " + move.to.path +
                                                " has all commits; use it only when " + from.name +
                                                " has no tables on any node of the old group"};
    }
    move.target->unlock(kLockWrite, 1, true);
    const Nanos pause = boot_now() - move.held;
    // SQLite writes no WAL back for a connection whose file has another name now.
    move.target.reset();
    if (const auto last = SqliteHandle::open(api, move.to.path, {})) (*last)->leave_no_wal();
    return Moved{pause, move.from.ack, move.to.ack};
}

}  // namespace tanist

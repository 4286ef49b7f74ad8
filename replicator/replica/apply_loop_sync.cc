// The apply thread's part of a delta sync, and of a comparison with the primary.
#include <utility>

#include "replicator/archive/lineage.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/whole_group.h"
#include "replicator/os/disk.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/diverged_tail.h"
#include "replicator/replica/apply_loop.h"
#include "replicator/shm/outdated_schemas.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sync/own_database.h"
#include "replicator/sync/page_hashes.h"

namespace tanist {
namespace {

constexpr const char* kLagHasEnded = "a sync has ended the lag of this replica";
constexpr Nanos kFilesAfterSyncLongest = 1s;
// Commits may wait for the sync. So a larger database is copied only if the sync changes a quarter.
constexpr uint64_t kAlwaysSavedBytes = 256u << 20;

uint64_t bytes_of(const PageReader& pages) {
    return uint64_t{pages.db_pages()} * pages.page_bytes();
}

// A copy must leave room for the install of `new_bytes`, and for the log.
Status check_room_for_copy(const Layout& layout, uint64_t bytes, uint64_t new_bytes) {
    constexpr uint64_t kSpareBytes = 256u << 20;
    if (TANIST_TRY(free_bytes(layout.directory)) >= 2 * (bytes + new_bytes) + kSpareBytes)
        return ok_status();
    return Error{Errc::no_space, "the disk has too little room"};
}

// Returns the path of a writable copy in Layout::removed().
Result<std::string> save_database(PageReader& pages, const Layout& layout) {
    constexpr uint64_t kPartBytes = 1u << 20;
    const uint64_t bytes = bytes_of(pages);
    const auto fill = [&](File& out) -> Status {
        Bytes part;
        for (uint64_t at = 0; at < bytes; at += part.size()) {
            part.resize(std::min(kPartBytes, bytes - at));
            TANIST_TRY(pages.read(static_cast<uint32_t>(at / pages.page_bytes() + 1), part));
            TANIST_TRY(out.write_at(at, part));
        }
        return ok_status();
    };
    std::string path = TANIST_TRY(dated_path(layout.removed(), base_name(layout.db)));
    TANIST_TRY(write_new_file(path, true, fill));
    return path;
}

// The same with the commits that only the log has. "": there are none.
Result<std::string> save_at_log_end(const ReplicaShared& shared) {
    std::string path = TANIST_TRY(dated_path(shared.layout.removed(), base_name(shared.layout.db)));
    const std::string unfinished = unfinished_path(path);
    const Result<bool> copied = copy_at_log_end(shared.api, shared.layout, *shared.log, unfinished);
    if (copied && !*copied) return std::string();
    Status kept = copied ? sync_database(unfinished) : copied.error();
    if (kept) kept = rename_path(unfinished, path);
    if (!kept) TANIST_TRY(remove_path(unfinished));
    TANIST_TRY(kept ? sync_directory(shared.layout.removed()) : kept);
    return path;
}

Status save_from_pack(const SqliteApi& api, const Layout& layout, NameSet& saved) {
    const auto pack = TANIST_TRY(Pack::open_to_read(api, layout.db));
    const std::vector<std::string> names = TANIST_TRY(pack->names());
    for (const std::string& name : names) {
        TANIST_TRY(check_name(name));
        const PackedFile packed = TANIST_TRY(pack->find(name)).value_or(PackedFile{});
        const std::string path = TANIST_TRY(dated_path(layout.removed(), name));
        TANIST_TRY(extract(*pack, packed, {.path = path, .synced = true}));
        saved.insert(name);
    }
    return ok_status();
}

// A reader's open or close may interrupt the copy. A file that is no database needs none.
Status save_from_file(const SqliteApi& api, const Layout& layout, const std::string& name) {
    constexpr int kCopyTriesMax = 20;
    FileView view(api, layout.path_of(name));
    const auto save = [&]() -> Status {
        TANIST_TRY(view.refresh_steadily());
        PageList all;
        add_range(all, 0, view.pages());
        const std::string path = TANIST_TRY(dated_path(layout.removed(), name));
        return write_new_file(path, true, [&](File& out) { return view.copy_to(out, all); });
    };
    for (int tries = 1;; ++tries, pause_for(5ms)) {
        const Status saved = save();
        if (saved || is_missing_or_empty(view.path())) return ok_status();
        const Errc code = saved.error().code;
        if (code == Errc::invalid) return ok_status();
        if ((code != Errc::busy && code != Errc::refused) || tries == kCopyTriesMax) return saved;
    }
}

// Saves the files that are not among `saved`, or differ from the pack. An error names a file that
// has no copy. Requires: only the tasks in `hanging` have a connection to a file.
Status save_other_files(const SqliteApi& api, const Layout& layout, uint64_t new_bytes,
                        const HangingTasks& hanging, NameSet& saved) {
    NameSet in_use;
    for (const HangingTask& task : hanging) in_use.insert(task.names.begin(), task.names.end());
    const Result<FilesCompared> compared = compare_files(api, layout, "", in_use);
    std::vector<std::string> names = TANIST_TRY(list_files(layout));
    std::erase_if(names, [&](const std::string& name) {
        return in_use.contains(name) || is_missing_or_empty(layout.path_of(name)) ||
               (saved.contains(name) && compared && !compared->differing.contains(name));
    });
    Status all = ok_status();
    if (!in_use.empty())
        all = hangs(layout.path_of(hanging.front().names[0]))
                  .in("the copies lack the file " + hanging.front().names[0]);
    for (const std::string& name : names) {
        const Result<FileStat> file = stat_path(layout.path_of(name));
        Status one = file ? check_room_for_copy(layout, file->bytes, new_bytes) : file.error();
        if (one) one = save_from_file(api, layout, name);
        if (one) saved.insert(name);
        if (!one) all = std::move(one).error().in("the copies lack the file " + name);
    }
    return all;
}

// An idle connection with a rollback journal holds no lock. It keeps its cache if the primary's
// header happens to equal the one that it knows, as after a seed from a copy.
// Requires: this process has no connection to the file.
Status refuse_idle_writers(const std::string& db) {
    const Result<File> file = File::open_unchecked(db, File::Mode::read);
    DatabaseHeader header;
    if (!file || !file->read_exactly_at(0, header) || header[kReadVersionAt] != 1 ||
        !is_open_for_writing(file->fd()))
        return ok_status();
    return refused(db +
                   " has a rollback journal, and a program has it open; end that program until the "
                   "sync is done");
}

}  // namespace

// From here on the database must not change, because the sync relies on pages that it finds in
// place.
void ApplyLoop::handle(receiver_action::SyncBegan& command) {
    sync_number_ = command.number;
    if (!syncing_) apply_what_is_due();
    sink_.reset();
    if (const Status ours = refuse_foreign_database(); !ours) return sync_failed(ours.error());
    if (const Status alone =
            applier_ || file_.is_open() ? ok_status() : refuse_idle_writers(shared_.layout.db);
        !alone)
        return sync_failed(alone.error());
    // Readers that have the lost files open would mix them with the new ones.
    if (wal_is_lost_ && file_.others())
        return sync_failed(
            {Errc::refused, not_ours_ + "; close its readers until the sync is done"});
    if (!applier_ && file_.is_open() && !path_exists(shared_.layout.db)) follow_file({});
    if (std::exchange(wal_is_lost_, false)) static_cast<void>(open_applier());
    // The sync compares pages in the kernel's cache, so the disk must have the same ones.
    if (const Status synced = applier_ ? applier_->make_durable() : ok_status(); !synced)
        return sync_failed(synced.error());
    if (intent_.fsync_failed()) {
        close_files();
        applier_.reset();
    }
    syncing_ = true;
    asks_in_flight_ = 0;
    end_.reset();
    const auto outdate = [this] {
        return outdate_schemas(shared_.layout, shared_.layout.db,
                               file_.is_open() && file_.others());
    };
    sink_ = std::make_unique<SyncSink>(shared_.api, shared_.layout.db, shared_.layout.base(),
                                       shared_.staged_form, outdate);
    const bool shares_wal = !take_over_wal();
    const bool replaces = intent_.fsync_failed() || has_bad_block_ || shares_wal;
    Status begun = sink_->begin(command.begin,
                                applier_ && !replaces ? &applier_->handle() : nullptr, replaces);
    if (!begun && shares_wal && begun.error().code == Errc::no_space)
        begun =
            Error{Errc::no_space, begun.error().message + "; or close its readers for a moment"};
    if (!begun) return sync_failed(begun.error());
    progress_.begin("delta sync of " + shared_.layout.db);
    ask_more();
}

void ApplyLoop::ask_more() {
    while (asks_in_flight_ < limits::kSyncAsksInFlight) {
        auto ask = sink_->next_ask();
        if (!ask) return sync_failed(ask.error());
        if (!*ask) break;
        ++asks_in_flight_;
        shared_.to_net.put(receiver_event::SyncWantsRange{sync_number_, std::move(**ask)});
    }
    if (asks_in_flight_ == 0 && sink_->complete())
        shared_.to_net.put(receiver_event::SyncAskedAll{sync_number_});
    SyncProgress now = sink_->progress();
    shared_.control->sync_done_bytes.store(now.bytes_done, std::memory_order_relaxed);
    shared_.control->sync_total_bytes.store(now.bytes_total, std::memory_order_relaxed);
    progress_.update(now.bytes_done, now.bytes_total, now.bytes_received);
}

void ApplyLoop::handle(receiver_action::SyncGotPages& command) {
    if (!syncing_ || !sink_) return;
    if (auto got = sink_->got(command.pages, command.total); !got) return sync_failed(got.error());
    if (!command.pages.last) return;
    --asks_in_flight_;
    ask_more();
}

void ApplyLoop::handle(receiver_action::SyncComplete& command) {
    if (!sink_) return;
    end_ = command.end;
    sync_reader_ = shared_.sync_log->reader();
}

void ApplyLoop::handle(receiver_action::SyncAborted&) {
    if (!syncing_) return;
    syncing_ = false;
    sink_.reset();
    shared_.control->sync_total_bytes.store(0);
    progress_.end("broken off; what has come is kept");
}

void ApplyLoop::sync_failed(const Error& error) {
    sink_.reset();
    sync_reader_.reset();
    syncing_ = false;
    end_.reset();
    shared_.control.set_problem(Topic::sync, "delta sync failed: " + error.message);
    shared_.control->sync_total_bytes.store(0);
    progress_.end("failed: " + error.message);
    if (error.is_bad_read && bad_blocks_.lasts("sync", boot_now()) && !shared_.held.load()) {
        replace_unreadable_file(error);
    } else if (shared_.installing.load()) {
        need_sync(error.message);
    }
    shared_.to_net.put(receiver_event::SyncFailed{sync_number_, error.message});
}

// Copies each database to Layout::removed(). Which ones the sync changes is not known yet. The pack
// may be lost or damaged, and a file may be behind. So if the two differ, both are saved.
// Returns the folder's path, followed by a clause for each missing part.
Result<std::string> ApplyLoop::copy_group() {
    const uint64_t new_bytes = sink_->progress().bytes_total;
    NameSet saved;
    Status from_pack = corrupt("the pack is lost or damaged");
    if (applier_) {
        const PageReader pack = TANIST_TRY(PageReader::open(applier_->handle()));
        TANIST_TRY(check_room_for_copy(shared_.layout, bytes_of(pack), new_bytes));
        from_pack = save_from_pack(shared_.api, shared_.layout, saved);
    }
    if (unpacker_) unpacker_->interrupt();
    const bool had_unpacker = std::exchange(unpacker_, nullptr) != nullptr;
    const Status from_files =
        save_other_files(shared_.api, shared_.layout, new_bytes, *shared_.hanging_tasks, saved);
    if (had_unpacker) open_files();
    if (saved.empty() && applier_) TANIST_TRY(from_pack);
    if (saved.empty()) return from_files ? Result<std::string>("") : from_files.error();
    std::string kept = shared_.layout.removed();
    if (!from_files) kept += "; " + from_files.error().message;
    if (!from_pack)
        kept += "; the copies lack what only the pack had: " + from_pack.error().message;
    return kept;
}

// Returns the copy's path. "": no state is worth a copy.
Result<std::string> ApplyLoop::copy_former_state(bool is_delayed) {
    if (shared_.layout.is_group()) return copy_group();
    // Another program may have made the file, so that no applier has it.
    std::unique_ptr<SqliteHandle> other;
    if (!applier_) {
        if (is_missing_or_empty(shared_.layout.db)) return std::string();
        if (intent_.fsync_failed()) return Error{Errc::io, "the disk may have lost pages of it"};
        other = TANIST_TRY(SqliteHandle::open(shared_.api, shared_.layout.db, {}));
    }
    PageReader pages = TANIST_TRY(PageReader::open(applier_ ? applier_->handle() : *other));
    const SyncProgress sync = sink_->progress();
    const uint64_t bytes = bytes_of(pages);
    const uint64_t changed = sink_->differing_bytes() + bytes - std::min(bytes, sync.bytes_total);
    if (!is_delayed && (changed == 0 || bytes > std::max(kAlwaysSavedBytes, 4 * changed)))
        return std::string();
    TANIST_TRY(check_room_for_copy(shared_.layout, bytes, sync.bytes_total));
    return save_database(pages, shared_.layout);
}

// The cause of a sync may be an accident with the primary's file, and this may be the last good
// state. Commits may wait for this replica, so the sync goes on without a copy.
void ApplyLoop::save_former_state() {
    const bool is_group = shared_.layout.is_group();
    const bool has_database =
        applier_ || intent_.fsync_failed() || (is_group && path_exists(shared_.layout.follows()));
    const bool is_delayed = has_database && shared_.settings.apply_delay != 0s;
    if (shared_.installing.load() || saved_at_ == applied() ||
        (!is_delayed && (is_group || shared_.settings.keep_removed == 0s)))
        return;
    const Result<std::string> copy = copy_former_state(is_delayed);
    if (copy && copy->empty()) return;
    saved_at_ = applied();
    const std::string sentence =
        "the state before the sync " +
        (copy ? "is kept for a while as " + *copy : "is not kept: " + copy.error().message);
    note(is_delayed || !copy ? NoteLevel::warning : NoteLevel::info, sentence);
    if (!is_delayed) return;
    shared_.control.set_notice(Topic::lag, kLagHasEnded + ("; " + sentence));
    if (is_group) return;
    const bool is_doubted = peek_intent(shared_.layout.intent()).value_or(Intent{}).syncing;
    if (const Result<std::string> later = copy ? save_at_log_end(shared_) : copy; !later) {
        note(NoteLevel::warning, "the delayed commits are not kept",
             {{"reason", later.error().message}});
    } else if (!later->empty()) {
        note(NoteLevel::warning, "the delayed commits are kept in a second copy", {{"as", *later}});
        shared_.control.set_notice(
            Topic::lag,
            kLagHasEnded + ("; two earlier states are kept for a while in " +
                            shared_.layout.removed() + "; the newer one has the delayed commits" +
                            (is_doubted ? ", and may be damaged" : "")));
    }
}

// A sync would show readers the primary's present state.
bool ApplyLoop::stop_sync_if_held() {
    if (!shared_.held.load() || shared_.installing.load()) return false;
    hold_stopped_sync_ = true;
    sync_failed({Errc::refused, "an operator holds this replica (tanist hold)"});
    return true;
}

// The sync's log must be durable up to the end of the copy before the database may reach that
// point.
void ApplyLoop::try_install() {
    if (!sink_ || stop_sync_if_held() || !end_) return;
    Lsn durable{shared_.sync_durable_lsn.load()};
    if (durable < end_->end.lsn) return;
    if (const Status ours = refuse_foreign_database(); !ours) return sync_failed(ours.error());
    mark_restored_end(shared_.layout.db, {});
    save_former_state();
    if (stop_sync_if_held()) {  // the copy may have taken minutes
        saved_at_.reset();      // and may expire before the release
        if (shared_.settings.apply_delay != 0s) shared_.control.set_notice(Topic::lag, "");
        return;
    }
    const bool had_unpacker = unpacker_ != nullptr;
    // Long work may read the pack beside the applier's commit. Any other install needs it closed.
    if (!applier_ || sink_->replaces()) close_files();
    if (unpacker_) unpacker_->forget_history();
    shared_.control.set_shown(Lsn(0));
    shared_.installing.store(true);
    shared_.control->installs.fetch_add(1);
    shared_.leave_database_version();
    auto installed = sink_->install(*sync_reader_, end_->end.lsn, intent_, applier_.get());
    new_file_ = sink_->new_file();
    if (new_file_) applier_.reset();
    if (SharedLock file = sink_->take_published(); file.is_open()) follow_file(std::move(file));
    if (!installed) return install_failed(installed.error(), had_unpacker);
    sink_.reset();
    sync_reader_.reset();
    reader_.reset();
    end_.reset();
    retry_ = false;
    saved_at_.reset();
    installed_ = *installed;
    // The sync's log may have a held-back commit at the LSN that was settled in the earlier log.
    shared_.committed_lsn.store(0);
    shared_.keep_from_lsn.store(installed->position.lsn.value);
    open_files();
    if (unpacker_) update_files_briefly(installed->position.lsn);
    shared_.to_net.put(receiver_event::SyncInstalled{*installed});
}

// People read the files as soon as the replica streams. But commits may wait for the sync, so a
// file that is huge or hangs is left to later turns.
void ApplyLoop::update_files_briefly(Lsn installed) {
    const Instant give_up = boot_now() + kFilesAfterSyncLongest;
    LateFiles late;
    while (unpacker_->catch_up(installed, late, 0ns, false) < installed && boot_now() < give_up)
        pause_for(std::clamp<Nanos>(unpacker_->until_due(), 0ns, 5ms));
}

// After a cut of the log, an unpacker would find the diverged files equal, and end their doubt.
void ApplyLoop::install_failed(const Error& error, bool had_unpacker) {
    const Result<std::optional<Intent>> intent = intent_.read();
    shared_.installing.store(!intent || (*intent && (*intent)->syncing));
    if (shared_.installing.load())
        close_files();
    else if (applier_ && had_unpacker)
        open_files();
    if (error.code != Errc::busy && error.code != Errc::no_space) return sync_failed(error);
    shared_.control.set_problem(Topic::sync, error.message);
    retry_ = true;
}

// A program may have replaced the file since the install, and later checks find only later changes.
// Returns the answer of why_not_ours().
Result<std::string> ApplyLoop::open_installed() {
    const Intent installed = TANIST_TRY(intent_.read()).value_or(Intent{});
    TANIST_TRY(open_applier());
    if (new_file_ &&
        (new_file_->inode != database_.inode || new_file_->modified_ns != database_.modified_ns))
        return std::string(kNotOurs);
    return why_not_ours(applier_->handle(), applier_->recent_pages(), {.inode = installed.inode});
}

void ApplyLoop::handle(apply_command::SyncLogKept&) {
    if (!installed_) return;
    reader_ = shared_.log->reader();
    delay_ = ApplyDelay(shared_.settings.apply_delay);
    const LogPoint at = *std::exchange(installed_, std::nullopt);
    syncing_ = false;
    stuck_ = false;
    bad_blocks_ = {};
    has_bad_block_ = false;
    shared_.damaged.store(false);
    shared_.set_differs(false);
    shared_.control->sync_total_bytes.store(0);
    const Result<std::string> happened = applier_ ? std::string() : open_installed();
    if (!happened) {
        shared_.control.set_problem(Topic::database, happened.error().message);
        return need_sync(happened.error().message);
    }
    shared_.installing.store(false);
    if (!happened->empty()) return give_up_database(*happened);
    for (const Topic topic : {Topic::sync, Topic::database, Topic::apply, Topic::checkpoint})
        shared_.control.set_problem(topic, "");
    // Begin the checkpoint now. After a kill a reader would do it, which the next start takes for a
    // restore. Long work keeps the WAL from being emptied, and has_rested() waits for its end.
    maintain(!unpacker_ || !unpacker_->has_long_work());
    applied_to(at);
    if (unpacker_) publish_applied();  // its first round must precede the next record
    progress_.end("done at " + to_string(at.position));
}

// Nothing is applied meanwhile, so all pages are of one moment.
void ApplyLoop::handle(receiver_action::Compare& command) {
    receiver_event::Compared answer{command.session, applied().position.lsn, {}};
    if (!applier_ || syncing_ || stuck_) return shared_.to_net.put(std::move(answer));
    if (unpacker_ && command.ask.first == 1) unpacker_->compare_all();
    auto pages = PageReader::open(applier_->handle());
    auto differing =
        pages ? find_differing(*pages, command.ask) : Result<std::vector<uint32_t>>(pages.error());
    if (differing) {
        answer.differing = SyncPages{
            .ask = command.ask.ask, .last = true, .pages = std::move(*differing), .images = {}};
    } else {
        note(NoteLevel::warning, "the primary cannot compare this database with its own",
             {{"reason", differing.error().message}});
    }
    shared_.to_net.put(std::move(answer));
}

// Called when the thread ends. Staged pages stay on the disk, and the database continues with its
// own log.
void ApplyLoop::end_sync() {
    if (installed_) {
        // The store thread may have kept the log already, and the paths may be another node's.
        const Status kept =
            has_lost_place_ ? refused("the directory was away") : shared_.keep_sync_log();
        if (!kept) {
            note(NoteLevel::warning, "the next start finishes a sync",
                 {{"reason", kept.error().message}});
            stuck_ = true;
            return;
        }
        apply_command::SyncLogKept done;
        handle(done);
    }
    sink_.reset();
    sync_reader_.reset();
    syncing_ = false;
}

}  // namespace tanist

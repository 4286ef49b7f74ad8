// How the packer updates a file that is behind the pack.
#include <algorithm>

#include "replicator/group/diverged/diverged_files.h"
#include "replicator/group/file_copy.h"
#include "replicator/group/packer/packer.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"

namespace tanist {
namespace {

// A recovery may need two updates. If a checkpoint keeps failing, each one writes the file again.
constexpr int kWritingUpdatesMax = 3;

// Makes a file equal to the pack, and durable. Updates `known` and `tries` in any case.
// False: the file was written, so call this again. The packer takes the events of those writes
// meanwhile. If the gate were open then, a program's checkpoint would make them look like a copy.
Result<bool> update_durably(const SqliteApi& api, const Layout& layout, Pack& pack,
                            const std::string& name, KnownFile& known, EarlierTries& tries,
                            bool doubted, const std::atomic<bool>& stopping) {
    if (Status alone = refuse_readers_of_lost_wal(layout.path_of(name)); !alone)
        return std::move(alone).error().in(name + " takes no writes yet");
    const Result<FileStamp> before = stamp_of(layout.path_of(name));
    FileCopy copy(api, layout, name, known, doubted);
    copy.tries() = tries;
    copy.await_no_copy();
    copy.interrupt_at(stopping);
    Result<bool> updated = copy.update(pack, UINT64_MAX);
    copy.close();
    known = copy.known();
    tries = copy.tries();
    if (!updated)
        return std::move(updated).error().in(name + " lacks commits, and takes no writes yet");
    Status synced = sync_database(layout.path_of(name));
    const Result<FileStamp> after = stamp_of(layout.path_of(name));
    if (synced) return before && after ? *before == *after : !before && !after;
    known.tag = tag_of_earlier_boot(known.tag);
    return std::move(synced).error().in(name + " is not durable, and takes no writes yet");
}

}  // namespace

// Fails while another process has a removed WAL of this file open. One search serves all files for
// a second. False: it has not ended yet.
Result<bool> Packer::check_readers(const std::string& name) {
    auto& search = reader_search_;
    const std::string path = layout_.path_of(name);
    if (!path_exists(path + "-wal")) return true;  // update_durably() asks the locks then
    if (!search.outcome.valid() && boot_now() >= search.expires) {
        search.outcome = run_in_background([] { return UsersOfRemovedWals::find(); });
        if (!search.outcome.valid()) return needs_thread(name);
    }
    if (is_running(search.outcome)) return false;
    if (search.outcome.valid()) {
        search.found = search.outcome.get();
        search.expires = boot_now() + 1s;
    }
    Status alone = search.found.refuse(path);
    if (!alone) return std::move(alone).error().in(name + " takes no writes yet");
    return true;
}

bool Packer::has_settled(const std::string& name, bool is_unwritten) {
    return is_unwritten || ++work_.at(name).writing_updates > kWritingUpdatesMax;
}

// Updates a large file beside the rounds. True: catch_up() has little left to do. Files take turns,
// because after a rename two threads would write one file.
Result<bool> Packer::prepare_catch_up(const std::string& name, bool doubted) {
    auto& job = long_catch_up_;
    if (job.outcome.valid() && job.name == name) {
        if (is_running(job.outcome)) return false;
        ledger_.set(name, job.known);
        work_.at(name).tries = job.tries;
        return has_settled(name, TANIST_TRY(job.outcome.get()));
    }
    if (!TANIST_TRY(check_readers(name))) return false;
    const PackedFile packed = TANIST_TRY(pack_->find(name)).value_or(PackedFile{});
    const bool is_same_file = job.outcome.valid() && packed.tag == job.tag;
    uint64_t bytes = uint64_t{packed.pages} * packed.page_bytes;
    for (const char* suffix : {"", "-wal"}) {
        const Result<FileStamp> file = stamp_of(layout_.path_of(name) + suffix);
        if (file) bytes = std::max(bytes, file->bytes);
    }
    if (bytes <= limits::kLargeFileBytes && !is_same_file) return true;
    if (job.outcome.valid()) return false;
    job.name = name;
    job.tag = packed.tag;
    job.known = ledger_.get(name);
    job.tries = work_.at(name).tries;
    ledger_.distrust(name);  // a stop or a rename may miss a failed sync
    job.outcome = run_in_background([this, &job, doubted]() -> Result<bool> {
        const auto pack = TANIST_TRY(Pack::open(api_, layout_.db));
        pack->interrupt_at(stopping_);
        TANIST_TRY(pack->begin_read());
        if (TANIST_TRY(pack->find(job.name)).value_or(PackedFile{}).tag != job.tag)
            return Error{Errc::busy, job.name + " is being renamed, and takes no writes yet"};
        pack->keep_file(job.name);
        const Result<bool> done = update_durably(api_, layout_, *pack, job.name, job.known,
                                                 job.tries, doubted, stopping_);
        if (done || !pack->failed()) return done;
        return Error{Errc::io, done.error().message + "; if that lasts, run tanist switchover"};
    });
    return !job.outcome.valid();
}

// A promotion or a removed WAL has left this file behind the pack, with a closed gate. False: it
// must wait.
Result<bool> Packer::catch_up(const std::string& name) {
    NameSet doubted = TANIST_TRY(read_doubted(layout_));
    const bool is_doubted = doubted.erase(name) != 0;
    if (!TANIST_TRY(prepare_catch_up(name, is_doubted))) return false;
    Work& work = work_.at(name);
    KnownFile known = ledger_.get(name);
    const Result<bool> is_unwritten =
        update_durably(api_, layout_, *pack_, name, known, work.tries, is_doubted, stopping_);
    ledger_.set(name, known);
    if (!has_settled(name, TANIST_TRY(is_unwritten))) return false;
    TANIST_TRY(sync_directory(directory_of(layout_.path_of(name))));
    if (is_doubted) TANIST_TRY(write_names(layout_.doubted(), doubted));
    TANIST_TRY(pack_->set_place(name, {.identity = known.place.stamp.identity()}));
    // These updates have caused each event so far, or have undone its write.
    work.overwritten = false;
    work.bypassed_at = {};
    work.writing_updates = 0;
    NameSet rest = behind_;
    rest.erase(name);
    TANIST_TRY(write_names(layout_.behind(), rest));
    behind_ = std::move(rest);
    control_->group.files_lead.store(behind_.empty());
    return true;
}

}  // namespace tanist

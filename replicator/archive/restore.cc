#include "replicator/archive/restore.h"

#include <algorithm>
#include <deque>
#include <future>

#include "replicator/archive/log_file.h"
#include "replicator/base/text/printable.h"
#include "replicator/members/log_key.h"
#include "replicator/members/setup.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/os/priority.h"
#include "replicator/process/progress.h"
#include "replicator/process/unfinished_file.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

// Parts are read ahead, to use several processors and to hide a server's latency.
constexpr size_t kPartsAhead = 16;
constexpr uint64_t kBytesAhead = 4 * kPartBytesMax;

// Runs produce(0), produce(1), … on other threads, and gives the results to `consume` in order.
// `bytes` has an entry for each: the memory that it takes at most.
template <class Produce, class Consume>
Status in_order(const std::vector<uint64_t>& bytes, Produce produce, Consume consume) {
    std::deque<std::future<decltype(produce(0))>> begun;
    uint64_t ahead = 0;
    for (size_t done = 0, next = 0; done < bytes.size();
         ahead -= bytes[done++], begun.pop_front()) {
        for (; next < bytes.size() && begun.size() < kPartsAhead && ahead < kBytesAhead; ++next) {
            begun.push_back(std::async(produce, next));
            ahead += bytes[next];
        }
        TANIST_TRY(consume(done, begun.front().get()));
    }
    return ok_status();
}

class Replay {
  public:
    Replay(const HistoryFolder& history, const RestorePlan& plan, File& out, Progress& progress)
        : history_(history), plan_(plan), out_(out), progress_(progress), total_(plan.base.bytes) {
        for (const ArchivedFile& file : plan.logs) total_ += file.bytes;
    }

    Status copy_base() {
        TANIST_TRY(out_.truncate(0));
        TANIST_TRY(out_.allocate(plan_.base.bytes));
        TANIST_TRY(in_order(
            std::vector<uint64_t>(plan_.base.parts, kPartBytesMax),
            [&](size_t index) { return copy_part(index); },
            [&](size_t, Result<uint64_t> bytes) {
                return bytes ? advance(*bytes) : bytes.error();
            }));
        if (done_ == plan_.base.bytes) return ok_status();
        return corrupt(history_.where(plan_.base.name()) + " has a wrong length");
    }

    // The file keeps its greatest length until the end, as the primary's does between checkpoints.
    Status replay_logs() {
        uint64_t db_bytes = plan_.base.bytes;
        const LogVisitor visitor{
            .page = [&](const RecordHeader& record, Pgno page, ByteView image) {
                if (record.lsn <= plan_.base.from.lsn() || record.lsn > plan_.target.lsn)
                    return ok_status();
                db_bytes = uint64_t{record.db_pages} * record.page_bytes;
                return out_.write_at(uint64_t{page.value - 1} * record.page_bytes, image);
            }};
        std::vector<uint64_t> first_parts;
        for (const ArchivedFile& file : plan_.logs)
            first_parts.push_back(std::min<uint64_t>(file.bytes, kPartBytesMax));
        TANIST_TRY(in_order(
            first_parts,
            [&](size_t index) { return history_.read_part(plan_.logs[index].part_name(0)); },
            [&](size_t index, Result<PartReader> first) -> Status {
                const ArchivedFile& file = plan_.logs[index];
                const Status read = read_log_file(history_, file, std::move(first), visitor);
                if (read) return advance(file.bytes);
                if (!is_damage(read.error())) return read;
                return corrupt(read.error().message + "; the last position before it is " +
                               to_string(file.from.position));
            }));
        TANIST_TRY(out_.truncate(db_bytes));
        // The archived page 1 may have the read-only mark of a fence.
        const uint8_t wal_mode[] = {2, 2};
        return out_.write_at(kWriteVersionAt, wal_mode);
    }

  private:
    // Any thread. Returns the number of bytes.
    Result<uint64_t> copy_part(size_t index) {
        pin_to_processor(static_cast<unsigned>(index));
        const std::string name = plan_.base.part_name(index);
        PartReader part = TANIST_TRY(history_.read_part(name));
        const uint64_t first = part.offset();
        DirectWriter writer(out_, kBlockBytesMax);
        while (!part.at_end() && part.offset() < plan_.base.bytes) {
            const uint64_t at = part.offset();
            const Result<ByteView> block = part.next_into(writer.buffer());
            if (!block) return corrupt(history_.where(name) + " " + block.error().message);
            TANIST_TRY(writer.write_at(at, block->size()));
        }
        return part.offset() - first;
    }

    Status advance(uint64_t bytes) {
        done_ += bytes;
        progress_.update(done_, total_, done_);
        return ok_status();
    }

    const HistoryFolder& history_;
    const RestorePlan& plan_;
    File& out_;
    Progress& progress_;
    uint64_t total_;
    uint64_t done_ = 0;
};

Result<RestorePlan> restore_into(const HistoryFolder& history, const RestoreTarget& target,
                                 File& out, Progress& progress) {
    Catalog catalog = TANIST_TRY(history.list(HistoryFolder::Extent::all));
    std::vector<std::string> remarks;
    for (std::optional<Error> damage;;) {
        Result<RestorePlan> plan = plan_restore(history, catalog, target);
        if (!plan) return damage.value_or(plan.error());
        if (damage) {
            remarks.push_back(damage->message + "; an earlier base is taken");
            note(NoteLevel::warning, remarks.back());
        }
        Replay replay(history, *plan, out, progress);
        const Status copied = replay.copy_base();
        if (!copied && is_damage(copied.error())) {
            damage = copied.error();
            std::erase(catalog.bases, plan->base);
            continue;
        }
        TANIST_TRY(copied);
        TANIST_TRY(replay.replay_logs());
        plan->remarks.insert(plan->remarks.end(), remarks.begin(), remarks.end());
        return plan;
    }
}

Result<bool> has_content(const std::string& path) {
    return TANIST_TRY(stat_if_there(path)).bytes > 0;
}

Error wal_may_have_more(const Layout& layout) {
    return refused(layout.db +
                   "-wal may have more than the archive; put its database back, or move it away");
}

Error archive_is_absent(const Location& archive) {
    return refused(archive.path +
                   " does not exist; mount its disk, or create the directory to "
                   "begin with an empty database");
}

// The mount point of a disk that is not mounted is an empty directory.
Status refuse_unmounted(const Location& archive) {
    if (!archive.bucket.empty()) return ok_status();
    const auto beside = list_directory(directory_of(archive.path));
    if (!beside && may_be_transient(beside.error())) return beside.error();
    if (!beside || !beside->empty()) return ok_status();
    return archive_is_absent(archive);
}

// An empty archive lets an empty database begin, and every copy would follow that. So the archive
// must be on its former disk, and the node must have no replicas. A directory that this node has
// used may be merely renamed. `found_empty` fails if that directory has come back meanwhile.
Status refuse_empty_start(const Layout& layout, const Location& archive, Store& found_empty) {
    const bool was_used = archive.bucket.empty() && path_exists(layout.archive_disk());
    if (was_used) TANIST_TRY(open_store(archive, -1, layout.archive_disk())->list("", ""));
    if (!TANIST_TRY(read_other_members(layout)).empty()) {
        return refused(
            to_string(archive) + " is empty, and an empty " + layout.db +
            " would empty its replicas; promote one of them, or mount the archive's disk");
    }
    // SQLite deletes the WAL of an empty database.
    if (!is_missing_or_empty(layout.db + "-wal") && !TANIST_TRY(has_content(layout.db)))
        return wal_may_have_more(layout);
    if (!was_used) return ok_status();
    if (!TANIST_TRY(is_there(archive.path))) return archive_is_absent(archive);
    TANIST_TRY(found_empty.list("", ""));
    return ok_status();
}

// The lock is a private file, because any reader of the database's directory could lock that.
Result<File> wait_for_other_restores(const Layout& layout) {
    TANIST_TRY(check_place(layout));
    Result<File> file = File::open(layout.restore_lock(), File::Mode::create);
    for (; file; std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
        if (TANIST_TRY(file->try_lock(true))) break;
    }
    return file;
}

// The archive may be some seconds behind.
Status refuse_newer_copies(const Layout& layout, const Settings& settings, const ArchiveKeys& keys,
                           const HistorySpan& span) {
    const std::string command =
        "tanist restore '" + span.history.where() + "' " + layout.argument();
    // A group is restored to a new directory.
    const std::string by_hand =
        !layout.is_group()
            ? command
            : "save the settings and the log key, move the directory away, and run: " + command +
                  " && tanist init " + layout.argument();
    const auto members = TANIST_TRY(read_other_members(layout));
    if (!settings.replicas.empty() || !members.empty()) {
        return refused(
            "the replicas of " + layout.db +
            " may have more than the archive; promote one of them, or, if all are lost: " +
            by_hand);
    }
    if (path_exists(layout.db + "-wal")) return wal_may_have_more(layout);
    const auto log = walk_log(layout.log(), keys.empty() ? nullptr : keys.front(), false, {});
    if (!log && log.error().code == Errc::io) return log.error();
    if (!log || log->group != span.history.group() || log->end.position <= span.end)
        return ok_status();
    return refused("the archive ends at " + to_string(span.end) + " and the log of " + layout.db +
                   " at " + to_string(log->end.position) +
                   (layout.is_group()
                        ? "; to begin without the rest, "
                        : "; the daemon archives the rest, for --to-position, after: ") +
                   by_hand);
}

// A node continues its own history. That would enclose a later one, so no restore could choose.
Status refuse_former_node(const Layout& layout, const std::vector<HistorySpan>& spans,
                          const HistorySpan& chosen) {
    if (!TANIST_TRY(is_there(layout.node()))) return ok_status();
    const GroupId own = TANIST_TRY(read_node_file(layout.node())).group;
    const auto is_continued = [&](const HistorySpan& span) {
        return span.history.group() == own && span.origin.began < chosen.origin.began;
    };
    if (std::ranges::none_of(spans, is_continued)) return ok_status();
    return refused("another machine has continued " + layout.named() +
                   ", so this node's state is out of date; move " + layout.directory +
                   " away, and give its settings and its log key again");
}

}  // namespace

Result<OpenArchive> open_archive(const Location& source, const ArchiveKeys& keys) {
    Location archive = source;
    OpenArchive open{open_store(archive, -1), {}};
    std::vector<HistoryFolder> histories =
        TANIST_TRY(HistoryFolder(*open.store, archive, {}, keys).siblings());
    const size_t name_at = source.path.rfind('/') + 1;  // npos + 1 is 0
    const std::optional<GroupId> group = from_hex<GroupId>(source.path.substr(name_at));
    if (histories.empty() && group) {
        archive.path.resize(name_at == 0 ? 0 : name_at - 1);
        open.store = open_store(archive, -1);
        histories.emplace_back(*open.store, archive, *group, keys);
    }
    open.histories = TANIST_TRY(read_spans(histories));
    return open;
}

std::vector<std::string> describe_later_histories(const std::vector<HistorySpan>& histories,
                                                  const HistorySpan& chosen) {
    std::vector<std::string> sentences;
    for (const HistorySpan& span : histories) {
        if (span.has_base || span.ended < chosen.ended) continue;
        sentences.push_back(span.history.where() + " has no base, so its commits until " +
                            to_string(span.ended) + " cannot be restored");
    }
    return sentences;
}

Result<RestorePlan> restore(const HistoryFolder& history, const RestoreAsk& ask) {
    if (acting_user() == 0) TANIST_TRY(owner_of(ask.out));
    std::optional<ActingAsOwner> owner(std::in_place, ask.out);
    std::unique_ptr<UnfinishedFile> copy =
        TANIST_TRY(UnfinishedFile::create(ask.out, ask.replaces_empty));
    owner.reset();  // the archive and its credentials may be root's
    File& file = copy->file();
    Progress progress;
    progress.begin("restore of " + ask.out);
    Result<RestorePlan> plan = restore_into(history, ask.target, file, progress);
    progress.end(plan ? "done at " + to_string(plan->target) : "failed");
    owner.emplace(ask.out);
    if (!plan) return plan;
    if (ask.accept) TANIST_TRY(ask.accept(file.path()));
    mark_restored(file, history.group());
    TANIST_TRY(copy->finish());
    return plan;
}

// A pack's schema fits into page 1, and has this table (group/pack/pack.cc). A row of the schema
// begins with type, name and table name, so neither a longer name nor a mention in SQL matches.
Result<bool> holds_pack(const std::string& copy) {
    const File file = TANIST_TRY(File::open(copy, File::Mode::read));
    DatabaseHeader header{};
    TANIST_TRY(file.read_at(0, header));
    Bytes page(page_bytes_in(header));
    TANIST_TRY(file.read_at(0, page));
    return std::string(page.begin(), page.end()).find("tabletanist_group_1tanist_group_1") !=
           std::string::npos;
}

Result<Missing> restore_missing(const Layout& layout, const Settings& settings, RestoreFor whom,
                                const std::function<Status(const std::string& copy)>& accept) {
    if (TANIST_TRY(has_content(layout.db))) return Missing::not_missing;
    if (!settings.archive.location) return invalid("restore_if_missing needs the setting archive");
    TANIST_TRY(refuse_link_to_nothing(layout));
    const Location location = settings.archive.location_for(layout.db);
    TANIST_TRY(refuse_unmounted(location));
    const auto key = TANIST_TRY(find_log_cipher(layout, settings));
    const ArchiveKeys keys = key ? ArchiveKeys{key} : ArchiveKeys{};
    const Result<OpenArchive> archive = open_archive(location, keys);
    if (TANIST_TRY(has_content(layout.db))) return Missing::not_missing;
    if (!archive) return archive.error();
    if (archive->histories.empty()) {
        if (whom != RestoreFor::replica)
            TANIST_TRY(refuse_empty_start(layout, location, *archive->store));
        note(NoteLevel::warning, "the archive is empty, so nothing is restored",
             {{"archive", to_string(location)}, {"database", layout.db}});
        return Missing::archive_is_empty;
    }
    const auto names_path = [&](const auto& span) { return span.origin.database == layout.db; };
    if (whom == RestoreFor::some_file && std::ranges::none_of(archive->histories, names_path))
        return Missing::of_another_path;
    const std::vector<HistorySpan> own = lineage_of(archive->histories, layout.db);
    const std::vector<HistorySpan>& histories = own.empty() ? archive->histories : own;
    const auto chosen = TANIST_TRY(choose_history(histories, Latest{}));
    for (const std::string& sentence : describe_later_histories(histories, *chosen))
        note(NoteLevel::warning, sentence);
    TANIST_TRY(refuse_other_path(own, *chosen, layout.db));
    const HistoryFolder& history = chosen->history;
    const Error of_group =
        invalid(to_string(location) + " is the archive of a group; restore it to a directory");
    if (chosen->origin.database.ends_with(Layout::kPack) && !layout.is_group()) return of_group;
    const File lock = TANIST_TRY(wait_for_other_restores(layout));
    if (TANIST_TRY(has_content(layout.db))) return Missing::not_missing;
    TANIST_TRY(refuse_newer_copies(layout, settings, keys, *chosen));
    if (whom != RestoreFor::replica) TANIST_TRY(refuse_former_node(layout, own, *chosen));
    TANIST_TRY(remove_empty_database(layout.db));
    const auto set_up = [&](const std::string& copy) -> Status {
        if (chosen->origin.database.empty() && !layout.is_group() && TANIST_TRY(holds_pack(copy)))
            return of_group;
        if (whom == RestoreFor::replica) return ok_status();
        TANIST_TRY(set_up_primary(layout));
        if (accept) TANIST_TRY(accept(copy));
        return keep_unfinished_mark(layout, history.group(), copy);
    };
    const RestorePlan plan = TANIST_TRY(restore(history, {Latest{}, layout.db, set_up, true}));
    if (whom == RestoreFor::replica) {
        mark_restored_end(layout.db, {.history = history.group(), .end = plan.target});
        return Missing::restored;
    }
    for (const std::string& remark : plan.remarks)
        note(NoteLevel::warning, "the archive has records that were not restored",
             {{"remark", remark}});
    const std::string mark = to_string(history.group()) + " " + to_string(plan.target);
    TANIST_TRY(replace_file(layout.restored(), view_of(mark)));
    return Missing::restored;
}

}  // namespace tanist

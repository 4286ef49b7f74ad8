#include "replicator/group/saved_copies.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <filesystem>
#include <set>
#include <utility>

#include "replicator/group/file_view.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/notes.h"
#include "replicator/shm/control_block.h"
#include "replicator/sqlite/database_header.h"

namespace tanist {
namespace {

constexpr const char* kUnfinished = "-tanist-new";
constexpr uint64_t kLogSpareBytes = 32u << 20;
constexpr size_t kCopyStepBytes = 1u << 20;
constexpr size_t kTimeDigits = 19;  // of the nanoseconds since 1970

// An operator may put other files into the folder, or give a copy another name to keep it.
bool is_dated_copy(const std::string& file) {
    return file.find_first_not_of("0123456789") == kTimeDigits &&
           file.find_first_of(".-") == kTimeDigits && !file.ends_with("-wal") &&
           !file.ends_with("-shm");
}

// The time of the boot, by the present wall clock.
int64_t booted_unix_ns() { return unix_now_ns() - boot_now().ns; }

// The length of the directory tells s/x.db from s%x.db. Escapes could make the name too long.
std::string undated_name(const std::string& name) {
    if (name.find_first_of("/%") == std::string::npos) return "-" + name;
    return "." + std::to_string(directory_part(name).size()) + "-" + flat_name(name);
}

bool takes_more_than_is_free(const Layout& layout, const std::vector<std::string>& removed) {
    uint64_t bytes = 0;
    for (const std::string& file : removed) {
        if (const auto stamp = stamp_of(layout.removed() + "/" + file)) bytes += stamp->bytes;
    }
    const Result<uint64_t> free = free_bytes(layout.directory);
    return free && *free < bytes;
}

Status copy_content(const File& in, File& out) {
    Bytes part(kCopyStepBytes);
    for (uint64_t at = 0;; at += part.size()) {
        const size_t bytes = TANIST_TRY(in.read_at(at, part));
        if (bytes == 0) return ok_status();
        TANIST_TRY(out.write_at(at, ByteView(part).first(bytes)));
    }
}

// A link cannot leave a file system. `from` may be absent.
Status link_or_copy(const std::string& from, const std::string& to) {
    std::error_code failed;
    std::filesystem::create_hard_link(from, to, failed);
    if (!failed) return sync_directory(directory_of(to));
    const Result<File> in = File::open_unchecked(from, File::Mode::write);
    if (!in) return in.error().code == Errc::not_found ? ok_status() : in.error();
    // The log is on that disk, and a copy that does not fit would fill it at each try.
    const uint64_t bytes = TANIST_TRY(in->stat()).bytes;
    TANIST_TRY(
        check_room("saving " + from, bytes + std::min(bytes, kLogSpareBytes), directory_of(to)));
    return write_new_file(to, true, [&](File& out) { return copy_content(*in, out); });
}

// A file that stays only takes room.
void remove_copy(const std::string& path) {
    if (remove_path(path)) static_cast<void>(remove_path(path + "-wal"));
}

// A connection that is in no transaction finds no database. If a later WAL brings a page 1, the old
// pages must be gone, too.
Status empty_in_place(File& file) {
    DatabaseHeader header;
    TANIST_TRY(file.read_exactly_at(0, header));
    const uint32_t page_bytes = page_bytes_in(header);
    if (!std::has_single_bit(page_bytes) || page_bytes < 512) return invalid("it is no database");
    Bytes image(header.begin(), header.end());
    image.resize(page_bytes);
    image = moved_database(std::move(image), 0, {});
    image[kReadVersionAt] = kReadVersionDeleted;
    for (const size_t at : kChangeCountersAt) store_be32(&image[at], load_be32(&header[24]) + 1);
    TANIST_TRY(file.write_at(0, image));
    return file.truncate(page_bytes);
}

}  // namespace

std::string flat_name(std::string name) {
    std::ranges::replace(name, '/', '%');
    return name;
}

bool move_from_idle_writers(const std::string& from, const std::string& to) {
    Result<File> file = File::open_unchecked(from, File::Mode::write);
    const Result<FileStamp> stamp = stamp_of(from);
    if (!file || !stamp || !check_room(from, 2 * stamp->bytes, directory_of(to))) return false;
    const Status copied = write_new_file(to, true, [&](File& out) -> Status {
        TANIST_TRY(copy_permissions(from, out));
        return copy_content(*file, out);
    });
    // Readers go on during the copy, so the file may have changed.
    std::error_code failed;
    const bool is_locked = copied && try_lock(*file, kDatabaseLocks, LockKind::exclusive);
    const Result<FileStamp> now = stamp_of(from);
    if (!is_locked || !now || *now != *stamp ||
        std::filesystem::hard_link_count(from, failed) != 1 ||
        !link_or_copy(from + "-wal", to + "-wal") || !remove_path(from)) {
        if (copied && !path_exists(from)) return true;  // the copy is the only one now
        remove_copy(to);
        return false;
    }
    if (sync_directory(directory_of(from))) static_cast<void>(empty_in_place(*file));
    return true;
}

Status move_with_wal(const std::string& from, const std::string& to) {
    const auto move = [&]() -> Status {
        TANIST_TRY(link_or_copy(from + "-wal", to + "-wal"));
        const Status renamed = rename_path(from, to);
        if (renamed || renamed.error().os_code != EXDEV) return renamed;
        TANIST_TRY(link_or_copy(from, to));  // a copy removes the WAL of its name
        if (!path_exists(to + "-wal")) TANIST_TRY(link_or_copy(from + "-wal", to + "-wal"));
        return remove_path(from);
    };
    const Status moved = move();
    // The next try has another name. If `from` may be gone, `to` may be the only copy.
    if (!moved && (stat_path(from) || !path_exists(to))) remove_copy(to);
    return moved;
}

void report_former_file(const Layout& layout, const std::string& happened) {
    const std::string sentence =
        happened +
        ", and a program had the former file open; restart its readers, or they see no new commit";
    note(NoteLevel::warning, "readers keep a former file", {{"reason", sentence}});
    if (Result<Control> control = Control::open(layout.control(), true, false))
        control->set_notice(Topic::event, sentence);
}

std::string unfinished_path(const std::string& path) {
    return std::string(path).insert(path.rfind('/') + 1, ".") + kUnfinished;
}

Status write_new_file(const std::string& path, bool synced,
                      const std::function<Status(File&)>& fill) {
    const std::string unfinished = unfinished_path(path);
    TANIST_TRY(remove_path(unfinished));
    File file = TANIST_TRY(File::open(unfinished, File::Mode::create_new));
    std::error_code absent;
    const bool replaces = exists(std::filesystem::symlink_status(path, absent));
    Status done = fill(file);
    if (done && synced) done = file.sync_data();
    // The connection that has made that file would delete the WAL of this one.
    if (done && !replaces && path_exists(path))
        done = Error{Errc::busy, "a program has made " + path + " meanwhile"};
    if (done) done = remove_wal_of(path);
    if (done) done = (replaces ? rename_path : rename_to_new)(unfinished, path);
    if (!done) TANIST_TRY(remove_path(unfinished));
    return done && synced ? sync_directory(directory_of(path)) : done;
}

Result<std::string> dated_path(const std::string& folder, const std::string& name) {
    TANIST_TRY(make_directory(directory_of(folder)));
    TANIST_TRY(make_directory(folder));
    const std::string time = std::to_string(std::max<int64_t>(unix_now_ns(), 0));
    return folder + "/" + std::string(kTimeDigits - time.size(), '0') + time + undated_name(name);
}

// An earlier version has written no length.
bool is_copy_of(const std::string& path, const std::string& name) {
    std::string file = base_name(path);
    file.erase(0, file.find_first_of(".-"));
    return file == undated_name(name) || file == "-" + flat_name(name);
}

// A % in the name of a directory comes back as a slash.
std::string name_of_copy(const std::string& path) {
    const std::string file = base_name(path);
    const size_t dash = file.find('-'), dot = file.find('.');
    std::string name = file.substr(dash + 1);
    const size_t length = dot < dash ? std::strtoul(&file[dot + 1], nullptr, 10) : 0;
    std::replace(name.begin(), name.begin() + std::min(length, name.size()), '%', '/');
    return name;
}

RemovedCopies::RemovedCopies(Layout layout)
    : layout_(std::move(layout)), booted_unix_ns_(booted_unix_ns()) {}

// The wall clock may step at any time, so a copy's date is read only once. If the clock has stepped
// since the last look, that date has two readings. The later one counts, unless it is in the
// future.
void RemovedCopies::date(const std::vector<std::string>& files) {
    const int64_t now_ns = booted_unix_ns(), before_ns = std::exchange(booted_unix_ns_, now_ns);
    const auto read_date = [&](const std::string& file) {
        const int64_t date_ns = std::min<int64_t>(std::atoll(file.c_str()), INT64_MAX / 2);
        const Instant later{date_ns - std::min(before_ns, now_ns)};
        const Instant earlier{date_ns - std::max(before_ns, now_ns)};
        return std::min(later <= boot_now() + 1s ? later : earlier, boot_now());
    };
    std::map<std::string, Instant> made;
    for (const std::string& file : files) {
        if (is_dated_copy(file)) made[file] = made_.contains(file) ? made_[file] : read_date(file);
    }
    made_ = std::move(made);
}

// A file that is replaced all the time must not fill the disk. So if the copies take more than is
// free, only the oldest and the newest of each name stay.
Status RemovedCopies::delete_older_than(Nanos keep) {
    const Result<std::vector<std::string>> files = list_directory(layout_.removed());
    date(files ? *files : std::vector<std::string>());
    std::map<std::string, std::set<std::pair<Instant, std::string>>> copies;
    for (const auto& [file, made] : made_) copies[file.substr(kTimeDigits + 1)].emplace(made, file);
    const bool has_spare =
        std::ranges::any_of(copies, [](auto& one) { return one.second.size() > 2; });
    const bool has_room = !has_spare || !takes_more_than_is_free(layout_, *files);
    Status outcome = ok_status();
    for (const auto& [name, dated] : copies) {
        bool has_oldest = false;
        for (const auto& [made, file] : dated) {
            if (boot_now() - made < keep &&
                (has_room || !std::exchange(has_oldest, true) || file == dated.rbegin()->second))
                continue;
            Status deleted = remove_wal_of(layout_.removed() + "/" + file);
            if (deleted) deleted = remove_path(layout_.removed() + "/" + file);
            if (!deleted) outcome = deleted;
            if (deleted) note(NoteLevel::info, "a saved copy has expired", {{"file", file}});
        }
    }
    return outcome;
}

// A file that stays only takes room, and the next start tries again.
void delete_unfinished_copies(const Layout& layout) {
    for (const std::string& folder : {layout.removed(), layout.diverged_files()}) {
        const Result<std::vector<std::string>> files = list_directory(folder);
        for (const std::string& file : files ? *files : std::vector<std::string>()) {
            if (file.starts_with('.') && file.ends_with(kUnfinished))
                static_cast<void>(remove_path(folder + "/" + file));
        }
    }
}

}  // namespace tanist

#include "replicator/log/directory.h"

#include <algorithm>

#include "replicator/os/mount/mount.h"

namespace tanist {
namespace {

struct Opened {
    File file;
    FoundSegment found;
    std::optional<FoundMark> mark;
};

std::string key_name(uint64_t id) {
    Bytes bytes;
    ByteWriter(bytes).u64(id);
    return hex(bytes.data(), bytes.size());
}

Result<RecordForm> form_of(const SegmentHeader& header,
                           const std::shared_ptr<const LogCipher>& cipher) {
    if (header.sealed_by == 0) return RecordForm();
    if (cipher != nullptr && cipher->id() == header.sealed_by) {
        return RecordForm(cipher, header.group);
    }
    return refused(
        "encrypted with the key " + key_name(header.sealed_by) + ", and " +
        (cipher == nullptr ? "no key is here" : "the key here is " + key_name(cipher->id())) +
        "; put its file back (<db>-tanist/log.key, or where encrypt_at_rest_key "
        "says). Nothing was changed");
}

Result<Opened> open_segment(const std::string& directory, const std::string& name,
                            const std::shared_ptr<const LogCipher>& cipher, const BootId& boot) {
    File file = TANIST_TRY(File::open(directory + "/" + name, File::Mode::read));
    const FileStat stat = TANIST_TRY(file.stat());
    Bytes head(kRecordsAt);
    const size_t got = TANIST_TRY(file.read_at(0, head));
    head.resize(got);
    const Result<SegmentHeader> header = decode_segment_header(head);
    const Result<RecordForm> form = header ? form_of(*header, cipher) : header.error();
    if (!form) return Error(form.error()).in(file.path());
    return Opened{std::move(file), {name, *header, *form, stat.bytes}, newest_mark(head, boot)};
}

// Tries both forms, because the segment header that names the form may never have been written.
bool holds_record_from(ByteView bytes, const std::shared_ptr<const LogCipher>& cipher,
                       GroupId group, Lsn at_least) {
    for (const RecordForm& form : {RecordForm(), RecordForm(cipher, group)}) {
        Result<StoredHead> head = form.open_head(bytes);
        if (head.ok() && head->header.lsn >= at_least) return true;
    }
    return false;
}

struct Names {
    std::vector<std::string> segments;  // in order: the digits of a name have a fixed width
    std::vector<std::string> spares;
    bool resetting = false;
};

Result<Names> list_names(const std::string& directory) {
    const std::vector<std::string> all = TANIST_TRY(list_directory(directory));
    Names names;
    for (const std::string& name : all) {
        if (parse_segment_name(name)) names.segments.push_back(name);
        if (name.starts_with(kSparePrefix)) names.spares.push_back(name);
        if (name == kResetName) names.resetting = true;
    }
    if (names.resetting) names.segments = {kResetName};
    return names;
}

class Finder {
  public:
    Finder(const std::string& directory, const std::shared_ptr<const LogCipher>& cipher,
           GroupId group, bool check_payloads, const RecordVisit& visit)
        : directory_(directory),
          cipher_(cipher),
          group_(group),
          check_payloads_(check_payloads),
          visit_(visit) {}

    Result<FoundLog> run() {
        Names names = TANIST_TRY(list_names(directory_));
        if (names.segments.empty()) {
            return Error{Errc::not_found, directory_ + " holds no log"};
        }
        found_.spares = names.spares;
        found_.resetting = names.resetting;
        TANIST_TRY(read_marks(names.segments));
        TANIST_TRY(check_last_header(names.segments));
        for (size_t i = 0; i < names.segments.size(); ++i) {
            std::optional<Lsn> until;
            if (i + 1 < names.segments.size()) until = parse_segment_name(names.segments[i + 1]);
            if (TANIST_TRY(add(names.segments[i], until))) continue;
            // add() has put this segment into found_.segments if its beginning was good.
            const bool held = found_.segments.back().name == names.segments[i];
            found_.dropped.assign(names.segments.begin() + static_cast<ptrdiff_t>(i + held),
                                  names.segments.end());
            break;
        }
        return std::move(found_);
    }

  private:
    // Without a mark, missing records are never attributed to a power failure.
    Status read_marks(const std::vector<std::string>& names) {
        for (const std::string& name : names) {
            Result<Opened> opened = open_segment(directory_, name, cipher_, boot_);
            if (!opened && opened.error().code == Errc::io) return opened.error();
            if (!opened.ok() || !opened->mark) continue;
            found_.durable = std::max(found_.durable, opened->mark->mark.durable);
            found_.power_lost = opened->mark->mark.boot != boot_;
        }
        return ok_status();
    }

    // Whether a power failure may have lost records of this segment.
    bool may_be_torn(const std::string& name) const {
        return found_.power_lost && !found_.segments.empty() &&
               *parse_segment_name(name) > found_.durable;
    }

    // A crash can leave a last segment that has a name but no header, if the file system renames
    // before it writes. Such a segment never held a published record, so this is not damage.
    Status check_last_header(std::vector<std::string>& names) {
        if (names.size() < 2) return ok_status();
        Result<Opened> last = open_segment(directory_, names.back(), cipher_, boot_);
        if (last.ok()) {
            const bool stale = last->found.header.first() < *parse_segment_name(names.back());
            if (!stale) return ok_status();
        } else if (last.error().code != Errc::corrupt) {
            return std::move(last).error();
        }
        if (TANIST_TRY(holds_record(names.back()))) {
            // add() decides how much of the segment remains.
            if (found_.power_lost && *parse_segment_name(names.back()) > found_.durable)
                return ok_status();
            if (!last.ok()) return std::move(last).error();
            return corrupt(directory_ + "/" + names.back() + ": the header is of another segment");
        }
        found_.unfinished = names.back();
        names.pop_back();
        return ok_status();
    }

    Result<bool> holds_record(const std::string& name) {
        File file = TANIST_TRY(File::open(directory_ + "/" + name, File::Mode::read));
        Bytes bytes(kSealedHeadBytes);
        const size_t got = TANIST_TRY(file.read_at(kRecordsAt, bytes));
        bytes.resize(got);
        return holds_record_from(bytes, cipher_, group_, *parse_segment_name(name));
    }

    Status check_place(const FoundSegment& segment) {
        const std::string path = directory_ + "/" + segment.name;
        if (!group_.is_zero() && segment.header.group != group_) {
            return invalid(path + " belongs to group " + to_string(segment.header.group) +
                           ", not to group " + to_string(group_));
        }
        group_ = segment.header.group;
        if (!found_.resetting && segment.header.first() != *parse_segment_name(segment.name)) {
            return corrupt(path + ": its header says that it begins with LSN " +
                           std::to_string(segment.header.first().value));
        }
        if (!found_.segments.empty() && segment.header.previous != found_.end) {
            return corrupt(path + " does not follow the segment before it, which ends at " +
                           to_string(found_.end.position));
        }
        return ok_status();
    }

    // False: a power failure ended the log in this segment, before `until`.
    Result<bool> add(const std::string& name, std::optional<Lsn> until) {
        Result<Opened> opened = open_segment(directory_, name, cipher_, boot_);
        Status placed = opened.ok() ? check_place(opened->found) : Status(opened.error());
        if (!placed.ok()) {
            if (placed.error().code != Errc::corrupt || !may_be_torn(name)) return placed.error();
            found_.torn_reason = placed.error().message;
            return false;
        }
        ScanAsk ask{.header = opened->found.header,
                    .form = opened->found.form,
                    .until = until,
                    .durable = found_.durable,
                    .power_lost = found_.power_lost,
                    .check_payloads = check_payloads_,
                    .visit = {}};
        if (visit_) ask.visit = std::bind_front(std::cref(visit_), name);
        const StoredRead read = std::bind_front(&File::read_at, &opened->file);
        Result<SegmentScan> scan = scan_segment({opened->found.file_bytes, read}, ask);
        if (!scan.ok()) return Error(scan.error()).in(directory_ + "/" + name);
        found_.segments.push_back(opened->found);
        found_.segments.back().end_offset = scan->end_offset;
        found_.segments.back().record_bytes = scan->record_bytes;
        found_.records += scan->records;
        found_.end = scan->end;
        if (scan->last) found_.last = scan->last;
        found_.mark = opened->mark;
        found_.torn_bytes = scan->torn_bytes;
        found_.torn_reason = scan->torn_reason.empty() ? "" : name + ": " + scan->torn_reason;
        if (!until || scan->end.position.lsn.next() == *until) return true;
        if (found_.torn_reason.empty()) {
            found_.torn_reason = name + ": nothing stands at LSN " +
                                 std::to_string(scan->end.position.lsn.next().value);
        }
        return false;
    }

    const std::string& directory_;
    const std::shared_ptr<const LogCipher>& cipher_;
    const BootId boot_ = boot_id_of_log(directory_);
    GroupId group_;
    const bool check_payloads_;
    const RecordVisit& visit_;
    FoundLog found_;
};

}  // namespace

BootId boot_id_of_log(const std::string& directory) {
    const std::string log = directory.ends_with(kNextLog) ? directory_of(directory) : directory;
    return boot_id_of(directory_of(log));
}

Result<FoundLog> find_log(const std::string& directory,
                          const std::shared_ptr<const LogCipher>& cipher, GroupId group,
                          bool check_payloads, const RecordVisit& visit) {
    return Finder(directory, cipher, group, check_payloads, visit).run();
}

Result<LogWalk> walk_log(const std::string& directory,
                         const std::shared_ptr<const LogCipher>& cipher, bool check_payloads,
                         const RecordVisit& visit) {
    FoundLog found = TANIST_TRY(find_log(directory, cipher, GroupId{}, check_payloads, visit));
    const SegmentHeader& first = found.segments.front().header;
    return LogWalk{found.records,  found.segments.size(),
                   first.previous, found.end,
                   first.group,    found.torn_reason.empty() ? "clean" : found.torn_reason};
}

}  // namespace tanist

#include "replicator/group/pack_job.h"

#include <algorithm>
#include <iterator>

#include "replicator/group/whole_file.h"
#include "replicator/os/clock.h"
#include "replicator/os/disk.h"
#include "replicator/os/random.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sync/cached_schema.h"

namespace tanist {
namespace {

constexpr size_t kStepBytes = 1u << 20;
// Patches cannot be staged, so the last step writes them all. Each also costs it a statement.
constexpr size_t kPatchCostBytes = 64;
constexpr int kRecountFactor = 10;  // a file without room gets a tenth of the time
constexpr Nanos kRecountAfterMost = 600s;

int64_t wal_end_of(const FilePlace& place) {
    return int64_t{place.wal.salt.salt1} << 32 | place.wal.max_frame;
}

bool continues_wal(const PackedFile& packed, const FilePlace& now) {
    return wal_end_of(now) >> 32 == packed.wal_end >> 32 && wal_end_of(now) >= packed.wal_end;
}

// Whether the file was written beside a WAL that has every commit since the packed state. After a
// boot, the WAL may have lost some.
bool is_touched(const PackedFile& packed, const KnownFile& known, const FilePlace& now) {
    const FilePlace& then = known.place;
    return then.stamp != now.stamp && then.wal.max_frame != 0 && then.wal.salt == now.wal.salt &&
           known.tag != tag_of_earlier_boot(known.tag) &&
           (known.tag == packed.tag || continues_wal(packed, now));
}

}  // namespace

// A WAL ends only after a checkpoint, and a checkpoint writes the file. A power cut may take the
// time of an earlier checkpoint. Then only a WAL that is the same, and shorter, proves a loss.
bool has_lost_wal(const PackedFile& packed, const FilePlace& now) {
    if (continues_wal(packed, now) || !now.stamp_counts || packed.modified_ns == 0 ||
        packed.identity != now.stamp.identity())
        return false;
    const bool is_same_wal = wal_end_of(now) >> 32 == packed.wal_end >> 32;
    return is_same_wal ? now.stamp.modified_ns <= packed.modified_ns
                       : now.stamp.modified_ns == packed.modified_ns;
}

// A power cut can empty a WAL, too. So a file with later commits stays the truth, and so does one
// whose program may still be writing the removed WAL.
bool is_only_wal_removed(const PackedFile& packed, const std::string& path,
                         std::optional<UsersOfRemovedWals>& users) {
    if (packed.changed_ns == 0) return false;
    const Result<FileStat> wal = stat_if_there(path + "-wal");
    const auto is_untouched = [&] {
        const Result<FileStamp> file = stamp_of(path);
        return file && file->identity() == packed.identity &&
               file->modified_ns == packed.modified_ns && file->changed_ns == packed.changed_ns;
    };
    if (!wal || wal->bytes != 0 || !is_untouched() || !refuse_readers_of_lost_wal(path))
        return false;
    // If a reader has made an empty WAL, the locks no longer tell who has the removed one.
    if (!users && path_exists(path + "-wal")) users = UsersOfRemovedWals::find();
    // A last close writes the database before its program leaves.
    return (!users || users->refuse(path)) && is_untouched();
}

Result<PackJob> PackJob::begin(Pack& pack, FileView& view, std::string name, const KnownFile& known,
                               const Suspects& earlier) {
    const auto packed = TANIST_TRY(pack.find(name));
    PackJob job;
    job.name_ = std::move(name);
    job.is_new_ = !packed || packed->page_bytes != view.page_bytes();
    if (job.is_new_) {
        job.replaced_ = packed ? packed->id : 0;
        job.file_.page_bytes = view.page_bytes();
        job.is_tidy_ = true;
        add_range(job.suspects_, 0, view.pages());
        return job;
    }
    job.file_ = *packed;
    const int64_t identity = view.place().stamp.identity();
    job.is_damaged_ = has_lost_wal(job.file_, view.place());
    // The ledger has another life if the pack has failed to commit a replacement or a rename.
    job.is_other_ = job.is_damaged_ || (known.tag != 0 && known.life != job.file_.life) ||
                    (identity != job.file_.identity && identity != known.place.stamp.identity());
    job.is_repeated_ = tag_of_earlier_boot(known.tag) != tag_of_earlier_boot(job.file_.tag);
    job.is_unwritten_ = known.tag == tag_of_earlier_boot(job.file_.tag) &&
                        known.place.stamp == view.place().stamp && view.place().wal.max_frame == 0;
    job.is_touched_ = is_touched(job.file_, known, view.place());
    const bool resumes = earlier.tag == job.file_.tag && earlier.tag == known.tag;
    KnownFile from = known;
    if (resumes) from.place = earlier.place;
    job.suspects_ = TANIST_TRY(suspect_pages(view, pack, job.file_, from, view.pages()));
    TANIST_TRY(view.reader().refuse_if_overdue());  // an unread frame makes every page a suspect
    if (resumes) {
        std::ranges::set_union(std::exchange(job.suspects_, {}), earlier.pages,
                               std::back_inserter(job.suspects_));
        normalize(job.suspects_, view.pages());
    }
    TANIST_TRY(job.check_content(pack, view, known));
    return job;
}

// A checkpoint explains another stamp, but may hide a copy.
Status PackJob::check_content(Pack& pack, FileView& view, const KnownFile& known) {
    if (known.tag == file_.tag) last_changes_ = known.last_changes;
    if (last_changes_.empty())
        last_changes_.record(TANIST_TRY(pack.hash_last_changes(file_)), file_.pages);
    const FilePlace &then = known.place, &now = view.place();
    const bool is_written_back =
        then.wal.salt != now.wal.salt || now.backfilled >= then.wal.max_frame;
    PageList lacking;
    if (!then.stamp_counts || then.stamp != now.stamp || now.backfilled > then.backfilled) {
        LastChanges unchanged = last_changes_;
        unchanged.forget(suspects_, view.pages());
        lacking = unchanged.find_lacking(is_written_back, file_.page_bytes,
                                         [&](auto... page) { return view.peek(page...); });
    }
    if (is_written_back) last_changes_.record_write_back();
    // The checkpoint may have skipped such a page, or a later one may have written it.
    for (const uint32_t pgno : lacking) {
        Bytes image(file_.page_bytes), packed(file_.page_bytes);
        TANIST_TRY(view.read(pgno, image));
        TANIST_TRY(pack.read(file_, pgno, packed));
        is_overwritten_ |= !is_same_page(pgno, image, packed);
    }
    if (!is_overwritten_) return ok_status();
    suspects_.clear();
    add_range(suspects_, 0, view.pages());
    return view.check();
}

bool PackJob::is_long() const {
    return (suspects_.size() - compared_) * file_.page_bytes > kStepBytes;
}

// `pages`: all that this job stores. A staged page lies beside its former image.
Status PackJob::check_room_for(Pack& pack, uint64_t pages, bool was_refused) const {
    const uint64_t stored =
        is_new_ ? TANIST_TRY(pack.last_stored_page(file_)) : changed_.size() - images_.size();
    const uint64_t left = (pages - std::min(pages, stored)) * file_.page_bytes;
    const auto [unused, unwritten] = TANIST_TRY(pack.space());
    // The log may lack the pages of the pack's WAL, too.
    const uint64_t owed =
        left - std::min(left, unused) + unwritten + std::min(unwritten, spare_bytes_max_);
    const uint64_t spare = std::min(2 * pages * file_.page_bytes, spare_bytes_max_);
    // If the same room let a refused job begin again, it could ship its pages without end.
    const uint64_t margin = was_refused && !has_stored_ ? spare / 2 : 0;
    return check_room("replicating " + name_, owed + spare + margin, directory_of(pack.path()));
}

// A job that is dropped halfway has taken room in vain. So if the room does not suffice for all
// suspects, the job first counts the pages that differ. False: the count took this step.
Result<bool> PackJob::has_room(Pack& pack, FileView& view, RoomRefusal& refusal) {
    const uint64_t growth = view.pages() - std::min(file_.pages, view.pages());
    if (growth * file_.page_bytes <= kStepBytes && image_bytes() < kStepBytes) return true;
    const uint64_t most = suspects_.size() - counted_equal_;
    const Status fits_all = check_room_for(pack, most, refusal.pages != 0);
    if (fits_all) return true;
    if (fits_all.error().code != Errc::no_space) return fits_all.error();
    const FilePlace& place = view.place();
    const uint64_t known = refusal.counts_for(place) ? refusal.pages : 0;
    const uint64_t least = counted_ == suspects_.size() ? most : std::max(growth, known);
    if (Status fits = check_room_for(pack, least, refusal.pages != 0); !fits) {
        const Instant now = boot_now();
        if (fits.error().code == Errc::no_space && (known == 0 || least != known)) {
            const Nanos pause = std::min(kRecountFactor * (now - place.seen), kRecountAfterMost);
            refusal = {std::max<uint64_t>(least, 1), place, now + pause};
        }
        return std::move(fits).error();
    }
    Bytes image(file_.page_bytes), packed(file_.page_bytes);
    const size_t end = std::min(suspects_.size(), counted_ + kStepBytes / file_.page_bytes);
    for (; counted_ < end; ++counted_) {
        if (suspects_[counted_] > file_.pages) continue;
        TANIST_TRY(view.read(suspects_[counted_], image));
        TANIST_TRY(pack.read(file_, suspects_[counted_], packed));
        counted_equal_ += image == packed;
    }
    return false;
}

Status PackJob::compare(Pack& pack, FileView& view) {
    Bytes image(file_.page_bytes);
    Bytes packed(file_.page_bytes);
    Bytes base;
    std::vector<PageHash> hashes;
    const size_t end = std::min(suspects_.size(), compared_ + kStepBytes / file_.page_bytes);
    Status read = ok_status();
    for (; compared_ < end && (read = view.read(suspects_[compared_], image)); ++compared_) {
        const uint32_t pgno = suspects_[compared_];
        // The view takes the size of an open file from the wal-index, which is not encrypted.
        if (pgno == 1 && !is_unencrypted(image)) {
            TANIST_TRY(view.check());
            return invalid(not_a_database(view.path()));
        }
        base.clear();
        if (pgno <= file_.pages) {
            TANIST_TRY(pack.read(file_, pgno, packed, &base));
            if (is_unwritten_ ? is_same_page(pgno, image, packed) : image == packed) continue;
            // A restore in place keeps the identity. SQLite only raises this counter.
            is_other_ |= pgno == 1 && load_be32(&image[kChangeCountersAt[0]]) <
                                          load_be32(&packed[kChangeCountersAt[0]]);
            // A WAL that has only grown has a later frame of every page that SQLite has changed.
            const bool grew = view.place().wal.max_frame != 0 && continues_wal(file_, view.place());
            const uint32_t packed_frames = grew ? static_cast<uint32_t>(file_.wal_end) : 0;
            if (view.frame_of(pgno) <= packed_frames) {
                is_other_ |= is_touched_;
                differs_beneath_wal_ |= grew;
            }
        }
        keep(pgno, base, image);
        if (!is_new_) hashes.push_back(LastChanges::hash_of(pgno, image));
    }
    last_changes_.record(hashes, view.pages());
    return read ? view.check() : read;
}

// If no WAL names the changed pages, they may be of a restore that no event has reported. A replica
// checks its readers' schemas only for another life.
Status PackJob::compare_schemas(Pack& pack, FileView& view) {
    if (is_new_ || is_other_ || changed_.empty() || suspects_.size() < view.pages())
        return ok_status();
    const auto before = [&](uint32_t pgno, MutableBytes out) {
        return pack.read(file_, pgno, out);
    };
    const auto after = [&](uint32_t pgno, MutableBytes out) { return view.read(pgno, out); };
    is_other_ = TANIST_TRY(
        may_overlook_schema(file_.page_bytes, {file_.pages, before}, {view.pages(), after}));
    return view.check();
}

void PackJob::keep(uint32_t pgno, ByteView base, const Bytes& image) {
    changed_.push_back(pgno);
    Bytes patch = patch_bytes_ < kStepBytes ? make_patch(file_, base, image) : Bytes();
    if (patch.empty()) {
        images_.emplace_back(pgno, image);
    } else {
        patch_bytes_ += patch.size() + kPatchCostBytes;
        patches_.emplace_back(pgno, std::move(patch));
    }
}

// True: this has taken a step, and more may be left.
Result<bool> PackJob::tidy(Pack& pack) {
    if (is_tidy_) return false;
    if (TANIST_TRY(pack.tidy(file_.id)) != 0) return true;
    is_tidy_ = true;
    file_.merging = false;
    return false;
}

Status PackJob::stage(Pack& pack) {
    if (file_.id == 0) file_ = TANIST_TRY(pack.add(file_.page_bytes));
    for (const auto& [pgno, image] : std::exchange(images_, {}))
        has_staged_ |= TANIST_TRY(pack.stage(file_, pgno, image));
    has_stored_ = true;
    return ok_status();
}

// Only a job that stages or shrinks the file waits for tidy(). The first would mix its pages with
// an earlier job's. The second sets `merging`, which would publish those of a dropped job.
Result<bool> PackJob::step(Pack& pack, FileView& view, RoomRefusal& refusal) {
    ++steps_;
    if (!TANIST_TRY(has_room(pack, view, refusal))) return false;
    const bool is_full = image_bytes() >= kStepBytes;
    const bool begins_merge = view.pages() < file_.pages && !file_.merging;
    if ((is_full || begins_merge) && TANIST_TRY(tidy(pack))) return false;
    if (is_full) {
        TANIST_TRY(stage(pack));
        refusal = {};
    }
    TANIST_TRY(compare(pack, view));
    if (is_unwritten_ && !changed_.empty() && !is_damaged_) {
        is_damaged_ = is_other_ = true;
        return false;
    }
    if (compared_ < suspects_.size()) return false;
    TANIST_TRY(compare_schemas(pack, view));
    if (!changed_.empty() || file_.pages != view.pages() || is_damaged_)
        TANIST_TRY(publish(pack, view));
    refusal = {};
    return true;
}

void PackJob::record_place(const FilePlace& place) {
    const bool is_same_wal = file_.wal_end >> 32 == wal_end_of(place) >> 32;
    file_.identity = place.stamp.identity();
    const bool needs_wal = place.stamp_counts && place.wal.max_frame > place.backfill_attempted;
    file_.modified_ns = needs_wal ? place.stamp.modified_ns : 0;
    file_.wal_end = wal_end_of(place);
    // If a file was restored beside a WAL, the removal of that WAL completes the restore.
    const bool is_protected = needs_wal && !(is_other_ && is_same_wal) &&
                              (is_awaited_ || (is_same_wal && file_.changed_ns != 0));
    file_.changed_ns = is_protected ? place.stamp.changed_ns : 0;
}

// Most such WALs have only the removal of the mark. That is not worth a commit to the pack.
Status PackJob::record_other_wal(Pack& pack, FileView& view) {
    const FilePlace& place = view.place();
    if (!place.stamp_counts || continues_wal(file_, place) ||
        !TANIST_TRY(view.needs_wal_beyond_page_1()))
        return ok_status();
    is_awaited_ = true;  // the former primary's commits may have waited, whatever this node's rule
    record_place(place);
    return pack.set_place(name_, file_);
}

Status PackJob::publish(Pack& pack, const FileView& view) {
    if (file_.id == 0) file_ = TANIST_TRY(pack.add(file_.page_bytes));
    for (const auto& [pgno, image] : images_) TANIST_TRY(pack.write(file_, pgno, image));
    for (const auto& [pgno, patch] : patches_) TANIST_TRY(pack.write_patch(file_, pgno, patch));
    file_.merging |= has_staged_ || view.pages() < file_.pages;
    file_.pages = view.pages();
    if (is_new_ || is_other_) file_.life = static_cast<int64_t>(random_u64());
    record_place(view.place());
    return pack.publish(name_, file_, changed_);
}

}  // namespace tanist

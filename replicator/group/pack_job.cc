#include "replicator/group/pack_job.h"

#include "replicator/os/random.h"

namespace tanist {
namespace {

constexpr size_t kStepBytes = 1u << 20;

int64_t wal_end_of(const FilePlace& place) {
    return int64_t{place.wal.salt.salt1} << 32 | place.wal.max_frame;
}

// A WAL ends only after a checkpoint, and a checkpoint writes the file.
bool has_lost_wal(const PackedFile& packed, const FilePlace& now) {
    const bool continues =
        wal_end_of(now) >> 32 == packed.wal_end >> 32 && wal_end_of(now) >= packed.wal_end;
    return !continues && now.stamp_counts && packed.modified_ns != 0 &&
           packed.modified_ns == now.stamp.modified_ns && packed.identity == now.stamp.identity();
}

}  // namespace

Result<PackJob> PackJob::begin(Pack& pack, FileView& view, std::string name,
                               const KnownFile& known) {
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
    job.is_unwritten_ = known.tag == tag_of_earlier_boot(job.file_.tag) &&
                        known.place.stamp == view.place().stamp && view.place().wal.max_frame == 0;
    job.suspects_ = TANIST_TRY(suspect_pages(view, pack, job.file_, known, view.pages()));
    job.is_tidy_ = !job.is_damaged_ && job.suspects_.empty() &&
                   job.file_.pages == view.pages();  // nothing is written
    return job;
}

bool PackJob::is_long() const {
    return (suspects_.size() - compared_) * file_.page_bytes > kStepBytes;
}

Status PackJob::compare(Pack& pack, FileView& view) {
    Bytes image(file_.page_bytes);
    Bytes packed(file_.page_bytes);
    const size_t end = std::min(suspects_.size(), compared_ + kStepBytes / file_.page_bytes);
    for (; compared_ < end; ++compared_) {
        const uint32_t pgno = suspects_[compared_];
        TANIST_TRY(view.read(pgno, image));
        if (pgno <= file_.pages) {
            TANIST_TRY(pack.read(file_, pgno, packed));
            if (is_unwritten_ ? is_same_page(pgno, image, packed) : image == packed) continue;
            // A restore in place keeps the identity. SQLite only raises this counter.
            is_other_ |= pgno == 1 && load_be32(&image[kChangeCountersAt[0]]) <
                                          load_be32(&packed[kChangeCountersAt[0]]);
        }
        changed_.push_back(pgno);
        images_.insert(images_.end(), image.begin(), image.end());
    }
    return view.check();
}

Status PackJob::store(Pack& pack, bool is_last) {
    if (file_.id == 0) {
        file_ = TANIST_TRY(pack.add(file_.page_bytes));
    }
    const bool stages = !is_new_ && !is_last;
    const size_t count = images_.size() / file_.page_bytes;
    for (size_t i = 0; i < count; ++i) {
        const uint32_t pgno = changed_[changed_.size() - count + i];
        const ByteView image = ByteView(images_).subspan(i * file_.page_bytes, file_.page_bytes);
        TANIST_TRY(stages ? pack.stage(file_, pgno, image) : pack.write(file_, pgno, image));
    }
    has_staged_ |= stages;
    images_.clear();
    return ok_status();
}

Result<bool> PackJob::step(Pack& pack, FileView& view) {
    if (!is_tidy_) {
        const Result<bool> tidied = pack.tidy(file_.id);
        if (!tidied || *tidied) return tidied ? Result<bool>(false) : tidied;
        is_tidy_ = true;
        file_.merging = false;
    }
    TANIST_TRY(compare(pack, view));
    if (is_unwritten_ && !changed_.empty() && !is_damaged_) {
        is_damaged_ = is_other_ = true;
        return false;
    }
    const bool is_last = compared_ == suspects_.size();
    if (is_last || images_.size() >= kStepBytes) TANIST_TRY(store(pack, is_last));
    if (!is_last || (changed_.empty() && file_.pages == view.pages() && !is_damaged_))
        return is_last;
    file_.merging = has_staged_ || view.pages() < file_.pages;
    file_.pages = view.pages();
    const FilePlace& place = view.place();
    if (is_new_ || is_other_) file_.life = static_cast<int64_t>(random_u64());
    file_.identity = place.stamp.identity();
    const bool needs_wal = place.stamp_counts && place.wal.max_frame > place.backfill_attempted;
    file_.modified_ns = needs_wal ? place.stamp.modified_ns : 0;
    file_.wal_end = wal_end_of(place);
    TANIST_TRY(pack.publish(name_, file_, changed_));
    return true;
}

}  // namespace tanist

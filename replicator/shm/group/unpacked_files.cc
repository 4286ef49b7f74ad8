#include "replicator/shm/group/unpacked_files.h"

#include <algorithm>

#include "replicator/base/hash.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr uint64_t kListBytesMax = 64u << 20;

void transfer(auto& io, Is<UnpackedFile> auto& file) {
    io.fields(file.name_hash, file.since.ns, file.is_seen, file.seen.change, file.seen.salt1,
              file.seen.salt2, file.seen.frame, file.bytes);
}

Status overwrite(const std::string& path, ByteView bytes) {
    File list = TANIST_TRY(File::open_unchecked(path, File::Mode::create));  // never waits
    TANIST_TRY(list.write_at(0, bytes));
    return list.truncate(bytes.size());
}

}  // namespace

AtRisk at_risk_in(const UnpackedFile& file, const VisibleWal& wal, Instant now) {
    if (!file.is_seen) return {.bytes = file.bytes, .age = now - file.since};
    const WalMoment &seen = file.seen, &end = wal.end;
    const bool is_same_wal = end.salt1 == seen.salt1 && end.salt2 == seen.salt2;
    const uint32_t frames = end.frame - (is_same_wal ? std::min(seen.frame, end.frame) : 0);
    const uint64_t bytes = file.bytes + uint64_t{frames} * wal.page_bytes;
    if (bytes == 0) return {};  // the packer may only compare the file
    // A new wal-index counts from 0.
    const uint32_t commits = end.change - (end.change >= seen.change ? seen.change : 0);
    return {.bytes = bytes, .commits = commits, .age = now - file.since};
}

// A daemon of an earlier version leaves the list as it is, so the list names its writer.
Status publish_unpacked(const Layout& group, const Control& control,
                        const std::vector<UnpackedFile>& files) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(control->engine_pid.load());
    for (const UnpackedFile& file : files) transfer(out, file);
    const uint64_t hash = files.empty() ? 0 : hash64(bytes);
    const bool is_new = hash != 0 && hash != control->unpacked_hash.load();
    Status written = is_new ? overwrite(group.unpacked(), bytes) : ok_status();
    control->unpacked_hash.store(written ? hash : 0);
    if (written) return written;
    return std::move(written).error().in("max_lag cannot count the commits that are not packed");
}

// While the packer writes the list, the former entry counts.
void UnpackedEntry::read(const Layout& group, const Control& control, const std::string& name) {
    const uint64_t hash = control->unpacked_hash.load();
    if (hash == 0) *this = {};
    if (hash == list_hash_) return;
    const ActingAsOwner owner(group.db);
    const Result<Bytes> bytes = read_file(group.unpacked(), kListBytesMax);
    if (!bytes) entry_.reset();
    if (!bytes || hash64(*bytes) != hash) return;
    *this = {};
    list_hash_ = hash;
    ByteReader in(*bytes);
    written_by_ = in.u32();
    for (const uint64_t wanted = hash64(view_of(name)); in.ok() && in.left() > 0 && !entry_;) {
        UnpackedFile file;
        transfer(in, file);
        if (file.name_hash == wanted) entry_ = file;
    }
}

AtRisk UnpackedEntry::at_risk(const Layout& group, const Control& control, const std::string& name,
                              const VisibleWal& wal, Instant now) {
    read(group, control, name);
    if (!entry_ || written_by_ != control->engine_pid.load()) return {};
    return at_risk_in(*entry_, wal, now);
}

}  // namespace tanist

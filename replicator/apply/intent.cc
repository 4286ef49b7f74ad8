#include "replicator/apply/intent.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "replicator/os/disk.h"
#include "replicator/os/event.h"
#include "replicator/os/mount/mount.h"

namespace tanist {
namespace {

constexpr const char* kDurableAttribute = "user.tanist.durable";
constexpr uint32_t kIntentMagic = 0x4E49'4E54;  // "TNIN"
constexpr uint16_t kIntentVersion = 1;
constexpr uint16_t kIntentSyncing = 1;
constexpr uint16_t kIntentBounded = 2;
constexpr uint16_t kIntentFsyncFailed = 4;
constexpr size_t kSlotBytes = 144;
constexpr uint64_t kSlotStride = 4096;  // slots share neither a sector nor a page
constexpr auto kFileClockTick = std::chrono::milliseconds(1);
constexpr int kFileClockTicksMost = 20;
constexpr int kSlots = 4;  // 0 and 1: without fsync; 2 and 3: with

struct Slot {
    uint64_t generation = 0;
    Intent intent;
    int index = 0;  // where it was found; not stored
};

void transfer(auto& io, Is<Slot> auto& slot) {
    auto& intent = slot.intent;
    io.fields(slot.generation, intent.done, intent.target, intent.durable, intent.boot,
              intent.inode);
    io.checksum();
}

Bytes encode_slot(const Slot& slot) {
    const uint16_t flags = (slot.intent.syncing ? kIntentSyncing : 0) |
                           (slot.intent.bounded ? kIntentBounded : 0) |
                           (slot.intent.fsync_failed ? kIntentFsyncFailed : 0);
    Bytes bytes(kSlotBytes);
    SpanWriter out(bytes);
    out.fields(kIntentMagic, kIntentVersion, flags);
    transfer(out, slot);
    return bytes;
}

std::optional<Slot> decode_slot(ByteView bytes, int index) {
    ByteReader in(bytes);
    if (in.u32() != kIntentMagic || in.u16() != kIntentVersion) return std::nullopt;
    const uint16_t flags = in.u16();
    Slot slot{0,
              {.syncing = (flags & kIntentSyncing) != 0,
               .bounded = (flags & kIntentBounded) != 0,
               .fsync_failed = (flags & kIntentFsyncFailed) != 0},
              index};
    transfer(in, slot);
    if (!in.ok() || (flags & ~(kIntentSyncing | kIntentBounded | kIntentFsyncFailed)) != 0)
        return std::nullopt;
    return slot;
}

// The newest valid slot of [first, first + count). Of two equally new ones, it is the first.
Result<std::optional<Slot>> newest_slot(const File& file, int first, int count) {
    std::optional<Slot> newest;
    for (int index = first; index < first + count; ++index) {
        Bytes bytes(kSlotBytes);
        const size_t got = TANIST_TRY(file.read_at(uint64_t(index) * kSlotStride, bytes));
        const std::optional<Slot> slot = decode_slot(ByteView(bytes).first(got), index);
        if (slot && (!newest || slot->generation > newest->generation)) newest = slot;
    }
    return newest;
}

std::string durable_mark(const LogPoint& durable, const FileStat& file) {
    return std::to_string(durable.position.lsn.value) + " " + std::to_string(file.modified_ns) +
           " " + to_string(durable.chain);
}

}  // namespace

Result<IntentFile> IntentFile::open(const std::string& path) {
    File file = TANIST_TRY(File::open(path, File::Mode::create));
    TANIST_TRY(sync_file_and_name(path));
    IntentFile intent(std::move(file));
    intent.boot_ = boot_id_of(directory_of(path));
    for (int kind = 0; kind < 2; ++kind) {
        std::optional<Slot> newest = TANIST_TRY(newest_slot(intent.file_, 2 * kind, 2));
        if (!newest) continue;
        intent.generation_ = std::max(intent.generation_, newest->generation);
        // The next write goes to the other slot, so a torn write cannot destroy the newest one.
        intent.writes_[kind] = uint64_t(newest->index % 2) + 1;
    }
    const std::optional<Intent> last = TANIST_TRY(intent.read());
    intent.bounded_ = last && last->bounded;
    intent.fsync_failed_ = last && last->fsync_failed && last->boot == intent.boot_;
    return intent;
}

Result<std::optional<Intent>> IntentFile::read() const {
    const std::optional<Slot> newest = TANIST_TRY(newest_slot(file_, 0, kSlots));
    return newest ? std::optional(newest->intent) : std::nullopt;
}

Result<std::optional<Intent>> read_intent(const std::string& path) {
    const IntentFile file = TANIST_TRY(IntentFile::open(path));
    return file.read();
}

std::optional<Intent> peek_intent(const std::string& path) {
    const Result<File> file = File::open(path, File::Mode::read);
    const auto newest = file ? newest_slot(*file, 0, kSlots) : file.error();
    return newest && *newest ? std::optional((*newest)->intent) : std::nullopt;
}

// An intent of an earlier boot must keep that boot's id, unless it names no point.
Status IntentFile::set_fsync_failed(bool fsync_failed) {
    if (std::exchange(fsync_failed_, fsync_failed) == fsync_failed) return ok_status();
    const std::optional<Intent> last = TANIST_TRY(read());
    return last && (last->boot == boot_ || last->syncing) ? write(*last, false) : ok_status();
}

void IntentFile::set_database(const std::string& db_path) {
    const Result<FileStat> file = stat_path(db_path);
    set_database(db_path, file ? file->inode : 0);
}

void IntentFile::set_database(const std::string& db_path, uint64_t inode) {
    inode_ = inode;
    db_path_ = db_path;
}

Result<Lsn> read_durable_mark(const std::string& db_path) {
    std::istringstream mark(TANIST_TRY(read_attribute(db_path, kDurableAttribute)));
    uint64_t lsn = 0;
    int64_t modified_ns = 0;
    mark >> lsn >> modified_ns;
    return Lsn(mark && modified_ns == TANIST_TRY(stat_if_there(db_path)).modified_ns ? lsn : 0);
}

Result<bool> has_durable_mark(const std::string& db_path, const LogPoint& durable) {
    const FileStat file = TANIST_TRY(stat_if_there(db_path));
    if (file.inode == 0) return false;
    return TANIST_TRY(read_attribute(db_path, kDurableAttribute)) == durable_mark(durable, file);
}

Status IntentFile::write_at_rest(const Intent& intent, bool durable) {
    // The mark changes the inode's time, so it comes first.
    if (const Result<FileStat> file = stat_path(db_path_)) {
        set_attribute(db_path_, kDurableAttribute, durable_mark(intent.durable, *file));
    }
    const Result<FileStat> written = stat_path(db_path_);
    // The wait is bounded, because the clock may have been set back. The next start then syncs.
    for (int i = 0; i < kFileClockTicksMost; ++i) {
        const Result<FileStat> own = file_.stat();
        if (!written || !own || own->modified_ns > written->changed_ns) break;
        // Since Linux 6.13, a write after a stat() gets a fine-grained timestamp.
        if (i > 0) pause_for(kFileClockTick);
        std::array<uint8_t, 1> same{};
        if (!file_.read_at(0, same) || !file_.write_at(0, same)) break;
    }
    return write(intent, durable);
}

Status IntentFile::write(const Intent& intent, bool durable) {
    Slot slot{generation_ + 1, intent};
    slot.intent.boot = boot_;
    slot.intent.inode = inode_;
    slot.intent.bounded = bounded_;
    slot.intent.fsync_failed = fsync_failed_;
    const int kind = durable ? 1 : 0;
    const uint64_t index = 2 * uint64_t(kind) + writes_[kind] % 2;
    TANIST_TRY(file_.write_at(index * kSlotStride, encode_slot(slot)));
    if (durable) TANIST_TRY(file_.sync_data());
    generation_ += 1;
    writes_[kind] += 1;
    return ok_status();
}

}  // namespace tanist

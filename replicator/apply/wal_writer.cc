#include "replicator/apply/wal_writer.h"
#include "replicator/os/disk.h"

#include <algorithm>
#include <bit>

#include "replicator/base/limits.h"
#include "replicator/os/event.h"
#include "replicator/os/file.h"
#include "replicator/os/random.h"
#include "replicator/sqlite/database_header.h"
#include "replicator/sqlite/lock_holder.h"
#include "replicator/sqlite/shared_lock.h"

namespace tanist {
namespace {

constexpr uint8_t kWriteVersionWal = 2;
constexpr uint8_t kWriteVersionReplica = 3;  // unknown to SQLite: it opens the file read-only
constexpr size_t kWriteBytes = 126'976;      // the largest single write of SQLite's unix VFS
constexpr auto kLockRetryEvery = std::chrono::milliseconds(1);
constexpr int kRecoveriesMax = 10;

bool is_plain_page_1(ByteView page) {
    return page.size() > kWriteVersionAt && page[kWriteVersionAt] != kWriteVersionMoved &&
           std::memcmp(page.data(), kDatabaseMagic.data(), kDatabaseMagic.size()) == 0;
}

// At least the pages that the database uses before a commit. A commit may mend an unreadable page.
uint32_t present_pages(SqliteHandle& handle, const WalIndexHeader& header) {
    if (header.max_frame != 0) return header.db_pages;
    DatabaseHeader start;
    const Result<uint64_t> bytes = handle.db_bytes();
    if (!bytes || !handle.read_db(0, start)) return UINT32_MAX;
    const auto in_file = static_cast<uint32_t>(*bytes / header.page_bytes);
    return std::max(in_file, used_pages_in(start).value_or(UINT32_MAX));
}

class Held {
  public:
    Held(SqliteHandle& handle, int first, int count)
        : handle_(handle), first_(first), count_(count) {}
    ~Held() { handle_.unlock(first_, count_, true); }
    Held(const Held&) = delete;
    Held& operator=(const Held&) = delete;

  private:
    SqliteHandle& handle_;
    int first_;
    int count_;
};

}  // namespace

void set_replica_page_1(MutableBytes page) {
    if (is_plain_page_1(page)) page[kWriteVersionAt] = kWriteVersionReplica;
}

void set_primary_page_1(MutableBytes page) {
    if (is_plain_page_1(page)) page[kWriteVersionAt] = kWriteVersionWal;
}

bool is_replica_page_1(ByteView page) {
    return is_plain_page_1(page) && page[kWriteVersionAt] == kWriteVersionReplica;
}

Result<WalInodes> wal_inodes(const std::string& db) {
    const FileStat wal = TANIST_TRY(stat_if_there(db + "-wal"));
    const FileStat index = TANIST_TRY(stat_if_there(db + "-shm"));
    return WalInodes{wal.inode, index.inode};
}

WalWriter::WalWriter(SqliteHandle& handle, SqliteHandle& checkpoints)
    : handle_(handle), checkpoints_(checkpoints) {}

Result<uint32_t> WalWriter::page_bytes() {
    const std::optional<WalIndexHeader> header = TANIST_TRY(handle_.header());
    if (header && header->max_frame != 0) return header->page_bytes;
    DatabaseHeader start;
    TANIST_TRY(handle_.read_db(0, start));
    return page_bytes_in(start);
}

// Reads the header under the WRITE lock. If its two copies differ even then, a writer was killed.
// SQLite recovers the header itself but needs the lock for that, so this function unlocks and reads
// once.
Result<WalIndexHeader> WalWriter::lock_for_write(Instant deadline) {
    bool has_waited = false;
    for (int recoveries = 0; recoveries < kRecoveriesMax;) {
        Status locked = handle_.lock(kLockWrite, 1, true);
        if (!locked.ok()) {
            if (locked.error().code != Errc::busy) return std::move(locked).error();
            if (boot_now() >= deadline) {
                // The search visits every descriptor, which is too slow for a caller that polls.
                const LockHolder holder = has_waited ? LockHolder(handle_.path()) : LockHolder(-1);
                return Error{Errc::busy, holder.describe_writer(handle_.path())};
            }
            has_waited = true;
            pause_for(kLockRetryEvery);
            continue;
        }
        Result<std::optional<WalIndexHeader>> header = handle_.header();
        if (header.ok() && header->has_value()) return **header;
        handle_.unlock(kLockWrite, 1, true);
        if (!header.ok()) return std::move(header).error();
        recoveries += 1;
        TANIST_TRY(handle_.touch());
    }
    return Error{Errc::busy, handle_.path() + ": the wal-index does not recover"};
}

Status WalWriter::commit(PageSource& pages, Synchronous sync, Nanos patience,
                         const std::function<Status()>& prepare) {
    if (pages.page_count() == 0) return ok_status();
    const uint32_t bytes = TANIST_TRY(page_bytes());
    if (bytes != pages.page_bytes()) {
        return invalid(handle_.path() + " has pages of " + std::to_string(bytes) +
                       " bytes, the commit of " + std::to_string(pages.page_bytes()));
    }
    const WalIndexHeader header = TANIST_TRY(lock_for_write(boot_now() + patience));
    const Held write(handle_, kLockWrite, 1);
    if (primary_at_ && header != *primary_at_) {
        return Error{Errc::busy, handle_.path() + ": somebody else has written meanwhile"};
    }
    if (prepare) TANIST_TRY(prepare());
    return commit_locked(pages, header, sync);
}

Status WalWriter::commit_under_lock(PageSource& pages, Synchronous sync) {
    const std::optional<WalIndexHeader> header = TANIST_TRY(handle_.header());
    if (!header) return Error{Errc::busy, handle_.path() + ": the wal-index does not settle"};
    return commit_locked(pages, *header, sync);
}

Status WalWriter::commit_locked(PageSource& pages, WalIndexHeader header, Synchronous sync) {
    has_written_frames_ = false;
    if (!primary_at_) header = TANIST_TRY(restart_if_written_back(header));
    header.page_bytes = pages.page_bytes();
    if (header.max_frame == 0) {
        TANIST_TRY(start_wal(header));
        // If the disk took new frames before this header, a power cut would leave the first commits
        // of the old WAL. A recovery would put their pages over the newer ones in the file.
        if (sync != Synchronous::off) TANIST_TRY(handle_.sync_wal());
    }

    const uint32_t first = header.max_frame + 1;
    TANIST_TRY(write_frames(pages, header));
    has_written_frames_ = true;
    if (sync == Synchronous::full) TANIST_TRY(handle_.sync_wal());
    TANIST_TRY(enter_frames(first, written_));
    volatile void* region = TANIST_TRY(handle_.region(0, true));
    header.version = kWalIndexVersion;
    header.change += 1;
    write_wal_index_header(region, header);
    if (primary_at_) primary_at_ = header;
    refresh_read_mark(header.max_frame);
    return ok_status();
}

// Restarts the WAL from its beginning if all of it is written back and no reader uses it. Also
// takes the CHECKPOINT lock: otherwise a checkpointer with the old header could store a backfill
// count that belongs to the old WAL (SQLite's WAL-reset bug).
Result<WalIndexHeader> WalWriter::restart_if_written_back(const WalIndexHeader& header) {
    volatile void* region = TANIST_TRY(handle_.region(0, true));
    if (header.max_frame == 0 || read_checkpoint_info(region).backfilled != header.max_frame) {
        return header;
    }
    Status checkpoint = handle_.lock(kLockCheckpoint, 1, true);
    if (!checkpoint.ok()) {
        if (checkpoint.error().code == Errc::busy) return header;
        return std::move(checkpoint).error();
    }
    const Held held_checkpoint(handle_, kLockCheckpoint, 1);
    if (read_checkpoint_info(region).backfilled != header.max_frame) return header;
    Status readers = handle_.lock(lock_read(1), kReadMarks - 1, true);
    if (!readers.ok()) {
        if (readers.error().code == Errc::busy) return header;
        return std::move(readers).error();
    }
    const Held held_readers(handle_, lock_read(1), kReadMarks - 1);
    return restart_wal_index(region, header, static_cast<uint32_t>(random_u64()));
}

// Writes the WAL's own header with the salts of the wal-index. Draws new salts if there are none.
Status WalWriter::start_wal(WalIndexHeader& header) {
    WalHeader wal;
    wal.big_endian_checksums = std::endian::native == std::endian::big;
    wal.page_bytes = header.page_bytes;
    uint8_t bytes[kWalHeaderBytes];
    const size_t found = TANIST_TRY(handle_.read_wal(0, bytes));
    if (found == sizeof bytes) {
        Result<WalHeader> before = decode_wal_header(bytes);
        if (before.ok()) wal.checkpoint_sequence = before->checkpoint_sequence + 1;
        // A primary's log knows its WAL by these salts, which a recovery without frames drops.
        if (before.ok() && primary_at_ && header.salt == WalSalt{}) header.salt = before->salt;
    }
    if (header.salt == WalSalt{}) {
        const uint64_t fresh = random_u64();
        header.salt = {static_cast<uint32_t>(fresh >> 32), static_cast<uint32_t>(fresh)};
    }
    wal.salt = header.salt;
    header.big_endian_checksums = wal.big_endian_checksums;
    header.frame_checksum = encode_wal_header(wal, bytes);
    return handle_.write_wal(0, bytes);
}

// Appends the frames and advances max_frame, db_pages and frame_checksum of `header`, which is not
// visible yet.
//
// The stated size may include the unused end of another node's file. SQLite refuses a checkpoint
// if neither file nor WAL has those pages, so they are left out. A primary's WAL must equal its
// log.
Status WalWriter::write_frames(PageSource& pages, WalIndexHeader& header) {
    const uint32_t count = pages.page_count();
    const size_t frame_bytes = kWalFrameHeaderBytes + header.page_bytes;
    const uint32_t per_write =
        static_cast<uint32_t>(std::clamp<size_t>(kWriteBytes / frame_bytes, 1, count));
    if (count > kReadMarkNotUsed - header.max_frame - 1) {
        return Error{Errc::no_space, handle_.path() + ": the WAL cannot hold that many frames"};
    }
    uint32_t pages_max = primary_at_ ? UINT32_MAX : present_pages(handle_, header);
    chunk_.resize(per_write * frame_bytes);
    written_.clear();
    written_.reserve(count);
    for (uint32_t done = 0; done < count;) {
        const uint32_t part = std::min(per_write, count - done);
        for (uint32_t i = 0; i < part; ++i) {
            MutableBytes frame = MutableBytes(chunk_).subspan(i * frame_bytes, frame_bytes);
            MutableBytes image = frame.subspan(kWalFrameHeaderBytes);
            const Pgno pgno = TANIST_TRY(pages.page(done + i, image));
            const bool replica = !primary_at_ && !pages.keeps_write_version();
            if (pgno.value == 1 && replica) set_replica_page_1(image);
            pages_max =
                std::max(pages_max,
                         pgno.value == 1 ? used_pages_in(image).value_or(UINT32_MAX) : pgno.value);
            header.db_pages = std::min(pages.db_pages(), pages_max);
            const bool last = done + i + 1 == count;
            encode_wal_frame_header(pgno, last ? header.db_pages : 0, header.salt,
                                    header.big_endian_checksums, image, header.frame_checksum,
                                    frame.first(kWalFrameHeaderBytes));
            written_.push_back(pgno);
        }
        TANIST_TRY(handle_.write_wal(wal_frame_offset(header.max_frame + 1, header.page_bytes),
                                     ByteView(chunk_).first(part * frame_bytes)));
        header.max_frame += part;
        done += part;
    }
    return ok_status();
}

Status WalWriter::enter_frames(uint32_t first, const std::vector<Pgno>& entered) {
    volatile void* memory = nullptr;
    uint32_t mapped = 0;
    for (uint32_t i = 0; i < entered.size(); ++i) {
        const uint32_t frame = first + i;
        if (memory == nullptr || region_of_frame(frame) != mapped) {
            mapped = region_of_frame(frame);
            memory = TANIST_TRY(handle_.region(mapped, true));
        }
        if (!append_frame_page(memory, frame, entered[i])) {
            return corrupt(handle_.path() + "-shm: the hash table is damaged");
        }
    }
    return ok_status();
}

// Readers without write permission cannot set a read mark. They share the highest one, and would
// never leave it if their reads overlap. So a free mark follows the newest frame. Requires: WRITE.
void WalWriter::refresh_read_mark(uint32_t frame) {
    for (int mark = 1; mark < kReadMarks; ++mark) {
        if (!handle_.lock(lock_read(mark), 1, true)) continue;
        const Held held(handle_, lock_read(mark), 1);
        const Result<volatile void*> region = handle_.region(0, false);
        if (region && *region != nullptr) store_read_mark(*region, mark, frame);
        return;
    }
}

bool WalWriter::waits_for_readers(RestartWait& wait, Nanos longest,
                                  const std::function<bool()>& checkpoint) {
    const auto header = handle_.header();
    const Result<WalCheckpointInfo> info = handle_.checkpoint_info();
    if (!header || !*header || !info) return false;
    const uint64_t bytes = wal_frame_offset((*header)->max_frame + 1, (*header)->page_bytes);
    if (!wait.step({bytes, info->backfilled}, boot_now(), longest)) return false;
    if (checkpoint()) {
        if (const Result<bool> ready = can_restart(); ready && !*ready) return true;
    }
    wait.end();
    return false;
}

// The answer stays true: new readers of a WAL that is written back take READ0.
Result<bool> WalWriter::can_restart() {
    const WalIndexHeader header = TANIST_TRY(lock_for_write(boot_now()));
    const Held write(handle_, kLockWrite, 1);
    if (TANIST_TRY(handle_.checkpoint_info()).backfilled != header.max_frame) {
        refresh_read_mark(header.max_frame);  // the last commit may have found no free mark
        return false;
    }
    if (!handle_.lock(lock_read(1), kReadMarks - 1, true)) return false;
    handle_.unlock(lock_read(1), kReadMarks - 1, true);
    return true;
}

Status WalWriter::checkpoint_if_longer_than(uint32_t frames) {
    const std::optional<WalIndexHeader> header = TANIST_TRY(handle_.header());
    const WalCheckpointInfo info = TANIST_TRY(handle_.checkpoint_info());
    if (!header.has_value() || header->max_frame < info.backfilled + uint64_t{frames}) {
        return ok_status();
    }
    if (TANIST_TRY(handle_.is_wal_kept_by_reader())) return ok_status();
    Result<SqliteHandle::Checkpointed> done = checkpoints_.checkpoint_passive();
    if (!done && done.error().code != Errc::busy) return std::move(done).error();
    return ok_status();
}

Status WalWriter::write_again(Nanos patience) {
    const WalIndexHeader header = TANIST_TRY(lock_for_write(boot_now() + patience));
    const Held write(handle_, kLockWrite, 1);
    if (header.max_frame == 0) return handle_.truncate_wal();
    const Error lost = corrupt(handle_.path() + "-wal has lost frames");
    std::array<uint8_t, kWalHeaderBytes> head;
    const Result<WalHeader> wal = handle_.read_wal(0, head) ? decode_wal_header(head) : lost;
    if (!wal || wal->salt != header.salt) return lost;
    TANIST_TRY(handle_.write_wal(0, head));
    WalChecksum running = wal->checksum;
    Bytes frame(kWalFrameHeaderBytes + header.page_bytes);
    for (uint32_t number = 1; number <= header.max_frame; ++number) {
        const uint64_t offset = wal_frame_offset(number, header.page_bytes);
        if (!handle_.read_wal(offset, frame)) return lost;
        const WalFrameHeader stored = decode_wal_frame_header(frame);
        encode_wal_frame_header(stored.pgno, stored.db_pages, header.salt,
                                wal->big_endian_checksums,
                                ByteView(frame).subspan(kWalFrameHeaderBytes), running,
                                MutableBytes(frame).first(kWalFrameHeaderBytes));
        if (running != stored.checksum) return lost;
        TANIST_TRY(handle_.write_wal(offset, frame));
    }
    return running == header.frame_checksum ? handle_.forget_backfill() : lost;
}

Status WalWriter::renew_cache(Nanos patience) {
    TANIST_TRY(lock_for_write(boot_now() + patience));
    const Held write(handle_, kLockWrite, 1);
    const SharedLock database = TANIST_TRY(SharedLock::open(handle_.path()));
    drop_from_cache(database.fd(), 0, 0);
    File wal = TANIST_TRY(File::open_unchecked(handle_.path() + "-wal", File::Mode::write));
    return wal.write_again(UINT64_MAX);
}

Status WalWriter::cut_unused_frames() {
    const WalIndexHeader header = TANIST_TRY(lock_for_write(boot_now()));
    const Held write(handle_, kLockWrite, 1);
    const uint64_t used = wal_frame_offset(header.max_frame + 1, header.page_bytes);
    if (TANIST_TRY(stat_path(handle_.path() + "-wal")).bytes <= used) return ok_status();
    return handle_.truncate_wal(used);
}

Status WalWriter::empty_wal(Nanos patience) {
    const WalIndexHeader header = TANIST_TRY(lock_for_write(boot_now() + patience));
    const Held write(handle_, kLockWrite, 1);
    const WalIndexHeader now = TANIST_TRY(restart_if_written_back(header));
    return now.max_frame == 0 ? handle_.truncate_wal() : ok_status();
}

}  // namespace tanist

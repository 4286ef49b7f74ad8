#include "replicator/election/promise_file.h"

#include "replicator/os/mount/mount.h"

#include <array>

namespace tanist {
namespace {

constexpr uint32_t kPromiseMagic = 0x5250'4E54;  // "TNPR"
constexpr uint16_t kPromiseVersion = 1;
constexpr size_t kFileBytes = 80;  // magic, version, zero, boot, leader, epoch, until, checksum

}  // namespace

Result<PromiseFile> PromiseFile::open(const std::string& path) {
    PromiseFile promise;
    promise.file_ = TANIST_TRY(File::open(path, File::Mode::create));
    promise.boot_ = boot_id_of(directory_of(path));
    return promise;
}

std::optional<failover::Promise> PromiseFile::read() const {
    std::array<uint8_t, kFileBytes> bytes{};
    Result<size_t> got = file_.read_at(0, bytes);
    if (!got || *got != kFileBytes) return std::nullopt;
    ByteReader in(bytes);
    if (in.u32() != kPromiseMagic || in.u16() != kPromiseVersion || in.u16() != 0)
        return std::nullopt;
    BootId boot;
    failover::Promise promise;
    in.fields(boot, promise.leader, promise.epoch, promise.until.ns);
    in.checksum();
    if (!in.ok() || boot != boot_) return std::nullopt;
    return promise;
}

Status PromiseFile::write(const failover::Promise& promise) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kPromiseMagic, kPromiseVersion, uint16_t{0});
    out.fields(boot_, promise.leader, promise.epoch, promise.until.ns);
    out.checksum();
    Status written = file_.write_at(0, bytes);
    is_stale_ = !written;
    return written;
}

bool PromiseFile::drop_stale() {
    is_stale_ = is_stale_ && !file_.truncate(0);
    return !is_stale_;
}

}  // namespace tanist

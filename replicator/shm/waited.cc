#include "replicator/shm/waited.h"

#include "replicator/os/owner.h"

namespace tanist {
namespace {

constexpr uint32_t kWaitedMagic = 0x4257'4E54;  // "TNWB"
constexpr uint32_t kWaitedVersion = 1;
constexpr uint64_t kBytesMax = 512;

void transfer(auto& io, Is<WalBegun> auto& begun) {
    auto& after = begun.after;
    io.fields(begun.salt1, begun.salt2, after.change, after.salt1, after.salt2, after.frame);
    io.checksum();
}

Status write(const Layout& layout, File::Mode mode, const WalBegun& begun) {
    const ActingAsOwner owner(layout.db);
    File file = TANIST_TRY(File::open(layout.waited(), mode));
    return file.write_at_durably(0, encode_wal_begun(begun));
}

}  // namespace

Bytes encode_wal_begun(const WalBegun& begun) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(kWaitedMagic, kWaitedVersion);
    transfer(out, begun);
    return bytes;
}

std::optional<WalBegun> decode_wal_begun(ByteView bytes) {
    ByteReader in(bytes);
    if (in.u32() != kWaitedMagic || in.u32() != kWaitedVersion) return std::nullopt;
    WalBegun begun;
    transfer(in, begun);
    return in.ok() && in.left() == 0 ? std::optional(begun) : std::nullopt;
}

// A process that begins a WAL meanwhile changes the control block first and then looks for the
// file. Either it finds the file and writes there, or this loop sees the change.
Status make_waited(const Layout& layout, const Control& control) {
    for (WalBegun begun = control.begun();;) {
        TANIST_TRY(write(layout, File::Mode::create, begun));
        const WalBegun now = control.begun();
        if (now == begun) return sync_directory(layout.directory);
        begun = now;
    }
}

Status record_wal_begun(const Layout& layout, const WalBegun& begun) {
    if (!path_exists(layout.waited())) return ok_status();
    return write(layout, File::Mode::write, begun);
}

Result<std::optional<WalBegun>> read_wal_begun(const Layout& layout) {
    const Bytes bytes = TANIST_TRY(read_if_there(layout.waited(), kBytesMax));
    // The control block has only zeros until a WAL begins. A missing WAL would fit those.
    const std::optional<WalBegun> begun = decode_wal_begun(bytes);
    return begun == WalBegun{} ? std::nullopt : begun;
}

}  // namespace tanist

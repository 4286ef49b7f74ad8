#include "replicator/archive/part.h"

#define ZSTD_STATIC_LINKING_ONLY  // for the name of one parameter; a library may refuse it
#include <zstd.h>

#include <algorithm>
#include <utility>

#include "replicator/base/hash.h"

namespace tanist {
namespace {

// The header is a skippable frame of zstd (RFC 8878, 3.1.2), so the `zstd` program reads a part.
constexpr uint32_t kSkippableMagic = 0x184D'2A54;
constexpr uint32_t kPartMagic = 0x5041'4E54;  // "TNAP"
constexpr uint32_t kPartVersion = 1;
constexpr size_t kPartChecksumAt = 48;
constexpr size_t kFullAtBytes = 8u << 20;
constexpr size_t kFullAtContentBytes = 64u << 20;
constexpr size_t kStepBytes = 64u << 10;
static_assert(kFullAtBytes + ZSTD_COMPRESSBOUND(kBlockBytesMax) + kSealTagBytes <= kPartBytesMax);

// Checksum and seal cover these bytes, and the frames.
Bytes bound_bytes(ByteView part, const std::string& name) {
    Bytes bound(part.begin(), part.begin() + kPartChecksumAt);
    ByteWriter(bound).raw(view_of(name));
    return bound;
}

Hash128 checksum_of(ByteView part, const std::string& name) {
    Hasher128 hasher;
    hasher.update(bound_bytes(part, name));
    hasher.update(part.subspan(kPartHeaderBytes));
    return hasher.digest();
}

Error damaged_part(const std::string& how) { return {Errc::corrupt, "is damaged: " + how}; }

}  // namespace

PartBuilder::PartBuilder(int zstd_level)
    : zstd_(ZSTD_createCCtx(), ZSTD_freeCCtx), level_(zstd_level), part_(kPartHeaderBytes) {}

Status PartBuilder::add(ByteView block, void (*between)()) {
    if (!zstd_) return Error{Errc::io, "no memory is left to compress"};
    const size_t at = part_.size();
    const size_t room = ZSTD_compressBound(block.size());
    part_.resize(at + room);
    ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_compressionLevel, level_);
    // Without this, negative levels leave a quarter more bytes.
    ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_literalCompressionMode, ZSTD_ps_enable);
    ZSTD_CCtx_setPledgedSrcSize(zstd_.get(), block.size());
    ZSTD_outBuffer out{&part_[at], room, 0};
    ZSTD_inBuffer in{block.data(), 0, 0};
    do {
        if (between != nullptr) between();
        in.size = between != nullptr ? std::min(in.size + kStepBytes, block.size()) : block.size();
        const size_t left = ZSTD_compressStream2(
            zstd_.get(), &out, &in, in.size < block.size() ? ZSTD_e_flush : ZSTD_e_end);
        if (left != 0) return Error{Errc::io, ZSTD_getErrorName(left)}.in("zstd");
    } while (in.size < block.size());
    part_.resize(at + out.pos);
    content_bytes_ += block.size();
    return ok_status();
}

bool PartBuilder::is_full() const {
    return part_.size() >= kFullAtBytes || content_bytes_ >= kFullAtContentBytes;
}

Bytes PartBuilder::finish(const std::string& name, const LogCipher* cipher,
                          const SealNonce& nonce) {
    SpanWriter header(part_);
    header.fields(kSkippableMagic, uint32_t{kPartHeaderBytes - 8}, kPartMagic, kPartVersion,
                  offset_);
    if (cipher != nullptr) {
        header.fields(cipher->id(), nonce);  // zeros in a plain part
        const size_t plain_bytes = part_.size() - kPartHeaderBytes;
        part_.resize(part_.size() + kSealTagBytes);
        const MutableBytes body = MutableBytes(part_).subspan(kPartHeaderBytes);
        cipher->seal(nonce, 0, bound_bytes(part_, name), body.first(plain_bytes), body);
    }
    copy_bytes(checksum_of(part_, name).bytes, &part_[kPartChecksumAt]);
    offset_ += std::exchange(content_bytes_, 0);
    return std::exchange(part_, Bytes(kPartHeaderBytes));
}

PartReader::PartReader() : zstd_(ZSTD_createDCtx(), ZSTD_freeDCtx) {}

Result<PartReader> PartReader::open(Bytes object, const std::string& name,
                                    const ArchiveKeys& keys) {
    PartReader reader;
    if (!reader.zstd_) return Error{Errc::io, "cannot be read: no memory is left"};
    ByteReader in(object);
    in.raw(12);  // constants; the checksum covers them
    const uint32_t version = in.u32();
    reader.offset_ = in.u64();
    const uint64_t key = in.u64();
    SealNonce nonce;
    Hash128 checksum;
    in.fields(nonce, checksum);
    if (!in.ok() || checksum != checksum_of(object, name)) {
        return damaged_part("its checksum is wrong");
    }
    if (version != kPartVersion) {
        return Error{Errc::version, "has version " + std::to_string(version) +
                                        ", and this Tanist knows version 1; upgrade it"};
    }
    if (key != 0) {
        const auto cipher = std::ranges::find(keys, key, &LogCipher::id);
        if (cipher == keys.end()) {
            return refused(
                std::string(keys.empty() ? "is encrypted" : "is encrypted with another key") +
                "; name the key of the node that wrote it: tanist restore --key-file "
                "FILE, or the setting encrypt_at_rest_key");
        }
        const MutableBytes body = MutableBytes(object).subspan(kPartHeaderBytes);
        const bool opened = body.size() >= kSealTagBytes &&
                            (*cipher)->open(nonce, 0, bound_bytes(object, name), body,
                                            body.first(body.size() - kSealTagBytes));
        if (!opened) return damaged_part("its seal is broken");
        object.resize(object.size() - kSealTagBytes);
    }
    reader.part_ = std::move(object);
    return reader;
}

Status PartReader::next(Bytes& block) {
    const uint64_t bytes = ZSTD_getFrameContentSize(&part_[at_], part_.size() - at_);
    block.resize(std::min<uint64_t>(bytes, kBlockBytesMax));
    TANIST_TRY(next_into(block.data()));
    return ok_status();
}

Result<ByteView> PartReader::next_into(uint8_t* room) {
    const ByteView rest = ByteView(part_).subspan(at_);
    const size_t stored = ZSTD_findFrameCompressedSize(rest.data(), rest.size());
    const auto bytes = ZSTD_getFrameContentSize(rest.data(), rest.size());
    if (ZSTD_isError(stored) || bytes > kBlockBytesMax) return damaged_part("a frame is not valid");
    if (ZSTD_decompressDCtx(zstd_.get(), room, bytes, rest.data(), stored) != bytes) {
        return damaged_part("a frame cannot be decompressed");
    }
    at_ += stored;
    offset_ += bytes;
    return ByteView(room, bytes);
}

}  // namespace tanist

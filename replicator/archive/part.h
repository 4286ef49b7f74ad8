// One object of an archive: a header, then zstd frames with a range of a file's content. Format:
// docs/archive-format.md, "Part". The checksum covers the object's name, so a part that was renamed
// is damaged. Pure; the caller supplies the nonce.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "replicator/base/result.h"
#include "replicator/os/log_cipher.h"

struct ZSTD_CCtx_s;
struct ZSTD_DCtx_s;

namespace tanist {

constexpr size_t kPartHeaderBytes = 64;
constexpr size_t kBlockBytesMax = 4u << 20;  // content of one frame
constexpr size_t kPartBytesMax = 16u << 20;  // as stored

using ArchiveKeys = std::vector<std::shared_ptr<const LogCipher>>;

class PartBuilder {
  public:
    explicit PartBuilder(int zstd_level);
    // Compresses at most kBlockBytesMax bytes. If `between` is given, it is called after each few
    // kilobytes. Requires: !is_full().
    Status add(ByteView block, void (*between)() = nullptr);
    bool is_full() const;
    // Returns the object, and begins the part that follows it. Null `cipher`: not encrypted.
    Bytes finish(const std::string& name, const LogCipher* cipher, const SealNonce& nonce);

  private:
    std::unique_ptr<ZSTD_CCtx_s, size_t (*)(ZSTD_CCtx_s*)> zstd_;
    int level_;
    Bytes part_;
    uint64_t offset_ = 0;
    uint64_t content_bytes_ = 0;
};

// Error messages continue a sentence that begins with the part's name.
class PartReader {
  public:
    // Checks every byte. Errors: corrupt; version; refused (none of `keys` is the part's).
    static Result<PartReader> open(Bytes object, const std::string& name, const ArchiveKeys& keys);
    // Where the next block belongs in the file's content.
    uint64_t offset() const { return offset_; }
    bool at_end() const { return at_ == part_.size(); }
    // Replaces `block` by the next one. Requires: !at_end().
    Status next(Bytes& block);
    // The same into the caller's memory, which has room for kBlockBytesMax bytes.
    Result<ByteView> next_into(uint8_t* room);

  private:
    PartReader();
    std::unique_ptr<ZSTD_DCtx_s, size_t (*)(ZSTD_DCtx_s*)> zstd_;
    Bytes part_;
    size_t at_ = kPartHeaderBytes;
    uint64_t offset_ = 0;
};

}  // namespace tanist

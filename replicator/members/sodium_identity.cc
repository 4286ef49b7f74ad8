#include <sodium.h>

#include "replicator/config/trust.h"
#include "replicator/members/identity.h"
#include "replicator/os/file.h"

namespace tanist {
namespace {

constexpr std::string_view kIdentityPrefix = "tanist-identity-1 ";
static_assert(crypto_sign_PUBLICKEYBYTES == sizeof(NodeKey::bytes));
static_assert(crypto_sign_SEEDBYTES == 32 && crypto_sign_SECRETKEYBYTES == 64);
static_assert(crypto_sign_BYTES == sizeof(Signature::bytes));
static_assert(crypto_box_PUBLICKEYBYTES == sizeof(CurveKey::bytes));
static_assert(crypto_box_SECRETKEYBYTES == sizeof(CurvePair::secret));

Status ready() {
    if (sodium_init() >= 0) return ok_status();
    return Error{Errc::io, "libsodium found no source of randomness"};
}

}  // namespace

Identity::~Identity() {
    sodium_memzero(seed_.data(), seed_.size());
    sodium_memzero(secret_.data(), secret_.size());
}

void Identity::derive() {
    crypto_sign_seed_keypair(key_.bytes.data(), secret_.data(), seed_.data());
}

Result<Identity> Identity::create() {
    TANIST_TRY(ready());
    Identity identity;
    randombytes_buf(identity.seed_.data(), identity.seed_.size());
    identity.derive();
    return identity;
}

Result<Identity> Identity::load(const std::string& path) {
    TANIST_TRY(ready());
    Identity identity;
    if (!TANIST_TRY(read_key_file(path, kIdentityPrefix, identity.seed_))) {
        return corrupt(path +
                       " is not an identity file; restore it from a backup, or "
                       "let another node lead, move " +
                       directory_of(path) + " away and add this node again");
    }
    identity.derive();
    return identity;
}

Status Identity::save(const std::string& path) const {
    return write_key_file(path, kIdentityPrefix, seed_);
}

CurvePair Identity::curve() const {
    CurvePair pair;
    // libsodium created this key, so the conversion cannot fail.
    if (crypto_sign_ed25519_pk_to_curve25519(pair.open.bytes.data(), key_.bytes.data()) != 0 ||
        crypto_sign_ed25519_sk_to_curve25519(pair.secret.data(), secret_.data()) != 0) {
        return {};
    }
    return pair;
}

Signature Identity::sign(ByteView message) const {
    Signature signature;
    crypto_sign_detached(signature.bytes.data(), nullptr, message.data(), message.size(),
                         secret_.data());
    return signature;
}

Result<NodeKey> load_or_create_identity(const std::string& path) {
    if (path_exists(path)) return TANIST_TRY(Identity::load(path)).key();
    // Layout::next_identity() belongs to the removed identity, and may have leaked with it.
    TANIST_TRY(remove_path(path + ".next"));
    const Identity identity = TANIST_TRY(Identity::create());
    TANIST_TRY(identity.save(path));
    return identity.key();
}

std::optional<CurveKey> curve_key_of(const NodeKey& key) {
    CurveKey curve;
    if (crypto_sign_ed25519_pk_to_curve25519(curve.bytes.data(), key.bytes.data()) != 0) {
        return std::nullopt;
    }
    return curve;
}

bool verify(const NodeKey& key, ByteView message, const Signature& signature) {
    return crypto_sign_verify_detached(signature.bytes.data(), message.data(), message.size(),
                                       key.bytes.data()) == 0;
}

std::array<uint8_t, 32> digest(ByteView bytes) {
    std::array<uint8_t, 32> out{};
    crypto_generichash(out.data(), out.size(), bytes.data(), bytes.size(), nullptr, 0);
    return out;
}

Result<bool> read_key_file(const std::string& path, std::string_view prefix, MutableBytes secret) {
    const size_t digits = 2 * secret.size();
    Bytes bytes = TANIST_TRY(read_secret_file(path, prefix.size() + digits + 1));
    const std::string_view text = as_text(bytes);
    const bool good = text.size() == prefix.size() + digits + 1 && text.starts_with(prefix) &&
                      parse_hex(text.substr(prefix.size(), digits), secret.data(), secret.size());
    sodium_memzero(bytes.data(), bytes.size());
    return good;
}

Status write_key_file(const std::string& path, std::string_view prefix, ByteView secret) {
    std::string text = std::string(prefix) + hex(secret.data(), secret.size()) + "\n";
    Status written = replace_file(path, view_of(text));
    sodium_memzero(text.data(), text.size());
    return written;
}

bool equal_secrets(ByteView a, ByteView b) {
    return a.size() == b.size() && sodium_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace tanist

// This node's Ed25519 key pair (libsodium) in <db>-tanist/identity. Created on first use, mode 0600
// in a 0700 directory, never logged, never sent. The CURVE key pair is derived from it, and another
// node's CURVE key from that node's public key. So one list of node keys serves both.
//
// The destructor wipes the secrets from memory. Thread rule: none; an Identity never changes.
#pragma once

#include <array>
#include <optional>
#include <string>

#include "replicator/base/bytes.h"
#include "replicator/base/ids.h"
#include "replicator/base/keys.h"
#include "replicator/base/result.h"

namespace tanist {

class Identity {
  public:
    // Creates a new identity in memory only.
    static Result<Identity> create();
    // Errors: not_found; corrupt; refused: other users can read the file.
    static Result<Identity> load(const std::string& path);
    Identity(const Identity&) = default;
    Identity& operator=(const Identity&) = default;
    ~Identity();

    const NodeKey& key() const { return key_; }
    CurvePair curve() const;
    Signature sign(ByteView message) const;
    // Mode 0600; replaces an existing file.
    Status save(const std::string& path) const;

  private:
    Identity() = default;
    void derive();
    NodeKey key_;
    std::array<uint8_t, 32> seed_{};
    std::array<uint8_t, 64> secret_{};
};

// Creates the identity if the file is absent. refused: other users can read the file.
Result<NodeKey> load_or_create_identity(const std::string& path);
// Returns nothing if the bytes are not a public key.
std::optional<CurveKey> curve_key_of(const NodeKey& key);
bool verify(const NodeKey& key, ByteView message, const Signature& signature);
// BLAKE2b-256. Use it only for secrets of 128 random bits, which need no slow hash.
std::array<uint8_t, 32> digest(ByteView bytes);
// A private file of one line: `prefix` and the secret in hex. False: the file has another form.
Result<bool> read_key_file(const std::string& path, std::string_view prefix, MutableBytes secret);
Status write_key_file(const std::string& path, std::string_view prefix, ByteView secret);
// The running time does not depend on the contents.
bool equal_secrets(ByteView a, ByteView b);

}  // namespace tanist

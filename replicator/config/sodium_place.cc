// A place is "BIRTH PATH [SUBVOLUME] PROOF". A directory is in its place if BIRTH and SUBVOLUME
// match, or if PROOF does.
//
//   BIRTH      the directory's birth_of(). It survives a rename, and a move of the disk.
//   PATH       a hash of machine and path. It tells when PROOF must be made anew.
//   SUBVOLUME  its subvolume_of(). Earlier versions wrote none, and skip it.
//   PROOF      PATH again, keyed with a secret of our user. It survives a restore from a backup.
#include <sodium.h>

#include "replicator/base/hash.h"
#include "replicator/config/trust.h"
#include "replicator/os/disk.h"
#include "replicator/os/file.h"
#include "replicator/os/owner.h"
#include "replicator/os/random.h"

namespace tanist {
namespace {

// Includes the birth time of a symbolic link. A copied link leads to the original's directory. A
// link from an archive may lead to a directory whose birth time is public. "": not known.
std::string birth_with_link(const std::string& directory) {
    const std::string named = birth_of(directory);
    const std::string reached = birth_of(directory + "/.");
    if (named.empty() || reached.empty()) return "";
    return named == reached ? named : named + ">" + reached;
}

// Either text has a subvolume as a word, or none.
bool are_other_subvolumes(const std::string& one, const std::string& other) {
    const auto subvolume = [](const std::string& text) {
        const size_t at = std::min(text.find('@'), text.size());
        return text.substr(at, text.find(' ', at) - at);
    };
    return !subvolume(one).empty() && !subvolume(other).empty() &&
           subvolume(one) != subvolume(other);
}

// Returns "" on a machine without an id, as in most containers.
Result<std::string> machine_and_path(const std::string& directory) {
    const Result<Bytes> machine = read_unchecked_file("/etc/machine-id", 4096);
    if (!machine && may_be_transient(machine.error())) return machine.error();
    if (!machine || machine->size() < 32) return std::string();
    return std::string(machine->begin(), machine->end()) + directory + '\0' + real_path(directory);
}

// Service accounts have no home directory. If the key is lost, a restore needs `tanist init
// --keep`.
std::string place_key_path() { return "/var/tmp/tanist-" + std::to_string(acting_user()) + ".key"; }

void make_place_key() {
    if (path_exists(place_key_path())) return;
    Bytes key(crypto_generichash_KEYBYTES);
    random_bytes(key.data(), key.size());
    const std::string fresh = place_key_path() + "-" + std::to_string(random_u64());
    if (replace_file(fresh, key) && !rename_to_new(fresh, place_key_path())) {
        static_cast<void>(remove_path(fresh));  // another process was first
    }
}

// Returns "" without a key. The proof includes the key's birth time, because an unpacked archive
// could supply a key.
Result<std::string> proof_of(const std::string& path) {
    if (path.empty()) return std::string();
    const std::string birth = birth_of(place_key_path());
    const Result<Bytes> key = read_secret_file(place_key_path(), crypto_generichash_KEYBYTES);
    if (!key && may_be_transient(key.error())) return key.error();
    const bool is_link = birth != birth_of(real_path(place_key_path()));
    if (is_link || !key || key->size() != crypto_generichash_KEYBYTES) return std::string();
    const std::string text = birth + " " + path;
    Id128<struct ProofTag> proof;
    ::crypto_generichash(proof.bytes.data(), proof.bytes.size(), view_of(text).data(), text.size(),
                         key->data(), key->size());
    return to_string(proof);
}

Error unknown_birth(const std::string& directory) {
    return Error{Errc::io,
                 "cannot tell whether " + directory +
                     " is a copy, because statx fails; try again, or allow that system call"};
}

}  // namespace

Result<std::string> place_of(const std::string& directory, const std::string& recorded) {
    const std::string path = TANIST_TRY(machine_and_path(directory));
    const std::string birth = birth_with_link(directory);
    // Where statx never works, no birth was recorded.
    if (birth.empty() && !recorded.empty() && !recorded.starts_with(' '))
        return unknown_birth(directory);
    const std::string subvolume = TANIST_TRY(subvolume_of(directory));
    // A container without an id cannot tell whether the machine is another one.
    if (path.empty() && !birth.empty() && recorded.starts_with(birth + " ") &&
        !are_other_subvolumes(recorded, subvolume))
        return recorded;
    std::string start = birth + " " + std::to_string(hash64(view_of(path))) + " ";
    if (!subvolume.empty()) start += subvolume + " ";
    // Programs of one user may see different keys (systemd's PrivateTmp). They must not rewrite the
    // node file in turns.
    if (recorded.starts_with(start) && recorded != start) return recorded;
    if (!path.empty()) make_place_key();
    // Only a restore needs the proof, so a failing /var/tmp must not stop a set-up.
    const Result<std::string> proof = proof_of(path);
    return proof ? start + *proof : start;
}

Result<bool> is_place(const std::string& directory, const std::string& recorded) {
    const std::string birth = birth_with_link(directory);
    if (!birth.empty() && recorded.starts_with(birth + " ") &&
        !are_other_subvolumes(recorded, TANIST_TRY(subvolume_of(directory))))
        return true;
    const std::string path = TANIST_TRY(machine_and_path(directory));
    const std::string proof = TANIST_TRY(proof_of(path));
    if (!proof.empty() && recorded.ends_with(" " + proof)) return true;
    if (!birth.empty() || recorded.empty()) return false;
    return unknown_birth(directory);
}

bool is_other_directory(const std::string& place, const std::string& later_place) {
    const auto birth = [](const std::string& of) {
        const std::string with_link = of.substr(0, of.find(' '));
        return with_link.substr(with_link.rfind('>') + 1);
    };
    return !place.empty() &&
           (birth(place) != birth(later_place) || are_other_subvolumes(place, later_place));
}

}  // namespace tanist

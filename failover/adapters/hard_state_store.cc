#include "failover/adapters/hard_state_store.h"

namespace tanist::failover {
namespace {

// A full disk has no room for a second file, and the voter would stop in the middle of an election.
// If a power cut tears the token, another node sends it again.
Status write_token(const std::string& path, ByteView bytes) {
    const Status replaced = replace_file(path, bytes);
    if (replaced || replaced.error().code != Errc::no_space) return replaced;
    Result<File> file = File::open(path, File::Mode::write);
    const bool is_written =
        file && file->write_at(0, bytes) && file->truncate(bytes.size()) && file->sync_data();
    return is_written ? ok_status() : replaced;
}

}  // namespace

Result<HardStateStore> HardStateStore::open(const std::string& directory, const NodeKey& self,
                                            bool member_before, Epoch log_epoch) {
    HardStateStore store;
    store.directory_ = directory;
    Bytes token = TANIST_TRY(read_state_file(directory + "/token", kTokenFileBytesMax));
    Result<Token> read = read_token_file(token);
    if (!read && read.error().code == Errc::version)
        return std::move(read).error().in(directory + "/token");
    const std::string path = directory + "/ballot";
    TANIST_TRY(sync_file_and_name(path));
    Bytes bytes = TANIST_TRY(read_state_file(path, kHardStateFileBytes));
    const PastEvidence past{member_before, log_epoch, read ? read->epoch() : Epoch(0)};
    Result<LoadedHardState> loaded = judge_hard_state_file(bytes, self, past);
    if (!loaded.ok()) return std::move(loaded).error().in(path);
    store.found_ = *std::move(loaded);
    if (read) store.found_.token = *std::move(read);
    return store;
}

Status HardStateStore::write(const HardState& hard_state, const std::optional<Token>& token) {
    if (!file_.is_open()) {
        const std::string path = directory_ + "/ballot";
        const bool made = !path_exists(path);
        file_ = TANIST_TRY(File::open(path, File::Mode::create));
        if (made) TANIST_TRY(sync_directory(directory_));
    }
    TANIST_TRY(file_.write_at(found_.next_slot * kHardStateSlotBytes, encode_slot(hard_state)));
    TANIST_TRY(file_.sync_data());
    found_.next_slot = 1 - found_.next_slot;
    return token ? write_token(directory_ + "/token", token_file(*token)) : ok_status();
}

}  // namespace tanist::failover

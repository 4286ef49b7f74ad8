#include "failover/adapters/hard_state_store.h"

namespace tanist::failover {
namespace {

Result<Bytes> read_if_there(const std::string& path, uint64_t bytes_max) {
    Result<Bytes> bytes = read_file(path, bytes_max);
    if (!bytes.ok() && bytes.error().code == Errc::not_found) return Bytes{};
    return bytes;
}

}  // namespace

Result<HardStateStore> HardStateStore::open(const std::string& directory, const NodeKey& self,
                                            bool member_before, Epoch log_epoch) {
    HardStateStore store;
    store.directory_ = directory;
    Bytes token = TANIST_TRY(read_if_there(directory + "/token", kTokenFileBytesMax));
    Result<Token> read = read_token_file(token);
    if (!read && read.error().code == Errc::version)
        return std::move(read).error().in(directory + "/token");
    if (read) store.found_.token = *std::move(read);
    const std::string path = directory + "/ballot";
    TANIST_TRY(sync_file_and_name(path));
    Bytes bytes = TANIST_TRY(read_if_there(path, kHardStateFileBytes));
    const PastEvidence past{member_before, log_epoch,
                            store.found_.token ? store.found_.token->epoch() : Epoch(0)};
    Result<LoadedHardState> loaded = judge_hard_state_file(bytes, self, past);
    if (!loaded.ok()) return std::move(loaded).error().in(path);
    store.found_.hard_state = *std::move(loaded);
    store.next_slot_ = store.found_.hard_state.next_slot;
    return store;
}

Status HardStateStore::write(const HardState& hard_state, const std::optional<Token>& token) {
    if (!file_.is_open()) {
        const std::string path = directory_ + "/ballot";
        const bool made = !path_exists(path);
        file_ = TANIST_TRY(File::open(path, File::Mode::create));
        if (made) TANIST_TRY(sync_directory(directory_));
    }
    const Bytes slot = encode_slot(hard_state);
    TANIST_TRY(file_.write_at(static_cast<uint64_t>(next_slot_) * kHardStateSlotBytes, slot));
    TANIST_TRY(file_.sync_data());
    next_slot_ = 1 - next_slot_;
    if (token) TANIST_TRY(replace_file(directory_ + "/token", token_file(*token)));
    return ok_status();
}

}  // namespace tanist::failover

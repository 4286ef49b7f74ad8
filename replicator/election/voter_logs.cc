#include "replicator/election/voter_logs.h"

#include "replicator/base/bytes.h"
#include "replicator/os/file.h"

namespace tanist {

VoterLogs::VoterLogs(const Layout& layout, const VoterList& list) : path_(layout.voter_logs()) {
    constexpr uint64_t kBytesMax = 16 << 10;
    const Result<Bytes> bytes = read_file(path_, kBytesMax);
    for (ByteReader in(bytes ? ByteView(*bytes) : ByteView()); in.ok() && in.left() > 0;) {
        NodeKey voter;
        Position synced;
        in.fields(voter, synced);
        if (in.ok() && list.config.votes(voter)) synced_.emplace(voter, synced);
    }
}

Position VoterLogs::of(const NodeKey& voter) const {
    const auto found = synced_.find(voter);
    return found == synced_.end() ? Position{} : found->second;
}

// The file is overwritten in place, so that a crash does not leave it empty.
void VoterLogs::keep(const NodeKey& voter, Position synced) {
    if (std::exchange(synced_[voter], synced) == synced) return;
    Bytes bytes;
    for (const auto& [key, position] : synced_) ByteWriter(bytes).fields(key, position);
    Result<File> file = File::open(path_, File::Mode::create);
    if (file && file->write_at(0, bytes)) static_cast<void>(file->truncate(bytes.size()));
}

}  // namespace tanist

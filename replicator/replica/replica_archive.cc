#include "replicator/replica/replica_archive.h"

#include "replicator/apply/intent.h"
#include "replicator/config/commit_settings.h"
#include "replicator/os/mount/mount.h"
#include "replicator/replica/replica_state.h"

namespace tanist {
namespace {

// The apply thread notices within a second if another program has written to the database.
constexpr Nanos kForeignWriteNoticed = std::chrono::milliseconds(2500);

class ReplicaDatabase final : public LiveDatabase {
  public:
    explicit ReplicaDatabase(ReplicaShared& shared) : shared_(shared) {}

    Result<LogPoint> at_least() override {
        // A replica that has lost its primary would archive the same old state again and again.
        const Instant heard{shared_.control->primary_heard_ns.load()};
        if (boot_now() - heard > limits::kPeerSilentAfter) return not_now();
        version_ = shared_.database_version.load();
        const Intent intent = TANIST_TRY(read_intent());
        return intent.done;
    }

    Status read(const std::function<Status(PageReader&)>& work) override {
        const std::lock_guard lock(shared_.database_in_use);
        if (!follows()) return not_now();
        const auto handle = TANIST_TRY(SqliteHandle::open(shared_.api, shared_.layout.db, {}));
        Result<PageReader> pages = PageReader::open(*handle);
        return pages ? work(*pages) : pages.error();
    }

    Result<LogPoint> at_most(const Pause& pause) override {
        const Intent intent = TANIST_TRY(read_intent());
        TANIST_TRY(pause(kForeignWriteNoticed));
        if (!follows()) return not_now();
        return intent.target;
    }

  private:
    static Error not_now() { return {Errc::busy, "this replica does not follow its primary"}; }

    bool follows() const {
        return version_ == shared_.database_version.load() && shared_.whole.load() &&
               !shared_.installing.load() && !shared_.applies_late();
    }

    Result<Intent> read_intent() const {
        if (!follows()) return not_now();
        const auto intent = TANIST_TRY(tanist::read_intent(shared_.layout.intent()));
        if (!intent || intent->syncing || intent->boot != boot_id_of(shared_.layout.directory))
            return not_now();
        return *intent;
    }

    ReplicaShared& shared_;
    uint64_t version_ = 0;
};

}  // namespace

std::unique_ptr<Archiver> archiver_of_replica(ReplicaShared& shared, GroupId group,
                                              const LogOptions& log) {
    return std::make_unique<Archiver>(
        ArchiverOptions{.db = shared.layout.db,
                        .settings = shared.settings.archive,
                        .settings_hash = archive_settings_hash(shared.settings),
                        .group = group,
                        .keys = log.seal ? ArchiveKeys{log.cipher} : ArchiveKeys{},
                        .database = std::make_unique<ReplicaDatabase>(shared),
                        .primary = {}},
        shared.control);
}

}  // namespace tanist

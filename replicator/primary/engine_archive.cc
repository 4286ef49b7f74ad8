#include "replicator/primary/engine_archive.h"

#include "replicator/config/commit_settings.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/primary/pages/page_access.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

constexpr Nanos kBarrierPatience = std::chrono::minutes(1);

// If another file takes the database's place meanwhile, the log gets a GAP between the two points.
// No plan uses such a base.
class PrimaryDatabase final : public LiveDatabase {
  public:
    PrimaryDatabase(const SqliteApi& api, std::string db, Log& log, Control& control,
                    CaptureLoop& capture)
        : api_(api), db_(std::move(db)), log_(log), control_(control), capture_(capture) {}

    Result<LogPoint> at_least() override {
        const auto record =
            TANIST_TRY(log_.reader()->header_of(Lsn(control_->committed_lsn.load())));
        return LogPoint{record.position(), record.chain};
    }

    Status read(const std::function<Status(PageReader&)>& work) override {
        PageAccess access(api_, db_, capture_.file_use());
        const Result<SyncPageSource*> source = access.open();
        return source ? work((*source)->pages()) : source.error();
    }

    Result<LogPoint> at_most(const Pause& pause) override {
        TANIST_TRY(capture_.await_barrier(kBarrierPatience, pause));
        if (capture_.view().is_restored.load()) return Error{Errc::busy, kRestoredInUse};
        return log_.end();
    }

  private:
    const SqliteApi& api_;
    const std::string db_;
    Log& log_;
    Control& control_;
    CaptureLoop& capture_;
};

std::string doubt_of(const Layout& layout, const Control& control) {
    if (const Result<NodeFile> node = read_node_file(layout.node()); node && node->behind)
        return "this node was set back";
    return may_be_damaged_side(layout, control)
               ? "this database may be the damaged side of a difference"
               : "";
}

}  // namespace

Result<std::unique_ptr<Archiver>> archiver_of_primary(const SqliteApi& api, const Layout& layout,
                                                      const Settings& settings, Log& log,
                                                      Control& control, CaptureLoop& capture) {
    const auto key = TANIST_TRY(log_cipher(layout, settings));
    if (settings.encrypt_at_rest && settings.encrypt_at_rest_key.empty()) {
        note(NoteLevel::warning,
             "the archive is useless without its key; keep a copy on another machine",
             {{"key", layout.log_key()}});
    }
    return std::make_unique<Archiver>(
        ArchiverOptions{
            .db = layout.db,
            .settings = settings.archive,
            .settings_hash = archive_settings_hash(settings),
            .group = log.group(),
            .keys = settings.encrypt_at_rest ? ArchiveKeys{key} : ArchiveKeys{},
            .is_key_named = !settings.encrypt_at_rest_key.empty(),
            .database = std::make_unique<PrimaryDatabase>(api, layout.db, log, control, capture),
            .primary = ArchivedLog{log, settings.segment_bytes(),
                                   [&capture] { return capture.view().log_bytes.load(); },
                                   [&capture] { capture.request_epoch_record(); },
                                   [layout, &control] { return doubt_of(layout, control); }}},
        control);
}

void capture_for_archive(CaptureLoop& capture, Nanos patience) {
    const Status captured = capture.await_barrier(patience, [](Nanos time) {
        pause_for(time);
        return ok_status();
    });
    if (!captured) {
        note(NoteLevel::warning, "the archive may lack the last commits; the next start adds them",
             {{"reason", captured.error().message}});
    }
}

std::unique_ptr<ArchiveCommandLoop> archive_command_of_primary(const EngineOptions& options,
                                                               const Layout& layout, Epoch epoch,
                                                               Log& log, Control& control) {
    control.set_archive(ArchiveKind::command, {});
    const bool has_command = !options.settings.archive.command.empty();
    if (has_command && !path_exists(layout.archived()))
        static_cast<void>(rename_path(layout.archived_earlier(), layout.archived()));
    const bool keeps_log = options.stands_in && path_exists(layout.archived());
    if (!(has_command || keeps_log) || !options.holds_epoch) return nullptr;
    return std::make_unique<ArchiveCommandLoop>(
        ArchiveCommandLoopOptions{layout, options.settings.archive, epoch,
                                  has_command && options.host != nullptr},
        log, control);
}

void end_archive_command(const EngineOptions& options, const Layout& layout) {
    if (options.settings.archive.command.empty() && !options.stands_in)
        static_cast<void>(rename_path(layout.archived(), layout.archived_earlier()));
}

}  // namespace tanist

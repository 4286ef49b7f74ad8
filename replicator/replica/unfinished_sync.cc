#include "replicator/replica/unfinished_sync.h"

#include "replicator/apply/intent.h"
#include "replicator/os/notes.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/shm/outdated_schemas.h"
#include "replicator/sync/install_plan.h"
#include "replicator/sync/sync_log.h"
#include "replicator/sync/sync_sink.h"

namespace tanist {
namespace {

// The setting may have changed since the pages were staged.
Result<StagedForm> form_of_staged(const Layout& layout, const LogOptions& options,
                                  uint32_t page_bytes) {
    const StagedForm sealed(options.cipher);
    const bool fits = TANIST_TRY(Staging(layout.base(), layout.db, sealed).is_whole(page_bytes));
    return fits ? sealed : StagedForm();
}

Status finish_database(const SqliteApi& api, const Layout& layout, const StagedForm& form, Log& log,
                       IntentFile& intent) {
    const std::unique_ptr<LogReader> reader = log.reader();
    const auto outdate = [&] { return outdate_schemas(layout, layout.db, false); };
    return SyncSink(api, layout.db, layout.base(), form, outdate).finish_install(*reader, intent);
}

bool may_pass(Errc code) {
    return code == Errc::busy || code == Errc::no_space || code == Errc::io ||
           code == Errc::unknown_outcome;
}

}  // namespace

Result<bool> settle_unfinished_sync(const SqliteApi& api, const Layout& layout,
                                    const Settings& settings, GroupId group) {
    const SyncLogFiles files(layout.log(), layout.base());
    if (TANIST_TRY(files.is_moving())) {
        TANIST_TRY(files.keep());
        return true;
    }
    const auto drop = [&]() -> Result<bool> {
        TANIST_TRY(files.drop());
        return false;
    };
    auto plan = read_install_plan(layout.base());
    if (!plan && may_pass(plan.error().code)) return std::move(plan).error();
    if (!plan) return drop();
    auto intent = TANIST_TRY(IntentFile::open(layout.intent()));
    const std::optional<Intent> last = TANIST_TRY(intent.read());
    const bool there = last && !last->syncing && last->done == plan->end;
    if (!there && !(last && last->syncing)) return drop();  // the install had not begun
    if (!there || plan->replaces) {  // a new file may not be compared with the plan yet
        const LogOptions options = TANIST_TRY(log_options(layout, settings));
        const auto log = Log::open(files.path(), group, options);
        if (!log && log.error().code == Errc::refused) return log.error();  // its key may come back
        const StagedForm form = TANIST_TRY(form_of_staged(layout, options, plan->page_bytes));
        Status done = log ? finish_database(api, layout, form, **log, intent) : log.error();
        // If an fsync of an earlier try has failed, the WAL may stay unreadable.
        if (!done && may_pass(done.error().code) && !last->fsync_failed) {
            return Error(done.error()).in("a sync is half installed, and cannot be finished now");
        }
        if (!done) {
            note(NoteLevel::error, "a sync is half installed, and cannot be finished",
                 {{"reason", done.error().message}});
            return drop();
        }
    }
    TANIST_TRY(files.keep());
    note(NoteLevel::info, "a sync that was half installed is finished",
         {{"position", to_string(plan->end.position)}});
    return true;
}

}  // namespace tanist

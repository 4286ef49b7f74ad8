#include "replicator/primary/pages/page_access.h"

namespace tanist {

Result<SyncPageSource*> PageAccess::open() {
    if (is_stale()) return Error{Errc::busy, db_path_ + " was replaced while it was read"};
    if (!is_open()) TANIST_TRY(open_source());
    return source_.get();
}

Status PageAccess::open_source() {
    file_ = TANIST_TRY(use_.admit_reader());
    const auto open = [&]() -> Status {
        // Another file may have taken the path just now. It must not get the former file's WAL.
        const SqliteHandle::Options options{.checkpoints_at_close = false};
        auto handle = TANIST_TRY(SqliteHandle::open(api_, db_path_, options));
        source_ = TANIST_TRY(SyncPageSource::open(std::move(handle)));
        return ok_status();
    };
    Status opened = open();
    if (!opened) {
        use_.readers.fetch_sub(1);
        use_.reader_has_closed();
    }
    return opened;
}

void PageAccess::close() {
    if (!is_open()) return;
    source_.reset();
    use_.readers.fetch_sub(1);
    use_.reader_has_closed();
}

}  // namespace tanist

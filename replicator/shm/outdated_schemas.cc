#include "replicator/shm/outdated_schemas.h"

#include "replicator/os/notes.h"

namespace tanist {

Status outdate_schemas(const Layout& layout, const std::string& path, bool is_open) {
    Control control = TANIST_TRY(Control::open(layout.control(), true, false));
    const FileStat file = TANIST_TRY(stat_path(path));
    ControlOutdated& entry = control->outdated[file.inode % std::size(control->outdated)];
    if (uint64_t other = 0;
        !entry.inode.compare_exchange_strong(other, file.inode) && other != file.inode)
        entry.inode.store(ControlOutdated::kSeveral);
    entry.at_ns.store(boot_now().ns);
    const std::string sentence = "the schema of " + base_name(path) +
                                 " went back while it was open; restart its programs, or they may "
                                 "take one table for another";
    if (!is_open || control.notice(Topic::event) == sentence) return ok_status();
    note(NoteLevel::warning, "a schema went back", {{"reason", sentence}});
    control.set_notice(Topic::event, sentence);
    return ok_status();
}

bool is_schema_outdated(const ControlBlock& block, uint64_t inode, Instant first_read) {
    const ControlOutdated& entry = block.outdated[inode % std::size(block.outdated)];
    return entry.at_ns.load() > first_read.ns &&
           (entry.inode == inode || entry.inode == ControlOutdated::kSeveral);
}

}  // namespace tanist

// One node's record of its group's files: which state of the pack each one had, and which ones
// have a problem.
//
// The saved states only spare work. They are compared with file and pack before they are believed,
// and only identities outlast a boot: a power cut may keep a file's stamp and lose its pages. A
// file of which nothing is known is compared with the pack page by page.
//
// Names, identities, lives and marks tell the next daemon which file is which database. So a change
// of those is saved soon. A kill may still come first.
#pragma once

#include <map>
#include <set>
#include <unordered_map>

#include "replicator/base/rate_limit.h"
#include "replicator/group/file_view.h"
#include "replicator/shm/control_block.h"

namespace tanist {

// The pack's states `from` and `to` of one file differ in these pages at most. The pack forgets its
// oldest changes, so this list keeps their pages.
struct OldChanges {
    int64_t from = 0;
    int64_t to = 0;  // 0: nothing is known
    PageList pages{};
    // Moves `to` to this state. If the pack lists no way there, nothing is known any more.
    Status extend(Pack& pack, const PackedFile& packed);
};

// At `place` the file had the pages of the pack's state `tag`.
struct KnownFile {
    int64_t tag = 0;  // 0: nothing is known
    FilePlace place;
    bool marked = false;
    int64_t life = 0;    // see PackedFile
    int64_t change = 0;  // that made `tag`; 0: unknown
    // The rest is not saved.
    LastChanges last_changes{};
    // Another program has written a replica's open file, probably by a checkpoint. That costs a
    // comparison of all pages. So each commit is written back at once, and the next checkpoint
    // writes nothing.
    bool has_other_writer = false;
    OldChanges old_changes{};
};

// Equals no tag of a pack, because those are odd.
inline int64_t tag_of_earlier_boot(int64_t tag) { return tag & ~int64_t{1}; }

// A quick test that succeeds only for a file without a WAL.
bool is_at_rest(const std::string& path, const FilePlace& place);
// The same. Requires: the caller has found no WAL before.
bool is_unchanged(const std::string& path, const FilePlace& place);
// True if the -wal of `path` surely has no frame that was written after `place`.
bool has_no_later_wal(const std::string& path, const FilePlace& place);
Status refuse_own_node(const std::string& path);  // invalid: `<path>-tanist` exists

// Pack::changed_since() for the known state.
Result<std::optional<PageList>> changed_in_pack(Pack& pack, const PackedFile& packed,
                                                const KnownFile& known);
// The pages of either side, up to `last`, in which file and pack may differ. Requires: one page
// size.
Result<PageList> suspect_pages(FileView& view, Pack& pack, const PackedFile& packed,
                               const KnownFile& known, uint32_t last);

// True if the pack has gone back behind the known state, and no diverged copy has that state.
Result<bool> is_taken_back(const Layout& layout, Pack& pack, const PackedFile& packed,
                           const KnownFile& known);

bool is_same_page(uint32_t pgno, const Bytes& one,
                  const Bytes& other);  // but for kChangeCountersAt
// Raises the change counter of `page_1` to that of the file which gets it. An idle connection with
// a rollback journal holds no lock, and trusts its cache whenever the counter has the value that it
// knows.
Status keep_change_counter(MutableBytes page_1, const LastChanges::Read& target);
// On a primary, such a counter would pass for a restore. Requires: equal page sizes.
Result<bool> has_lower_counter(FileView& view, Pack& pack, const PackedFile& packed);
// Those of `pages` that the view lacks or shows otherwise. Requires: the pack has them.
Result<PageList> differing_pages(FileView& view, Pack& pack, const PackedFile& packed,
                                 const PageList& pages);

class Ledger {
  public:
    explicit Ledger(Layout layout);
    // Fails if the ledger is empty only because its file could not be read.
    Status loaded() const { return loaded_; }

    KnownFile get(const std::string& name) const;
    void set(const std::string& name, const KnownFile& known);  // with tag 0: forgets the file
    void distrust(const std::string& name);  // as after a boot: every page is compared
    // invalid: the file has a node of its own, or is a hard link to a database of the group.
    Status refuse_if_served(const std::string& name) const;
    std::vector<std::string> names_of(int64_t identity) const;  // see FileStamp::identity()
    NameSet names() const;
    size_t size() const { return files_.size(); }
    const std::unordered_map<std::string, KnownFile>& files() const { return files_; }
    // `name` begins with a dot if the problem is not that of one database.
    void set_problem(const std::string& name, const Status& outcome);
    const std::map<std::string, std::string>& problems() const { return problems_; }
    std::string problem_of(const std::string& name) const {  // "": it has none
        return problems_.contains(name) ? problems_.at(name) : "";
    }
    NameSet directories_in_trouble() const;  // each has a problem under "./" and its name

    // Shows the counts, and saves what is due. After a failure a later call tries again.
    void publish(ControlGroup& shown);
    void save();
    bool is_saved() const { return !files_changed_; }

  private:
    Status save_files() const;
    Status save_problems() const;

    Layout layout_;
    Status loaded_ = ok_status();
    std::unordered_map<std::string, KnownFile> files_;
    std::set<std::pair<int64_t, std::string>> by_identity_;  // one entry for each of `files_`
    std::map<std::string, std::string> problems_;
    bool files_changed_ = false;
    bool saves_soon_ = false;
    Nanos save_took_{0};
    std::set<uint64_t> logged_;  // a hash of each problem that was logged...
    Instant logged_since_;       // ...since then
    bool all_fail_ = false;      // each database has a problem, so the node has one
    RateLimit all_fail_checks_{std::chrono::milliseconds(100)};
    bool problems_changed_ = true;
    Instant files_saved_;
    Instant problems_saved_;
};

}  // namespace tanist

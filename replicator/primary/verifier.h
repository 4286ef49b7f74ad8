// Compares the replicas' databases with this primary's, page by page, while writes go on.
//
// For each range of pages, the verifier sends its hashes to all replicas that stream. A replica
// answers with the pages that differ, and with the last record that its database shows. Pages are
// read at slightly different moments, so the log decides what a difference means:
//   - A record after the replica's answer changes the page: the replica will get the whole page.
//   - A record changed the page after the verifier began to read and before the replica's answer:
//     the range is compared again.
//   - No record explains the difference: the page differs.
// So no read transaction is needed. At the end, a replica without such pages equals this database
// at the position of the report, as soon as it has applied the log up to there.
//
// The file <db>-tanist/verified keeps a short form of the last report, for the status. Each
// replica gets its own result, because a promotion needs it when this node is gone. If the file
// cannot be written, the control block has the result, and the write is repeated.
//
// An order gets a whole comparison at full speed. Without an order, the verifier makes slow passes
// (pages/verify_schedule.h). Between the parts of a pass it needs neither the file nor the log.
//
// The work is done on a thread of its own, which starts with the first order, or at once if the
// databases are compared regularly.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "replicator/os/layout.h"
#include "replicator/os/mailbox.h"
#include "replicator/primary/capture_loop.h"
#include "replicator/primary/open_ask.h"
#include "replicator/primary/pages/page_access.h"
#include "replicator/primary/pages/page_changes.h"
#include "replicator/primary/pages/verify_schedule.h"
#include "replicator/wire/message.h"

namespace tanist {

class Packer;

class Verifier {
  public:
    // Sends a message to a member that is connected; otherwise the message is lost. Any thread.
    using Send = std::function<void(const std::string& endpoint, Body message)>;
    struct Order {
        std::string resync;  // first repair this member's database by a delta sync; "": none
        // Gets the report as a JSON object, on the verifier's thread.
        std::function<void(Result<std::string> report)> answer;
    };

    // `every`: how often the databases are compared without an order; zero: never. All references
    // must outlive this object.
    Verifier(const SqliteApi& api, Layout layout, Nanos every, Send send, Log& log,
             Control& control, CaptureLoop& capture);
    ~Verifier() { stop(); }
    // Call it when the replicas can be reached. A group's `packer` compares its files in each
    // pass, and must live until stop(). Null: a single database.
    void start(Packer* packer);
    // Cancels the present work, and answers waiting orders with an error. Idempotent.
    void stop();
    void order(Order order);                                // any thread
    bool has_order() const { return has_order_.load(); }    // any thread
    bool is_in_pass() const { return is_in_pass_.load(); }  // any thread
    // A replica's answer. Ship thread.
    void take(const std::string& endpoint, Lsn at, const SyncPages& differing);
    // The state of a member has changed. Ship thread. `is_asked`: the replica or an operator has
    // asked for this sync.
    void heard(const std::string& endpoint, PeerState state, bool is_asked, Lsn received);

  private:
    // One replica's database.
    struct Copy {
        std::string endpoint;
        std::string why_not;  // why it is not compared; "": it is
        Lsn shows;            // its applied LSN when the comparison began
        bool streams = false;
        bool applies_late = false;  // on purpose
        // Pages that differ, and the record that the replica's database showed then.
        std::map<uint32_t, Lsn> differing;
        uint64_t changing = 0;  // ranges that changed each time they were compared
    };
    struct Compared {
        std::string endpoint;
        Lsn at;
        std::vector<uint32_t> pages;
    };
    enum class Extent { whole, part };
    // One comparison.
    struct Work {
        Extent extent;
        std::vector<Copy> copies;
        PageAccess& access;
        std::unique_ptr<LogReader> log;
        PageChanges changes;
        Position end;  // up to which `changes` knows the log
    };
    struct Outcome {
        std::vector<Copy> copies;
        Position at;
        uint32_t next_page = 0;  // zero: the comparison has reached the end
        bool is_untold = false;  // the replicas get no verdict
    };

    Status begin();
    void run();
    Result<std::string> carry_out(const Order& order);
    Status resync(const std::string& endpoint);
    std::vector<Copy> replicas() const;
    std::vector<Copy> wait_for_replicas(Lsn since);
    Result<Outcome> compare_whole();
    void conclude(Outcome whole);
    void send_verdicts(const Outcome& outcome) const;
    Result<Outcome> compare_pages(std::vector<Copy> copies, uint32_t first, Extent extent);
    Result<Outcome> compare_since(Lsn since, std::vector<Copy> copies, uint32_t first,
                                  Extent extent);
    Status compare_range(Work& work, uint32_t first, uint32_t count);
    Result<std::vector<Copy*>> compare_once(Work& work, uint32_t first, uint32_t count,
                                            const std::vector<Copy*>& asked);
    std::vector<Compared> ask(const SyncAsk& ask, const std::vector<Copy*>& asked, Work& work);
    bool may_answer(const std::string& endpoint, Nanos waited) const;
    std::string why_no_answer(const std::string& endpoint) const;
    void keep_doubt_across_sync(Lsn received, bool is_asked) const;
    std::set<std::string> take_synced();
    Status may_go_on(Work& work) const;
    Status take_log(Work& work);
    Status take_visible(Work& work);
    void keep_result(const Outcome& outcome);
    Status write_result();
    std::string report_of(const Outcome& whole, Nanos took) const;
    Lsn committed() const { return Lsn(control_->committed_lsn.load(std::memory_order_acquire)); }
    Lsn committed_in_log() const;

    // verifier_pass.cc
    Nanos step_of_pass();
    Status compare_part(std::vector<Copy> copies, uint32_t first);
    Status confirm_difference(const std::vector<Copy>& suspects);
    Outcome with_earlier_finishers(Outcome part, const Json& before) const;
    void postpone(const std::string& endpoint, const std::string& reason);
    void finish_pass(const Outcome& whole);
    void keep_schedule() const;

    const SqliteApi& api_;
    Layout layout_;
    Nanos every_;
    std::optional<VerifySchedule> schedule_;  // nothing: only orders
    Instant step_due_{INT64_MAX};
    Send send_;
    Log& log_;
    Control& control_;
    CaptureLoop& capture_;
    Packer* packer_ = nullptr;
    Mailbox<Order> orders_;
    Mailbox<Compared> answers_;
    Mailbox<PeerState> states_;     // of the member that is being repaired
    std::mutex awaiting_;           // guards the next four
    std::set<std::string> synced_;  // since this comparison began
    std::string repaired_;
    OpenAsk open_ask_;
    SyncAsk sent_ask_;                        // its message, for a replica that comes back
    std::optional<ComparisonResult> unkept_;  // its write is repeated
    uint32_t asks_ = 0;
    std::atomic<bool> has_order_{false};
    std::atomic<bool> is_in_pass_{false};  // also in the pause between two parts
    std::once_flag begun_;
    std::thread thread_;
};

}  // namespace tanist

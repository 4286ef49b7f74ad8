// The replica's store thread. It appends the records that the net thread received, syncs all that
// arrived meanwhile with one fdatasync (group commit), and then reports them. Only this thread
// writes the log, with one exception: while it is idle, the net thread itself may store a few small
// records. Their sender may be waiting for them, and two thread wake-ups would take as long as the
// disk does.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>

#include "replicator/base/rate_limit.h"
#include "replicator/replica/receive/stall.h"
#include "replicator/replica/replica_state.h"

namespace tanist {

class LogWriter {
  public:
    explicit LogWriter(ReplicaShared& shared) : shared_(shared) {}
    ~LogWriter() { stop(); }
    void start() {
        thread_ = std::thread([this] { run(); });
    }
    void stop();  // on return everything handed over is durable; nothing is stored later

    // -- net thread.
    void hand_over(std::vector<StoreCommand>& commands);
    // Net thread. How long the store thread has finished none of the commands that wait for it.
    Nanos stall(Instant now) { return stall_.step(handled_.load(), handed_over_, now); }
    // Appends the records on the calling thread. False: the caller must hand them over. The events
    // for the receiver, also those of a later sync_here(), go to `to_net` after the store thread's
    // events. The receiver expects the answers in the order of its commands.
    bool append_here(std::vector<StoreCommand>& commands);
    void sync_here();
    // Wakes the apply thread, once the receiver has handled the events.
    void applies_now();

  private:
    void run();
    bool may_append_here(const std::vector<StoreCommand>& commands) const;
    void handle(receiver_action::AppendBegin& command);
    void handle(receiver_action::AppendPart& command);
    void handle(receiver_action::AppendImages& command);
    void handle(receiver_action::AppendFinish& command);
    void handle(receiver_action::AppendRun& command);
    void handle(receiver_action::EndRuns&) { runs_ = {}; }
    void handle(receiver_action::AppendAbandon& command);
    void handle(receiver_action::BeginSyncLog& command);
    void handle(receiver_action::DropSyncLog& command);
    void handle(receiver_action::KeepSyncLog& command);
    void handle(receiver_action::Adopt& command);
    void begin(const RecordHeader& header);
    void write(ByteView part);
    void finish(const RecordHeader& header);
    void report_written(uint64_t bytes);
    void report_appended(const RecordHeader& header);
    void fail(const Error& error);
    void pause_under_load();
    bool make_durable();
    Status sync_appended();
    void publish_durable();
    void begin_other_log();
    void keep_sync_log();
    void retain();
    Status check_room() const;

    ReplicaShared& shared_;
    // Numbers of commands handed over and handled. They are equal if the thread has nothing to do.
    uint64_t handed_over_ = 0;  // net thread
    std::atomic<uint64_t> handled_{0};
    Stall stall_;
    std::mutex working_;           // guards the log's writing end and the members below
    Nanos sync_took_{0};           // duration of the last sync
    bool failed_ = false;          // everything is ignored until the receiver abandons
    bool open_ = false;            // a record is between begin and finish
    bool appended_ = false;        // some records are not yet durable
    bool sync_is_due_ = false;     // a batch has ended inside a record, so it was not synced
    bool keep_is_due_ = false;     // keep_sync_log() failed and will be tried again
    uint64_t taken_bytes_ = 0;     // of the record being appended, not yet reported
    uint64_t unsynced_bytes_ = 0;  // of the records appended since the last sync
    uint64_t batch_bytes_ = 0;     // of the records that the last sync covered
    RunDecoder runs_;              // of the present session
    Instant sync_began_{0};
    RateLimit retention_{500ms};
    uint64_t bytes_since_retention_ = 0;
    Status room_ = ok_status();             // an error refuses the next record
    std::vector<ReceiverEvent> to_net_;     // reported together, before and after each sync
    std::atomic<Lsn> durable_published_{};  // to the apply thread
    std::thread thread_;
};

}  // namespace tanist

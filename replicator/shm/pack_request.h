// Tells a process the LSN that covers a commit to a database of a group. Requests go through a
// FIFO, and answers through the control block. Either may be lost, so the process repeats its
// request. If one side dies, the other has nothing to clean up.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "replicator/os/event.h"
#include "replicator/os/layout.h"
#include "replicator/shm/control_block.h"

namespace tanist {

struct PackRequest {
    std::string name;
    uint64_t inode = 0;            // if another file has the name, there is no answer
    bool release = false;          // answer when the file is settled and the engine has closed it
    bool is_for_position = false;  // the answer confirms no commit, so a fenced group gives it, too
    uint32_t ticket = 0;
};

// The asking side of one request. It covers every commit that was visible when it was made.
class PackQuestion {
  public:
    // `pipe` may be closed. It must outlive this object, and stays open for the next question.
    PackQuestion(const Layout& group, const Control& control, WakePipe& pipe, PackRequest request);
    std::optional<Lsn> answer(const Control& control);  // repeats the request if it is old
    // Sleeps until answer() should be called again, or until the timeout. Read `seen_tick` from
    // ack_tick before the last such call.
    void wait(const Control& control, uint32_t seen_tick, Nanos timeout) const;
    std::optional<Lsn> await(const Control& control, Nanos patience);

  private:
    void send(const Control& control);

    std::string path_;
    WakePipe* pipe_;
    PackRequest request_;
    Instant asked_;
    uint64_t earlier_answer_ = 0;  // in this ticket's entry of the block, before the request
    Instant repeat_at_;            // zero: not sent yet
};

// The files of a group that are not up to date, as its daemon last said. A name that begins with a
// dot stands for more than one database.
struct GroupProblem {
    // True for a problem of `database`, of its directory, or of the whole group.
    bool concerns(const std::string& database) const {
        if (!name.starts_with("./")) return name == database || name.starts_with('.');
        return name == "./" + database.substr(0, database.rfind('/') + 1);
    }
    std::string name;
    std::string sentence;
};
inline constexpr const char* kChangedBehindFence = ".fence";  // a GroupProblem::name
std::vector<GroupProblem> read_group_problems(const Layout& layout);
std::string unsaved_problems_of(const Layout& group);  // see ControlGroup::problems_unsaved
// For a request without an answer. refused: the daemon reports why it cannot take this file.
Status refuse_problem(const Layout& group, const Control& control, const std::string& name,
                      Instant asked);

std::vector<PackRequest> take_requests(const WakePipe& pipe);
void answer_requests(const Control& control, const std::vector<uint32_t>& tickets, Lsn lsn);

}  // namespace tanist

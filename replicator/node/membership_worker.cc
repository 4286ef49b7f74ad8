#include "replicator/node/membership_worker.h"

#include "replicator/node/command_answer.h"
#include "replicator/peer/membership.h"
#include "replicator/status/status.h"

namespace tanist {
namespace {

constexpr Nanos kAnswerWait = std::chrono::seconds(10);

std::string answer_to(const Layout& layout, const OperatorCommand& command) {
    const Status done = change_membership(layout, command);
    const Result<std::string> membership = done ? membership_json(layout) : done.error();
    Json json = membership ? success() : failure(membership.error());
    if (membership) json.update(Json::parse(*membership));
    return dump(json);
}

}  // namespace

void MembershipWorker::stop() {
    asked_.close();
    std::call_once(begun_, [] {});  // prevents a later start of the thread
    if (thread_.joinable()) thread_.join();
}

void MembershipWorker::put(OperatorCommand command, AdminServer::Answer answer) {
    std::call_once(begun_, [this] { thread_ = std::thread([this] { run(); }); });
    asked_.put({std::move(command), std::move(answer)});
}

void MembershipWorker::run() {
    while (!asked_.closed()) {
        for (Asked& asked : asked_.wait(kAnswerWait)) {
            if (asked_.closed()) return;
            at_work_.store(true);
            asked.answer(answer_to(layout_, asked.command));
            at_work_.store(false);
        }
    }
}

}  // namespace tanist

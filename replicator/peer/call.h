// One connection to a daemon, for a caller that waits for each answer.
#pragma once

#include "replicator/members/identity.h"
#include "replicator/wire/message.h"

namespace tanist {

class Call {
  public:
    // With `self`: over CURVE, and only the holder of `key` can answer.
    static Result<Call> open(const std::string& endpoint, const Identity* self = nullptr,
                             const NodeKey& key = {});
    void ask(Body question) { send_message(*link_, to_, ++session_, Epoch{}, std::move(question)); }
    // refused: see refusal(). unreachable: no answer has come yet; the message is `silent`.
    template <class Answer>
    Result<Answer> answer(Nanos patience, const std::string& silent) {
        const Result<Body> body = wait(patience, silent);
        if (!body) return body.error();
        if (const auto* wanted = std::get_if<Answer>(&*body)) return *wanted;
        return Error{Errc::corrupt, endpoint_ + " answered another question"};
    }
    RefuseCode refusal() const { return refusal_; }

  private:
    Result<Body> wait(Nanos patience, const std::string& silent);

    std::string endpoint_;
    std::unique_ptr<Link> link_;
    LinkId to_ = 0;
    uint64_t session_ = 0;
    RefuseCode refusal_{};
};

}  // namespace tanist

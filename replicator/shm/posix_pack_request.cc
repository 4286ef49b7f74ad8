#include <unistd.h>

#include "replicator/os/clock.h"
#include "replicator/os/owner.h"
#include "replicator/shm/pack_request.h"

namespace tanist {
namespace {

// Less than PIPE_BUF, so a request is written whole or not at all.
constexpr size_t kRequestBytes = 256;
constexpr Nanos kAskAgainAfter = std::chrono::milliseconds(90);
constexpr int kAnswerLsnBits = 48;

uint64_t answer_prefix(uint32_t ticket) {
    return uint64_t{ticket / ControlGroup::kAnswers} << kAnswerLsnBits;
}

}  // namespace

PackQuestion::PackQuestion(const Layout& group, const Control& control, PackRequest request)
    : pipe_(group.requests()), request_(std::move(request)) {
    request_.ticket = control->group.tickets.fetch_add(1);
    send();
}

void PackQuestion::send() {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(request_.ticket, request_.inode, request_.release);
    out.text(request_.name);
    bytes.resize(kRequestBytes);
    const ActingAsOwner owner(directory_of(pipe_));
    const Result<WakePipe> pipe = WakePipe::find(pipe_);
    if (pipe && ::write(pipe->fd(), bytes.data(), bytes.size()) > 0) sent_ = boot_now();
}

std::optional<Lsn> PackQuestion::answer(const Control& control) {
    const uint32_t ticket = request_.ticket;
    const uint64_t lsn =
        control->group.answers[ticket % ControlGroup::kAnswers].load() ^ answer_prefix(ticket);
    if (lsn != 0 && lsn >> kAnswerLsnBits == 0) return Lsn(lsn);
    if (boot_now() - sent_ >= kAskAgainAfter) send();
    return {};
}

std::optional<Lsn> PackQuestion::await(const Control& control, Nanos patience) {
    for (const Instant give_up = boot_now() + patience;;) {
        const uint32_t tick = control->ack_tick.load();
        const std::optional<Lsn> lsn = answer(control);
        if (lsn || boot_now() >= give_up) return lsn;
        control.wait_acks(tick, std::min(give_up - boot_now(), kAskAgainAfter), true);
    }
}

std::vector<PackRequest> take_requests(const WakePipe& pipe) {
    std::vector<PackRequest> requests;
    std::array<uint8_t, kRequestBytes> bytes;
    while (::read(pipe.fd(), bytes.data(), bytes.size()) == ssize_t{kRequestBytes}) {
        ByteReader in(bytes);
        PackRequest request;
        in.fields(request.ticket, request.inode, request.release);
        request.name = in.text(limits::kNameBytesMax);
        if (in.ok()) requests.push_back(std::move(request));
    }
    return requests;
}

void answer_requests(const Control& control, const std::vector<uint32_t>& tickets, Lsn lsn) {
    for (const uint32_t ticket : tickets)
        control->group.answers[ticket % ControlGroup::kAnswers] = answer_prefix(ticket) | lsn.value;
    control.bump_acks(true);
}

}  // namespace tanist

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "replicator/os/clock.h"
#include "replicator/os/owner.h"
#include "replicator/shm/pack_request.h"
#include "replicator/shm/poll_budget.h"

namespace tanist {
namespace {

// Less than PIPE_BUF, so a request is written whole or not at all.
constexpr size_t kRequestBytes = 256;
constexpr Nanos kAskAgainAfter = std::chrono::milliseconds(90);
constexpr Nanos kProblemCountsAfter = std::chrono::seconds(2);
constexpr int kAnswerLsnBits = 48;

std::atomic<uint64_t>& entry_of(const Control& control, uint32_t ticket) {
    return control->group.answers[ticket % ControlGroup::kAnswers];
}

uint64_t answer_prefix(uint32_t ticket) {
    return uint64_t{ticket / ControlGroup::kAnswers} << kAnswerLsnBits;
}

// The packer answers about in order, so neighbours share a bit. If each answer woke all writers,
// hundreds of them would take the packer's processor.
uint32_t futex_bit_of(uint32_t ticket) { return kAckBit >> (1 + ticket / 32 % 31); }

// A FIFO begins with room for 256 requests. It grows only when it is full, because all pipes of a
// user share a quota.
bool write_request(const WakePipe& pipe, ByteView bytes) {
    constexpr int kPipeBytesMax = 1 << 20;  // Linux allows every user this size by default
    const auto write = [&] { return ::write(pipe.fd(), bytes.data(), bytes.size()) > 0; };
    return write() ||
           (errno == EAGAIN && ::fcntl(pipe.fd(), F_SETPIPE_SZ, kPipeBytesMax) > 0 && write());
}

}  // namespace

PackQuestion::PackQuestion(const Layout& group, const Control& control, WakePipe& pipe,
                           PackRequest request)
    : path_(group.requests()), pipe_(&pipe), request_(std::move(request)), asked_(boot_now()) {
    request_.ticket = control->group.tickets.fetch_add(1);
    earlier_answer_ = entry_of(control, request_.ticket).load();
    send(control);
}

void PackQuestion::send(const Control& control) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.fields(request_.ticket, request_.inode, request_.release);
    out.text(request_.name);
    out.fields(request_.is_for_position);  // an earlier version sends a zero here
    bytes.resize(kRequestBytes);
    // If a request had no answer, the engine may read another FIFO of that name.
    if (!pipe_->is_open() || repeat_at_.ns != 0) {
        const ActingAsOwner owner(directory_of(path_));
        Result<WakePipe> found = WakePipe::find(path_);
        *pipe_ = found ? std::move(*found) : WakePipe();
    }
    if (!write_request(*pipe_, bytes)) *pipe_ = WakePipe();
    const Instant now = boot_now();
    if (repeat_at_.ns != 0) count_poll(control, now);
    repeat_at_ = now + poll_interval(control, kAskAgainAfter, now);
}

std::optional<Lsn> PackQuestion::answer(const Control& control) {
    const uint32_t ticket = request_.ticket;
    const uint64_t entry = entry_of(control, ticket).load();
    const uint64_t lsn = entry ^ answer_prefix(ticket);
    const bool fits = lsn != 0 && lsn >> kAnswerLsnBits == 0;
    const bool is_new = entry != earlier_answer_;  // a prefix repeats after 2^24 tickets
    if (fits && is_new) return Lsn(lsn);
    // The answer to another ticket may have overwritten this one, or an earlier one may equal it.
    if (fits || is_new) {
        if (const std::optional<Lsn> kept = control.kept_answer(ticket, asked_)) return kept;
    }
    if (boot_now() >= repeat_at_) send(control);
    return {};
}

void PackQuestion::wait(const Control& control, uint32_t seen_tick, Nanos timeout) const {
    control->ack_waiters.fetch_add(1);
    futex_wait_bits(&control->ack_tick, seen_tick, std::min(timeout, repeat_at_ - boot_now()),
                    futex_bit_of(request_.ticket));
    control->ack_waiters.fetch_sub(1);
}

std::optional<Lsn> PackQuestion::await(const Control& control, Nanos patience) {
    for (const Instant give_up = boot_now() + patience;;) {
        const uint32_t tick = control->ack_tick.load();
        const std::optional<Lsn> lsn = answer(control);
        const bool has_no_packer = static_cast<Role>(control->role.load()) == Role::replica;
        if (lsn || has_no_packer || boot_now() >= give_up) return lsn;
        wait(control, tick, give_up - boot_now());
    }
}

std::vector<GroupProblem> read_group_problems(const Layout& layout) {
    std::vector<GroupProblem> problems;
    const Result<Bytes> bytes = read_file(layout.problems(), 64u << 20);
    if (!bytes && bytes.error().code != Errc::not_found)
        return {{".problems", bytes.error().message}};
    for (ByteReader in(bytes ? ByteView(*bytes) : ByteView()); in.ok() && in.left() > 0;)
        problems.push_back({in.text(UINT16_MAX), in.text(UINT16_MAX)});
    return problems;
}

std::string unsaved_problems_of(const Layout& group) {
    return group.root() +
           " has problems that cannot be written down; see the daemon's log, and whether its disk "
           "is full";
}

// The report may be older than the request, so the packer gets time to try again.
Status refuse_problem(const Layout& group, const Control& control, const std::string& name,
                      Instant asked) {
    if (boot_now() - asked < kProblemCountsAfter) return ok_status();
    const std::string directory = "./" + name.substr(0, name.rfind('/') + 1);
    for (const auto& [about, sentence] : read_group_problems(group)) {
        if (about == name || about == directory || about == "." || about == ".group")
            return refused(sentence);
    }
    if (control->problem_topic.load() == Topic::capture) return refused(control.problem());
    if (control->group.problems_unsaved.load() != 0) return refused(unsaved_problems_of(group));
    return ok_status();
}

std::vector<PackRequest> take_requests(const WakePipe& pipe) {
    std::vector<PackRequest> requests;
    std::array<uint8_t, 16 * kRequestBytes> bytes;
    for (ssize_t got = bytes.size(); got == std::ssize(bytes);) {
        got = ::read(pipe.fd(), bytes.data(), bytes.size());
        for (ssize_t at = 0; at + ssize_t{kRequestBytes} <= got; at += kRequestBytes) {
            ByteReader in(ByteView(bytes).subspan(at, kRequestBytes));
            PackRequest request;
            in.fields(request.ticket, request.inode, request.release);
            request.name = in.text(limits::kNameBytesMax);
            in.fields(request.is_for_position);
            if (in.ok()) requests.push_back(std::move(request));
        }
    }
    return requests;
}

void answer_requests(const Control& control, const std::vector<uint32_t>& tickets, Lsn lsn) {
    uint32_t bits = 0;
    for (const uint32_t ticket : tickets) {
        static_cast<void>(control.keep_answer(ticket, lsn));  // at worst the request is repeated
        entry_of(control, ticket) = answer_prefix(ticket) | lsn.value;
        bits |= futex_bit_of(ticket);
    }
    control->ack_tick.fetch_add(1);
    if (bits != 0 && control->ack_waiters.load() != 0) futex_wake_bits(&control->ack_tick, bits);
}

}  // namespace tanist

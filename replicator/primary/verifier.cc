#include "replicator/primary/verifier.h"

#include <algorithm>

#include "replicator/base/text/json_text.h"
#include "replicator/group/packer.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

// A replica applies nothing while it hashes a range.
constexpr size_t kBytesTogether = 2u << 20;
constexpr int kComparisonsMax = 10;
constexpr Nanos kReplicaPatience = 30s;  // for one range
constexpr Nanos kReturnPatience = limits::kPeerSilentAfter + 2 * limits::kReconnectMax;
constexpr Nanos kConnectPatience = 5s;
constexpr Nanos kDeltaSyncPatience = 12h;  // no replica is compared meanwhile
constexpr Nanos kCapturePatience = 10s;
constexpr Nanos kPollAgain = 2ms;
constexpr Nanos kStateWait = 500ms;
constexpr size_t kPagesShown = 1000;
constexpr int kRetriesAfterFailure = 24;  // within the usual interval

// With ship=thread this thread runs during exit(), which would destroy a constant.
Error verifier_stops() { return {Errc::busy, "the daemon stops"}; }

std::string describe(const PeerReport& peer) {
    return std::string("it is ") + to_string(peer.state) +
           (peer.reason.empty() ? "" : ": " + peer.reason);
}

// For the status. A replica that was not compared keeps the difference that was found before.
void keep_result(const Layout& layout, const Json& report) {
    const Json before = verified_json(layout);
    Json kept{
        {"unix_ns", unix_now_ns()}, {"position", report["position"]}, {"replicas", Json::array()}};
    uint64_t total = 0;
    for (const Json& replica : report["replicas"]) {
        uint64_t pages = number(replica, "differing_pages");
        if (!flag(replica, "compared"))
            pages = std::max(pages, differing_pages_of(before, text(replica, "endpoint")));
        total += pages;
        kept["replicas"].push_back({{"endpoint", replica["endpoint"]},
                                    {"compared", replica["compared"]},
                                    {"differing_pages", pages}});
    }
    kept["differing_pages"] = total;
    const std::string text = json_line(kept) + "\n";
    if (Status written = replace_file(layout.verified(), view_of(text)); !written) {
        note(NoteLevel::warning, "the result of a comparison is not kept",
             {{"reason", written.error().message}});
    }
}

}  // namespace

Verifier::Verifier(const SqliteApi& api, Layout layout, Nanos every, Send send, Log& log,
                   Control& control, CaptureLoop& capture)
    : api_(api),
      layout_(std::move(layout)),
      every_(every),
      send_(std::move(send)),
      log_(log),
      control_(control),
      capture_(capture) {}

void Verifier::stop() {
    orders_.close();
    answers_.close();
    states_.close();
    std::call_once(begun_, [] {});  // prevents a later start of the thread
    if (thread_.joinable()) thread_.join();
}

Status Verifier::begin() {
    return try_thread(
        [this] { std::call_once(begun_, [this] { thread_ = std::thread([this] { run(); }); }); });
}

void Verifier::start(Packer* packer) {
    if (every_ == Nanos(0)) return;
    packer_ = packer;
    next_ = boot_now() + until_first();
    if (const Status begun = begin(); !begun)
        note(NoteLevel::warning, "replicas are not verified", {{"reason", begun.error().message}});
}

// A comparison that has reached no replica counts as a failure.
Nanos Verifier::interval() const {
    const Json last = verified_json(layout_);
    const Json& replicas = at(last, "replicas");
    const auto is_compared = [](const Json& replica) { return flag(replica, "compared"); };
    const bool has_failed =
        !replicas.empty() && std::none_of(replicas.begin(), replicas.end(), is_compared);
    return has_failed ? every_ / kRetriesAfterFailure : every_;
}

// The interval spans restarts, because engines may live for less than the interval. A time in the
// future proves no recent comparison.
Nanos Verifier::until_first() const {
    Result<FileStat> last = stat_path(layout_.verified());
    if (!last) last = stat_path(layout_.identity());  // a boot does not write it anew
    const Nanos age(last ? file_clock_ns() - last->modified_ns : 0);
    return std::clamp(interval() - std::chrono::abs(age), Nanos(0), every_);
}

void Verifier::order(Order order) {
    if (const Status begun = begin(); !begun) return order.answer(begun.error());
    orders_.put(std::move(order));
}

void Verifier::take(const std::string& endpoint, Lsn at, const SyncPages& differing) {
    const std::lock_guard lock(awaiting_);
    if (!open_ask_.takes(endpoint, differing)) return;
    answers_.put({endpoint, differing.ask, at, differing.pages});
}

void Verifier::run() {
    give_way(kShippingGivesWay);
    while (!orders_.closed()) {
        const Nanos left = std::clamp(next_ - boot_now(), Nanos(0), Nanos(1h));
        for (const Order& order : orders_.wait(left)) {
            at_work_.store(true);
            order.answer(carry_out(order));
        }
        if (boot_now() >= next_ && !orders_.closed()) compare_as_usual();
        at_work_.store(false);
    }
    for (const Order& order : orders_.take()) order.answer(verifier_stops());
}

Result<std::string> Verifier::carry_out(const Order& order) {
    if (!order.resync.empty()) TANIST_TRY(resync(order.resync));
    return compare();
}

void Verifier::heard(const std::string& endpoint, PeerState state) {
    const std::lock_guard lock(awaiting_);
    if (endpoint == repaired_) states_.put(state);
    // The ask was lost with its session. A sync may change the pages that are compared already.
    if (state == PeerState::syncing) open_ask_.awaited.erase(endpoint);
    if (state == PeerState::streaming && open_ask_.awaited.contains(endpoint))
        send_(endpoint, sent_ask_);
}

// A sync that is broken off does not begin again by itself, because the replica follows as before.
Status Verifier::resync(const std::string& endpoint) {
    const auto set_repaired = [&](const std::string& which) {
        const std::lock_guard lock(awaiting_);
        repaired_ = which;
        states_.take();
    };
    wait_for_replicas(Lsn(0));
    set_repaired(endpoint);
    send_(endpoint, NeedSync{"an operator ordered it"});
    std::optional<PeerState> after;  // the state after the sync
    bool begun = false;
    for (const Instant ordered = boot_now();
         !after && !orders_.closed() &&
         boot_now() - ordered < (begun ? kDeltaSyncPatience : kConnectPatience);) {
        for (const PeerState state : states_.wait(kStateWait)) {
            if (begun && !after && state != PeerState::syncing) after = state;
            begun = begun || state == PeerState::syncing;
        }
    }
    set_repaired("");
    if (orders_.closed()) return verifier_stops();
    if (after == PeerState::streaming) return ok_status();
    if (begun && !after) {
        return Error{Errc::busy,
                     endpoint + " still syncs; see: tanist status " + layout_.argument()};
    }
    return Error{
        Errc::unreachable,
        endpoint + (begun ? " failed or went away during the sync, or is held; see its status, and "
                            "run this again"
                          : " does not follow just now; see: tanist status " + layout_.argument())};
}

void Verifier::compare_as_usual() {
    at_work_.store(true);
    const Result<std::string> report = compare();
    const Nanos wait = report ? interval() : every_ / kRetriesAfterFailure;
    next_ = boot_now() + wait;
    if (packer_ != nullptr && wait == every_) packer_->compare_all();  // not at each retry
    if (report || orders_.closed()) return;
    note(NoteLevel::warning, "the replicas were not compared with this database",
         {{"database", layout_.db}, {"reason", report.error().message}});
}

// An engine that was just started is still connecting. A replica that streams has applied `since`
// soon, unless it applies late on purpose.
std::vector<Verifier::Copy> Verifier::wait_for_replicas(Lsn since) {
    for (const Instant give_up = boot_now() + kConnectPatience;; pause_for(kPollAgain)) {
        std::vector<Copy> copies;
        bool all = true;
        const uint64_t late = control_->late_peers.load();
        for (size_t i = 0; i < std::min<size_t>(control_->peers.load(), limits::kMembersMax); ++i) {
            const PeerReport peer = control_.peer(i);
            const bool streams = peer.state == PeerState::streaming;
            all = all && streams && (peer.applied >= since || (late >> i & 1) != 0);
            Copy& copy = copies.emplace_back();
            copy.endpoint = peer.endpoint;
            copy.shows = peer.applied;
            if (!streams) {
                copy.why_not = describe(peer);
            } else if (peer.applied < log_.base().position.lsn) {
                copy.why_not = "its database is so late that the log no longer has all it lacks";
            }
        }
        if ((all && !copies.empty()) || boot_now() >= give_up || orders_.closed()) return copies;
    }
}

Result<std::string> Verifier::compare() {
    // An engine that was just started knows of no committed record yet.
    const Lsn since = std::max(committed(), log_.base().position.lsn);
    capture_.set_verifier_needs(since);
    Result<std::string> report = compare_from(since);
    capture_.set_verifier_needs(Lsn(UINT64_MAX));
    return report;
}

Result<std::string> Verifier::compare_from(Lsn since) {
    const Instant began = boot_now();
    std::vector<Copy> copies = wait_for_replicas(since);
    if (copies.empty()) {
        return Error{Errc::not_found, layout_.db + " has no replicas to compare with"};
    }
    for (const Copy& copy : copies) {
        if (copy.why_not.empty()) since = std::min(since, copy.shows);
    }
    PageAccess access(api_, layout_.db, capture_.file_use());
    auto source = TANIST_TRY(access.open());
    auto db_pages = TANIST_TRY(source->db_pages());
    Work work{std::move(copies), access, log_.reader(), PageChanges(since, db_pages), {}};
    const auto together = static_cast<uint32_t>(kBytesTogether / source->page_bytes());
    // The page after the last one shows whether a replica's database is longer.
    for (uint32_t first = 1; first <= db_pages + 1; first += together) {
        TANIST_TRY(compare_range(work, first, together));
    }
    TANIST_TRY(take_visible(work));
    for (Copy& copy : work.copies) {
        std::erase_if(copy.differing, [&](const auto& page) {
            return work.changes.last_change(page.first) > page.second;
        });
        if (copy.why_not.empty() || !copy.differing.empty())
            send_(copy.endpoint, Verdict{copy.differing.size()});
    }
    return report_of(work, boot_now() - began);
}

Status Verifier::compare_range(Work& work, uint32_t first, uint32_t count) {
    // Read the log for each range, because retention drops its oldest records meanwhile.
    TANIST_TRY(take_log(work));
    std::vector<Copy*> asked;
    for (Copy& copy : work.copies) {
        if (copy.why_not.empty()) asked.push_back(&copy);
    }
    for (int tries = 0; tries < kComparisonsMax && !asked.empty(); ++tries) {
        asked = TANIST_TRY(compare_once(work, first, count, asked));
    }
    for (Copy* copy : asked) ++copy->changing;
    return ok_status();
}

// Returns the replicas whose range must be compared again.
Result<std::vector<Verifier::Copy*>> Verifier::compare_once(Work& work, uint32_t first,
                                                            uint32_t count,
                                                            const std::vector<Copy*>& asked) {
    const Lsn from = committed();
    SyncPageSource* source = TANIST_TRY(work.access.open());
    auto hashes = TANIST_TRY(source->hashes(first, count));
    const std::vector<Compared> answers =
        ask({++asks_, first, count, std::move(hashes)}, asked, work.access);
    TANIST_TRY(may_go_on(work));
    const bool differ = std::any_of(answers.begin(), answers.end(),
                                    [](const Compared& answer) { return !answer.pages.empty(); });
    if (differ) TANIST_TRY(take_visible(work));
    std::vector<Copy*> again;
    for (Copy* copy : asked) {
        const auto answer = std::find_if(answers.begin(), answers.end(), [&](const Compared& one) {
            return one.endpoint == copy->endpoint;
        });
        if (answer == answers.end()) {
            copy->why_not = why_no_answer(copy->endpoint);
            continue;
        }
        bool unsettled = false;
        for (const uint32_t page : answer->pages) {
            const Lsn changed = work.changes.last_change(page);
            if (changed > answer->at) continue;
            if (changed > from) {
                unsettled = true;
            } else {
                copy->differing[page] = answer->at;
            }
        }
        if (unsettled) again.push_back(copy);
    }
    return again;
}

std::vector<Verifier::Compared> Verifier::ask(const SyncAsk& ask, const std::vector<Copy*>& asked,
                                              const PageAccess& access) {
    {
        const std::lock_guard lock(awaiting_);
        open_ask_ = {ask.ask, ask.first, ask.count, {}};
        sent_ask_ = ask;
        for (const Copy* copy : asked) open_ask_.awaited.insert(copy->endpoint);
    }
    for (const Copy* copy : asked) send_(copy->endpoint, ask);
    std::vector<Compared> answers;
    const Instant began = boot_now();
    while (answers.size() < asked.size() && !answers_.closed() && !access.is_stale()) {
        for (Compared& answer : answers_.wait(kStateWait)) {
            if (answer.ask == ask.ask) answers.push_back(std::move(answer));
        }
        const bool awaited = std::any_of(asked.begin(), asked.end(), [&](const Copy* copy) {
            const auto is_its = [&](const Compared& one) { return one.endpoint == copy->endpoint; };
            return may_answer(copy->endpoint, boot_now() - began) &&
                   std::none_of(answers.begin(), answers.end(), is_its);
        });
        if (!awaited) break;
    }
    const std::lock_guard lock(awaiting_);
    open_ask_.awaited.clear();
    return answers;
}

// A comparison may take longer than the connections of a poor network last.
bool Verifier::may_answer(const std::string& endpoint, Nanos waited) const {
    const std::optional<PeerReport> peer = control_.peer_at(endpoint);
    if (!peer || peer->state == PeerState::syncing) return false;
    return waited < (peer->state == PeerState::streaming ? kReplicaPatience : kReturnPatience);
}

std::string Verifier::why_no_answer(const std::string& endpoint) const {
    const std::optional<PeerReport> peer = control_.peer_at(endpoint);
    if (peer && peer->state != PeerState::streaming) return describe(*peer);
    return "it did not answer; does it run this version?";
}

// Capture cannot open a restored file while this thread has the former one open.
Status Verifier::may_go_on(Work& work) const {
    if (orders_.closed()) return verifier_stops();
    TANIST_TRY(work.access.open());
    return ok_status();
}

// Waits until the log has everything that was visible when the last page was read.
Status Verifier::take_visible(Work& work) {
    TANIST_TRY(capture_.await_barrier(kCapturePatience, [&](Nanos time) {
        pause_for(time);
        return may_go_on(work);
    }));
    return take_log(work);
}

Status Verifier::take_log(Work& work) {
    work.end = log_.end().position;
    Status followed = work.changes.follow(*work.log, work.end.lsn);
    if (followed) return followed;
    return std::move(followed).error().in("the comparison was broken off, run it again");
}

std::string Verifier::report_of(const Work& work, Nanos took) const {
    Json report{{"database", layout_.db},
                {"position", to_string(work.end)},
                {"seconds", static_cast<double>(took.count()) / 1e9},
                {"differing_pages", 0},
                {"replicas", Json::array()}};
    uint64_t total = 0;
    for (const Copy& copy : work.copies) {
        total += copy.differing.size();
        std::vector<uint32_t> shown;
        for (const auto& [page, at] : copy.differing) {
            if (shown.size() < kPagesShown) shown.push_back(page);
        }
        report["replicas"].push_back({{"endpoint", copy.endpoint},
                                      {"compared", copy.why_not.empty()},
                                      {"reason", copy.why_not},
                                      {"differing_pages", copy.differing.size()},
                                      {"pages", shown},
                                      {"restless_ranges", copy.changing}});
        if (copy.differing.empty()) continue;
        note(NoteLevel::error, "a replica's database differs",
             {{"replica", copy.endpoint}, {"pages", std::to_string(copy.differing.size())}});
    }
    report["differing_pages"] = total;
    keep_result(layout_, report);
    return json_line(report);
}

}  // namespace tanist

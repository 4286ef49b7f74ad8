#include "replicator/primary/verifier.h"

#include <algorithm>

#include "replicator/base/text/json_text.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/status/differences.h"

namespace tanist {
namespace {

// A replica applies nothing while it hashes a range.
constexpr size_t kBytesTogether = 2u << 20;
constexpr Nanos kPartLasts = 200ms;
constexpr int kComparisonsMax = 10;
constexpr Nanos kReplicaPatience = 30s;  // for one range
constexpr Nanos kReturnPatience = limits::kPeerSilentAfter + 2 * limits::kReconnectMax;
constexpr Nanos kConnectPatience = 5s;
constexpr Nanos kDeltaSyncPatience = 12h;  // no replica is compared meanwhile
constexpr Nanos kCapturePatience = 10s;
constexpr Nanos kPollAgain = 2ms;
constexpr Nanos kStateWait = 500ms;
constexpr Nanos kWriteAgain = 1s;
constexpr size_t kPagesShown = 1000;

// With ship=thread this thread runs during exit(), which would destroy a constant.
Error verifier_stops() { return {Errc::busy, "the daemon stops"}; }

std::string describe(const PeerReport& peer) {
    return std::string("it is ") + to_string(peer.state) +
           (peer.reason.empty() ? "" : ": " + peer.reason);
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
      capture_(capture),
      unkept_(unkept_result(layout_, control)) {
    // An outdated result would count again after a removal of the file.
    if (!unkept_) control_.set_unkept_result({});
}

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

void Verifier::order(Order order) {
    if (const Status begun = begin(); !begun) return order.answer(begun.error());
    orders_.put(std::move(order));
}

void Verifier::take(const std::string& endpoint, Lsn at, const SyncPages& differing) {
    const std::lock_guard lock(awaiting_);
    if (!open_ask_.takes(endpoint, differing)) return;
    answers_.put({endpoint, at, differing.pages});
}

void Verifier::run() {
    give_way(kShippingGivesWay);
    while (!orders_.closed()) {
        const Nanos longest = unkept_ ? kWriteAgain : 1h;
        const Nanos left = std::clamp(step_due_ - boot_now(), Nanos(0), longest);
        for (const Order& order : orders_.wait(left)) {
            has_order_.store(true);
            order.answer(carry_out(order));
        }
        has_order_.store(false);
        if (unkept_ && write_result()) keep_schedule();
        if (boot_now() < step_due_ || orders_.closed()) continue;
        const Nanos pause = step_of_pass();
        step_due_ = boot_now() + pause;
    }
    for (const Order& order : orders_.take()) order.answer(verifier_stops());
}

Result<std::string> Verifier::carry_out(const Order& order) {
    if (!order.resync.empty() && path_exists(layout_.differs()))
        return refused(why_node_differs(layout_, Role::primary));
    if (!order.resync.empty()) TANIST_TRY(resync(order.resync));
    const Instant began = boot_now();
    const Outcome whole = TANIST_TRY(compare_whole());
    conclude(whole);
    return report_of(whole, boot_now() - began);
}

void Verifier::heard(const std::string& endpoint, PeerState state, bool is_asked, Lsn received) {
    if (state == PeerState::syncing) keep_doubt_across_sync(received, is_asked);
    const std::lock_guard lock(awaiting_);
    if (endpoint == repaired_) states_.put(state);
    // The ask was lost with its session. A sync may change the pages that are compared already.
    if (state == PeerState::syncing) {
        open_ask_.awaited.erase(endpoint);
        synced_.insert(endpoint);
    }
    if (state == PeerState::streaming && open_ask_.awaited.contains(endpoint))
        send_(endpoint, sent_ask_);
}

std::set<std::string> Verifier::take_synced() {
    const std::lock_guard lock(awaiting_);
    return std::exchange(synced_, {});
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
        endpoint + (begun ? " failed or went away during the sync, or is held (`tanist hold "
                            "--release` ends that); see its status, and run this again"
                          : " does not follow just now; see: tanist status " + layout_.argument())};
}

std::vector<Verifier::Copy> Verifier::replicas() const {
    std::vector<Copy> copies;
    const uint64_t late = control_->late_peers.load();
    for (size_t i = 0; i < std::min<size_t>(control_->peers.load(), limits::kMembersMax); ++i) {
        const PeerReport peer = control_.peer(i);
        Copy& copy = copies.emplace_back();
        copy.endpoint = peer.endpoint;
        // A group reports its slowest file. Its pack has at least the first record.
        copy.shows = std::max(peer.applied, Lsn(layout_.is_group() ? 1 : 0));
        copy.streams = peer.state == PeerState::streaming;
        copy.applies_late = (late >> i & 1) != 0;
        if (!copy.streams) {
            copy.why_not = describe(peer);
        } else if (copy.shows < log_.base().position.lsn) {
            copy.why_not = "its database is so late that the log no longer has all it lacks";
        }
    }
    return copies;
}

// An engine that was just started is still connecting. A replica that streams has applied `since`
// soon, unless it applies late on purpose.
std::vector<Verifier::Copy> Verifier::wait_for_replicas(Lsn since) {
    for (const Instant give_up = boot_now() + kConnectPatience;; pause_for(kPollAgain)) {
        std::vector<Copy> copies = replicas();
        const bool all = std::ranges::all_of(copies, [&](const Copy& copy) {
            return copy.streams && (copy.shows >= since || copy.applies_late);
        });
        if ((all && !copies.empty()) || boot_now() >= give_up || orders_.closed()) return copies;
    }
}

// An engine that was just started knows of no committed record yet.
Lsn Verifier::committed_in_log() const { return std::max(committed(), log_.base().position.lsn); }

Result<Verifier::Outcome> Verifier::compare_whole() {
    std::vector<Copy> copies = wait_for_replicas(committed_in_log());
    if (copies.empty()) {
        return Error{Errc::not_found, layout_.db + " has no replicas to compare with"};
    }
    return compare_pages(std::move(copies), 1, Extent::whole);
}

void Verifier::conclude(Outcome whole) {
    whole.is_untold |= path_exists(layout_.differs());  // this node is no measure
    if (!whole.is_untold) send_verdicts(whole);
    keep_result(whole);
    finish_pass(whole);
}

void Verifier::send_verdicts(const Outcome& outcome) const {
    for (const Copy& copy : outcome.copies) {
        if (copy.why_not.empty() || !copy.differing.empty())
            send_(copy.endpoint, Verdict{copy.differing.size()});
    }
}

Result<Verifier::Outcome> Verifier::compare_pages(std::vector<Copy> copies, uint32_t first,
                                                  Extent extent) {
    Lsn since = committed_in_log();
    for (const Copy& copy : copies) {
        if (copy.why_not.empty()) since = std::min(since, copy.shows);
    }
    capture_.set_verifier_needs(since);
    Result<Outcome> outcome = compare_since(since, std::move(copies), first, extent);
    capture_.set_verifier_needs(Lsn(UINT64_MAX));
    return outcome;
}

Result<Verifier::Outcome> Verifier::compare_since(Lsn since, std::vector<Copy> copies,
                                                  uint32_t first, Extent extent) {
    const Instant called = boot_now();
    take_synced();
    PageAccess access(api_, layout_.db, capture_.file_use());
    auto source = TANIST_TRY(access.open());
    auto db_pages = TANIST_TRY(source->db_pages());
    Work work{extent, std::move(copies), access, log_.reader(), PageChanges(since, db_pages), {}};
    TANIST_TRY(take_log(work));
    // A late replica makes these preparations long. They shall not take most of the time.
    const Instant began = boot_now();
    const auto part_is_over = [&] {
        const bool close_waits = control_->last_closes.load() != control_->last_closes_done.load();
        return close_waits || boot_now() - began >= std::max(kPartLasts, began - called);
    };
    const auto together = static_cast<uint32_t>(kBytesTogether / source->page_bytes());
    // The page after the last one shows whether a replica's database is longer.
    const uint64_t last = uint64_t{db_pages} + 1;
    uint64_t next = std::min<uint64_t>(first, last);
    do {
        TANIST_TRY(compare_range(work, static_cast<uint32_t>(next), together));
        next += together;
    } while (next <= last && (extent == Extent::whole || !part_is_over()));
    TANIST_TRY(take_visible(work));
    const std::set<std::string> synced = take_synced();
    for (Copy& copy : work.copies) {
        if (synced.contains(copy.endpoint)) {
            copy.why_not = "it began a sync during the comparison";
            copy.differing.clear();
        }
        std::erase_if(copy.differing, [&](const auto& page) {
            return work.changes.last_change(page.first) > page.second;
        });
    }
    return Outcome{std::move(work.copies), work.end, static_cast<uint32_t>(next > last ? 0 : next)};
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
        ask({++asks_, first, count, std::move(hashes)}, asked, work);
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
                                              Work& work) {
    {
        const std::lock_guard lock(awaiting_);
        open_ask_ = {ask.ask, ask.first, ask.count, {}};
        sent_ask_ = ask;
        for (const Copy* copy : asked) open_ask_.awaited.insert(copy->endpoint);
    }
    for (const Copy* copy : asked) send_(copy->endpoint, ask);
    std::vector<Compared> answers;
    const Instant began = boot_now();
    const auto is_awaited = [&] {
        const std::lock_guard lock(awaiting_);
        return std::ranges::any_of(open_ask_.awaited, [&](const std::string& endpoint) {
            return may_answer(endpoint, boot_now() - began);
        });
    };
    while (is_awaited() && !answers_.closed() && !work.access.is_stale()) {
        std::ranges::move(answers_.wait(kStateWait), std::back_inserter(answers));
        // A slow replica must not keep an unused database open. A restore meanwhile logs a GAP.
        if (work.extent == Extent::part && boot_now() - began >= kStateWait) work.access.close();
    }
    const std::lock_guard lock(awaiting_);
    open_ask_.awaited.clear();
    std::ranges::move(answers_.take(), std::back_inserter(answers));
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
    if (capture_.view().is_restored.load()) return Error{Errc::busy, kRestoredInUse};
    return take_log(work);
}

Status Verifier::take_log(Work& work) {
    work.end = log_.end().position;
    Status followed = work.changes.follow(*work.log, work.end.lsn);
    capture_.set_verifier_needs(work.end.lsn);
    if (followed) return followed;
    return std::move(followed).error().in("the comparison was broken off, run it again");
}

// A replica that the log cannot lead on takes this database's pages, and its equality then proves
// nothing. Any other sync is a repair: the replica is empty or damaged, or an operator has decided.
void Verifier::keep_doubt_across_sync(Lsn received, bool is_asked) const {
    if (received == Lsn(0) || !may_be_damaged_side(layout_, control_)) return;
    const auto reader = log_.reader();
    bool is_repair = is_asked;  // a replica also asks at a gap
    for (Lsn at = received, end = log_.end().position.lsn; is_repair && at < end; at = at.next()) {
        const Result<RecordHeader> header = reader->header_of(at.next());
        is_repair = header && header->kind != RecordKind::gap;
    }
    if (is_repair) return;
    if (const Status kept = keep_differs(layout_, true); !kept)
        note(NoteLevel::error, "a sync hides a difference", {{"reason", kept.error().message}});
}

// For the status. A replica that was not compared keeps the difference that was found before.
void Verifier::keep_result(const Outcome& outcome) {
    const Result<Json> kept = verified_json(layout_, &control_);
    // If the former result is unreadable, only a difference or a full comparison replaces it.
    const auto differs = [](const Copy& copy) { return !copy.differing.empty(); };
    const auto is_left_out = [](const Copy& copy) { return !copy.why_not.empty(); };
    if (!kept && std::ranges::any_of(outcome.copies, is_left_out) &&
        std::ranges::none_of(outcome.copies, differs))
        return;
    const Json before = kept ? *kept : Json();
    ComparisonResult result{.unix_ns = unix_now_ns(), .at = outcome.at, .replicas = {}};
    for (const Copy& copy : outcome.copies) {
        const bool compared = copy.why_not.empty();
        uint64_t pages = copy.differing.size();
        if (!compared) pages = std::max(pages, differing_pages_of(before, copy.endpoint));
        // A replica that has left during the comparison may have missed its verdict.
        const bool untold = copy.differing.empty() ? pages != 0 && is_untold(before, copy.endpoint)
                                                   : outcome.is_untold || !compared;
        result.replicas.push_back({copy.endpoint, pages, compared, untold});
        if (copy.differing.empty()) continue;
        note(NoteLevel::error, "a replica's database differs",
             {{"replica", copy.endpoint}, {"pages", std::to_string(copy.differing.size())}});
    }
    unkept_ = std::move(result);
    if (const Status written = write_result(); !written) {
        note(NoteLevel::warning, "the result of a comparison is not kept",
             {{"reason", written.error().message}});
    }
}

// A boot would lose a difference that the file lacks, so that is a problem of its own.
Status Verifier::write_result() {
    Status written = keep_verified(layout_, control_, *unkept_);
    std::string problem;
    for (const ComparisonResult::Replica& replica : unkept_->replicas) {
        if (written || replica.differing_pages == 0 || !control_.peer_at(replica.endpoint))
            continue;
        problem = "the database of " + replica.endpoint +
                  " differs from this one, and that result is not kept; make room for " +
                  layout_.verified() + ", or repair its disk";
    }
    control_.set_problem(Topic::comparison, problem);
    if (written) unkept_.reset();
    return written;
}

std::string Verifier::report_of(const Outcome& whole, Nanos took) const {
    Json report{{"database", layout_.db},
                {"position", to_string(whole.at)},
                {"seconds", static_cast<double>(took.count()) / 1e9},
                {"differing_pages", 0},
                {"replicas", Json::array()}};
    uint64_t total = 0;
    for (const Copy& copy : whole.copies) {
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
    }
    report["differing_pages"] = total;
    return json_line(report);
}

}  // namespace tanist

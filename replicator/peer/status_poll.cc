#include "replicator/peer/status_poll.h"

#include <algorithm>
#include <array>

#include "replicator/base/hash.h"
#include "replicator/base/text/json_text.h"
#include "replicator/base/text/printable.h"
#include "replicator/os/this_process/limits.h"
#include "replicator/peer/peer_auth.h"
#include "replicator/wire/address/endpoint_probe.h"
#include "replicator/wire/address/resolver.h"
#include "replicator/wire/message.h"

namespace tanist {
namespace {

// A promise lasts seconds. A larger number is not a valid answer.
constexpr double kWithholdsSecondsMax = 86'400;

// A dying process drops connections shortly before its port refuses them: probe again. A
// ConnectionLimiter that bars this node drops them for minutes: stop soon.
constexpr std::array<Nanos, 3> kProbesAgainAfter = {10ms, 40ms, 160ms};
constexpr Nanos kConnectPoll = 5ms;

constexpr Instant kNever{INT64_MAX};

// A member that has not answered yet.
struct Question {
    LinkId link = 0;
    PolledStatus* answer = nullptr;
    EndpointProbe probe;
    Instant give_up{0};
    size_t probes_again = 0;
    Instant probes_at = kNever;  // time of the next probe
    Nanos round_trip{0};  // at most: the delay of the connection, then that of the first byte
};

// All open questions.
class Poll {
  public:
    Poll(Link& link, Instant began) : link_(link), began_(began) {}

    void ask(PeerAuth& peer_auth, const Member& member, Nanos patience, PolledStatus& answer) {
        EndpointProbe probe(answer.endpoint);
        if (probe.poll() == EndpointProbe::Seen::refused) return;
        auto to = peer_auth.connect(member);
        if (!to && lacks_descriptors(to.error())) answer.asked = to.error();
        if (!to) answer.obstacle = to.error().message;
        if (!to || !send_message(link_, *to, 0, Epoch{}, StatusAsk{})) return;
        asked_.push_back({*to, &answer, std::move(probe), began_ + patience});
    }

    void run() {
        for (poll(); !asked_.empty(); poll()) {
            std::vector<int> probes;
            Instant until = kNever;
            for (const Question& question : asked_) {
                if (question.probe.fd() >= 0) probes.push_back(question.probe.fd());
                until = std::min({until, end_of(question), question.probes_at});
                if (question.probe.is_connecting())
                    until = std::min(until, boot_now() + kConnectPoll);
            }
            link_.wait(probes, std::max(until - boot_now(), Nanos(0)));
            while (auto incoming = link_.receive()) take(*incoming);
        }
    }

  private:
    // A shorter patience is meant for machines that are off. A proxy may accept a connection for
    // one and then drop it, so an earlier acceptance does not count.
    Instant end_of(const Question& question) const {
        if (!question.probe.is_accepted()) return question.give_up;
        return std::max({question.give_up, began_ + kPollPatience,
                         began_ + first_answer_within(question.round_trip)});
    }

    void take(const Incoming& incoming) {
        const auto at = std::find_if(asked_.begin(), asked_.end(), [&](const Question& question) {
            return question.link == incoming.from;
        });
        auto envelope = decode_envelope(incoming.envelope);
        if (at == asked_.end() || !envelope) return;
        const Result<Body> body = decode_body(*envelope, incoming.body.bytes());
        if (body && envelope->type == MessageType::refuse)
            at->answer->obstacle = at->answer->endpoint + ": " + std::get<Refuse>(*body).text;
        if (envelope->type != MessageType::status) return;
        if (body) read_status(std::get<StatusText>(*body).json, envelope->epoch, *at->answer);
        asked_.erase(at);
    }

    // Reads the probes, and removes the questions that are given up.
    void poll() {
        const Instant now = boot_now();
        const auto ends = [&](const Question& question) { return now >= end_of(question); };
        const Status room =
            std::ranges::any_of(asked_, ends) ? check_room_for_descriptors(1) : ok_status();
        std::erase_if(asked_, [&](Question& question) {
            if (now >= question.probes_at) {
                question.probe = EndpointProbe(question.answer->endpoint);
                question.probes_at = kNever;
            }
            const bool hoped = question.probe.fd() >= 0;
            const auto seen = question.probe.poll();
            if ((question.probe.is_accepted() && question.round_trip == 0s) ||
                (hoped && seen == EndpointProbe::Seen::greeted))
                question.round_trip = now - began_;
            question.answer->runs |= seen == EndpointProbe::Seen::greeted;
            const bool again = question.probes_again < kProbesAgainAfter.size();
            const bool due = question.probes_at != kNever;
            if (seen == EndpointProbe::Seen::dropped && again && !due)
                question.probes_at = now + kProbesAgainAfter[question.probes_again++];
            // libzmq does not report that it gets no descriptor for a connection.
            if (ends(question) && !room) question.answer->asked = room;
            return seen == EndpointProbe::Seen::refused || ends(question);
        });
    }

    Link& link_;
    Instant began_;
    std::vector<Question> asked_;
};

std::vector<std::string> unreached_endpoints(const std::vector<PolledStatus>& answers) {
    std::vector<std::string> endpoints;
    for (const PolledStatus& answer : answers) {
        if (!answer.reached) endpoints.push_back(answer.endpoint);
    }
    return endpoints;
}

std::optional<Nanos> read_heard_open(const Json& json) {
    const std::chrono::duration<double> age(real(json, "primary_open_seconds_ago").value_or(-1));
    if (age < 0s || age >= limits::kPeerSilentAfter) return {};
    return std::chrono::duration_cast<Nanos>(age);
}

void read_links(const Json& json, PolledStatus& into) {
    const char* state = text(json, "link") == "connected" ? "primary" : "streaming";
    for (const Json& member : at(json, "members")) {
        if (text(member, "state") == state) into.sessions.push_back(text(member, "name"));
        if (text(member, "state") == "primary") into.primary_key = text(member, "key");
    }
    for (const Json& replica : at(json, "replicas")) {
        if (text(replica, "state") == "connecting" &&
            real(replica, "heard_seconds_ago").value_or(1e9) > 3)
            into.unconnected.push_back(text(replica, "endpoint"));
    }
    into.reaches = at(json, "reaches");
}

// A name that begins with a dot stands for no single database.
std::string find_late_database(const Json& status) {
    for (const Json& one : at(at(status, "databases"), "problems")) {
        if (!text(one, "name").starts_with('.')) return text(one, "problem");
    }
    return "";
}

void read_failover(const Json& failover, PolledStatus& into) {
    into.elected = Epoch(number(failover, "epoch"));
    into.holder = text(at(failover, "holder"), "key");
    into.leads = text(failover, "role") == "primary";
    into.open = into.open && text(failover, "gate") == "open";
    into.data_needed = number(failover, "data_needed");
    into.suspect = flag(failover, "suspect");
    const Json& policy = at(failover, "policy");
    into.policy = {Epoch(number(policy, "epoch")), number(policy, "step")};
    into.policy_k = number(policy, "k");
    if (const auto at = parse_position(text(failover, "watermark"))) into.watermark = *at;
    std::string config = text(failover, "config");
    std::ranges::replace(config, '.', ':');
    if (const auto id = parse_position(config)) into.voters = {id->epoch, id->lsn.value};
    for (const Json& voter : at(failover, "voters"))
        into.addresses[text(voter, "key")] = text(voter, "endpoint");
    const size_t data = std::ranges::count_if(
        at(failover, "voters"), [](const Json& voter) { return !flag(voter, "witness"); });
    into.is_replaceable =
        data > std::max<size_t>(into.data_needed, 2) && !flag(at(failover, "policy"), "paused");
    into.promise_seconds = real(failover, "promise_seconds").value_or(0);
    into.leaderless = flag(failover, "leaderless");
    into.blocks_election = flag(failover, "blocks_election");
    into.lost_hard_state = flag(failover, "lost_ballot");
    const double seconds = real(failover, "withholds_seconds").value_or(0);
    if (seconds > 0 && seconds < kWithholdsSecondsMax)
        into.withholds = Nanos(static_cast<int64_t>(seconds * 1e9));
}

void read_archive(const Json& json, PolledStatus& into) {
    into.lacks_archive = flag(json, "lacks_archive");
    into.lacks_store = flag(json, "lacks_store");
    into.lacks_command = flag(json, "lacks_command");
    into.archive_problem = text(at(json, "problems"), "archive");
    const uint64_t first = number(at(json, "log"), "first");  // zero: the log is empty
    into.log_first = Lsn(first != 0 ? first : number(at(json, "log"), "end") + 1);
}

bool is_set_back(const Json& status, Epoch of_log) {
    return flag(status, "set_back") ||
           (status.contains("set_back_in") && of_log.value <= number(status, "set_back_in"));
}

LastRecord read_last_record(const Json& last) {
    const auto position = parse_position(text(last, "position"));
    return position ? LastRecord{*position, number(last, "chain_hash")} : LastRecord{};
}

void read_log(const Json& json, PolledStatus& into) {
    const Json& log = at(json, "log");
    // The epoch of the last record, not the highest epoch that the node has seen.
    const auto position = parse_position(text(json, "position"));
    into.log_end = {position ? position->epoch : Epoch(0), Lsn(number(log, "end"))};
    // A primary that was restored to an older state has reused the positions of its lost records.
    into.suspect = into.is_set_back = is_set_back(json, into.log_end.epoch);
    if (into.is_set_back) into.log_end = {};
    if (!into.is_set_back) into.last = read_last_record(at(json, "last_record"));
    into.durable = Lsn(number(log, "durable"));
}

}  // namespace

LastRecord LastRecord::of(const LogPoint& point) {
    return {point.position, hash64(point.chain.bytes)};
}

void read_status(const std::string& status, Epoch epoch, PolledStatus& into) {
    const Json json = parse_json(status);
    if (!json.is_object()) return;
    into.reached = true;
    into.is_incomplete = !json.contains("log");
    into.cluster = text(json, "cluster");
    into.group = text(json, "group");
    into.role = text(json, "role");
    into.epoch = epoch;
    read_log(json, into);
    into.applied = Lsn(number(json, "applied"));
    into.late = at(json, "late").is_object();
    into.held = flag(at(json, "late"), "held");
    // An earlier version reports no "data". It has "sync" while it copies pages.
    into.whole = into.role != "witness" &&
                 (json.contains("data") ? text(json, "data") == "whole" : !json.contains("sync"));
    // With manual failover no hard state shows a lost log. An earlier version has no flag for it.
    into.suspect |= flag(json, "log_lost") || (!into.whole && into.applied > into.log_end.lsn);
    into.open = into.role == "primary" && at(json, "lease") != 0;
    into.fence_lacks_mark = flag(json, "fence_lacks_mark");
    into.opening = flag(json, "opening");
    into.has_unpacked_commits = number(at(json, "databases"), "pending") != 0 &&
                                number(at(json, "data_at_risk"), "transactions") != 0;
    into.lacks_commits = flag(json, "log_lacks_commits");
    into.superseded = json.contains("superseded_by");
    into.primary_end = Lsn(number(json, "primary_end"));
    if (const auto at = parse_position(text(json, "primary_synced"))) into.primary_synced = *at;
    into.key = text(json, "key");
    const Json& list = at(json, "member_list");
    into.list = {Epoch(number(list, "epoch")), number(list, "version")};
    into.members = text(list, "digest");
    into.apply_stalled_seconds = real(json, "apply_stalled_seconds").value_or(0);
    into.differs = text(at(json, "problems"), "differs");
    into.engine_problem = text(at(json, "problems"), "engine");
    into.heard_open = read_heard_open(json);
    into.may_be_removed = into.role == "replica" && (at(json, "problems").contains("removed") ||
                                                     !real(json, "primary_heard_seconds_ago"));
    into.unready = text(json, "unready");
    into.unfit = text(json, "unfit");
    into.late_database = into.role == "replica" ? find_late_database(json) : "";
    into.stock_connections = text(json, "stock_connections");
    read_archive(json, into);
    into.lacks_max_lag = flag(json, "lacks_max_lag");
    into.lacks_on_promote = flag(json, "lacks_on_promote");
    into.lacks_encryption = flag(json, "lacks_encryption");
    into.nofailover = flag(json, "nofailover");
    into.keep = std::chrono::milliseconds(number(json, "keep_ms"));
    into.problems = at(json, "problems");
    into.cannot_vote = text(json, "cannot_vote");
    into.forgot_voters = flag(json, "forgot_voters");
    into.database = text(json, "database");
    read_links(json, into);
    const Json& rule = at(json, "commit_rule");
    into.unmet = text(rule, "unmet");
    const bool fails = text(rule, "on_timeout") != "degrade";
    const auto ack =
        parse_ack_rule(text(json, "ack_as_primary") + (fails ? text(rule, "ack") : ""));
    if (ack) into.ack = *ack;
    into.needed =
        static_cast<uint8_t>(number(into.role == "replica" ? json : rule, "needed_by_connections"));
    const Json& failover = at(json, "failover");
    into.votes = failover.is_object();
    if (into.votes) read_failover(failover, into);
}

std::string what_successor_lacks(const Json& status, const Settings& settings,
                                 const std::string& name, const PolledStatus& said) {
    PolledStatus own;
    read_status(json_line(status), Epoch{}, own);
    std::string lacks;
    const auto add = [&](const std::string& what) {
        lacks += (lacks.empty() ? "" : "; also, ") + name + what;
    };
    // With automatic failover, the voters impose their durable copies on every primary.
    const uint64_t k = number(at(at(status, "failover"), "policy"), "configured_k");
    const AckLevel level = k > 0 ? std::max(said.ack.level, AckLevel::durable) : said.ack.level;
    const auto replicas = static_cast<uint32_t>(at(status, "replicas").size());
    const uint64_t copies = std::max<uint64_t>(k, replicas_needed(said.ack, replicas));
    if (level < own.ack.level || copies < replicas_needed(own.ack, replicas)) {
        add(" does not enforce ack=" + to_string(own.ack) +
            ", so a commit there may succeed with less; give it this node's ack and on_timeout");
    }
    const std::string max_lag = text(at(status, "commit_rule"), "max_lag");
    if (said.lacks_max_lag && !max_lag.empty() && max_lag != to_string(LagBound{}))
        add(" has no max_lag, so its replicas may lag without a bound; give it this node's");
    if (said.lacks_on_promote && !settings.hooks.on_promote.empty())
        add(" has no on_promote, so no hook runs when it leads; give it this node's hooks");
    if (said.lacks_encryption && settings.encrypt_at_rest)
        add(" has no encrypt_at_rest, so its log is plain; give it this node's setting");
    const std::chrono::milliseconds in_force(number(at(status, "archive"), "keep_ms"));
    if (settings.archive.location && said.keep.count() > 0 &&
        said.keep < std::max(settings.archive.keep, in_force))
        add(" has keep = " + duration_text(said.keep) +
            ", so it deletes older backups when it leads; give it this node's keep");
    for (const char* kind : {"failover", "settings", "encryption", "directory"}) {
        // A problem of the whole cluster is in this node's status, too.
        if (!text(said.problems, kind).empty() && !at(status, "problems").contains(kind))
            add(" has a problem: " + text(said.problems, kind));
    }
    if (!said.cannot_vote.empty()) add(" cannot store a vote: " + said.cannot_vote);
    const Json& archive = at(status, "archive");
    const bool has_command =
        archive.is_object() && (flag(archive, "has_command") || !archive.contains("base"));
    if (archive.is_object() &&
        (said.lacks_archive || (said.lacks_store && archive.contains("base")))) {
        add(" has no archive, so nothing is archived while it leads; give it this node's archive "
            "settings");
    } else if (said.lacks_command && has_command) {
        add(" has no archive_command, so that command gets nothing while it leads");
    } else if (!text(archive, "failing").empty()) {
        add(" cannot archive the records from before its last sync, and archiving fails here; "
            "the archive may get a gap");
    } else if (archive.is_object() && !said.archive_problem.empty()) {
        add(" has a problem with its archive: " + said.archive_problem);
    }
    // The first record is a GAP, without data.
    const uint64_t archived = std::max<uint64_t>(1, number(archive, "through"));
    if (has_command && said.log_first.value > archived + 1) {
        add(" lacks the records before " + std::to_string(said.log_first.value) +
            ", and archive_command has not got them all; if it leads, archive this node's log by "
            "hand");
    }
    return lacks;
}

Status check_asked(std::span<const PolledStatus> answers) {
    for (const PolledStatus& answer : answers) {
        if (!answer.reached && !answer.asked)
            return Error(answer.asked.error()).in("this node cannot ask " + answer.endpoint);
    }
    return ok_status();
}

std::vector<Member> unreached_by(const PolledStatus& said, std::vector<Member> members) {
    std::erase_if(members, [&](const Member& member) {
        // A new member probes its own endpoint until the list has its key.
        return said.key == to_string(member.key) ||
               at(said.reaches, member.endpoint.c_str()) != false;
    });
    return members;
}

std::string say_unreached(const std::vector<Member>& members) {
    std::string words = "does not reach";
    for (const Member& member : members)
        words +=
            (&member == &members.front() ? " " : ", ") + member.name + " at " + member.endpoint;
    return words + ", and a change of the primary needs that link" +
           (members.empty() ? "" : advise_on_family(members.front().endpoint));
}

std::string remedy_for_unreached(const Layout& layout, const Member& member) {
    return "open that port, or give an address that all members reach: tanist members move " +
           layout.argument() + " " + shell_word(member.name) + " ADDRESS";
}

// A primary may live if it has no address, or if it runs and does not admit this node.
bool may_all_be_removed(const MemberList& list, std::span<const PolledStatus> answers) {
    const Member* primary = list.node_of(list.author);
    if (primary == nullptr) return false;
    bool may_live = primary->endpoint.empty();
    for (const PolledStatus& answer : answers) {
        if (answer.reached && (!answer.may_be_removed || answer.key == to_string(primary->key)))
            return false;
        may_live |= answer.runs && answer.endpoint == primary->endpoint;
    }
    return may_live;
}

std::vector<PolledStatus> poll_status(const Layout& layout, const Settings& settings,
                                      const std::vector<Member>& members, Nanos patience) {
    std::vector<PolledStatus> answers(members.size());
    for (size_t i = 0; i < members.size(); ++i) answers[i].endpoint = members[i].endpoint;
    PeerAuth peer_auth(layout, settings);
    if (members.empty()) return answers;
    if (const Status opened = peer_auth.open(); !opened) {
        for (PolledStatus& answer : answers) answer.asked = opened;
        return answers;
    }
    // Silence at an outdated address says nothing about a member, so a new one is asked, too.
    std::vector<std::vector<std::string>> tried(members.size());
    for (const auto await : {await_lookups, await_slow_lookups}) {
        await(unreached_endpoints(answers));
        Poll poll(peer_auth.link(), boot_now());
        for (size_t i = 0; i < members.size(); ++i) {
            std::vector<std::string> addresses = resolve(members[i].endpoint).endpoints;
            if (answers[i].reached || std::ranges::is_permutation(addresses, tried[i])) continue;
            tried[i] = std::move(addresses);
            poll.ask(peer_auth, members[i], patience, answers[i]);
        }
        poll.run();
    }
    return answers;
}

}  // namespace tanist

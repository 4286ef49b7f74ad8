#include "replicator/node/node.h"

#include <future>
#include <map>

#include "failover/core/values/message.h"
#include "replicator/base/text/printable.h"
#include "replicator/config/commit_settings.h"
#include "replicator/config/host_name.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/primary_endpoint.h"
#include "replicator/group/directory.h"
#include "replicator/group/whole_group.h"
#include "replicator/members/identity.h"
#include "replicator/members/log_key.h"
#include "replicator/members/setup.h"
#include "replicator/node/copy_commands.h"
#include "replicator/node/role/own_voters.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/os/this_process/program.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/peer/local/log_options.h"
#include "replicator/process/daemonize.h"
#include "replicator/replica/outside_writes.h"
#include "replicator/status/settings_in_force.h"
#include "replicator/status/silence.h"
#include "replicator/status/status.h"
#include "replicator/wire/limits/heap_guard.h"

namespace tanist {
namespace {

constexpr Nanos kPollSoon = 20ms;    // while watching an application, or waiting for answers
constexpr Nanos kPollEvery = 500ms;  // otherwise
constexpr const char* kDaemonStops =
    "the daemon is stopping, and may first wait for its replicas; see its log";

// A dry run waits a second for a silent member, and an election waits for the same thread. So equal
// dry runs of one round share one answer, and follow the other orders.
std::vector<NodeOrder> merge_dry_runs(std::vector<NodeOrder> orders) {
    std::vector<NodeOrder> merged;
    std::map<std::string, std::vector<node_order::Command>> dry_runs;
    for (NodeOrder& order : orders) {
        auto* command = std::get_if<node_order::Command>(&order);
        if (command == nullptr || !command->asked.dry_run) {
            merged.push_back(std::move(order));
            continue;
        }
        OperatorCommand question = command->asked;
        question.ticket = question.who = "";  // both were checked, and no plan depends on them
        dry_runs[operator_command_json(question)].push_back(std::move(*command));
    }
    for (const auto& [json, equal] : dry_runs) {
        const auto answer_all = [commands = equal](const Json& answer) {
            for (const node_order::Command& command : commands) command.answer(answer);
        };
        merged.emplace_back(node_order::Command{equal.front().asked, answer_all});
    }
    return merged;
}

}  // namespace

// -- the start

Result<std::unique_ptr<Node>> Node::start(const SqliteApi& api, NodeOptions options) {
    // If the start fails, the destructor stops what has begun.
    std::unique_ptr<Node> node(new Node(api, std::move(options)));
    Status started = node->open();
    if (started) started = node->start_threads();
    if (started) return node;
    Error error = std::move(started).error();
    if (error.is_bad_read) error.message += "; if that lasts, see \"A bad block\" in docs/files.md";
    // Nobody reads the output of an engine that an application started.
    const Topic topic = error.code == Errc::corrupt ? Topic::damage : Topic::other;
    if (node->control_) node->control_.reset_problems(topic, error.message);
    return error;
}

Status Node::open() {
    auto found = read_node_file(layout_.node());
    const bool fresh = !found && found.error().code == Errc::not_found;
    if (!found && !fresh) return std::move(found).error();
    if (found && found->role != Role::replica) TANIST_TRY(refuse_copy(layout_, *found));
    if (fresh || found->role == Role::replica)
        found = set_up_replica(layout_, fresh && options_.replace);
    if (found && found->role == Role::witness) found = set_up_witness(layout_);
    const Viewer by = options_.stands_in ? Viewer::engine : Viewer::service;
    if (found && found->role != Role::replica)
        found = keep_directory(layout_, by);  // notes a restore
    if (!found) return std::move(found).error();
    if (options_.replace)
        note(NoteLevel::warning, "remove --replace after the first sync: a primary refuses it");
    ship_lock_ = TANIST_TRY(ShipLock::take(layout_.ship_lock()));
    // A killed process may have renamed files here. They must be durable from now on.
    TANIST_TRY(sync_directory(layout_.directory));
    delete_unfinished_copies(layout_);
    // Another process may have changed the file before this one got the lock.
    TANIST_TRY(role_.read_again());
    TANIST_TRY(load_or_create_identity(layout_.identity()));
    TANIST_TRY(prepare_member_list(layout_, options_.settings, role_.file().role));
    const NodeKey key = TANIST_TRY(finish_key_change(layout_));
    control_ = TANIST_TRY(Control::open(layout_.control(), true, false));
    control_->primary_heard_ns.store(0);  // this node may have been removed while it was down
    control_.set_notice(Topic::stop, "");
    control_.show_use();
    TANIST_TRY(open_log_key());
    if (layout_.is_group()) allow_many_descriptors();  // a port takes its share from this limit
    // libzmq starts its threads with the first socket. They inherit the priority of the thread that
    // creates the socket.
    Status listening = ok_status();
    std::thread([&] {
        give_way(role_.file().role == Role::replica ? replica_gives_way(layout_, options_.settings)
                                                    : kShippingGivesWay);
        listening = refuse_second_instance(layout_, options_.settings, key, control_);
        if (listening) listening = bind();
    }).join();
    TANIST_TRY(std::move(listening));
    TANIST_TRY(options_.check_start());
    if (options_.replace && role_.file().role == Role::replica)
        TANIST_TRY(set_up_replica(layout_, true));
    const CommitPolicy& commit = options_.settings.commit;
    control_->ack_as_primary = commit.on_timeout == OnTimeout::degrade ? 0 : pack(commit.rule);
    control_->settings_read = {static_cast<uint32_t>(process_id()), options_.settings.file_hash};
    return elections_.open(key);
}

// Every later role uses this key, so log and archive never get different ones.
Status Node::open_log_key() {
    if (role_.file().role == Role::witness) return ok_status();
    options_.settings.log_key = TANIST_TRY(log_cipher(layout_, options_.settings));
    if (!options_.settings.encrypt_at_rest && !options_.settings.encrypt_at_rest_key.empty())
        note(NoteLevel::warning, "encrypt_at_rest_key encrypts nothing without encrypt_at_rest");
    check_log_key();
    return ok_status();
}

void Node::check_log_key() {
    const Settings& settings = options_.settings;
    if (!settings.encrypt_at_rest) return control_->log_seal.store(LogSeal::plain);
    if (!settings.log_key) return;  // a witness
    control_->log_seal.store(seal_with(*settings.log_key, layout_, settings));
}

// A deploy may turn a link in the path to another release. Applications then open another file.
void Node::check_given_path() {
    const std::string& given = options_.given_path;
    if (options_.stands_in || given.empty() || given == layout_.named()) return;
    const std::string now = real_path(given);
    const bool leads_here = now == layout_.named() || now == layout_.db;
    // The database's owner may never be able to follow the path. If the path leads nowhere, as from
    // a deleted working directory, no program can write there.
    path_has_led_here_ |= leads_here;
    const bool leads_elsewhere =
        !leads_here && path_has_led_here_ && now.starts_with('/') && stat_path(directory_of(now));
    const std::string sentence =
        leads_elsewhere
            ? given + " leads to " + now + " now, and this daemon replicates only " +
                  layout_.named() +
                  "; turn the link back, or run tanist pause and see \"releases\" in docs/files.md"
            : "";
    if (!sentence.empty() && control_.problem(Topic::path).empty())
        note(NoteLevel::error, "the path leads elsewhere", {{"reason", sentence}});
    control_.set_problem(Topic::path, sentence);
}

std::string Node::why_unfit_to_lead() const {
    const std::string path = control_.problem(Topic::path);
    return path.empty() ? why_next_open_fails(layout_) : path;
}

// If all nodes share one configuration, an application may be started beside the witness, too.
void Node::check_witness_is_empty() {
    if (role() != Role::witness) return;
    std::string found = is_missing_or_empty(layout_.db) ? "" : layout_.db;
    if (layout_.is_group()) {
        const auto names = list_files(layout_, "", options_.patterns);
        for (const std::string& name : names ? *names : std::vector<std::string>()) {
            if (!is_missing_or_empty(layout_.path_of(name))) found = layout_.path_of(name);
        }
    }
    constexpr const char* kRemedy =
        " exists, and a witness replicates nothing; let its programs use the primary, and move "
        "that file away";
    control_.set_problem(Topic::database, found.empty() ? "" : found + kRemedy);
}

Status Node::bind() {
    limit_heap_growth(kHeapGrowthBytesMax);
    TANIST_TRY(peer_auth_.open());
    peer_auth_.link().delay_closing([this] { return needs_connections_until(); });
    for (const std::string& endpoint : options_.settings.listen) {
        endpoints_.push_back(TANIST_TRY(peer_auth_.bind(endpoint)));
    }
    return ok_status();
}

std::string Node::own_endpoint() const {
    if (!options_.settings.advertise.empty()) return options_.settings.advertise;
    return endpoints_.empty() ? "" : reachable(endpoints_.front());
}

Status Node::start_threads() {
    if (role_.role() == Role::replica || role_.role() == Role::witness) {
        invitations_ =
            TANIST_TRY(join_handler_.invite(endpoints_, options_.settings.invite_expires));
    }
    const uint32_t unfinished = control_->unfinished_hooks.load();
    if (unfinished != 0) role_.owe_hooks();
    control_->unfinished_hooks.fetch_sub(unfinished);
    const Role before = role_.file().role;
    TANIST_TRY(change_.start());
    if (role_.file().role == before && !options_.hook_notice->empty())
        control_.set_notice(Topic::hook, *options_.hook_notice);
    role_.run_missed_hooks();
    keep_replica_rule();
    if (epoch_guard_.votes() && elections_.missing().empty()) TANIST_TRY(elections_.start());
    check_given_path();
    const Settings& own = options_.settings;
    const bool is_given =
        !options_.stands_in && own.in_file && own.in_file->wal_bytes_max != own.wal_bytes_max;
    control_->wal_bytes_max.store(is_given ? own.wal_bytes_max : 0);
    note_service_settings();
    open_admin_socket();
    thread_ = std::thread([this] { run(); });
    return ok_status();
}

// The note only completes an advice, so a failure stops nothing.
void Node::note_service_settings() {
    if (options_.stands_in || !owes_service_note_) return;
    const Result<ServiceWords> last = read_service_words(layout_);
    const Status kept =
        keep_service_settings(layout_, options_.settings, options_.config.is_given());
    owes_service_note_ = !kept;
    show_step(Topic::service, "the advice for a start will lack this daemon's settings: ", kept);
    const Result<ServiceWords> now = read_service_words(layout_);
    if (!last || *last == ServiceWords() || (now && *last == *now)) return;
    note(NoteLevel::warning, "this service has other settings than the last one",
         {{"last", last->environment + last->options}});
}

void Node::open_admin_socket() {
    show_step(Topic::commands, "no local commands are taken: ", commands_.start());
}

// The log has accepted the key, so `tanist` and later starts may use it. A primary's engine writes
// these files itself.
void Node::keep_replica_rule() {
    if (!owes_rule_ || role_.role() != Role::replica) return;
    Status kept = keep_archive_rule_unless_newer(layout_, options_.settings);
    if (kept && !options_.stands_in) kept = keep_rule(layout_, options_.settings);
    owes_rule_ = !kept;
    show_step(Topic::rule,
              "commands and later starts will not know this daemon's settings: ", kept);
}

// No event brings these steps again.
void Node::repeat_failed_steps() {
    if (role_.engine() && role_.file().role == Role::primary && !role_.file().mark_pending)
        keep_primary_endpoint(layout_, own_endpoint());
    keep_replica_rule();
    note_service_settings();
    open_admin_socket();
    show_step(Topic::alarm, "an alarm is not stored yet: ", write_owed_alarm(layout_));
    show_step(Topic::patterns,
              "a pattern of this node is not in force: ", role_.check_own_patterns());
}

void Node::show_step(Topic topic, const std::string& effect, const Status& outcome) {
    const std::string sentence = outcome ? "" : effect + outcome.error().message;
    if (!outcome && control_.notice(topic).empty()) note(NoteLevel::warning, sentence);
    control_.set_notice(topic, sentence);
}

void Node::handle(node_order::Command& command) {
    if (!take_copy_command(site_, role_, command)) handover_.carry_out(command);
}

void Node::run() {
    while (!stopping_.load()) {
        const bool is_busy = elections_.watches_application() || handover_.is_busy();
        auto orders = merge_dry_runs(orders_.wait(is_busy ? kPollSoon : kPollEvery));
        if (!lost_its_directory()) role_.replace_older_file();
        for (NodeOrder& order : orders) {
            if (stopping_.load()) return;
            // A replica's network thread may have written a new cluster id or epoch to the file.
            if (role_.replica()) static_cast<void>(role_.read_again());
            std::visit([this](auto& o) { handle(o); }, order);
        }
        // New voters need an election, which a node that stops may not finish. Its replicas would
        // then refuse its last commits.
        elections_.maintain(handover_.is_busy() || handover_.is_leaving() || stopping_.load());
        change_.maintain();
        handover_.maintain();
        if (!handover_.is_busy() && repeats_.allows(boot_now()) && !lost_its_directory())
            repeat_failed_steps();
    }
}

// -- messages outside the role's sessions

bool Node::serve(const Incoming& incoming, const Envelope& envelope) {
    const MessageType type = envelope.type;
    const bool is_ours = type == MessageType::status_ask || type == MessageType::vote ||
                         type == MessageType::voters || type == MessageType::command ||
                         (type == MessageType::hello && role_.role() != Role::replica);
    if (!is_ours) return false;
    const Result<Body> body = decode_body(envelope, incoming.body.bytes());
    if (!body || !peer_auth_.is_genuine(incoming, envelope, *body)) return true;
    // A node that may not lead could otherwise make every data member suspect.
    const auto may_count = [&](const NodeKey& from) {
        const bool counts =
            peer_auth_.may_lead(from) && envelope.offset == tag_of(peer_auth_.identity().key());
        return elections_.check_log(counts ? Position{envelope.epoch, envelope.lsn} : Position{});
    };
    if (const auto* hello = std::get_if<Hello>(&*body)) {
        const Epoch ours = role_.epoch();
        send_message(peer_auth_.link(), incoming.from, envelope.session, ours,
                     refusal_of(*hello, envelope.epoch, ours));
    } else if (const auto* vote = std::get_if<Vote>(&*body)) {
        Result<failover::Message> message = failover::decode_message(vote->message);
        if (!message) report_unread_vote(vote->from, message.error());
        if (message && may_count(vote->from)) elections_.deliver({vote->from, std::move(*message)});
    } else if (const auto* voters = std::get_if<Voters>(&*body)) {
        const Position synced = may_count(voters->from) ? elections_.synced_log() : Position{};
        const ClusterId cluster = peer_auth_.list().cluster;
        send_message(peer_auth_.link(), incoming.from,
                     {{.session = envelope.session,
                       .epoch = synced.epoch,
                       .lsn = synced.lsn,
                       .offset = cluster.is_zero() ? 0 : hash64(cluster.bytes)},
                      elections_.take_voters(*voters)});
    } else if (const auto* command = std::get_if<Command>(&*body)) {
        commands_.take(incoming, envelope.session, *command);
    } else {
        status_asks_.emplace_back(incoming.from, envelope.session);
    }
    return true;
}

// A status costs far more than other messages, and commits wait for this thread. So all who have
// asked in one round share one status.
void Node::answer_status_asks() {
    if (status_asks_.empty()) return;
    // Read before the log's end, which then includes a commit that is logged in between.
    const failover::LogState log = role_.log_state().value_or(failover::LogState{});
    Json status = status_document(layout_);
    status["log_lacks_commits"] = log.lacks_commits;
    const LastRecord last = LastRecord::of(log.end);
    status["last_record"] = {{"position", to_string(last.position)},
                             {"chain_hash", last.chain_hash}};
    if (role_.has_unfinished_promotion() ||
        (status["role"] == "primary" && static_cast<Role>(control_->role.load()) == Role::replica))
        status["opening"] = true;
    if (role() == Role::replica) {
        const ArchiveSettings& archive = options_.settings.archive;
        status["lacks_archive"] = !archive.location && archive.command.empty();
        status["lacks_store"] = !archive.location;
        status["lacks_command"] = archive.command.empty();
        if (archive.is_keep_given) status["keep_ms"] = archive.keep.count();
        status["lacks_on_promote"] = options_.settings.hooks.on_promote.empty();
        status["lacks_encryption"] = !options_.settings.encrypt_at_rest;
        status["nofailover"] = options_.settings.failover.nofailover;
        status["lacks_max_lag"] = options_.settings.max_lag == LagBound{};
        status["stock_connections"] = role_.stock_connections().warning();
        const Status room = check_room_for_role(layout_);
        status["unready"] = room ? why_unready_to_lead(layout_, control_) : room.error().message;
        if (const std::string why = control_.problem(Topic::vote); !why.empty())
            status["unready"] = why;
        status["unfit"] = why_unfit_to_lead();
    }
    if (role() == Role::replica || role() == Role::witness) status["reaches"] = probes_.results();
    if (const Status files = check_voter_files(layout_); !files)
        status["cannot_vote"] = files.error().message;
    if (path_exists(layout_.forgot_voters())) status["forgot_voters"] = true;
    const StatusText text{json_line(status)};
    const Epoch epoch = std::max(Epoch(control_->epoch.load()), epoch_guard_.promised());
    for (const auto& [link, session] : std::exchange(status_asks_, {}))
        send_message(peer_auth_.link(), link, session, epoch, text);
}

void Node::report_unread_vote(const NodeKey& from, const Error& why) {
    if (!unread_votes_.allows(boot_now())) return;
    note(NoteLevel::warning, "a voter's message is dropped; run the same version on all nodes",
         {{"from", to_string(from)}, {"reason", why.message}});
}

void Node::send_answers() {
    answer_status_asks();
    if (key_changed_.exchange(false) ||
        (peer_auth_.is_identity_outdated() && key_loads_.allows(boot_now())))
        peer_auth_.follow_identity();
    control_.set_problem(Topic::key, peer_auth_.key_problem());
    commands_.send_answers(peer_auth_.link());
}

// The sender acts as this node's primary. The node with the lower epoch learns the higher one here.
Refuse Node::refusal_of(const Hello& hello, Epoch theirs, Epoch ours) {
    if (role_.role() == Role::witness)
        return Refuse{RefuseCode::not_a_replica,
                      layout_.db + " is a witness and holds no data; add it with --witness"};
    if (!role_.belongs_to(hello.cluster, hello.group))
        return {RefuseCode::other_cluster, "this node belongs to another cluster or group"};
    if (theirs == ours && role() == Role::primary && hello.node != peer_auth_.identity().key()) {
        control_.set_notice(Topic::event, printable(hello.name) +
                                              " has acted as the primary of this epoch, too; fence "
                                              "one of the two, and set it up again as a replica");
    }
    if (theirs == ours) return {RefuseCode::not_a_replica, layout_.db + " is a primary itself"};
    if (theirs < ours)
        return {RefuseCode::stale_epoch,
                "this node is the primary of epoch " + std::to_string(ours.value)};
    superseded({theirs, hello.name});
    if (epoch_guard_.votes())
        return {RefuseCode::unknown_session, "the token of that epoch has not come here yet"};
    return {RefuseCode::shutting_down, "this primary was superseded and becomes a replica"};
}

// -- the end

void Node::hand_over(Nanos patience) {
    if (role() == Role::primary) control_.set_notice(Topic::stop, kDaemonStops);
    const bool is_asked_to = options_.settings.failover.hand_over_on_stop != false &&
                             !endpoints().empty() && !options_.stands_in;
    if (!(epoch_guard_.votes() || is_asked_to) || role() != Role::primary) return;
    for (const Instant give_up = boot_now() + patience; boot_now() < give_up;) {
        const auto given = std::make_shared<std::promise<bool>>();
        std::future<bool> again = given->get_future();
        orders_.put(node_order::Leave{[given](bool soon) { given->set_value(soon); }, give_up});
        if (again.wait_for(give_up - boot_now()) != std::future_status::ready) {
            return note(NoteLevel::warning,
                        "the handover has not ended in time, so its outcome is not known; run "
                        "tanist status on each member");
        }
        if (!again.get()) return;
        pause_for(kPollEvery);
    }
    note(NoteLevel::warning, "no replica took over", {{"reason", "none was ready in time"}});
}

void Node::stop(Nanos patience) {
    if (stopping_.exchange(true)) return;
    orders_.close();
    const bool has_run = thread_.joinable();
    if (has_run) thread_.join();
    commands_.stop();
    // A service that takes over ships the rest itself.
    const Instant began = boot_now();
    const bool makes_way = options_.stands_in && line_.service_waits(layout_.ship_lock());
    if (patience > Nanos(0) && epoch_guard_.votes() && role_.engine() && !makes_way)
        handover_.ship_last_commits(began + patience * 3 / 4);
    if (epoch_guard_.votes()) hooks_.end_primacy();  // a manual primary needs no daemon
    const FailoverHost* host = elections_.host();
    const bool may_be_replaced = epoch_guard_.votes() && host && !host->view().policy.paused;
    elections_.stop(true);
    // Its address or service must not stay up beside a successor's.
    if (may_be_replaced && role() == Role::primary && role_.is_announced() && !options_.stands_in)
        role_.run_hook(HookEvent::fence, "", "lease", 0);
    role_.stop(std::max(patience - (boot_now() - began), patience / 4));
    hooks_.stop();
    if (has_run) *options_.hook_notice = control_.notice(Topic::hook);
    peer_auth_.close();
    ship_lock_.release();
}

bool Node::finished(std::string* reason) {
    if (options_.stands_in && line_.service_waits(layout_.ship_lock())) {
        *reason = "a service takes over";
        return true;
    }
    if (!lost_its_directory()) return role_.finished(reason);
    *reason = layout_.directory + " was moved, replaced or deleted";
    return true;
}

std::string Node::new_place() const {
    const std::string db = database_of_directory(directory_of(ship_lock_.present_path()));
    return !db.empty() && path_exists(db) ? db : "";
}

void Node::wait_finished(int wake_fd) {
    std::string reason;
    const Nanos keep = std::max(options_.settings.keep_removed, options_.settings.apply_delay);
    RateLimit deletions{std::min<Nanos>(keep, 10s)};
    RateLimit fitness_checks{2s}, config_checks{2s};
    while (!wait_readable(wake_fd, 500ms)) {
        report_long_sync(control_, layout_);
        if (finished(&reason)) return;
        check_log_key();  // here, because the disk of a secret must not hold up an election
        check_given_path();
        check_witness_is_empty();
        if (config_checks.allows(boot_now()))
            show_step(Topic::config, "", options_.config.check_unchanged());
        role_.stock_connections().maintain(layout_, control_, role());
        const bool probes = role() == Role::replica || role() == Role::witness;
        probes ? probes_.maintain(layout_, endpoints_) : probes_.forget();
        if (epoch_guard_.votes() && role() == Role::replica && fitness_checks.allows(boot_now()))
            role_.campaign_last(!why_unfit_to_lead().empty());
        // An engine that stands in may lack the service's settings.
        if (!options_.stands_in && deletions.allows(boot_now())) delete_old_copies(keep);
    }
    check_given_path();  // a deploy turns its link just before the stop
}

// The deletion of a large file takes long, and no commit waits for this thread.
void Node::delete_old_copies(Nanos keep) {
    // The cause of a hold may be the mistake that these copies have survived.
    const bool is_held = role() == Role::replica && control_->held.load() != 0;
    const Status deleted = removed_copies_.delete_older_than(is_held ? Nanos::max() : keep);
    const std::string sentence =
        deleted ? "" : deleted.error().message + "; delete that expired copy yourself";
    if (!deleted && sentence != control_.notice(Topic::deletion))
        note(NoteLevel::warning, "an expired copy stays", {{"reason", sentence}});
    control_.set_notice(Topic::deletion, sentence);
}

}  // namespace tanist

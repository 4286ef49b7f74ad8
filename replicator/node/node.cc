#include "replicator/node/node.h"

#include <future>

#include "failover/core/values/message.h"
#include "replicator/config/host_name.h"
#include "replicator/members/identity.h"
#include "replicator/members/setup.h"
#include "replicator/node/admin_commands.h"
#include "replicator/node/copy_commands.h"
#include "replicator/node/handover.h"
#include "replicator/node/role/own_voters.h"
#include "replicator/os/event.h"
#include "replicator/os/notes.h"
#include "replicator/os/priority.h"
#include "replicator/peer/find_newer_epoch.h"
#include "replicator/peer/local/ship_lock.h"
#include "replicator/status/status.h"
#include "replicator/wire/limits/heap_guard.h"

namespace tanist {
namespace {

constexpr Nanos kPollSoon = 20ms;    // while watching an application, or waiting for answers
constexpr Nanos kPollEvery = 500ms;  // otherwise

}  // namespace

// Owns the parts of a node. Dispatches the node thread's orders, and the messages outside the
// role's sessions.
struct Node::Parts final : RoleHost {
    Parts(const SqliteApi& sqlite, NodeOptions o) : api(sqlite), options(std::move(o)) {}

    const SqliteApi& api;
    const NodeOptions options;
    const Layout layout{options.db_path};
    ShipLock ship_lock;
    Control control;
    std::vector<std::string> bound_endpoints;
    PeerAuth keys{layout, options.settings};
    JoinHandler joins{keys};
    std::vector<std::string> invitations;
    EpochGuard votes;
    HookRunner hooks{options.settings.hooks};  // called by the node thread, or before it runs
    Mailbox<NodeOrder> orders;
    std::atomic<bool> key_changed{false};  // tells the network thread to load the new identity

    const Site site{api, layout, options, control, *this};
    AdminCommands commands{layout, keys, orders};
    RunningRole role{site, hooks};
    RoleChange change{site, role};
    Elections elections{site, role, orders, [this] {
                            key_changed.store(true);
                            commands.wake_network();
                        }};
    Handover handover{site, role, change, elections};

    std::atomic<bool> stopping{false};
    std::thread thread;  // the node thread

    Status open();
    Status bind();
    Status start();
    void run();

    void handle(node_order::Command& command) {
        if (!take_copy_command(site, role, command)) handover.carry_out(command);
    }
    void handle(node_order::Leave& order) { handover.carry_out(order); }
    void handle(failover::event::Received& vote) { elections.take(vote); }
    void handle(MemberList& given) { elections.adopt(given); }
    void handle(failover::Action& order) { handover.carry_out(order); }
    void handle(MemberSaid& said) { elections.take(said); }
    void handle(Superseded& news) { change.supersede(news); }
    void handle(Divergence& found) { change.save_diverged(found); }

    // -- RoleHost
    JoinHandler& join_handler() override { return joins; }
    PeerAuth& peer_auth() override { return keys; }
    const std::vector<std::string>& endpoints() const override { return bound_endpoints; }
    std::string own_endpoint() const override;
    bool serve(const Incoming& incoming, const Envelope& envelope) override;
    int answers_fd() const override { return commands.answers_fd(); }
    void send_answers() override;
    bool changes_members() const override { return commands.changes_members(); }
    EpochGuard& epoch_guard() override { return votes; }
    // If this node votes, a higher epoch takes effect only with its token.
    void superseded(const Superseded& news) override {
        if (!votes.votes()) orders.put(news);
    }
    bool seeks_voters() const override { return elections.seeks_voters(); }
    void heard(MemberSaid said) override { orders.put(std::move(said)); }
    Status suspect_log() override { return elections.suspect_log(); }
    void diverged(const Divergence& found) override { orders.put(found); }

    Refuse refusal_of(const Hello& hello, Epoch theirs, Epoch ours);
};

// -- start and stop

Status Node::Parts::open() {
    auto found = read_node_file(layout.node());
    const bool fresh = !found && found.error().code == Errc::not_found;
    if (!found && !fresh) return std::move(found).error();
    if (found && found->role != Role::replica) TANIST_TRY(refuse_copy(layout, *found));
    if (fresh || found->role == Role::replica) found = set_up_replica(layout, options.replace);
    if (found && found->role == Role::witness) found = set_up_witness(layout);
    if (found && found->role != Role::replica) found = keep_directory(layout);  // notes a restore
    if (!found) return std::move(found).error();
    ship_lock = TANIST_TRY(ShipLock::take(layout.ship_lock()));
    // A killed process may have renamed files here. They must be durable from now on.
    TANIST_TRY(sync_directory(layout.directory));
    // Another process may have changed the file before this one got the lock.
    TANIST_TRY(role.read_again());
    TANIST_TRY(load_or_create_identity(layout.identity()));
    TANIST_TRY(prepare_member_list(layout, options.settings, role.file().role));
    TANIST_TRY(finish_key_change(layout));
    auto key = TANIST_TRY(load_or_create_identity(layout.identity()));
    // libzmq starts its threads with the first socket. They inherit the priority of the thread that
    // creates the socket.
    Status listening = ok_status();
    std::thread([&] {
        give_way(role.file().role == Role::replica ? replica_gives_way(layout, options.settings)
                                                   : kShippingGivesWay);
        listening = refuse_second_instance(layout, options.settings, key);
        if (listening) listening = bind();
    }).join();
    TANIST_TRY(std::move(listening));
    control = TANIST_TRY(Control::open(layout.control(), true, false));
    return elections.open(key);
}

Status Node::Parts::bind() {
    limit_heap_growth(kHeapGrowthBytesMax);
    TANIST_TRY(keys.open());
    for (const std::string& endpoint : options.settings.listen) {
        bound_endpoints.push_back(TANIST_TRY(keys.bind(endpoint)));
    }
    return ok_status();
}

std::string Node::Parts::own_endpoint() const {
    if (!options.settings.advertise.empty()) return options.settings.advertise;
    return bound_endpoints.empty() ? "" : reachable(bound_endpoints.front());
}

Status Node::Parts::start() {
    if (role.role() == Role::replica || role.role() == Role::witness) {
        invitations = TANIST_TRY(joins.invite(bound_endpoints, options.settings.invite_expires));
    }
    TANIST_TRY(change.start());
    if (votes.votes() && elections.missing().empty()) TANIST_TRY(elections.start());
    commands.start();
    thread = std::thread([this] { run(); });
    return ok_status();
}

void Node::Parts::run() {
    while (!stopping.load()) {
        for (NodeOrder& order : orders.wait(
                 elections.watches_application() || handover.is_busy() ? kPollSoon : kPollEvery)) {
            if (stopping.load()) return;
            // A replica's network thread may have written a new cluster id or epoch to the file.
            if (role.replica()) static_cast<void>(role.read_again());
            std::visit([this](auto& o) { handle(o); }, order);
        }
        elections.maintain(handover.is_busy());
        change.maintain();
        handover.maintain();
    }
}

// -- messages outside the role's sessions

bool Node::Parts::serve(const Incoming& incoming, const Envelope& envelope) {
    const MessageType type = envelope.type;
    const bool is_ours = type == MessageType::status_ask || type == MessageType::vote ||
                         type == MessageType::voters || type == MessageType::command ||
                         (type == MessageType::hello && role.role() != Role::replica);
    if (!is_ours) return false;
    const Result<Body> body = decode_body(envelope, incoming.body.bytes());
    if (!body || !keys.is_genuine(incoming, envelope, *body)) return true;
    const auto answer = [&](Epoch epoch, Body said) {
        send_message(keys.link(), incoming.from, envelope.session, epoch, std::move(said));
    };
    // A node that may not lead could otherwise make every data member suspect.
    const auto may_count = [&](const NodeKey& from) {
        const bool counts = keys.may_lead(from) && envelope.offset == tag_of(keys.identity().key());
        return elections.check_log(counts ? Position{envelope.epoch, envelope.lsn} : Position{});
    };
    if (const auto* hello = std::get_if<Hello>(&*body)) {
        const Epoch ours = role.epoch();
        answer(ours, refusal_of(*hello, envelope.epoch, ours));
    } else if (const auto* vote = std::get_if<Vote>(&*body)) {
        if (auto message = failover::decode_message(vote->message);
            message && may_count(vote->from))
            elections.deliver({vote->from, std::move(*message)});
    } else if (const auto* voters = std::get_if<Voters>(&*body)) {
        const Position synced = may_count(voters->from) ? elections.synced_log() : Position{};
        send_message(keys.link(), incoming.from,
                     {{.session = envelope.session, .epoch = synced.epoch, .lsn = synced.lsn},
                      elections.take_voters(*voters)});
    } else if (const auto* command = std::get_if<Command>(&*body)) {
        commands.take(incoming, envelope.session, *command);
    } else {
        answer(std::max(Epoch(control->epoch.load()), votes.promised()),
               StatusText{status_json(layout)});
    }
    return true;
}

void Node::Parts::send_answers() {
    if (key_changed.exchange(false)) {
        if (Status followed = keys.follow_identity(); !followed) {
            control.set_problem(followed.error().message);
        }
    }
    commands.send_answers(keys.link());
}

// The sender acts as this node's primary. The node with the lower epoch learns the higher one here.
Refuse Node::Parts::refusal_of(const Hello& hello, Epoch theirs, Epoch ours) {
    if (role.role() == Role::witness)
        return Refuse{RefuseCode::not_a_replica,
                      layout.db + " is a witness and holds no data; add it with --witness"};
    if (hello.cluster != role.file().cluster || hello.group != role.file().group)
        return {RefuseCode::other_cluster, "this node belongs to another cluster or group"};
    if (theirs == ours) return {RefuseCode::not_a_replica, layout.db + " is a primary itself"};
    if (theirs < ours)
        return {RefuseCode::stale_epoch,
                "this node is the primary of epoch " + std::to_string(ours.value)};
    if (votes.votes())
        return {RefuseCode::unknown_session, "the token of that epoch has not come here yet"};
    superseded({theirs, hello.name});
    return {RefuseCode::shutting_down, "this primary was superseded and becomes a replica"};
}

// -- Node

Result<std::unique_ptr<Node>> Node::start(const SqliteApi& api, NodeOptions options) {
    // If the start fails, the destructor stops what has begun.
    std::unique_ptr<Node> node(new Node(std::make_unique<Parts>(api, std::move(options))));
    TANIST_TRY(node->parts_->open());
    const Status started = node->parts_->start();
    if (started) return node;
    // Nobody reads the output of an engine that an application started.
    node->parts_->control.set_problem(started.error().message);
    return started.error();
}

Node::Node(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Node::~Node() { stop(Nanos(0)); }

void Node::hand_over(Nanos patience) {
    const bool is_asked_to = parts_->options.settings.failover.hand_over_on_stop != false &&
                             !endpoints().empty() && !parts_->options.leave_when_idle;
    if (!(parts_->votes.votes() || is_asked_to) || role() != Role::primary) return;
    for (const Instant give_up = boot_now() + patience; boot_now() < give_up;) {
        const auto given = std::make_shared<std::promise<bool>>();
        std::future<bool> again = given->get_future();
        parts_->orders.put(node_order::Leave{[given](bool soon) { given->set_value(soon); }});
        if (again.wait_for(give_up - boot_now()) != std::future_status::ready || !again.get())
            return;
        pause_for(kPollEvery);
    }
}

void Node::stop(Nanos patience) {
    if (parts_->stopping.exchange(true)) return;
    parts_->orders.close();
    if (parts_->thread.joinable()) parts_->thread.join();
    parts_->commands.stop();
    parts_->elections.stop(true);
    parts_->role.stop(patience);
    parts_->hooks.stop();
    parts_->keys.close();
    parts_->ship_lock.release();
}

bool Node::finished(std::string* reason) const {
    if (!lost_its_directory()) return parts_->role.finished(reason);
    *reason = parts_->layout.directory + " was moved, replaced or deleted";
    return true;
}

bool Node::lost_its_directory() const { return !parts_->ship_lock.is_in_place(); }

std::string Node::new_place() const {
    const std::string db = database_of_directory(directory_of(parts_->ship_lock.present_path()));
    return !db.empty() && path_exists(db) ? db : "";
}

bool Node::lost_sync() const { return parts_->role.lost_sync(); }

void Node::wait_finished(int wake_fd) {
    std::string reason;
    while (!wait_readable(wake_fd, 500ms)) {
        if (finished(&reason)) return;
    }
}

Role Node::role() const { return parts_->role.role(); }

const std::vector<std::string>& Node::endpoints() const { return parts_->bound_endpoints; }

std::vector<std::string> Node::invitations() const { return parts_->invitations; }

}  // namespace tanist

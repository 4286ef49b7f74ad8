#include "replicator/peer/peer_auth.h"

#include <utility>
#include "replicator/config/node_file.h"
#include "replicator/config/state/alarm.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/owner.h"
#include "replicator/shm/control_block.h"

namespace tanist {
namespace {

std::string who(const Caller& caller) {
    if (caller.kind == Caller::Kind::member) return "key " + to_string(caller.node);
    if (caller.kind == Caller::Kind::local) return "a local connection";
    return "unknown CURVE key " + to_string(caller.curve);
}

// A node without a cluster follows any primary, also if it holds a database.
bool would_be_overwritten(const Layout& layout) {
    const Result<NodeFile> node = read_node_file(layout.node());
    const Result<FileStat> database = stat_if_there(layout.db);
    return (!node || node->cluster.is_zero()) && (!database || database->bytes > 0);
}

}  // namespace

Result<failover::Config> config_of(const MemberList& list) {
    return list.voters.empty() ? failover::Config{} : failover::decode_config(list.voters);
}

bool has_vote(const failover::Config& config, const Member& member) {
    return config.votes(member.key) || config.votes(member.old_key);
}

void show_list_write(const Layout& layout, const Status& outcome) {
    const std::string problem = "the member list is not stored: ";
    Result<Control> control = Control::open(layout.control(), true, false);
    if (!control) return;
    control->set_problem(Topic::member_list, outcome ? "" : problem + outcome.error().message);
}

PeerAuth::PeerAuth(Layout layout, const Settings& settings)
    : layout_(std::move(layout)), curve_(settings.curve), advertised_(settings.advertise) {
    policy_.runs_as_root = acting_user() == 0;
    policy_.status_local = settings.status_open.value_or(true);
    policy_.status_strangers = settings.status_open.value_or(false);
}

Status PeerAuth::open() {
    identity_ = TANIST_TRY(Identity::load(layout_.identity()));
    link_ = TANIST_TRY(Link::create());
    return take_list(TANIST_TRY(read_member_list(layout_)));
}

Status PeerAuth::secure() {
    policy_.keyed = list_.binds(identity_->key());
    return link_->secure(identity_->curve(), {keyed() ? list_.allowed() : std::vector<AllowedKey>{},
                                              policy_.inviting || policy_.status_strangers});
}

Status PeerAuth::take_list(MemberList list) {
    list_ = std::move(list);
    for (const Member& node : list_.nodes) {
        if (!node.old_key.is_zero()) first_keys_[node.key] = first_key_of(node.old_key);
    }
    return secure();
}

void PeerAuth::reload() {
    const Result<Bytes> bytes = read_file(layout_.members(), kMemberListBytesMax);
    // An unreadable file is reported below, once.
    const Bytes found = bytes ? *bytes : Bytes();
    if (std::exchange(file_, found) == found) return;
    Result<MemberList> list = read_member_list(layout_);
    if (bytes && !list && list.error().code == Errc::io) file_.clear();  // so it is read again
    if (list && (list->version == 0 || *list == list_)) return;
    const Status taken = list ? take_list(std::move(list).value()) : list.error();
    if (!taken) note(NoteLevel::error, "member list not read", {{"reason", taken.error().message}});
}

bool PeerAuth::is_voter() const {
    const Result<failover::Config> config = config_of(list_);
    const Member* self = list_.node_of(identity_->key());
    return config && self != nullptr && has_vote(*config, *self);
}

NodeKey PeerAuth::first_key_of(const NodeKey& key) const {
    auto found = first_keys_.find(key);
    return found == first_keys_.end() ? key : found->second;
}

bool PeerAuth::is_same_node(const NodeKey& one, const NodeKey& other) const {
    const Member* node = list_.node_of(one);
    return (node != nullptr && node->holds(other)) || first_key_of(one) == first_key_of(other);
}

bool PeerAuth::take_next_identity() {
    const Status renamed = is_identity_outdated_
                               ? ok_status()
                               : rename_path(layout_.next_identity(), layout_.identity());
    return renamed ? follow_identity() : keep_key_problem(renamed);
}

bool PeerAuth::follow_identity() {
    is_identity_outdated_ = !keep_key_problem(load_new_identity());
    return !is_identity_outdated_;
}

// The use of the new key takes the old one off the list, so a power cut must not bring that back.
Status PeerAuth::load_new_identity() {
    TANIST_TRY(sync_directory(layout_.directory));
    identity_ = TANIST_TRY(Identity::load(layout_.identity()));
    note(NoteLevel::info, "this node has a new key", {{"key", to_string(identity_->key())}});
    return secure();
}

bool PeerAuth::keep_key_problem(const Status& outcome) {
    const std::string problem =
        outcome ? "" : "the new key is not used: " + outcome.error().message;
    if (std::exchange(key_problem_, problem) != problem && !outcome)
        note(NoteLevel::error, problem);
    return outcome.ok();
}

void PeerAuth::set_inviting(bool inviting) {
    if (policy_.inviting == inviting) return;
    policy_.inviting = inviting;
    if (Status secured = secure(); !secured) {
        note(NoteLevel::error, "keys not in force", {{"reason", secured.error().message}});
    }
}

Result<std::string> PeerAuth::bind(const std::string& endpoint) {
    if (is_local_endpoint(endpoint) && !curve_) return link_->bind(endpoint);
    Result<std::string> bound = link_->bind_secured(endpoint);
    if (bound) secured_ = true;
    return bound;
}

Result<LinkId> PeerAuth::connect(const std::string& endpoint, const NodeKey& key) {
    if (key.is_zero()) {
        TANIST_TRY(check_endpoint(endpoint));
        return link_->connect(endpoint);
    }
    std::optional<CurveKey> server = curve_key_of(key);
    if (!server) return invalid(endpoint + ": the member's key is no public key");
    return link_->connect_secured(endpoint, *server);
}

Result<LinkId> PeerAuth::connect(const Member& member) {
    if (member.plain) return connect(member.endpoint, NodeKey{});
    const Member* listed = list_.node_of(member.key);
    const Member& node = listed != nullptr ? *listed : member;
    if (node.old_key.is_zero()) return connect(member.endpoint, member.key);
    const std::optional<CurveKey> next = curve_key_of(node.key), old = curve_key_of(node.old_key);
    if (!next || !old) return invalid(member.endpoint + ": the member's key is no public key");
    return link_->connect_to_either(member.endpoint, {*next, node.key, {}},
                                    {*old, node.old_key, {}});
}

bool PeerAuth::admits(const Incoming& incoming, const Envelope& envelope) {
    const char* why = why_denied(incoming.caller, envelope.type, policy_);
    if (incoming.caller.other_user && envelope.type == MessageType::hello &&
        would_be_overwritten(layout_))
        why = "another user of this machine needs keys to replace a database";
    if (*why == 0) return true;
    if (incoming.caller.other_user && envelope.type == MessageType::voters)
        return false;  // every primary asks
    report_denied(incoming.caller, envelope.type, why);
    if (envelope.type == MessageType::hello || envelope.type == MessageType::join ||
        envelope.type == MessageType::status_ask || envelope.type == MessageType::command) {
        refuse(incoming.from, envelope, RefuseCode::not_allowed, why);
    }
    return false;
}

bool PeerAuth::is_genuine(const Incoming& incoming, const Envelope& envelope, const Body& body) {
    const char* why = why_forged(incoming.caller, body);
    if (*why == 0) return true;
    report_denied(incoming.caller, envelope.type, why);
    refuse(incoming.from, envelope, RefuseCode::not_allowed, why);
    return false;
}

// A member that sends a forbidden message raises an alarm. A stranger causes only a note. A removed
// node repeats its messages as long as it runs.
void PeerAuth::report_denied(const Caller& caller, MessageType type, const char* why) {
    if (repeats_.allows(boot_now())) denials_.clear();
    const std::string denial = who(caller) + why;
    if (denials_.contains(denial) || !reports_.allows(boot_now())) return;
    if (caller.kind == Caller::Kind::member) {
        return raise_alarm(
            layout_, who(caller),
            std::string("refused ") + to_string(type) + " of " + who(caller) + ": " + why);
    }
    denials_.insert(denial);
    note(NoteLevel::warning, "message denied",
         {{"who", who(caller)}, {"type", to_string(type)}, {"reason", why}});
}

void PeerAuth::report(const std::string& what, const std::string& why) {
    if (reports_.allows(boot_now())) note(NoteLevel::warning, what, {{"reason", why}});
}

void PeerAuth::refuse(LinkId to, const Envelope& asked, RefuseCode code, const std::string& text) {
    send_message(*link_, to, asked.session, asked.epoch, Refuse{code, text});
}

}  // namespace tanist

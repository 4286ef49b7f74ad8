#include "replicator/peer/join_handler.h"

#include "replicator/config/host_name.h"
#include "replicator/config/state/alarm.h"
#include "replicator/config/state/audit.h"
#include "replicator/members/removal.h"
#include "replicator/members/setup.h"
#include "replicator/os/file.h"
#include "replicator/os/notes.h"
#include "replicator/os/random.h"

namespace tanist {

Result<std::vector<std::string>> JoinHandler::invite(const std::vector<std::string>& endpoints,
                                                     std::chrono::milliseconds expires) {
    std::vector<std::string> addresses;
    if (!peer_auth_.secured()) return addresses;
    if (peer_auth_.keyed()) {
        // A second use of the invitation must be refused and reported until the invitation expires.
        Result<Invitation> used = read_invitation(peer_auth_.layout().invitation());
        if (used && unix_now_ns() < used->expires_unix_ns) invitation_ = *used;
        peer_auth_.set_inviting(invitation_.has_value());
        return addresses;
    }
    InviteSecret secret;
    random_bytes(secret.data(), secret.size());
    const Invitation invitation{invite_digest(secret), unix_now_ns() + Nanos(expires).count(), {}};
    TANIST_TRY(write_invitation(peer_auth_.layout().invitation(), invitation));
    invitation_ = invitation;
    invites_until_ = boot_now() + expires;
    peer_auth_.set_inviting(true);
    const std::string& advertised = peer_auth_.advertised();
    for (const std::string& endpoint :
         advertised.starts_with("tcp://") ? std::vector{advertised} : endpoints) {
        if (!endpoint.starts_with("tcp://")) continue;
        addresses.push_back(
            to_string(NodeAddress{peer_auth_.identity().key(), reachable(endpoint), secret}));
    }
    if (addresses.empty())
        note(NoteLevel::warning, "an invitation needs a tcp:// endpoint; add one to `listen`");
    return addresses;
}

bool JoinHandler::takes(const Incoming& incoming, const Envelope& envelope, const Body& body,
                        const Followed& followed) {
    const auto* asked = std::get_if<Join>(&body);
    const auto* offered = std::get_if<MembersList>(&body);
    const auto* removal = std::get_if<Removal>(&body);
    if (asked != nullptr) join(incoming, envelope, *asked, followed);
    if (offered != nullptr) take_list(incoming, envelope, *offered, followed);
    if (removal != nullptr) take_removal(incoming, envelope, *removal, followed);
    return asked != nullptr || offered != nullptr || removal != nullptr;
}

void JoinHandler::join(const Incoming& incoming, const Envelope& envelope, const Join& join,
                       const Followed& followed) {
    const std::string who = "key " + to_string(join.node);
    // A member that may admit needs no invitation. It repeats a join whose answer may be lost.
    InviteAnswer answer;
    if (curve_key_of(join.node) != std::optional<CurveKey>(incoming.caller.curve)) {
        answer.refusal = "the message names another node as its sender";
    } else if (incoming.caller.kind != Caller::Kind::member) {
        // If a join has failed to store its list, the same key may repeat it.
        std::optional<Invitation> open = invitation_;
        if (open && open->used_by == join.node && !peer_auth_.keyed()) open->used_by = {};
        answer = present(open, join.secret, invitation_time_ns());
        // The primary may have another key by now, which is no theft.
        if (answer.was_used && !why_removed(peer_auth_.layout()).empty())
            answer = {.refusal = why_removed(peer_auth_.layout())};
    }
    const Status joined = answer.refusal.empty() ? take_first_list(incoming, join, followed)
                                                 : refused(answer.refusal);
    // A flood of joins must cost neither disk nor answers. Wrong secrets have their own limit, so
    // that nodes with the right secret still get answers.
    if (!joined && !(answer.is_guess ? guesses_ : late_).allows(boot_now())) return;
    if (answer.was_used) {
        raise_alarm(peer_auth_.layout(), who,
                    "the invitation of this node was presented a second time, by key " +
                        to_string(join.node) + ", after key " + to_string(invitation_->used_by) +
                        " had used it; one of the two was not meant to have it");
    }
    audit_or_warn(peer_auth_.layout(), {.who = who,
                                        .what = "join",
                                        .target = peer_auth_.layout().db,
                                        .result = joined ? "done" : joined.error().message,
                                        .by_peer = true});
    if (!joined) {
        return peer_auth_.refuse(
            incoming.from, envelope,
            answer.was_used ? RefuseCode::invitation_used : RefuseCode::invitation,
            joined.error().message);
    }
    note(NoteLevel::info, "joined a cluster", {{"by", who}});
    send_message(peer_auth_.link(), incoming.from, envelope.session, Epoch{},
                 Joined{peer_auth_.identity().key(), host_name()});
}

Status JoinHandler::take_first_list(const Incoming& incoming, const Join& join,
                                    const Followed& followed) {
    MemberList list = TANIST_TRY(decode_member_list(join.list));
    if (list == peer_auth_.list()) return ok_status();
    const bool member = incoming.caller.kind == Caller::Kind::member;
    // A command that was killed has left its draft here, and the next one has the same version.
    const MemberList& held = peer_auth_.list();
    const bool is_draft_again = member && peer_auth_.keyed() && !held.is_later_than(list) &&
                                !list.is_later_than(held) && held.signer == join.node &&
                                list.signer == join.node && is_primary(incoming.caller, followed);
    const std::string why =
        is_draft_again ? why_list_untrusted(held, list, NodeKey{})
        : member       ? why_refused(incoming.caller, list, followed)
                 : why_list_refused(peer_auth_.keyed() ? peer_auth_.list() : MemberList{}, list,
                                    join.node);
    if (!why.empty()) return refused(why);
    if (list.node_of(peer_auth_.identity().key()) == nullptr ||
        !list.binds(peer_auth_.identity().key())) {
        return refused("the member list does not name this node's key");
    }
    if (!followed.cluster.is_zero() && followed.cluster != list.cluster) {
        return refused(
            "this node belongs to another cluster; to give its data up, stop it, remove " +
            peer_auth_.layout().directory + ", and start it again");
    }
    if (invitation_) {
        invitation_->used_by = join.node;
        TANIST_TRY(write_invitation(peer_auth_.layout().invitation(), *invitation_));
    }
    // Strangers stay admitted until the invitation expires, so that a second use is refused and
    // reported.
    return store(std::move(list), followed);
}

// Ignores a list that changes the voters while this node is one. Such a list arrives in a `voters`
// message, and the node thread writes the hard state first (node/elections.h).
Status JoinHandler::store(MemberList offered, const Followed& followed) {
    const failover::Config config = TANIST_TRY(config_of(offered));
    const File lock = TANIST_TRY(lock_directory(peer_auth_.layout().directory));
    peer_auth_.reload();
    const NodeKey& self = peer_auth_.identity().key();
    const Result<failover::Config> held = config_of(peer_auth_.list());
    const bool concerned = followed.votes || config.votes(self) || (held && held->votes(self));
    const bool first_keys = !peer_auth_.keyed() && offered.binds(self);
    if (concerned && !first_keys && offered.voters != peer_auth_.list().voters) return ok_status();
    const Status written = write_member_list(peer_auth_.layout(), offered);
    show_list_write(peer_auth_.layout(), written);
    write_failed_ = !written;
    if (!written) return written;
    note(NoteLevel::info, "member list", {{"version", std::to_string(offered.version)}});
    return peer_auth_.take_list(std::move(offered));
}

// While this node knows no primary, the author of the present list counts as the primary.
bool JoinHandler::is_primary(const Caller& from, const Followed& followed) const {
    const NodeKey& author = peer_auth_.list().author;
    return peer_auth_.is_same_node(from.node,
                                   followed.primary.is_zero() ? author : followed.primary);
}

// Only the primary changes the list. Another node with the right to admit could otherwise hand out
// a list that keeps it in the cluster after the primary removed it.
std::string JoinHandler::why_refused(const Caller& from, const MemberList& offered,
                                     const Followed& followed) const {
    if (!peer_auth_.keyed()) {
        const MemberList& held = peer_auth_.list();
        if (offered.binds(peer_auth_.identity().key())) return "keys come only by an invitation";
        if (followed.session) return "";
        const bool newer = offered.cluster == held.cluster && offered.epoch >= held.epoch;
        return (newer || held.version == 0) && !from.other_user
                   ? ""
                   : "it is not from this witness's primary";
    }
    // With manual failover a witness sees no token and no session: only the list names the epoch.
    const bool is_later = !followed.votes && !followed.session &&
                          offered.epoch > peer_auth_.list().epoch && peer_auth_.may_lead(from.node);
    if (!is_later && !is_primary(from, followed)) {
        return "key " + to_string(from.node) +
               " is not the primary, which alone changes the list; if this node was removed, "
               "delete its -tanist directory and add it anew";
    }
    return why_list_refused(peer_auth_.list(), offered, NodeKey{});
}

void JoinHandler::take_list(const Incoming& incoming, const Envelope& envelope,
                            const MembersList& offered, const Followed& followed) {
    if (!peer_auth_.keyed() && followed.session &&
        (followed.session != envelope.session || envelope.session == 0))
        return;
    peer_auth_.reload();
    const MemberList& held = peer_auth_.list();
    const Result<MemberList> list = decode_member_list(offered.list);
    std::string why = !list           ? list.error().message
                      : *list == held ? ""
                                      : why_refused(incoming.caller, *list, followed);
    if (why.empty() &&
        (*list != held || write_failed_ || !path_exists(peer_auth_.layout().members()))) {
        if (Status taken = store(*list, followed); !taken) why = taken.error().message;
    }
    // A session ends a removal even with an earlier list, as that of a restored primary.
    const bool streams = envelope.session != 0 && followed.session == envelope.session;
    if (why.empty() && streams && list->node_of(peer_auth_.identity().key()) != nullptr) {
        if (Status gone = remove_path(peer_auth_.layout().removal()); !gone)
            why = gone.error().message;
    }
    // Versions of different epochs cannot be compared.
    send_message(
        peer_auth_.link(), incoming.from, envelope.session, Epoch{},
        MembersHave{list && list->epoch == held.epoch && !write_failed_ ? held.version : 0});
    if (!why.empty()) peer_auth_.report("member list refused", why);
    if (!is_primary(incoming.caller, followed)) return;
    primary_ = incoming.from;
    session_ = envelope.session;
    announced_ = {};
    if (list && envelope.offset != kKeepOldKey) kept_by_all_ = list->signature;
    announce();
}

void JoinHandler::take_removal(const Incoming& incoming, const Envelope& envelope,
                               const Removal& removal, const Followed& followed) {
    if (const Status stored = store_removal(incoming.caller, removal, followed); !stored)
        return peer_auth_.refuse(incoming.from, envelope, RefuseCode::not_allowed,
                                 stored.error().message);
    note(NoteLevel::warning, why_removed(peer_auth_.layout()));
    send_message(peer_auth_.link(), incoming.from, envelope.session, Epoch{}, MembersHave{});
}

// The node's own list stays, so that its primary can add it again.
Status JoinHandler::store_removal(const Caller& from, const Removal& removal,
                                  const Followed& followed) {
    peer_auth_.reload();
    const MemberList list = TANIST_TRY(decode_member_list(removal.list));
    const MemberList& held = peer_auth_.list();
    if (list.node_of(peer_auth_.identity().key()) != nullptr)
        return refused("the member list still names this node");
    if (list.cluster != held.cluster || held.is_later_than(list) ||
        held.node_of(list.signer) == nullptr)
        return refused("the member list is old, or not from a member of this node's cluster");
    const std::string why =
        peer_auth_.keyed() && list != held ? why_refused(from, list, followed) : "";
    if (!why.empty()) return refused(why);
    if (!removals_.allows(boot_now())) return refused("too many removals have arrived");
    return replace_file(peer_auth_.layout().removal(), removal.list);
}

int64_t JoinHandler::invitation_time_ns() const {
    if (!invites_until_) return unix_now_ns();
    return boot_now() < *invites_until_ ? INT64_MIN : INT64_MAX;
}

void JoinHandler::tick() {
    if (!polls_.allows(boot_now())) return;
    peer_auth_.reload();
    if (invitation_ && invitation_time_ns() >= invitation_->expires_unix_ns) {
        peer_auth_.set_inviting(false);
    }
    announce();
}

// Steps 2 and 3 of a rotation (members/member_list.h).
void JoinHandler::announce() {
    if (primary_ == 0 || !path_exists(peer_auth_.layout().next_identity())) return;
    Result<Identity> next = Identity::load(peer_auth_.layout().next_identity());
    if (!next) return;
    const NodeKey fresh = next->key();
    const NodeKey present = peer_auth_.identity().key();
    const Member* self = peer_auth_.list().node_of(present);
    if (self != nullptr && self->key == fresh) {
        // A voter is identified by its key, so the list of voters decides when to switch
        // (node/voter_rotation.cc).
        if (peer_auth_.is_voter() || peer_auth_.list().signature != kept_by_all_) return;
        if (peer_auth_.take_next_identity()) primary_ = 0;
        return;
    }
    if (announced_ == fresh) return;
    const Bytes statement = new_key_statement(peer_auth_.list().cluster, present, fresh);
    announced_ = fresh;
    send_message(peer_auth_.link(), primary_, session_, Epoch{},
                 NewKey{fresh, peer_auth_.identity().sign(statement), next->sign(statement)});
}

}  // namespace tanist

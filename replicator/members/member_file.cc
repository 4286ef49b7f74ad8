// The member list as text and as a file. The same bytes are stored and sent.
#include <algorithm>

#include "replicator/config/node_file.h"
#include "replicator/config/toml_text.h"
#include "replicator/members/member_list.h"
#include "replicator/members/setup.h"

namespace tanist {
namespace {

// The first line also keeps a signature of this text from being valid for anything else.
constexpr std::string_view kListHead = "format = 2  # Tanist's member list; see `tanist members`\n";

std::string hex_line(const std::string& name, ByteView bytes) {
    if (std::all_of(bytes.begin(), bytes.end(), [](uint8_t byte) { return byte == 0; })) return "";
    return name + " = \"" + hex(bytes.data(), bytes.size()) + "\"\n";
}

std::string list_text(const MemberList& list, const Signature& signature) {
    std::string text = std::string(kListHead) + hex_line("cluster", list.cluster.bytes);
    text += "epoch = " + std::to_string(static_cast<int64_t>(list.epoch.value)) + "\n";
    text += "version = " + std::to_string(static_cast<int64_t>(list.version)) + "\n";
    text += hex_line("author", list.author.bytes) + hex_line("voters", list.voters);
    text += hex_line("signer", list.signer.bytes) + hex_line("signature", signature.bytes);
    for (const Member& node : list.nodes) {
        text += "\n[[member]]\nname = " + toml_quote(node.name) + "\n";
        text += "endpoint = " + toml_quote(node.endpoint) + "\n";
        text += hex_line("key", node.key.bytes) + hex_line("old_key", node.old_key.bytes);
        text +=
            node.plain ? "plain = true\n" : "rights = " + std::to_string(node.rights.bits) + "\n";
        if (node.witness) text += "witness = true\n";
        if (node.priority != Member{}.priority)
            text += "priority = " + std::to_string(node.priority) + "\n";
        if (node.nofailover) text += "nofailover = true\n";
        if (node.of_settings) text += "of_settings = true\n";
    }
    return text;
}

// Each take() is true if the entry is the field `name`, with a value that fits.
struct ListField {
    const TomlEntry& entry;

    template <class T>
    bool take(const char* name, T& into) const {
        constexpr bool kIsNumber = std::is_integral_v<T> && !std::is_same_v<T, bool>;
        const auto* value = std::get_if<std::conditional_t<kIsNumber, int64_t, T>>(&entry.value);
        if (entry.key != name || value == nullptr) return false;
        into = static_cast<T>(*value);
        return true;
    }
    bool take_hex(const char* name, MutableBytes into) const {
        std::string text;
        return take(name, text) && parse_hex(text, into.data(), into.size());
    }
    bool take(Member& node) const {
        return take("name", node.name) || take("endpoint", node.endpoint) ||
               take_hex("key", node.key.bytes) || take_hex("old_key", node.old_key.bytes) ||
               take("rights", node.rights.bits) || take("plain", node.plain) ||
               take("witness", node.witness) || take("of_settings", node.of_settings) ||
               take("priority", node.priority) || take("nofailover", node.nofailover);
    }
    bool take(MemberList& list) const {
        if (std::string text; take("voters", text)) list.voters.resize(text.size() / 2);
        return entry.key == "format" || take_hex("cluster", list.cluster.bytes) ||
               take("epoch", list.epoch.value) || take("version", list.version) ||
               take_hex("author", list.author.bytes) || take_hex("voters", list.voters) ||
               take_hex("signer", list.signer.bytes) || take_hex("signature", list.signature.bytes);
    }
};

Result<MemberList> parse_list(const std::string& path, ByteView bytes) {
    const std::vector<TomlEntry> entries = TANIST_TRY(parse_toml(path, as_text(bytes)));
    MemberList list;
    for (const TomlEntry& entry : entries) {
        const bool of_member = entry.table == "member" && entry.table_index < kListedNodesMax;
        if (of_member && entry.table_index >= list.nodes.size())
            list.nodes.resize(entry.table_index + 1);
        const ListField field{entry};
        if (of_member ? field.take(list.nodes[entry.table_index]) : field.take(list)) continue;
        return toml_error(path, entry.line, "unknown field " + entry.key);
    }
    return list;
}

// Names and endpoints are printed on terminals, and each must identify one node.
bool is_sound(MemberList& list) {
    return std::all_of(list.nodes.begin(), list.nodes.end(), [&](const Member& node) {
        const std::string shown = node.name + node.endpoint;
        return std::none_of(shown.begin(), shown.end(),
                            [](unsigned char c) { return c < ' ' || c == 0x7f; }) &&
               list.named(node.name) == &node && (node.rights.bits & ~kRightsKnown) == 0 &&
               (node.key.is_zero() ? node.plain : list.node_of(node.key) == &node);
    });
}

// -- format 1: `members` had the addresses, `members.signed` the rights, `voters` the voters

std::string old_keys_path(const Layout& layout) { return layout.directory + "/members.signed"; }
std::string old_voters_path(const Layout& layout) { return layout.directory + "/voters"; }

// The files may disagree. A node whose key was removed stays removed.
void merge_old(MemberList& list, Member old) {
    Member* node = list.node_of(old.key);
    if (node == nullptr && !old.plain && list.version != 0) return;
    if (node == nullptr) node = list.named(old.endpoint);
    if (node == nullptr) {
        if (old.name.empty() || list.named(old.name) != nullptr) old.name = old.endpoint;
        return list.nodes.push_back(std::move(old));
    }
    if (node->key.is_zero()) node->key = old.key;
    node->endpoint = old.endpoint;
    node->witness |= old.witness;
}

bool take_old_keys(ByteView bytes, MemberList& list) {
    ByteReader in(bytes);
    in.u64();  // magic and format
    in.fields(list.version, list.cluster, list.author);
    for (uint64_t count = in.u64(); count > 0 && in.ok(); --count) {
        Member& node = list.nodes.emplace_back();
        in.fields(node.key, node.old_key, node.rights.bits);
        node.name = in.text(UINT8_MAX);
        node.endpoint = in.text(UINT8_MAX);
    }
    if (!in.ok()) return false;
    const std::string covered =
        "tanist member list 1\n" + std::string(as_text(bytes.first(bytes.size() - in.left())));
    Signature signature;
    in.into(signature.bytes);
    return in.ok() && verify(list.author, view_of(covered), signature);
}

// After a prefix: a config (docs/failover.md), an address for each of its voters, a checksum.
bool take_old_voters(ByteView bytes, MemberList& list) {
    constexpr size_t kPrefix = 12, kIds = 44, kVoter = 35, kRules = 81;
    ByteReader in(bytes);
    in.raw(kPrefix + kIds);
    ByteReader voters(in.raw(in.u8() * kVoter));
    in.raw(in.u8() * kVoter);
    in.raw(in.u8() * sizeof(NodeKey::bytes) + kRules);
    if (!in.ok()) return false;
    const ByteView config = bytes.first(bytes.size() - in.left()).subspan(kPrefix);
    list.voters.assign(config.begin(), config.end());
    for (size_t count = in.u8(); count > 0 && in.ok(); --count) {
        Member old;
        in.into(old.key.bytes);
        old.plain = in.u8() == 0;
        old.name = in.text(UINT8_MAX);
        old.endpoint = in.text(UINT8_MAX);
        voters.raw(kVoter - 1);
        old.witness = (voters.u8() & 1) != 0;
        merge_old(list, std::move(old));
    }
    in.checksum();
    return in.ok();
}

Status take_old_file(const std::string& path, bool (*take)(ByteView, MemberList&),
                     MemberList& list) {
    if (!path_exists(path)) return ok_status();
    const Bytes bytes = TANIST_TRY(read_file(path, kMemberListBytesMax));
    if (take(bytes, list)) return ok_status();
    return corrupt(path + " is damaged; copy that file from another member");
}

Result<MemberList> read_old_list(const Layout& layout, ByteView members) {
    const MemberList old = TANIST_TRY(parse_list(layout.members(), members));
    if (!old.signer.is_zero()) return toml_error(layout.members(), 1, "the format is missing");
    MemberList list;
    TANIST_TRY(take_old_file(old_keys_path(layout), take_old_keys, list));
    for (const Member& node : old.nodes) {
        if (node.endpoint.empty()) return invalid(layout.members() + ": a member has no endpoint");
        merge_old(list,
                  {node.name, node.endpoint, node.key, {}, {}, node.key.is_zero(), node.witness});
    }
    TANIST_TRY(take_old_file(old_voters_path(layout), take_old_voters, list));
    if (!list.nodes.empty()) list.version = std::max<uint64_t>(list.version, 1);
    return list;
}

Status remove_old_files(const Layout& layout) {
    for (const std::string& path : {old_keys_path(layout), old_voters_path(layout)}) {
        if (path_exists(path)) TANIST_TRY(remove_path(path));
    }
    return ok_status();
}

// A daemon of this version converts the files when it starts.
Status refuse_old_daemon(const Layout& layout, const MemberList& list) {
    if (list.version == 0 || !list.signer.is_zero()) return ok_status();
    Result<File> lock = File::open(layout.ship_lock(), File::Mode::read);
    const Result<bool> is_free = lock ? lock->try_lock(false) : Result<bool>(true);
    if (is_free && *is_free) return ok_status();
    return Error{Errc::version, "an earlier version of tanistd serves " + layout.named() +
                                    "; restart it before you change the members"};
}

}  // namespace

void sign_copy(MemberList& list, const Identity& identity) {
    list.signer = identity.key();
    list.signature = identity.sign(view_of(list_text(list, {})));
}

Bytes encode_member_list(const MemberList& list) {
    const std::string text = list_text(list, list.signature);
    return {text.begin(), text.end()};
}

Result<MemberList> decode_member_list(ByteView bytes) {
    if (!as_text(bytes).starts_with("format = 2")) {
        return Error{
            Errc::version,
            "the member list does not have format 2; run one version of Tanist on all nodes"};
    }
    const Error bad{Errc::corrupt,
                    "the member list is damaged; copy that file from another member"};
    if (bytes.size() > kMemberListBytesMax) return bad;
    Result<MemberList> list = parse_list("", bytes);
    const bool good = list && list->version != 0 && is_sound(*list) &&
                      list_text(*list, list->signature) == as_text(bytes) &&
                      verify(list->signer, view_of(list_text(*list, {})), list->signature);
    return good ? list : bad;
}

Result<MemberList> read_member_list(const Layout& layout) {
    const Result<Bytes> bytes = read_file(layout.members(), kMemberListBytesMax);
    if (!bytes)
        return bytes.error().code == Errc::not_found ? read_old_list(layout, {}) : bytes.error();
    // The rest of a first line would pass for an old list without members.
    if (kListHead.starts_with(as_text(*bytes)))
        return corrupt(layout.members() + " is cut short; copy that file from another member");
    if (as_text(*bytes).find(kListHead.substr(kListHead.find('#'))) == std::string_view::npos)
        return read_old_list(layout, *bytes);
    Result<MemberList> list = decode_member_list(*bytes);
    return list ? list : std::move(list).error().in(layout.members());
}

Status write_member_list(const Layout& layout, const MemberList& list) {
    const Bytes bytes = encode_member_list(list);
    if (!decode_member_list(bytes))
        return invalid("the member list would be too long, or name a node twice");
    TANIST_TRY(replace_file(layout.members(), bytes));
    return remove_old_files(layout);
}

Status change_own_copy(const Layout& layout, const ListChange& change) {
    const File lock = TANIST_TRY(lock_directory(layout.directory));
    MemberList list = TANIST_TRY(read_member_list(layout));
    const Identity self = TANIST_TRY(Identity::load(layout.identity()));
    TANIST_TRY(change(list, self.key()));
    sign_copy(list, self);
    return list.version == 0 ? ok_status() : write_member_list(layout, list);
}

Status convert_member_list(const Layout& layout) {
    const MemberList found = TANIST_TRY(read_member_list(layout));
    if (found.version == 0 || !found.signer.is_zero()) return remove_old_files(layout);
    const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    return change_own_copy(layout, [&](MemberList& list, const NodeKey& self) {
        if (list.cluster.is_zero()) list.cluster = node.cluster;
        // Format 1 knew a plain node by its name alone.
        if (list.author.is_zero()) enter_self(list, layout, self);
        return ok_status();
    });
}

Result<std::vector<Member>> read_other_members(const Layout& layout) {
    const MemberList list = TANIST_TRY(read_member_list(layout));
    const Result<Identity> self = Identity::load(layout.identity());
    return list.others(self ? self->key() : list.author);
}

std::optional<Member> read_own_address(const Layout& layout) {
    const Result<MemberList> list = read_member_list(layout);
    const Result<Identity> self = Identity::load(layout.identity());
    const Member* own = list && self ? list->node_of(self->key()) : nullptr;
    return own == nullptr || own->endpoint.empty() ? std::nullopt : std::optional(*own);
}

bool has_voters(const Layout& layout) { return has_voters(layout, read_member_list(layout)); }

// If the list is lost, the promise file decides: only a voter with leases has one.
bool has_voters(const Layout& layout, const Result<MemberList>& list) {
    return list && list->version != 0 ? !list->voters.empty() : path_exists(layout.promise());
}

Result<MemberList> draft_member_list(const Layout& layout, const ListChange& change) {
    const MemberList held = TANIST_TRY(read_member_list(layout));
    TANIST_TRY(refuse_old_daemon(layout, held));
    const NodeFile node = TANIST_TRY(read_node_file(layout.node()));
    const Identity self = TANIST_TRY(Identity::load(layout.identity()));
    MemberList list = held;
    list.cluster = node.cluster;
    list.epoch = std::max(list.epoch, node.epoch);
    if (!enter_self(list, layout, self.key()).holds(list.author)) {
        // The former primary's settings no longer apply. If it never listened, it is unreachable.
        for (Member& member : list.nodes) member.of_settings = false;
        std::erase_if(list.nodes, [&](const Member& m) {
            return m.plain && m.endpoint.empty() && m.key != self.key();
        });
    }
    TANIST_TRY(change(list, self.key()));
    if (list == held) return list;
    if (list.binds(self.key()) && !list.rights_of(self.key()).has(Right::admit)) {
        return refused("this node may not admit members; run this on the cluster's primary");
    }
    sign_list(list, self);
    return list;
}

Status change_member_list(const Layout& layout, const ListChange& change) {
    const File lock = TANIST_TRY(lock_directory(layout.directory));
    uint64_t before = 0;
    Result<MemberList> next = draft_member_list(layout, [&](MemberList& list, const NodeKey& self) {
        before = list.version;
        return change(list, self);
    });
    if (!next) return next.error();
    return next->version == before ? ok_status() : write_member_list(layout, *next);
}

}  // namespace tanist

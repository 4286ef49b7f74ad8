// The byte forms of messages, certificates and the hard state: docs/failover.md, "Formats". Each
// type lists its fields once, for both directions. A field's type decides its bounds.
#include <algorithm>
#include <array>

#include "failover/core/values/epoch_parts.h"
#include "failover/core/values/hard_state.h"
#include "failover/core/values/message.h"

namespace tanist::failover {
namespace {

constexpr uint32_t kMessageMagic = 0x4F46'4E54;    // "TNFO"
constexpr uint32_t kTokenMagic = 0x4B54'4E54;      // "TNTK"
constexpr uint32_t kHardStateMagic = 0x4C42'4E54;  // "TNBL"
constexpr uint16_t kFormatVersion = 1;
constexpr uint16_t kPrefixBytes = 16;
constexpr size_t kDomainBytes = 16;
constexpr size_t kOperatorsMax = 8;
// No sum of two LSNs, or of a time and a duration, overflows.
constexpr uint64_t kLsnMax = INT64_MAX;
constexpr Nanos kDurationMax = std::chrono::hours(24);

// Appends fields to `out`, or fills them from `in`.
struct Coder {
    ByteWriter* out = nullptr;
    ByteReader* in = nullptr;

    void operator()(auto&... all) { (fields(*this, all), ...); }
    void require(bool holds) const {
        if (in != nullptr && !holds) in->fail();
    }
    // One byte; the first flag is bit 0.
    void flags(auto&... all) {
        uint8_t byte = 0;
        int bit = 0;
        ((byte |= static_cast<uint8_t>(all << bit++)), ...);
        (*this)(byte);
        ((all = (byte & 1) != 0, byte >>= 1), ...);
        require(byte == 0);
    }
    template <class Enum>
    void one_of(Enum& value, Enum last) {
        auto byte = static_cast<uint8_t>(value);
        (*this)(byte);
        value = static_cast<Enum>(byte);
        require(byte != 0 && value <= last);
    }
    void list(auto& items, size_t most) {
        auto count = static_cast<uint8_t>(items.size());
        (*this)(count);
        require(count <= most);
        items.resize(count);
        for (auto& item : items) (*this)(item);
    }
    void only_if(bool present, auto& optional) {
        if (present) (*this)(optional ? *optional : optional.emplace());
    }
};

template <std::integral Int>
void fields(Coder& c, Int& value) {
    c.in != nullptr ? c.in->number(value) : c.out->number(value);
}
auto fields(Coder& c, auto& id) -> decltype(c.in->into(id.bytes)) {
    c.in != nullptr ? c.in->into(id.bytes) : c.out->raw(id.bytes);
}
void fields(Coder& c, bool& flag) { c.flags(flag); }
void fields(Coder& c, Epoch& epoch) {
    c(epoch.value);
    c.require(next_epoch(epoch) && forced_epoch(epoch, 0));
}
void fields(Coder& c, Lsn& lsn) {
    c(lsn.value);
    c.require(lsn.value <= kLsnMax);
}
void fields(Coder& c, Nanos& time) {
    int64_t count = time.count();
    c(count);
    time = Nanos(count);
    c.require(count >= 0 && time <= kDurationMax);
}
void fields(Coder& c, Position& p) { c(p.epoch, p.lsn); }
void fields(Coder& c, LogPoint& p) { c(p.position, p.chain); }
void fields(Coder& c, AckLevel& v) { c.one_of(v, AckLevel::applied); }
void fields(Coder& c, OnUnavailable& v) { c.one_of(v, OnUnavailable::degrade); }
void fields(Coder& c, LeaseMode& v) { c.one_of(v, LeaseMode::none); }
void fields(Coder& c, OnAppExit& v) { c.one_of(v, OnAppExit::release); }
void fields(Coder& c, VoteKind& v) { c.one_of(v, VoteKind::again); }
void fields(Coder& c, RefuseReason& v) { c.one_of(v, RefuseReason::lost_hard_state); }

// ---- config and hard state

void fields(Coder& c, ConfigId& id) { c(id.epoch, id.version); }
void fields(Coder& c, PolicyId& id) { c(id.epoch, id.step); }
void fields(Coder& c, Policy& p) {
    c(p.id, p.k, p.level, p.paused);
    c.require(p.k < kMembersMax);
}
void fields(Coder& c, Member& m) {
    c(m.node, m.priority);
    c.flags(m.witness, m.nofailover);
}
void fields(Coder& c, Timing& t) {
    c(t.heartbeat, t.lease, t.promise, t.guard, t.round, t.handover_window, t.drain,
      t.degrade_after, t.drift_permille);
}
void fields(Coder& c, Config& g) {
    uint8_t reserved = 0;
    AckLevel level = AckLevel::durable;
    c(g.cluster, g.group, g.id);
    c.list(g.members, kManualMembersMax);
    c(reserved);
    std::vector<NodeKey> operators;  // earlier versions take orders only from these keys
    for (const Member& member : g.members) {
        if (member.syncs() && operators.size() < kOperatorsMax) operators.push_back(member.node);
    }
    c.list(operators, kOperatorsMax);
    c(g.sync_k, level, g.on_unavailable, g.lease_mode, g.on_app_exit, g.lag_max_on_failover,
      g.timing);
    c.require(reserved == 0 && level == AckLevel::durable);
}
void fields(Coder& c, HardState& h) {
    bool retired = false;
    c(h.serial, h.node, h.promised, h.voted.epoch, h.voted.candidate, h.voted.nonce, h.released,
      h.policy);
    c.flags(h.suspect, h.lost, retired, retired);
    c(h.commit_hint, h.boot, h.config);
}

// ---- certificates; the signature is the last field of each

void fields(Coder& c, GrantTerms& t) {
    c(t.cluster, t.group, t.epoch, t.candidate, t.nonce, t.config, t.base, t.kind, t.loss_epoch);
}
void fields(Coder& c, Grant& g) { c(g.voter, g.is_data, g.policy, g.signature); }
void fields(Coder& c, ReleaseCert& r) {
    c(r.cluster, r.group, r.epoch, r.leader, r.successor, r.final, r.nonce, r.signature);
}
void fields(Coder& c, OperatorCert& o) {
    c(o.cluster, o.group, o.kind, o.epoch, o.target, o.loss_records, o.signed_unix_ns, o.statement,
      o.nonce, o.by, o.signature);
}
void fields(Coder& c, Token& t) {
    bool release = t.release.has_value(), order = t.order.has_value();
    c(t.terms, release);
    c.only_if(release, t.release);
    c(order);
    c.only_if(order, t.order);
    c.list(t.grants, kManualMembersMax);
}

// ---- messages

void fields(Coder& c, Renew& m) { c(m.epoch, m.sent.ns, m.end, m.committed, m.policy); }
void fields(Coder& c, RenewAck& m) { c(m.epoch, m.sent.ns, m.promised); }
void fields(Coder& c, VoteAsk& m) {
    bool release = m.release.has_value(), order = m.order.has_value();
    c(m.terms);
    c.flags(m.pre, release, order);
    c.only_if(release, m.release);
    c.only_if(order, m.order);
}
void fields(Coder& c, PreGrant& m) { c(m.epoch, m.nonce, m.is_data, m.policy, m.promised); }
void fields(Coder& c, VoteGrant& m) { c(m.epoch, m.nonce, m.grant); }
void fields(Coder& c, Refuse& m) {
    bool token = m.token.has_value();
    c(m.epoch, m.nonce);
    c.flags(m.pre, token);
    c(m.reason, m.promised, m.end, m.config, m.remaining);
    c.only_if(token, m.token);
}
void fields(Coder& c, Announce& m) { c(m.token); }
void fields(Coder& c, PolicyStore& m) { c(m.epoch, m.policy); }
void fields(Coder& c, PolicyStored& m) { c(m.epoch, m.id); }
void fields(Coder& c, Release& m) { c(m.cert); }
void fields(Coder& c, PromiseAsk& m) { c(m.nonce); }
void fields(Coder& c, PromiseAnswer& m) { c(m.nonce, m.promised, m.policy, m.lost); }
void fields(Coder& c, EndAsk& m) { c(m.epoch, m.nonce); }
void fields(Coder& c, EndAnswer& m) { c(m.epoch, m.nonce, m.end); }
template <class... Kinds>
void fields(Coder& c, std::variant<Kinds...>& message) {
    auto type = static_cast<uint16_t>(message.index() + 1);
    c(type);
    const bool known = type >= 1 && type <= sizeof...(Kinds);
    c.require(known);
    if (c.in != nullptr && known) message = std::array{Message(Kinds{})...}[type - 1];
    std::visit(c, message);
}

// ---- frames

Bytes written(auto... values) {
    Bytes bytes;
    ByteWriter out(bytes);
    Coder{.out = &out}(values...);
    return bytes;
}

// Reads the whole rest of `in`.
template <class T>
Result<T> read_rest(ByteReader in, const std::string& what) {
    T value;
    Coder{.in = &in}(value);
    if (!in.ok() || in.left() != 0) return Error{Errc::corrupt, what + " is damaged"};
    return value;
}

Status read_version(ByteReader& in, uint32_t magic, const std::string& what) {
    const bool is_ours = in.u32() == magic;
    const uint16_t version = in.u16();
    if (!is_ours || !in.ok()) return Error{Errc::corrupt, what + " is damaged"};
    if (version == kFormatVersion) return ok_status();
    return Error{Errc::version, what + " has version " + std::to_string(version) +
                                    ", this program reads " + std::to_string(kFormatVersion)};
}

// A prefix, the body and a checksum; then zeros up to `padded_to`.
Bytes framed(uint32_t magic, ByteView body, size_t padded_to) {
    Bytes bytes = written(magic, kFormatVersion, kPrefixBytes, uint64_t{body.size()});
    ByteWriter(bytes).raw(body);
    ByteWriter(bytes).checksum();
    bytes.resize(std::max(bytes.size(), padded_to));
    return bytes;
}

template <class T>
Result<T> unframed(uint32_t magic, ByteView bytes, size_t padded_to, const std::string& what) {
    ByteReader in(bytes);
    TANIST_TRY(read_version(in, magic, what));
    in.u16();
    const ByteView body = in.raw(static_cast<uint32_t>(in.u64()));
    const bool whole = std::ranges::equal(bytes, framed(magic, body, padded_to));
    return read_rest<T>(ByteReader(whole ? body : ByteView()), what);
}

// The domain keeps a signature of one kind from being valid for another.
Bytes covered(std::string_view domain, const Bytes& with_signature) {
    Bytes bytes(domain.begin(), domain.end());
    bytes.resize(kDomainBytes);
    ByteWriter(bytes).raw(with_signature);
    bytes.resize(bytes.size() - sizeof(Signature::bytes));
    return bytes;
}

}  // namespace

Bytes signed_bytes(const GrantTerms& terms, const Grant& grant) {
    return covered("TANIST-GRANT-1", written(terms, grant));
}
Bytes signed_bytes(const ReleaseCert& cert) { return covered("TANIST-RELEAS-1", written(cert)); }
Bytes signed_bytes(const OperatorCert& cert) { return covered("TANIST-ORDER-1", written(cert)); }

Bytes encode(const Config& config) { return written(config); }

Result<Config> decode_config(ByteView bytes) {
    Result<Config> config = read_rest<Config>(ByteReader(bytes), "a failover config");
    const std::string why = config ? why_invalid(*config) : "";
    return why.empty() ? config : Error{Errc::corrupt, why};
}

Bytes encode_slot(const HardState& hard_state) {
    return framed(kHardStateMagic, written(hard_state), kHardStateSlotBytes);
}

Result<HardState> decode_slot(ByteView bytes) {
    auto read = unframed<HardState>(kHardStateMagic, bytes, kHardStateSlotBytes, "the ballot");
    const std::string why = read ? why_invalid(*read) : "";
    return why.empty() ? read : Error{Errc::corrupt, why};
}

Bytes token_file(const Token& token) { return framed(kTokenMagic, written(token), 0); }

Result<Token> read_token_file(ByteView bytes) {
    return unframed<Token>(kTokenMagic, bytes, 0, "the token file");
}

Bytes encode(const Message& message) { return written(kMessageMagic, kFormatVersion, message); }

Result<Message> decode_message(ByteView bytes) {
    ByteReader in(bytes);
    TANIST_TRY(read_version(in, kMessageMagic, "a failover message"));
    Result<Message> message = read_rest<Message>(in, "a failover message");
    if (!message || is_consistent(*message)) return message;
    return Error{Errc::corrupt, "a failover message names records or a policy of a later epoch"};
}

}  // namespace tanist::failover

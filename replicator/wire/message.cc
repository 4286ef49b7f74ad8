#include "replicator/wire/message.h"

#include "replicator/base/choice.h"
#include "replicator/base/hash.h"

namespace tanist {
namespace {

constexpr size_t kNameBytesMax = 255;
constexpr size_t kTextBytesMax = 1024;
constexpr uint8_t kIsWitness = 1, kIsNofailover = 2;

uint16_t flags_known(MessageType type) {
    if (type == MessageType::data)
        return kDataLast | kDataReceiptWanted | kDataDeltas | kDataDeltaChunk | kDataMoves;
    if (type == MessageType::sync_pages) return kSyncPagesLast;
    return type == MessageType::heartbeat ? kHeartbeatOpen : 0;
}

size_t body_bytes_max(MessageType type) {
    switch (type) {
        case MessageType::data:
        case MessageType::sync_ask:
        case MessageType::sync_pages:
        case MessageType::status:
        case MessageType::command_result:
        case MessageType::records:
            return limits::kFrameBytesMax;
        default:
            return limits::kControlBodyBytesMax;
    }
}

// The last field of a body takes the rest of the frame.
void transfer_rest(ByteWriter& out, ByteView bytes) { out.raw(bytes); }
void transfer_rest(ByteReader& in, ByteView& bytes) { bytes = in.raw(in.left()); }
void transfer_rest(ByteReader& in, Bytes& bytes) { ByteWriter(bytes).raw(in.raw(in.left())); }
void transfer_rest(ByteWriter& out, std::string_view text, size_t bytes_max) {
    out.raw(view_of(text.substr(0, bytes_max)));
}
void transfer_rest(ByteReader& in, std::string& text, size_t) { text = as_text(in.raw(in.left())); }

// The layouts of docs/wire-protocol.md. Most serve both directions.

void transfer(auto& io, Is<Envelope> auto& m) {
    io.fields(m.type, m.flags, m.stream, m.session, m.epoch, m.lsn, m.offset);
    io.fields(m.body_bytes, m.body_hash);
}

void transfer(auto& io, Is<Hello> auto& m) {
    io.fields(m.version_min, m.version_max, m.capabilities, m.cluster, m.group, m.node);
    io.fields(m.page_bytes, m.db_pages, m.log_first, m.end, m.end_chain);
    io.text(m.name, kNameBytesMax);
}

void transfer(auto& io, Is<Welcome> auto& m) {
    io.fields(m.version, m.state, m.capabilities, m.cluster, m.group, m.node);
    io.fields(m.end, m.end_chain, m.durable, m.applied, m.credit);
    io.text(m.name, kNameBytesMax);
}

void transfer(auto& io, Is<Refuse> auto& m) {
    io.fields(m.code);
    io.text(m.text, kTextBytesMax);
}

void transfer(auto& io, Is<Data> auto& m) {
    io.fields(m.committed);
    transfer_rest(io, m.bytes);
}

// A zero is left out.
void transfer_rest(ByteWriter& out, uint8_t last) {
    if (last != 0) out.fields(last);
}

void transfer_rest(ByteReader& in, uint8_t& last) {
    if (in.left() != 1) return;
    in.fields(last);
    if (last == 0) in.fail();
}

void transfer_rest(ByteWriter& out, const Heartbeat& beat) {
    if (beat.lag_ms == 0) return transfer_rest(out, beat.needed);
    out.fields(beat.needed, beat.lag_ms);
}

void transfer_rest(ByteReader& in, Heartbeat& beat) {
    if (in.left() <= sizeof beat.needed) return transfer_rest(in, beat.needed);
    in.fields(beat.needed, beat.lag_ms);
    if (beat.lag_ms == 0) in.fail();
}

void transfer(auto& io, Is<Heartbeat> auto& m) {
    io.fields(m.sent_ns, m.end, m.committed, m.log_bytes);
    transfer_rest(io, m);
}

constexpr Lsn kUpdateFollows{UINT64_MAX};  // no log reaches it

void transfer_rest(ByteWriter& out, const Ack& ack) {
    if (ack.late_update)
        return out.fields(kUpdateFollows, ack.late_update->others, ack.late_update->names_hash);
    if (!ack.late.names.empty()) out.fields(ack.late.others);
    for (const LateFiles::Hash name : ack.late.names) out.fields(name);
}

void transfer_rest(ByteReader& in, Ack& ack) {
    LateFiles& late = ack.late;
    if (in.left() < sizeof late.others + sizeof(LateFiles::Hash)) return;
    in.fields(late.others);
    if (late.others == kUpdateFollows) {
        late = {};
        LateUpdate& update = ack.late_update.emplace();
        return in.fields(update.others, update.names_hash);
    }
    // Bytes that are left are refused.
    late.names.resize(std::min(in.left() / sizeof(LateFiles::Hash), LateFiles::kNamesMax));
    for (LateFiles::Hash& name : late.names) in.fields(name);
}

void transfer(auto& io, Is<Ack> auto& m) {
    io.fields(m.received, m.durable, m.applied, m.credit, m.echo_ns);
    transfer_rest(io, m);
}

void transfer(auto& io, Is<SyncBegin> auto& m) {
    io.fields(m.base, m.base_chain, m.page_bytes, m.db_pages);
}

void transfer(auto& io, Is<Join> auto& m) {
    io.fields(m.secret, m.node);
    transfer_rest(io, m.list);
}

void transfer(auto& io, Is<Joined> auto& m) {
    io.fields(m.node);
    io.text(m.name, kNameBytesMax);
}

void transfer(auto& io, Is<Vote> auto& m) {
    io.fields(m.from);
    transfer_rest(io, m.message);
}

void transfer(auto& io, Is<Voters> auto& m) {
    io.fields(m.from);
    transfer_rest(io, m.list);
}

void transfer(auto& io, Is<StatusText> auto& m) {
    transfer_rest(io, m.json, limits::kFrameBytesMax);
}

void transfer(auto& io, Is<Command> auto& m) {
    transfer_rest(io, m.json, limits::kControlBodyBytesMax);
}

void transfer(auto& io, Is<CommandResult> auto& m) {
    transfer_rest(io, m.json, limits::kFrameBytesMax);
}

void transfer(auto& io, Is<Roster> auto& m) {
    transfer_rest(io, m.text, limits::kControlBodyBytesMax);
}

void transfer(auto&, Is<StatusAsk> auto&) {}
void transfer(auto& io, Is<NeedSync> auto& m) { io.text(m.reason, kTextBytesMax); }
void transfer(auto& io, Is<MembersList> auto& m) { transfer_rest(io, m.list); }
void transfer(auto& io, Is<Removal> auto& m) { transfer_rest(io, m.list); }
void transfer(auto& io, Is<MembersHave> auto& m) { io.fields(m.version); }
void transfer(auto& io, Is<NewKey> auto& m) { io.fields(m.key, m.by_old, m.by_new); }
void transfer(auto& io, Is<HistoryAsk> auto& m) { io.fields(m.lsn); }
void transfer(auto& io, Is<RecordsAsk> auto& m) { io.fields(m.after); }
void transfer(auto& io, Is<DivergedHave> auto& m) { io.fields(m.sets); }
void transfer(auto& io, Is<Verdict> auto& m) { io.fields(m.differing_pages); }
void transfer(auto& io, Is<Ping> auto& m) { io.fields(m.bytes); }
void transfer(auto& io, Is<Pong> auto& m) { io.fields(m.bytes); }
void transfer(auto& io, Is<Records> auto& m) { transfer_rest(io, m.bytes); }

void transfer(ByteWriter& out, const SyncAsk& m) {
    out.fields(m.ask, m.first, m.count, static_cast<uint32_t>(m.hashes.size()));
    for (const Hash128& hash : m.hashes) out.fields(hash);
}

void transfer(ByteReader& in, SyncAsk& m) {
    in.fields(m.ask, m.first, m.count);
    const size_t hashes = in.u32();
    if (hashes > limits::kSyncAskPagesMax || in.left() != hashes * sizeof(Hash128))
        return in.fail();
    m.hashes.resize(hashes);
    for (Hash128& hash : m.hashes) in.fields(hash);
}

// A record's epoch is never zero, so epoch zero means "unknown".
void transfer(ByteWriter& out, const History& m) {
    out.fields(m.asked, m.known ? LogPoint{m.position, m.chain} : LogPoint{});
}

void transfer(ByteReader& in, History& m) {
    in.fields(m.asked, m.position, m.chain);
    m.known = m.position.epoch.value != 0;
    if (!m.known && LogPoint{m.position, m.chain} != LogPoint{}) in.fail();
}

void transfer(ByteWriter& out, const VotersHave& m) {
    out.fields(m.node, m.epoch, m.version, m.priority);
    out.u8((m.witness ? kIsWitness : 0) | (m.nofailover ? kIsNofailover : 0));
}

void transfer(ByteReader& in, VotersHave& m) {
    in.fields(m.node, m.epoch, m.version, m.priority);
    const uint8_t flags = in.u8();
    m.witness = (flags & kIsWitness) != 0;
    m.nofailover = (flags & kIsNofailover) != 0;
    if ((flags & ~(kIsWitness | kIsNofailover)) != 0) in.fail();
}

void transfer(ByteWriter& out, const SyncEnd& m) { out.fields(m.end, m.db_pages, uint32_t{0}); }

// Requires: pages.size() * page_bytes == images.size(), and at most limits::kBodyBytesMax.
void transfer(ByteWriter& out, const SyncPages& m) {
    out.fields(m.ask, m.page_bytes, static_cast<uint32_t>(m.pages.size()), uint32_t{0});
    for (uint32_t page : m.pages) out.u32(page);
    if (m.pages.size() % 2 != 0) out.u32(0);
    out.raw(m.images);
}

template <class Content>
Result<Body> take_body(ByteReader& in, uint16_t /*flags*/) {
    Content content;
    transfer(in, content);
    return Body(std::move(content));
}

template <>
Result<Body> take_body<SyncEnd>(ByteReader& in, uint16_t /*flags*/) {
    SyncEnd m;
    in.fields(m.end, m.db_pages);
    if (in.u32() != 0) return corrupt("sync_end: reserved field is not zero");
    return Body(m);
}

template <>
Result<Body> take_body<Heartbeat>(ByteReader& in, uint16_t flags) {
    Heartbeat m;
    transfer(in, m);
    m.is_open = (flags & kHeartbeatOpen) != 0;
    return Body(m);
}

template <>
Result<Body> take_body<SyncPages>(ByteReader& in, uint16_t flags) {
    SyncPages m;
    m.last = (flags & kSyncPagesLast) != 0;
    in.fields(m.ask, m.page_bytes);
    const size_t count = in.u32();
    if (in.u32() != 0 || !in.ok() || (m.page_bytes != 0 && !limits::is_page_size(m.page_bytes))) {
        return corrupt("sync_pages: bad page size or reserved field");
    }
    const size_t images = count * m.page_bytes;
    if (images > limits::kBodyBytesMax || in.left() != padded(count * 4) + images) {
        return corrupt("sync_pages: the page count does not fit the length");
    }
    m.pages.resize(count);
    for (uint32_t& page : m.pages) {
        page = in.u32();
        if (page == 0) return corrupt("sync_pages: page number 0");
    }
    if (count % 2 != 0 && in.u32() != 0) return corrupt("sync_pages: padding is not zero");
    m.images = in.raw(images);
    return Body(std::move(m));
}

// The reader of each type of body, in the order of the wire numbers.
template <class... Contents>
constexpr auto readers_of(std::type_identity<std::variant<Contents...>>) {
    return std::array{&take_body<Contents>...};
}
constexpr auto kBodyReaders = readers_of(std::type_identity<Body>());

bool is_known(MessageType type) { return type >= MessageType::hello && type <= kMessageTypeLast; }

// Checks the values of the fields; their presence is already checked.
const char* why_invalid(const Body& body) {
    if (auto* hello = std::get_if<Hello>(&body)) {
        if (hello->version_min == 0 || hello->version_min > hello->version_max) {
            return "hello: the version range is empty";
        }
        // A database without pages has no page size yet.
        if (hello->page_bytes != 0 && !limits::is_page_size(hello->page_bytes)) {
            return "hello: not a page size";
        }
    } else if (auto* welcome = std::get_if<Welcome>(&body)) {
        if (welcome->state < ReplicaState::empty || welcome->state > ReplicaState::needs_sync) {
            return "welcome: unknown state";
        }
    } else if (auto* refuse = std::get_if<Refuse>(&body)) {
        if (refuse->code < RefuseCode::version || refuse->code > kRefuseCodeLast) {
            return "refuse: unknown code";
        }
    } else if (auto* data = std::get_if<Data>(&body)) {
        if (data->bytes.empty()) return "data: empty chunk";
        if (data->bytes.size() > limits::kBodyBytesMax) return "data: chunk too long";
    } else if (auto* begin = std::get_if<SyncBegin>(&body)) {
        if (!limits::is_page_size(begin->page_bytes)) return "sync_begin: not a page size";
    } else if (auto* ask = std::get_if<SyncAsk>(&body)) {
        if (ask->count > limits::kSyncAskPagesMax) return "sync_ask: too many pages";
        if (ask->hashes.size() > ask->count) return "sync_ask: more hashes than pages";
        if (ask->count != 0 && (ask->first == 0 || ask->first > UINT32_MAX - ask->count)) {
            return "sync_ask: page range out of bounds";
        }
    }
    return nullptr;
}

uint16_t flags_of(const Body& body) {
    if (auto* beat = std::get_if<Heartbeat>(&body)) return beat->is_open ? kHeartbeatOpen : 0;
    auto* pages = std::get_if<SyncPages>(&body);
    return pages != nullptr && pages->last ? kSyncPagesLast : uint16_t{0};
}

void write_envelope(Envelope envelope, ByteView body, Bytes& out) {
    envelope.body_bytes = static_cast<uint32_t>(body.size());
    envelope.body_hash = body.empty() ? 0 : static_cast<uint32_t>(hash64(body));
    out.resize(kEnvelopeBytes);
    SpanWriter writer(out);
    writer.fields(kWireMagic, kWireVersion, uint16_t{kEnvelopeBytes});
    transfer(writer, envelope);
    writer.checksum();
}

}  // namespace

Result<Envelope> decode_envelope(ByteView frame) {
    if (frame.size() != kEnvelopeBytes) {
        return corrupt("envelope of " + std::to_string(frame.size()) + " bytes, 64 expected");
    }
    ByteReader in(frame);
    if (in.u32() != kWireMagic) return corrupt("not a Tanist message");
    // The checksum comes later: another version may have it at another offset.
    uint16_t version = in.u16();
    if (version != kWireVersion) {
        return Error{Errc::version, "the message is of protocol version " +
                                        std::to_string(version) + ", this program speaks version " +
                                        std::to_string(kWireVersion)};
    }
    if (in.u16() != kEnvelopeBytes) return corrupt("envelope: wrong header length");
    Envelope envelope;
    transfer(in, envelope);
    in.checksum();
    if (!in.ok()) return corrupt("envelope: wrong checksum");
    if (!is_known(envelope.type)) {
        return corrupt("unknown message type " + std::to_string(static_cast<int>(envelope.type)));
    }
    if ((envelope.flags & ~flags_known(envelope.type)) != 0) {
        return corrupt(std::string(to_string(envelope.type)) + ": unknown flags");
    }
    if (envelope.stream != 0) return corrupt("envelope: unknown stream");
    // A node that adopted a higher epoch could neither store it nor increment it.
    if (envelope.epoch.value > limits::kEpochMax) return corrupt("envelope: impossible epoch");
    if (envelope.body_bytes > body_bytes_max(envelope.type)) {
        return corrupt(std::string(to_string(envelope.type)) + ": body too long");
    }
    if (envelope.body_bytes == 0 && envelope.body_hash != 0) {
        return corrupt("envelope: hash of no body");
    }
    return envelope;
}

Result<Body> decode_body(const Envelope& envelope, ByteView frame) {
    std::string name = to_string(envelope.type);
    if (frame.size() != envelope.body_bytes) {
        return corrupt(name + ": body of " + std::to_string(frame.size()) +
                       " bytes, the envelope says " + std::to_string(envelope.body_bytes));
    }
    if (frame.size() > body_bytes_max(envelope.type)) return corrupt(name + ": body too long");
    if (!frame.empty() && static_cast<uint32_t>(hash64(frame)) != envelope.body_hash) {
        return corrupt(name + ": wrong body hash");
    }
    if (!is_known(envelope.type)) return corrupt("unknown message type");
    ByteReader in(frame);
    Result<Body> body = kBodyReaders[static_cast<size_t>(envelope.type) - 1](in, envelope.flags);
    if (!body.ok()) return body;
    if (!in.ok()) return corrupt(name + ": body too short");
    if (in.left() != 0) return corrupt(name + ": bytes after the body");
    if (const char* why = why_invalid(*body)) return corrupt(why);
    return body;
}

void encode(const Message& message, Bytes& envelope_out, Bytes& body_out) {
    body_out.clear();
    ByteWriter writer(body_out);
    std::visit([&](const auto& body) { transfer(writer, body); }, message.body);
    Envelope envelope = message.envelope;
    envelope.type = type_of(message.body);
    // The flags of a data message come from the caller. All other flags follow from the body.
    envelope.flags = envelope.type == MessageType::data
                         ? message.envelope.flags & flags_known(MessageType::data)
                         : flags_of(message.body);
    write_envelope(envelope, body_out, envelope_out);
}

bool send_message(Link& link, LinkId to, const Message& message) {
    Bytes envelope;
    Bytes frame;
    encode(message, envelope, frame);
    return link.send(to, envelope, std::move(frame));
}

bool send_message(Link& link, LinkId to, uint64_t session, Epoch epoch, Body body) {
    return send_message(link, to,
                        {{.session = session, .epoch = epoch, .lsn = {}}, std::move(body)});
}

Bytes encode_data(const Envelope& envelope, Lsn committed, bool last, Bytes& body) {
    SpanWriter(body).fields(committed);
    Envelope header = envelope;
    header.type = MessageType::data;
    header.flags =
        (envelope.flags & flags_known(MessageType::data) & ~kDataLast) | (last ? kDataLast : 0);
    Bytes out;
    write_envelope(header, body, out);
    return out;
}

MessageType type_of(const Body& body) {
    // The order of the variant's types is the order of the wire numbers.
    static_assert(std::is_same_v<std::variant_alternative_t<0, Body>, Hello>);
    static_assert(std::is_same_v<std::variant_alternative_t<12, Body>, StatusText>);
    static_assert(std::is_same_v<std::variant_alternative_t<17, Body>, NewKey>);
    static_assert(std::is_same_v<std::variant_alternative_t<25, Body>, VotersHave>);
    return static_cast<MessageType>(body.index() + 1);
}

const char* to_string(MessageType type) {
    static constexpr const char* kNames[] = {
        "?",          "hello",     "welcome",        "refuse",      "data",       "heartbeat",
        "ack",        "need_sync", "sync_begin",     "sync_ask",    "sync_pages", "sync_end",
        "status_ask", "status",    "join",           "joined",      "members",    "members_have",
        "new_key",    "command",   "command_result", "history_ask", "history",    "roster",
        "vote",       "voters",    "voters_have",    "records_ask", "records",    "diverged_have",
        "verdict",    "removal",   "ping",           "pong"};
    return name_in(kNames, type);
}

const char* to_string(RefuseCode code) {
    static constexpr const char* kNames[] = {"?",
                                             "no common protocol version",
                                             "another cluster",
                                             "another group",
                                             "stale epoch",
                                             "not a replica",
                                             "superseded",
                                             "diverged",
                                             "storage",
                                             "protocol error",
                                             "shutting down",
                                             "unknown session",
                                             "not allowed",
                                             "invitation",
                                             "invitation used"};
    return name_in(kNames, code);
}

}  // namespace tanist

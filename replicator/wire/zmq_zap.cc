#include "replicator/wire/zmq_zap.h"

#include <algorithm>

#include "replicator/os/owner.h"

namespace tanist {
namespace {

// Leaves time for members' messages during a flood of handshakes.
constexpr int kAnswersPerTurn = 64;
// The stable library has ZMQ_ZAP_ENFORCE_DOMAIN, but only the draft header defines the macro.
constexpr int kZapEnforceDomain = 93;
constexpr size_t kFrames = 7;
constexpr size_t kFramesMax = 16;

std::string raw(ByteView bytes) { return std::string(as_text(bytes)); }

}  // namespace

AllowedKeys::AllowedKeys(const Admission& admission) : strangers_(admission.strangers) {
    for (const AllowedKey& key : admission.keys) {
        const std::string user_id = to_string(key.node);
        by_curve_[raw(key.curve.bytes)] = user_id;
        by_user_id_[user_id] = {Caller::Kind::member, key.node, key.curve, key.rights};
    }
}

std::string AllowedKeys::user_id(ByteView curve_key) const {
    if (curve_key.size() != sizeof(CurveKey::bytes)) return "";
    auto found = by_curve_.find(raw(curve_key));
    if (found != by_curve_.end()) return found->second;
    return strangers_ ? "?" + hex(curve_key.data(), curve_key.size()) : "";
}

const Caller* AllowedKeys::caller(const std::string& user_id) {
    if (auto found = by_user_id_.find(user_id); found != by_user_id_.end()) return &found->second;
    if (!strangers_ || !user_id.starts_with('?')) return nullptr;
    const std::optional<CurveKey> curve = from_hex<CurveKey>(std::string_view(user_id).substr(1));
    if (!curve) return nullptr;
    // The stranger's key may have been added to the list since it connected.
    if (auto known = by_curve_.find(raw(curve->bytes)); known != by_curve_.end()) {
        return &by_user_id_.at(known->second);
    }
    stranger_ = {Caller::Kind::stranger, {}, *curve, {}};
    return &stranger_;
}

bool AllowedKeys::keeps_all_of(const AllowedKeys& before) const {
    return std::ranges::all_of(
        before.by_user_id_, [&](const auto& entry) { return by_user_id_.contains(entry.first); });
}

ZapAnswer answer_zap(const std::vector<std::string>& frames, const AllowedKeys& list,
                     std::optional<uint32_t> (*user_of)(const CurveKey&)) {
    if (frames.size() != kFrames || frames[0] != "1.0") return {"500", "not a request", ""};
    if (frames[5] != "CURVE") return {"400", "CURVE only", ""};
    if (frames[2] == kLoopbackDomain) {
        CurveKey key;
        if (frames[6].size() != key.bytes.size()) return {"400", "no key", ""};
        std::copy(frames[6].begin(), frames[6].end(), key.bytes.begin());
        const std::optional<uint32_t> user = user_of(key);
        if (!user) return {"400", "nobody's key", ""};
        return {"200", "OK", is_trusted_user(*user) ? kOurUser : kOtherUser};
    }
    if (frames[2] != kZapDomain) return {"400", "another domain", ""};
    std::string user_id = list.user_id(view_of(frames[6]));
    if (user_id.empty()) return {"400", "unknown key", ""};
    return {"200", "OK", std::move(user_id)};
}

ZapHandler::ZapHandler(zmq::context_t& context) : socket_(context, zmq::socket_type::router) {
    socket_.set(zmq::sockopt::linger, 0);
    socket_.bind(kZapEndpoint);
}

void ZapHandler::serve(const AllowedKeys& list) {
    for (int turn = 0; turn < kAnswersPerTurn; ++turn) {
        std::vector<std::string> frames;
        zmq::message_t part;
        try {
            if (!socket_.recv(part, zmq::recv_flags::dontwait)) return;
            frames.push_back(part.to_string());
            while (part.more() && frames.size() < kFramesMax) {
                if (!socket_.recv(part, zmq::recv_flags::dontwait)) break;
                frames.push_back(part.to_string());
            }
            // The frames are the routing id, an empty delimiter, and the request.
            if (frames.size() < 4 || !frames[1].empty()) continue;
            const std::vector<std::string> request(frames.begin() + 2, frames.end());
            const ZapAnswer answer = answer_zap(request, list);
            const std::vector<std::string> reply = {
                frames[0], "", "1.0", request[1], answer.status, answer.text, answer.user_id, ""};
            for (size_t i = 0; i < reply.size(); ++i) {
                auto flags = zmq::send_flags::dontwait;
                if (i + 1 < reply.size()) flags = flags | zmq::send_flags::sndmore;
                socket_.send(zmq::buffer(reply[i]), flags);
            }
        } catch (const zmq::error_t&) {
            return;  // EINTR, or the context ends: libzmq asks again, or refuses the connection
        }
    }
}

void set_curve_server(zmq::socket_t& socket, const CurvePair& own, const char* domain) {
    socket.set(zmq::sockopt::zap_domain, std::string(domain));
    // Without this option libzmq admits every peer when the handler is missing.
    const int enforce = 1;
    if (zmq_setsockopt(socket.handle(), kZapEnforceDomain, &enforce, sizeof enforce) != 0) {
        throw zmq::error_t();
    }
    socket.set(zmq::sockopt::curve_server, true);
    socket.set(zmq::sockopt::curve_secretkey, zmq::buffer(own.secret));
}

void set_curve_client(zmq::socket_t& socket, const CurvePair& own, const CurveKey& server) {
    socket.set(zmq::sockopt::curve_serverkey, zmq::buffer(server.bytes));
    socket.set(zmq::sockopt::curve_publickey, zmq::buffer(own.open.bytes));
    socket.set(zmq::sockopt::curve_secretkey, zmq::buffer(own.secret));
}

}  // namespace tanist

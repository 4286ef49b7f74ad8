#include "replicator/peer/call.h"

#include "replicator/wire/address/resolver.h"

namespace tanist {

Result<Call> Call::open(const std::string& endpoint, const Identity* self, const NodeKey& key) {
    Call call;
    call.endpoint_ = endpoint;
    await_lookups({endpoint});
    call.link_ = TANIST_TRY(Link::create());
    Link& link = *call.link_;
    const std::optional<CurveKey> server = curve_key_of(key);
    if (self && !server) return invalid(endpoint + ": that is no public key");
    if (self) TANIST_TRY(link.secure(self->curve(), {}));
    call.to_ = TANIST_TRY(self ? link.connect_secured(endpoint, *server) : link.connect(endpoint));
    return call;
}

Result<Body> Call::wait(Nanos patience, const std::string& silent) {
    const Instant deadline = boot_now() + patience;
    for (Instant now = boot_now(); now < deadline; now = boot_now()) {
        link_->wait({}, deadline - now);
        while (const std::optional<Incoming> incoming = link_->receive()) {
            const Result<Envelope> header = decode_envelope(incoming->envelope);
            if (header && header->session != session_) continue;
            Result<Body> body = header ? decode_body(*header, incoming->body) : header.error();
            if (!body) return std::move(body).error().in(endpoint_);
            const auto* refused = std::get_if<Refuse>(&*body);
            if (refused == nullptr) return body;
            refusal_ = refused->code;
            return Error{Errc::refused, endpoint_ + ": " + refused->text};
        }
    }
    const std::string unresolved = resolve(endpoint_).failure;
    return Error{Errc::unreachable,
                 unresolved.empty() ? silent + advise_on_family(endpoint_) : unresolved};
}

}  // namespace tanist

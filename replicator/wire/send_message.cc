#include "replicator/wire/message.h"

namespace tanist {

bool send_message(Link& link, LinkId to, uint64_t session, Epoch epoch, Body body) {
    return send_message(link, to,
                        {{.session = session, .epoch = epoch, .lsn = {}}, std::move(body)});
}

bool send_message(Link& link, LinkId to, const Message& message) {
    Bytes envelope;
    Bytes frame;
    encode(message, envelope, frame);
    return link.send(to, envelope, std::move(frame));
}

}  // namespace tanist

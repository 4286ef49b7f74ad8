// Socket options that all sockets of a Link share, and readable texts for ZeroMQ's errors. The
// reason for each option: docs/wire-protocol.md, "Sockets".
#pragma once

#include <string>
#include <zmq.hpp>

#include "replicator/base/keys.h"
#include "replicator/base/result.h"

namespace tanist {

// These functions throw zmq::error_t.
void set_common(zmq::socket_t& socket);
// For outgoing connections. They are established in the background.
zmq::socket_t make_connector(zmq::context_t& context, const std::string& endpoint);
// Enables IPv6 for an address in brackets.
void allow_address_of(zmq::socket_t& socket, const std::string& endpoint);
// For ipc endpoints: admits only processes of our user and of root.
void let_in_our_user(zmq::socket_t& socket);
CurvePair fresh_curve_pair();

Error not_an_endpoint(const std::string& endpoint);
Error bind_error(const std::string& endpoint, int number, const char* text);
Error connect_error(const std::string& endpoint, const zmq::error_t& error);

// False: the socket did not take the part, which is unchanged.
bool put_frame(zmq::socket_t& socket, zmq::message_t& part, bool more);
bool take(zmq::socket_t& socket, zmq::message_t& part);  // false: no message

}  // namespace tanist

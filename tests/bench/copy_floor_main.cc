// What a first sync costs at least on this machine, without SQLite or Tanist:
//
//   bench_copy_floor FROM TO
//
// One process reads FROM and sends it over ZeroMQ with CURVE on loopback, in messages of Tanist's
// size. Another one writes them to TO, and syncs it. Nothing is hashed. Prints the seconds.
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <zmq.hpp>

namespace {

constexpr size_t kMessageBytes = 256u << 10;
constexpr int kMessagesInFlight = 64;

void must(bool done, const char* what) {
    if (done) return;
    std::perror(what);
    std::_Exit(1);
}

struct Keys {
    char open[41];
    char secret[41];
    Keys() { must(zmq_curve_keypair(open, secret) == 0, "keys"); }
};

// An empty message ends the file. Each message is answered.
void receive(const Keys& keys, const char* path, int tells) {
    zmq::context_t context;
    zmq::socket_t socket(context, zmq::socket_type::dealer);
    socket.set(zmq::sockopt::curve_server, true);
    socket.set(zmq::sockopt::curve_secretkey, keys.secret);
    socket.bind("tcp://127.0.0.1:*");
    const std::string endpoint = socket.get(zmq::sockopt::last_endpoint);
    must(::write(tells, endpoint.data(), endpoint.size()) > 0, "pipe");
    const int file = ::open(path, O_WRONLY | O_CREAT | O_EXCL, 0600);
    for (zmq::message_t part(1); !part.empty();) {
        must(socket.recv(part).has_value(), "receive");
        must(::write(file, part.data(), part.size()) == static_cast<ssize_t>(part.size()), path);
        if (part.empty()) must(::fdatasync(file) == 0, path);
        socket.send(zmq::message_t(), zmq::send_flags::none);
    }
}

void send(const Keys& server, const char* path, const char* endpoint) {
    const Keys own;
    zmq::context_t context;
    zmq::socket_t socket(context, zmq::socket_type::dealer);
    socket.set(zmq::sockopt::curve_serverkey, server.open);
    socket.set(zmq::sockopt::curve_publickey, own.open);
    socket.set(zmq::sockopt::curve_secretkey, own.secret);
    socket.connect(endpoint);
    const int file = ::open(path, O_RDONLY);
    zmq::message_t answer;
    int in_flight = 0;
    for (ssize_t got = 1; got != 0;) {
        zmq::message_t part(kMessageBytes);
        got = ::read(file, part.data(), kMessageBytes);
        must(got >= 0, path);
        const auto bytes = static_cast<size_t>(got);
        if (bytes < kMessageBytes) part = zmq::message_t(part.data(), bytes);
        socket.send(part, zmq::send_flags::none);
        for (++in_flight; in_flight > (got == 0 ? 0 : kMessagesInFlight); --in_flight)
            must(socket.recv(answer).has_value(), "receive");
    }
}

}  // namespace

int main(int argc, char** argv) {
    must(argc == 3, "usage: bench_copy_floor FROM TO");
    const Keys keys;
    int told[2];
    must(::pipe(told) == 0, "pipe");
    const pid_t receiver = ::fork();  // no context of libzmq may live across a fork
    if (receiver == 0) {
        receive(keys, argv[2], told[1]);
        return 0;
    }
    char endpoint[64] = {};
    must(::read(told[0], endpoint, sizeof endpoint - 1) > 0, "pipe");
    const auto began = std::chrono::steady_clock::now();
    send(keys, argv[1], endpoint);
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    ::waitpid(receiver, nullptr, 0);
    std::printf("%.3f\n", took.count());
    return 0;
}

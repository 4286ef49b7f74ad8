// What a synchronous commit costs at least on this machine, without Tanist:
//
//   bench_floor DIR --bytes N --commits N [--local-sync] [--zeromq] [--clients N] [--batch N]
//               [--rate N] [--sqlite DB]
//
// A writer thread hands N bytes to a sender thread; that sends them over a raw TCP connection on
// loopback to another process, which writes them into a file of zeros (as a recycled segment is),
// calls fdatasync and answers; the sender wakes the writer. With --local-sync the sender writes and
// syncs the same bytes into a file of its own meanwhile. With --zeromq the connection is one of
// libzmq, DEALER to ROUTER, as on Tanist's wire: that costs the wakes of its own threads, and
// CURVE. A batch of commits shares each message and sync; by default it has one of each writer.
//
// With --sqlite each writer first inserts a row into DB, as bench_commit does, with stock SQLite.
// The writers take turns by a mutex, so none sleeps in a busy handler. Nothing is captured, hashed
// or applied. The writers wait for their own checkpoints, which an add-on could spare them.
//
// Prints "p50_us p99_us", then for one commit the processor time of all threads, that of all but
// the writers, and their context switches, then the commits a second.
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <filesystem>
#include <fstream>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>
#include <zmq.hpp>

#include "tests/bench/measure.h"
#include "tests/support/process/arguments.h"
#include "tests/support/process/database.h"

namespace {

using std::chrono::steady_clock;
using Micros = std::chrono::duration<double, std::micro>;

constexpr size_t kFileBytes = 16u << 20;

[[noreturn]] void give_up(const char* what) {
    std::perror(what);
    std::_Exit(1);
}

void read_all(int fd, char* to, size_t bytes) {
    while (bytes > 0) {
        const ssize_t got = ::read(fd, to, bytes);
        if (got <= 0) std::_Exit(got == 0 ? 0 : 1);
        to += got;
        bytes -= static_cast<size_t>(got);
    }
}
void write_all(int fd, const char* from, size_t bytes) {
    while (bytes > 0) {
        const ssize_t put = ::write(fd, from, bytes);
        if (put < 0) give_up("write");
        from += put;
        bytes -= static_cast<size_t>(put);
    }
}

// A file whose blocks are written, so that a sync has no metadata to commit. They are written one
// by one: a large write makes large folios in the page cache, which slow every later sync down.
class Journal {
  public:
    explicit Journal(const std::string& path) : fd_(::open(path.c_str(), O_RDWR | O_CREAT, 0600)) {
        const std::vector<char> zeros(4096);
        if (fd_ < 0) give_up(path.c_str());
        for (size_t at = 0; at < kFileBytes; at += zeros.size())
            write_all(fd_, zeros.data(), zeros.size());
        if (::fsync(fd_) != 0) give_up(path.c_str());
    }
    void append(const std::vector<char>& bytes) {
        if (at_ + bytes.size() > kFileBytes) at_ = 0;
        if (::pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(at_)) < 0 ||
            ::fdatasync(fd_) != 0) {
            give_up("journal");
        }
        at_ += bytes.size();
    }

  private:
    int fd_;
    size_t at_ = 0;
};

int listen_on_loopback(sockaddr_in& address) {
    const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
    address = {};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t length = sizeof address;
    if (fd < 0 || ::bind(fd, reinterpret_cast<sockaddr*>(&address), length) != 0 ||
        ::listen(fd, 1) != 0 ||
        ::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &length) != 0) {
        give_up("listen");
    }
    return fd;
}

void no_delay(int fd) {
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

constexpr size_t kAnswerBytes = 64;

// One end of a connection.
class Wire {
  public:
    virtual ~Wire() = default;
    virtual void say(const std::vector<char>& bytes) = 0;
    virtual void hear(std::vector<char>& bytes) = 0;  // as many as it holds
};

class RawWire : public Wire {
  public:
    explicit RawWire(int fd) : fd_(fd) { no_delay(fd); }
    ~RawWire() override { ::close(fd_); }
    void say(const std::vector<char>& bytes) override {
        write_all(fd_, bytes.data(), bytes.size());
    }
    void hear(std::vector<char>& bytes) override { read_all(fd_, bytes.data(), bytes.size()); }

  private:
    int fd_;
};

struct Keys {
    char open[41];
    char secret[41];
    Keys() { zmq_curve_keypair(open, secret); }
};

class ZmqWire : public Wire {
  public:
    ZmqWire(zmq::socket_type type, const std::string& bind, const std::string& connect,
            const Keys& keys)
        : socket_(context_, type), routes_(type == zmq::socket_type::router) {
        socket_.set(zmq::sockopt::linger, 0);
        socket_.set(zmq::sockopt::curve_secretkey, keys.secret);
        if (routes_) socket_.set(zmq::sockopt::curve_server, true);
        if (!routes_) socket_.set(zmq::sockopt::curve_publickey, keys.open);
        if (!routes_) socket_.set(zmq::sockopt::curve_serverkey, keys.open);
        if (!bind.empty()) socket_.bind(bind);
        if (!connect.empty()) socket_.connect(connect);
    }
    std::string endpoint() { return socket_.get(zmq::sockopt::last_endpoint); }
    void say(const std::vector<char>& bytes) override {
        if (routes_) socket_.send(zmq::buffer(peer_), zmq::send_flags::sndmore);
        socket_.send(zmq::buffer(bytes), zmq::send_flags::none);
    }
    void hear(std::vector<char>& bytes) override {
        zmq::message_t message;
        if (routes_) {
            (void)socket_.recv(message);
            peer_ = message.to_string();
        }
        (void)socket_.recv(message);
        std::memcpy(bytes.data(), message.data(), std::min(bytes.size(), message.size()));
    }

  private:
    zmq::context_t context_;
    zmq::socket_t socket_;
    bool routes_;
    std::string peer_;
};

[[noreturn]] void serve(Wire& wire, const std::string& path, size_t bytes) {
    Journal journal(path);
    std::vector<char> record(bytes);
    const std::vector<char> answer(kAnswerBytes);
    while (true) {
        wire.hear(record);
        journal.append(record);
        wire.say(answer);
    }
}

// A process that serves at the other end; ended with this object.
class Peer {
  public:
    Peer(bool zeromq, const std::string& path, size_t bytes) {
        if (zeromq) {
            begin_zeromq(path, bytes);
        } else {
            begin_raw(path, bytes);
        }
    }
    ~Peer() {
        ::kill(process_, SIGKILL);
        ::waitpid(process_, nullptr, 0);
    }
    Wire& wire() { return *wire_; }
    pid_t process() const { return process_; }

  private:
    void begin_raw(const std::string& path, size_t bytes) {
        sockaddr_in address{};
        const int listener = listen_on_loopback(address);
        process_ = ::fork();
        if (process_ == 0) {
            RawWire other(::accept(listener, nullptr, nullptr));
            serve(other, path, bytes);
        }
        const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
        if (::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
            give_up("connect");
        }
        wire_ = std::make_unique<RawWire>(fd);
    }
    // No context of libzmq may live across a fork.
    void begin_zeromq(const std::string& path, size_t bytes) {
        const Keys keys;
        int told[2];
        if (::pipe(told) != 0) give_up("pipe");
        process_ = ::fork();
        if (process_ == 0) {
            ZmqWire other(zmq::socket_type::router, "tcp://127.0.0.1:*", "", keys);
            const std::string endpoint = other.endpoint();
            write_all(told[1], endpoint.data(), endpoint.size());
            ::close(told[1]);
            serve(other, path, bytes);
        }
        char endpoint[64] = {};
        if (::read(told[0], endpoint, sizeof endpoint - 1) <= 0) give_up("read");
        wire_ = std::make_unique<ZmqWire>(zmq::socket_type::dealer, "", endpoint, keys);
    }
    pid_t process_ = 0;
    std::unique_ptr<Wire> wire_;
};

// One writer's connection. Without a path it does nothing.
class Inserter {
  public:
    explicit Inserter(const std::string& path) {
        constexpr const char* kInsert = "INSERT INTO t(note) VALUES(printf('%.100c', 'x'))";
        if (path.empty()) return;
        if (db_.open(path, {}) != SQLITE_OK || db_.run("PRAGMA synchronous=NORMAL") != SQLITE_OK ||
            sqlite3_prepare_v2(db_.handle(), kInsert, -1, &insert_, nullptr) != SQLITE_OK)
            give_up(db_.trouble().c_str());
    }
    ~Inserter() { sqlite3_finalize(insert_); }
    void insert(std::mutex& turn) {
        if (insert_ == nullptr) return;
        const std::lock_guard lock(turn);
        if (sqlite3_step(insert_) != SQLITE_DONE) give_up(sqlite3_errmsg(db_.handle()));
        sqlite3_reset(insert_);
    }

  private:
    tanist::testing::Database db_;
    sqlite3_stmt* insert_ = nullptr;
};

// Hands over and waits, as a commit does. One message has `batch` commits.
class Sender {
  public:
    Sender(Wire& wire, Journal* local, size_t bytes, int batch)
        : batch_(batch), thread_([=, this, &wire] { run(wire, local, bytes); }) {}
    ~Sender() {
        stop_ = true;
        ++wanted_;
        futex(wanted_, FUTEX_WAKE, 1);
        thread_.join();
    }
    void commit() {
        const int ticket = ++wanted_;
        if (ticket % batch_ == 0) futex(wanted_, FUTEX_WAKE, 1);
        for (int seen; (seen = answered_) < ticket;) futex(answered_, FUTEX_WAIT, seen);
    }

  private:
    void run(Wire& wire, Journal* local, size_t bytes) {
        const std::vector<char> message(bytes, 'x');
        std::vector<char> answer(kAnswerBytes);
        while (true) {
            for (int seen; (seen = wanted_) < answered_ + batch_ && !stop_;)
                futex(wanted_, FUTEX_WAIT, seen);
            if (stop_) return;
            wire.say(message);
            if (local != nullptr) local->append(message);
            wire.hear(answer);
            answered_ += batch_;
            futex(answered_, FUTEX_WAKE, INT_MAX);
        }
    }
    // std::atomic::wait() spins first, which would count as processor time.
    static void futex(std::atomic<int>& word, int operation, int value) {
        ::syscall(SYS_futex, &word, operation | FUTEX_PRIVATE_FLAG, value, nullptr, nullptr, 0);
    }
    const int batch_;
    std::atomic<int> wanted_{0};
    std::atomic<int> answered_{0};
    std::atomic<bool> stop_{false};
    std::thread thread_;
};

struct Used {
    double all_us = 0;
    double others_us = 0;  // without the main thread, and without threads that have ended
    double others_switches = 0;
};

Used used_with(pid_t peer) {
    Used used;
    for (const pid_t process : {::getpid(), peer}) {
        const std::string tasks = "/proc/" + std::to_string(process) + "/task";
        for (const auto& task : std::filesystem::directory_iterator(tasks)) {
            double ran_ns = 0, waited_ns = 0, switches = 0;
            std::ifstream(task.path() / "schedstat") >> ran_ns >> waited_ns >> switches;
            if (process == peer) used.all_us += ran_ns / 1000;
            if (task.path().filename() == std::to_string(::getpid())) continue;
            used.others_us += ran_ns / 1000;
            used.others_switches += switches;
        }
    }
    used.all_us += static_cast<double>(std::clock()) * 1e6 / CLOCKS_PER_SEC;
    return used;
}

}  // namespace

int main(int argc, char** argv) {
    tanist::testing::Arguments arguments(argc, argv);
    const auto bytes = static_cast<size_t>(arguments.number("bytes", 4304));
    const auto clients = static_cast<int>(arguments.number("clients", 1));
    const auto batch = static_cast<int>(arguments.number("batch", clients));
    const int64_t commits = arguments.number("commits", 2000) / batch * batch;
    const std::string database = arguments.text("sqlite", "");
    const bool local_sync = arguments.has("local-sync");
    const bool zeromq = arguments.has("zeromq");
    const int64_t rate = arguments.number("rate", 0);
    arguments.finish(
        1,
        "bench_floor DIR --bytes N --commits N [--local-sync] [--zeromq] [--clients N] "
        "[--batch N] [--rate N] [--sqlite DB]");
    const std::string directory = arguments.words()[0];
    Peer peer(zeromq, directory + "/floor-remote", bytes * batch);
    Journal journal(directory + "/floor-local");
    std::vector<char> hello(bytes * batch);  // connects, and lets the peer fill its file
    peer.wire().say(hello);
    hello.resize(kAnswerBytes);
    peer.wire().hear(hello);
    Sender sender(peer.wire(), local_sync ? &journal : nullptr, bytes * batch, batch);
    std::vector<double> took_us(commits);
    std::deque<Inserter> inserters;
    for (int i = 0; i < clients; ++i) inserters.emplace_back(database);
    std::mutex turn;
    std::atomic<int64_t> next{0};
    const Used began = used_with(peer.process());
    const auto start = steady_clock::now();
    const auto write = [&](int client) {
        for (int64_t i; (i = next++) < commits;) {
            if (rate != 0) std::this_thread::sleep_until(start + Micros(1'000'000 * i / rate));
            const auto before = steady_clock::now();
            inserters[client].insert(turn);
            sender.commit();
            took_us[i] = Micros(steady_clock::now() - before).count();
        }
    };
    std::vector<std::jthread> writers;
    for (int i = 0; i < clients; ++i) writers.emplace_back(write, i);
    writers.clear();
    const double seconds = Micros(steady_clock::now() - start).count() / 1e6;
    const Used ended = used_with(peer.process());
    const auto each = [&](double Used::*what) {
        return (ended.*what - began.*what) / static_cast<double>(commits);
    };
    tanist::bench::Series took;
    for (const double us : took_us) took.add(us);
    std::printf("%.1f %.1f %.1f %.1f %.2f %.1f\n", took.quantile(0.5), took.quantile(0.99),
                each(&Used::all_us), each(&Used::others_us), each(&Used::others_switches),
                static_cast<double>(commits) / seconds);
    return 0;
}

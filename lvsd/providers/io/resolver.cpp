// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/providers/io/resolver.hpp"

#define CARES_NO_DEPRECATED  // c-ares 1.18 lacks the successors of these functions
#include <ares.h>
#include <arpa/nameser.h>

#include "lvsd/base/io/clock.hpp"

namespace lvs::providers {
namespace {

// Both limits together stay below kAnswerTimeout.
constexpr Duration kUdpLimit = std::chrono::seconds(7);
constexpr Duration kTcpLimit = std::chrono::seconds(2);
constexpr int kFirstTimeoutMs = 1000;  // for each name server; c-ares doubles it in every round
constexpr int kRounds = 3;

constexpr Duration kBetweenQuestions = std::chrono::microseconds(250);
constexpr std::size_t kMaxHostsFile = std::size_t{64} << 20U;  // bytes

}  // namespace

// One question. It has a channel of its own, so it reads /etc/resolv.conf anew, has a source port of its own, finds no
// cached response, and never waits behind another question on a connection.
class Lookup::Query {
public:
    // `on_response` is called once, from the loop. It may destroy this object.
    Query(Resolver& resolver, dns::Question question, std::string name_servers,
          std::function<void(dns::Response)> on_response)
        : loop_(resolver.loop()),
          question_(std::move(question)),
          name_servers_(std::move(name_servers)),
          on_response_(std::move(on_response)) {
        timer_.start(resolver.reserve_turn(), [this] { send(); });
    }

private:
    struct Socket {
        explicit Socket(asio::io_context& loop) : watch(loop) {}
        FdWatch watch;
        bool wants_write = false;
    };

    // Only the name servers of /etc/resolv.conf get its search domains.
    void send() {
        deadline_ = monotonic_now() + (question_.by_tcp ? kTcpLimit : kUdpLimit);
        const int type = static_cast<int>(question_.type);

        if (!open_channel())
            response_.emplace();
        else if (name_servers_.empty())
            ares_search(channel_.get(), question_.name.c_str(), ns_c_in, type, on_message, this);
        else
            ares_query(channel_.get(), question_.name.c_str(), ns_c_in, type, on_message, this);
        proceed();
    }

    bool open_channel() {
        std::string only_dns = "b";  // c-ares then reads no further files to learn the order of sources
        ares_options options{};
        options.flags = ARES_FLAG_USEVC;
        options.timeout = kFirstTimeoutMs;
        options.tries = kRounds;
        options.lookups = only_dns.data();
        options.sock_state_cb = on_socket_state;
        options.sock_state_cb_data = this;

        int given = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES | ARES_OPT_LOOKUPS | ARES_OPT_SOCK_STATE_CB;
        if (question_.by_tcp) given |= ARES_OPT_FLAGS;

        ares_channel channel = nullptr;
        if (ares_init_options(&channel, &options, given) != ARES_SUCCESS) return false;
        channel_.reset(channel);
        return name_servers_.empty() || ares_set_servers_ports_csv(channel, name_servers_.c_str()) == ARES_SUCCESS;
    }

    static void on_socket_state(void* argument, ares_socket_t fd, int wants_read, int wants_write) {
        auto& self = *static_cast<Query*>(argument);
        if (wants_read == 0 && wants_write == 0) {
            self.sockets_.erase(fd);
            return;
        }

        auto& socket = self.sockets_.try_emplace(fd, self.loop_).first->second;
        if (!socket.watch.is_open()) static_cast<void>(socket.watch.borrow(fd));  // after a failure it times out
        socket.wants_write = wants_write != 0;
    }

    static void on_message(void* argument, int status, int /*timeouts*/, unsigned char* bytes, int size) {
        auto& self = *static_cast<Query*>(argument);
        auto& response = self.response_.emplace();
        if (status == ARES_SUCCESS)
            response = dns::parse_response({bytes, static_cast<std::size_t>(size)}, self.question_.type);
        if (status == ARES_ENODATA) response.status = dns::Response::Status::exists;
        if (status == ARES_ENOTFOUND) response.status = dns::Response::Status::no_name;
    }

    void process(ares_socket_t readable, ares_socket_t writable) {
        ares_process_fd(channel_.get(), readable, writable);
        proceed();
    }

    // Ends the query, or waits for the sockets and the next timeout of c-ares.
    void proceed() {
        const auto left = deadline_ - monotonic_now();
        if (response_ || left <= Duration::zero()) {
            std::exchange(on_response_, nullptr)(std::move(response_).value_or(dns::Response{}));
            return;
        }

        for (auto& [number, socket] : sockets_) {
            const int fd = number;
            socket.watch.await_readable([this, fd] { process(fd, ARES_SOCKET_BAD); });
            if (socket.wants_write) socket.watch.await_writable([this, fd] { process(ARES_SOCKET_BAD, fd); });
        }

        timeval room{};
        const auto* next = ares_timeout(channel_.get(), nullptr, &room);
        const Duration timeout =
            next != nullptr ? std::chrono::seconds(next->tv_sec) + std::chrono::microseconds(next->tv_usec) : left;
        timer_.start(std::min(timeout, left), [this] { process(ARES_SOCKET_BAD, ARES_SOCKET_BAD); });
    }

    asio::io_context& loop_;
    dns::Question question_;
    std::string name_servers_;
    std::function<void(dns::Response)> on_response_;
    Time deadline_{};
    Timer timer_{loop_};
    std::map<ares_socket_t, Socket> sockets_;
    std::optional<dns::Response> response_;
    std::unique_ptr<ares_channeldata, Freer<ares_destroy>> channel_;  // the last member: its end calls both callbacks
};

Resolver::Resolver(asio::io_context& loop) : loop_(loop), hosts_file_("/etc/hosts", kMaxHostsFile) {
    LVS_ASSERT(ares_library_init(ARES_LIB_INIT_ALL) == ARES_SUCCESS);
}

const dns::Hosts& Resolver::read_hosts() {
    if (const auto text = hosts_file_.read_if_changed()) hosts_ = dns::parse_hosts(text->value_or(""));
    return hosts_;
}

Duration Resolver::reserve_turn() {
    const auto now = monotonic_now();
    next_turn_ = std::max(next_turn_ + kBetweenQuestions, now);
    return next_turn_ - now;
}

Lookup::Lookup(Resolver& resolver, model::ListId id) : resolver_(resolver), name_(std::move(id)) {}

Lookup::~Lookup() = default;

void Lookup::start(Callback on_end) {
    on_end_ = std::move(on_end);
    queries_.clear();
    responses_.clear();
    advance();
}

void Lookup::advance() {
    auto step = name_.advance(resolver_.read_hosts(), responses_);
    if (step.questions.empty()) {
        responses_.clear();
        std::exchange(on_end_, nullptr)(std::move(step));
        return;
    }

    for (const auto& question : step.questions)
        queries_[question] = std::make_unique<Query>(resolver_, question, name_.id().name_servers,
                                                     std::bind_front(&Lookup::on_response, this, question));
}

void Lookup::on_response(const dns::Question& question, dns::Response response) {
    responses_[question] = std::move(response);
    queries_.erase(question);
    if (queries_.empty()) advance();
}

}  // namespace lvs::providers

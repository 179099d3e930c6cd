// SPDX-License-Identifier: GPL-2.0-or-later
#include "checkers/io/run.hpp"

#include <fmt/core.h>
#include <linux/icmp.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "checkers/reason.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/net/proxy_header.hpp"

namespace lvs::checkers {

namespace {

bool bind_source(int fd, const IpAddress& source) {
    // connect() chooses the port, so a port can serve several destinations
    if (!set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1)) return false;
    const auto address = socket_address({source, 0});
    return bind(fd, address.get(), address.size) == 0;
}

// Lets echo replies through. The socket is connected, so the kernel passes only replies from the target.
bool open_icmp_ears(int fd, Family family) {
    if (family == Family::ipv4) {
        const icmp_filter filter{.data = ~(1U << ICMP_ECHOREPLY)};
        return set_option(fd, SOL_RAW, ICMP_FILTER, filter);
    }
    icmp6_filter filter{};
    ICMP6_FILTER_SETBLOCKALL(&filter);
    ICMP6_FILTER_SETPASS(ICMP6_ECHO_REPLY, &filter);
    return set_option(fd, IPPROTO_ICMPV6, ICMP6_FILTER, filter);
}

// Without this option a UDP socket reports a closed port, but not a host or network that is unreachable.
bool enable_error_queue(int fd, Family family) {
    if (family == Family::ipv4) return set_option(fd, IPPROTO_IP, IP_RECVERR, 1);
    return set_option(fd, IPPROTO_IPV6, IPV6_RECVERR, 1);
}

int pending_error(int fd) {
    int error_number = 0;
    socklen_t size = sizeof error_number;
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error_number, &size) != 0) return errno;
    return error_number;
}

}  // namespace

// A check has no client. Version 2 says so with the command LOCAL. Version 1 names the check's own connection, because
// Postfix refuses UNKNOWN.
std::string header_of(model::ProxyProtocol version, int fd, const Endpoint& target) {
    if (version == model::ProxyProtocol::v2) return std::string(kLocalProxyHeader);
    sockaddr_storage own{};
    socklen_t size = sizeof own;
    if (version != model::ProxyProtocol::v1 || getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) != 0)
        return {};
    return proxy_header_v1(endpoint_of(own), target);
}

SocketRun::~SocketRun() {
    if (!ends_in_order_) return;

    auto goodbye = connected_ ? probe_->goodbye() : Goodbye{};
    goodbye.request.insert(0, unsent_);
    closer_.close(std::move(fd_), std::move(goodbye));
}

std::optional<Verdict> SocketRun::failed(int error_number) {
    ends_in_order_ = false;  // The error has ended the connection.
    auto verdict = probe_->on_error(error_number, progress());
    if (error_number == ECONNRESET) return verdict;  // the server had accepted the connection
    return with_condition(std::move(verdict), ServerCondition::unfit);
}

// A check that waits for a certain text also gets here after a wrong answer.
Verdict SocketRun::on_deadline(Duration timeout) {
    const auto condition = received_ == 0 ? ServerCondition::silent : ServerCondition::unfit;
    return with_condition(probe_->on_deadline(progress(timeout)), condition);
}

// For every kind of check: a target is gone if it has given no sign of life.
Verdict SocketRun::with_condition(Verdict verdict, ServerCondition if_present) const {
    const bool is_present =
        plan_->transport() == Transport::tcp ? connected_ : plan_->transport() == Transport::udp && received_ != 0;
    if (verdict.finding.condition == ServerCondition::unfit)
        verdict.finding.condition = is_present ? if_present : ServerCondition::gone;
    return verdict;
}

std::optional<Verdict> SocketRun::open(const Endpoint& target, const Binding* binding, Fd made) {
    const auto transport = plan_->transport();
    const int type = transport == Transport::tcp ? SOCK_STREAM : SOCK_DGRAM;
    const int family = target.address.is_v4() ? AF_INET : AF_INET6;
    fd_ = made ? std::move(made) : Fd(socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!fd_) return failed(errno);
    if (transport == Transport::udp && !enable_error_queue(fd(), target.address.family())) return failed(errno);
    if (binding && binding->source && !bind_source(fd(), *binding->source))
        return Verdict::skipped("not checked: cannot bind to the source: " + std::generic_category().message(errno));

    const bool is_icmp = transport == Transport::icmp;
    const auto address = socket_address({target.address, is_icmp ? std::uint16_t{0} : target.port});
    if (connect(fd(), address.get(), address.size) != 0 && errno != EINPROGRESS) return failed(errno);

    if (transport == Transport::tcp) {
        if (binding) unsent_ = header_of(binding->header, fd(), target);
        ends_in_order_ = !plan_->closes_by_reset(!unsent_.empty());
        if (!ends_in_order_) set_option(fd(), SOL_SOCKET, SO_LINGER, linger{.l_onoff = 1, .l_linger = 0});
    }

    has_ip_header_ = is_icmp && target.address.is_v4();
    if (is_icmp && !open_icmp_ears(fd(), target.address.family())) return failed(errno);
    return std::nullopt;
}

std::optional<Verdict> SocketRun::on_event(std::uint8_t /*part*/, std::uint32_t epoll_events) {
    if (!connected_) {
        if ((epoll_events & EPOLLERR) != 0) {
            // The kernel signals an ICMP error before it stores the number, and once more afterwards.
            const int error_number = pending_error(fd());
            return error_number != 0 ? failed(error_number) : std::nullopt;
        }
        if ((epoll_events & (EPOLLOUT | EPOLLHUP)) == 0) return std::nullopt;
        if (auto verdict = finish_connecting()) return verdict;
    } else if ((epoll_events & EPOLLOUT) != 0) {
        flush();
    }

    constexpr std::uint32_t kEnding = EPOLLRDHUP | EPOLLHUP | EPOLLERR;
    if ((epoll_events & (EPOLLIN | kEnding)) != 0) return read_all((epoll_events & kEnding) != 0);
    return std::nullopt;
}

std::optional<Verdict> SocketRun::finish_connecting() {
    connected_ = true;
    auto step = probe_->on_connected();
    // take() sends nothing if the output is empty, but a UDP probe may want an empty datagram.
    if (plan_->transport() == Transport::udp && step.output.empty() && !step.verdict)
        static_cast<void>(send(fd(), "", 0, MSG_NOSIGNAL));

    // A PROXY header leaves in one segment with the first output, or alone.
    auto verdict = take(std::move(step));
    flush();
    return verdict;
}

// A step can have both output and a verdict, as at the end of a TLS handshake.
std::optional<Verdict> SocketRun::take(Step step) {
    if (!step.output.empty()) {
        unsent_.append(step.output);
        flush();
    }
    return std::move(step.verdict);
}

// Ignores write errors: the server may have sent an answer before it closed, and read_all() still reads it.
void SocketRun::flush() {
    while (!unsent_.empty()) {
        const auto sent = send(fd(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
        if (sent < 0) return;
        unsent_.erase(0, static_cast<std::size_t>(sent));
    }
}

std::span<const std::uint8_t> SocketRun::payload(std::span<const std::uint8_t> received) const {
    if (!has_ip_header_ || received.empty()) return received;
    return received.subspan(std::min<std::size_t>(received.size(), (received[0] & 0xfU) * std::size_t{4}));
}

// `is_ending`: there is the end of the connection or an error to read after the data.
std::optional<Verdict> SocketRun::read_all(bool is_ending) {
    static thread_local std::array<std::uint8_t, 16384> buffer;
    for (;;) {
        const auto size = recv(fd(), buffer.data(), buffer.size(), 0);
        if (size < 0 && (errno == EAGAIN || errno == EINTR)) return std::nullopt;
        if (size < 0) return failed(errno);
        if (size == 0 && plan_->transport() == Transport::tcp) return probe_->on_eof(progress());

        received_ += static_cast<std::uint64_t>(size);
        const auto bytes = payload({buffer.data(), static_cast<std::size_t>(size)});
        if (auto verdict = take(probe_->on_data(bytes))) return verdict;
        if (received_ > kMaxReceived) return Verdict::bad("more than 1 MiB without an end");

        // After a short read, a TCP socket is empty. epoll reports any later data.
        const bool is_empty = plan_->transport() == Transport::tcp && static_cast<std::size_t>(size) < buffer.size();
        if (is_empty && !is_ending) return std::nullopt;
    }
}

}  // namespace lvs::checkers

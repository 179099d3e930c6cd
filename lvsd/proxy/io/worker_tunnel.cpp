// SPDX-License-Identifier: GPL-2.0-or-later
//
// The parts of a Worker that only tunnels need: splice(2), resets, keepalive, and the deadlines of servers.
#include <fcntl.h>
#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "lvsd/proxy/io/worker_sources.hpp"
#include "lvsd/runtime/socket_options.hpp"

namespace lvs::proxy {
namespace {

// Linux gives one user 64 MiB of pipes. A tunnel without a pipe copies its bytes.
constexpr int kPipeSize = 1024 * 1024;
constexpr std::size_t kMaxPipes = 32;

// A peer that has vanished is noticed after two minutes.
void send_keepalives(int socket) {
    set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, 60);
    set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, 10);
    set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, 6);
    set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
}

}  // namespace

// ---- splice -------------------------------------------------------------------------------------------------

Worker::Pipe Worker::take_pipe() {
    Pipe out;
    if (!spare_pipes_.empty()) {
        out = std::move(spare_pipes_.back());
        spare_pipes_.pop_back();
        return out;
    }
    std::array<int, 2> ends{};
    if (pipes_ >= kMaxPipes || lacks_pipes_ || ::pipe2(ends.data(), O_NONBLOCK | O_CLOEXEC) != 0) return out;
    out = {Fd(ends[0]), Fd(ends[1])};
    lacks_pipes_ = ::fcntl(ends[1], F_SETPIPE_SZ, kPipeSize) < 0;
    if (lacks_pipes_) return {};
    ++pipes_;
    return out;
}

// Moves the bytes that `from` has received into a pipe for `to`, which is the other end of the client's tunnel.
// failed: the caller must read from the socket. It also learns of the end and of errors that way.
Worker::Outcome Worker::splice_in(Client& client, Source& from, Source& to, Output& output) {
    if (from.splices == 0 || from.has_urgent || client.tls || client.config->mode == Mode::http ||
        !client.stream.is_tunnel())
        return Outcome::failed;
    if (!output.is_empty()) return Outcome::waits;  // the copied bytes go first
    auto pipe = take_pipe();
    if (!pipe.in) return Outcome::failed;
    const auto size = ::splice(from.fd.get(), nullptr, pipe.in.get(), nullptr, kPipeSize, SPLICE_F_NONBLOCK);
    if (size > 0) {
        to.pipe = std::move(pipe);
        from.on_read(size);
        (&from == &client ? from.flow.in_bytes : from.flow.out_bytes) += static_cast<std::size_t>(size);
        client.stream.on_spliced(now_, output, static_cast<std::size_t>(size));
        return Outcome::done;
    }
    const bool is_empty = size < 0 && would_block();
    spare_pipes_.push_back(std::move(pipe));
    from.has_failed |= size < 0 && !is_empty;
    if (!is_empty || from.has_ended) return Outcome::failed;
    from.can_read = false;
    return Outcome::waits;
}

// As send(2), for the bytes that `output` has in the pipe of `to`.
ssize_t Worker::splice_out(Source& to, const Output& output) {
    const auto size = ::splice(to.pipe.out.get(), nullptr, to.fd.get(), nullptr, output.piped, SPLICE_F_NONBLOCK);
    if (size == static_cast<ssize_t>(output.piped)) spare_pipes_.push_back(std::move(to.pipe));
    return size;
}

// ---- connections with `forward = "proxy"` -------------------------------------------------------------------

// Closes both sides with a reset, and drops the bytes that they have not sent.
void Worker::reset(Client& client) {
    const linger at_once{.l_onoff = 1, .l_linger = 0};
    set_option(client.fd.get(), SOL_SOCKET, SO_LINGER, at_once);
    if (client.server != nullptr) set_option(client.server->fd.get(), SOL_SOCKET, SO_LINGER, at_once);
    client.is_shut = true;  // TLS must not say that all data has come
    close(client);
}

// A server's last words, such as an error message, reach the client before the reset. on_tunnel_second() tries again.
void Worker::pass_reset_on(Client& client) {
    int unsent = 0;
    if (!client.stream.lingers() || ::ioctl(client.fd.get(), SIOCOUTQNSD, &unsent) != 0 || unsent == 0) reset(client);
}

void Worker::on_tunnel_second(Client& client) {
    client.renew_config();
    if (client.stream.is_aborted()) return work_later(client);
    const auto* server = client.server;
    if (server == nullptr || !server->is_connected) return;
    client.scheduler().renew(*memory_, now_, client.from.address, server->slot);
    if (std::exchange(client.has_keepalive, true)) return;  // most connections end before they need it
    send_keepalives(client.fd.get());
    send_keepalives(server->fd.get());
}

// Runs before the events of each turn, so no byte reaches a server after its deadline.
void Worker::apply_deadlines() {
    if (tcp_clients_ == 0 || (memory_->cuts == seen_cuts_ && now_ < next_deadline_)) return;
    seen_cuts_ = memory_->cuts;
    next_deadline_ = Time::max();
    for (std::size_t i = 0; i < sources_.size(); ++i) {
        if (!sources_[i] || sources_[i]->kind != Source::Kind::client) continue;
        auto& client = static_cast<Client&>(*sources_[i]);
        if (!client.is_tcp() || client.server == nullptr) continue;
        const Time deadline = memory_->slots[client.server->slot].deadline;
        if (deadline > now_) {
            next_deadline_ = std::min(next_deadline_, deadline);
        } else if (client.server->is_connected) {
            reset(client);
        } else {
            lose_server(client);
            work_later(client);
        }
    }
}

}  // namespace lvs::proxy

// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/transport.hpp"

#include <algorithm>
#include <array>

namespace lvs::ipvs {
namespace {

constexpr std::size_t kMessagesPerTurn = 256;  // then other handlers of the event loop run

}  // namespace

netlink::Options request_options() {
    return {.protocol = NETLINK_GENERIC,
            .buffer = 64 * 1024,            // the kernel fills at most 32 KiB per read
            .receive_queue = 1024 * 1024,   // holds many windows of answers
            .send_queue = 2 * 1024 * 1024,  // the longest request
            .extended_acks = true};
}

Transport::Transport(asio::io_context& loop, Options options)
    : loop_(loop), options_(std::move(options)), socket_(loop), timer_(loop) {}

void Transport::send(Request request) {
    queue_.push_back(std::move(request));
    schedule_pump();
}

void Transport::close() {
    closed_ = true;
    queue_.clear();
    in_flight_.clear();
    timer_.cancel();
    close_socket();
}

void Transport::schedule_pump() {
    if (pump_scheduled_ || closed_) return;
    pump_scheduled_ = true;
    asio::post(loop_, [weak = weak_from_this()] {
        const auto self = weak.lock();
        if (self) self->pump();
    });
}

// Writes and reads until there is no more work, or kMessagesPerTurn messages are handled.
void Transport::pump() {
    if (closed_) return;

    pump_scheduled_ = true;  // the loop below also sends the requests that handlers add
    std::size_t budget = kMessagesPerTurn;
    while (budget > 0 && !closed_) {
        flush();
        const auto handled = drain();
        if (handled == 0 && (queue_.empty() || !in_flight_.empty())) break;
        budget -= std::min(budget, std::max<std::size_t>(handled, 1));
    }
    pump_scheduled_ = false;

    if (closed_) return;
    if (in_flight_.empty()) {
        timer_.cancel();
        if (!queue_.empty()) schedule_pump();
        return;
    }
    await_input();
    await_deadline();
}

bool Transport::ensure_open() {
    if (socket_.is_open()) return true;
    auto opened = options_.open ? netlink_.adopt(options_.open(), request_options()) : netlink_.open(request_options());
    if (opened) opened = socket_.borrow(netlink_.fd());
    if (!opened) reset(opened.error());
    return opened.has_value();
}

void Transport::close_socket() {
    socket_.close();
    netlink_.release();
}

void Transport::flush() {
    if (queue_.empty()) return;
    if (!ensure_open()) return;
    codec::Bytes bytes;
    if (take_from_queue(bytes) == 0) return;
    if (const int error = netlink_.send(bytes); error != 0) reset(fail_errno(error, "netlink: send requests").error());
}

std::size_t Transport::take_from_queue(codec::Bytes& out) {
    const auto deadline = std::chrono::steady_clock::now() + options_.timeout;
    const auto is_dump = [](const auto& entry) { return entry.second.request.is_dump; };
    bool dumping = std::any_of(in_flight_.begin(), in_flight_.end(), is_dump);

    std::size_t taken = 0;
    while (!queue_.empty() && in_flight_.size() < options_.window) {
        if (dumping && queue_.front().is_dump) break;  // a socket runs one dump at a time
        dumping |= queue_.front().is_dump;

        const auto sequence = next_sequence_++;
        if (next_sequence_ == 0) next_sequence_ = 1;  // 0 is the sequence number of notifications
        queue_.front().encode(sequence, out);
        in_flight_.emplace(sequence, InFlight{std::move(queue_.front()), deadline});
        queue_.pop_front();
        ++taken;
    }
    return taken;
}

std::size_t Transport::drain() {
    std::size_t handled = 0;
    while (!closed_ && socket_.is_open() && !in_flight_.empty() && handled < kMessagesPerTurn) {
        auto rest = receive();
        if (!rest) break;
        while (auto message = codec::next_message(*rest)) {
            ++handled;
            handle(*message);
            if (closed_) break;
        }
    }
    return handled;
}

std::optional<netlink::View> Transport::receive() {
    const auto datagram = netlink_.receive();
    if (datagram) return *datagram;
    if (datagram.error() == EMSGSIZE || datagram.error() == ENOBUFS)
        reset(fail_errno(ENOBUFS, "netlink: the kernel's answers did not fit into the socket's queue").error());
    else if (datagram.error() != EAGAIN)
        reset(fail_errno(datagram.error(), "netlink: receive").error());
    return std::nullopt;
}

void Transport::handle(const codec::Message& message) {
    const auto found = in_flight_.find(message.sequence);
    if (found == in_flight_.end()) return;  // an answer to an abandoned request

    auto& [sequence, flight] = *found;
    flight.interrupted = flight.interrupted || message.interrupted;
    if (message.kind == codec::Message::Kind::data) {
        if (flight.request.on_message) flight.request.on_message(message);
        return;
    }

    if (message.error != 0) {
        finish(sequence, fail_errno(message.error, message.text.empty() ? "netlink" : message.text));
    } else if (flight.interrupted) {
        finish(sequence, fail(std::errc::interrupted, "netlink: the table changed while it was read"));
    } else {
        finish(sequence, {});
    }
}

void Transport::finish(std::uint32_t sequence, Result<void> result) {
    auto node = in_flight_.extract(sequence);
    if (!node.empty() && node.mapped().request.on_done) node.mapped().request.on_done(std::move(result));
}

// Fails all requests in flight. Later requests use a new socket.
void Transport::reset(const Error& error) {
    close_socket();
    auto failed = std::exchange(in_flight_, {});
    if (failed.empty()) {  // the socket could not be opened, so fail the queued requests
        const auto waiting = std::exchange(queue_, {});
        for (const auto& request : waiting)
            if (!closed_ && request.on_done) request.on_done(std::unexpected(error));
        return;
    }

    for (const auto& [sequence, flight] : failed)
        if (!closed_ && flight.request.on_done) flight.request.on_done(std::unexpected(error));
}

void Transport::await_input() {
    socket_.await_readable([this] {
        const auto self = shared_from_this();
        pump();
    });
}

void Transport::await_deadline() {
    timer_.start(in_flight_.begin()->second.deadline - std::chrono::steady_clock::now(), [this] {
        const auto self = shared_from_this();
        on_deadline();
    });
}

void Transport::on_deadline() {
    if (closed_ || in_flight_.empty()) return;
    if (in_flight_.begin()->second.deadline > std::chrono::steady_clock::now()) return;
    reset({std::make_error_code(std::errc::timed_out), "netlink: no answer from the kernel"});
    schedule_pump();
}

}  // namespace lvs::ipvs

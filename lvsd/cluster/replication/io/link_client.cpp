// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/cluster/replication/io/link_client.hpp"

#include <fcntl.h>
#include <fmt/core.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netlink/msg.h>

#include "lvsd/base/io/fd_link.hpp"
#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/socket_address.hpp"
#include "lvsd/base/io/socket_options.hpp"
#include "lvsd/cluster/replication/encoding.hpp"

namespace lvs::cluster {
namespace {

constexpr std::size_t kLengthSize = sizeof(std::uint32_t);
constexpr int kMaxNotifications = 2048;  // in one turn of the loop

// IP_FREEBIND allows an IPv6 address that is still tentative.
Result<Fd> listen_on(const Endpoint& endpoint, std::uint32_t scope) {
    const auto address = socket_address(endpoint, scope);
    Fd out(::socket(address.storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (!out || !set_option(out.get(), SOL_SOCKET, SO_REUSEADDR, 1) ||
        !set_option(out.get(), IPPROTO_IP, IP_FREEBIND, 1) || ::bind(out.get(), address.get(), address.size) != 0 ||
        ::listen(out.get(), SOMAXCONN) != 0)
        return fail_errno(errno,
                          fmt::format("listen on TCP port {} of {}", endpoint.port, to_string(endpoint.address)));
    return out;
}

std::uint32_t scope_of(const IpAddress& address, const std::string& interface) {
    return address.is_v6() && address.is_link_local() ? ::if_nametoindex(interface.c_str()) : 0;
}

IpAddress notified_address(nlmsghdr& message) {
    const auto* found = nlmsg_find_attr(&message, sizeof(ifaddrmsg), IFA_ADDRESS);
    if (found == nullptr || (nla_len(found) != 4 && nla_len(found) != 16)) return {};
    return IpAddress::from_bytes(
        {static_cast<const std::uint8_t*>(nla_data(found)), static_cast<std::size_t>(nla_len(found))});
}

}  // namespace

LinkClient::LinkClient(asio::io_context& loop, std::string program, Callbacks callbacks)
    : loop_(loop), program_(std::move(program)), callbacks_(std::move(callbacks)) {}

void LinkClient::start() {
    if (process_) return;
    const auto on_ready = [this] {
        listen();
        for (const auto& each : std::exchange(waiting_, {}))
            send(each);
    };
    process_.emplace(loop_,
                     Supervisor::Program{program_, {"--user", "lvsd-link"}, "link process", std::chrono::seconds(10)},
                     Worker<wire::Protocol>::Callbacks{.on_ready = on_ready,
                                                       .on_report = std::bind_front(&LinkClient::on_report, this),
                                                       .on_lost = std::bind_front(&LinkClient::on_lost, this)});
    process_->start();
}

void LinkClient::stop() {
    process_.reset();
    listeners_.clear();
    address_changes_.close();
    notifications_ = {};
    retry_.cancel();
    settings_ = {};
    on_lost("the link is off");
}

void LinkClient::reconcile(const LinkSettings& settings) {
    if (settings.port == 0) {
        stop();
        return;
    }

    settings_ = settings;
    start();
    listen();
}

// A new socket has no old notifications.
Result<void> LinkClient::watch_addresses() {
    address_changes_.close();
    notifications_ = {};

    auto opened = notifications_.open({.groups = {RTNLGRP_IPV4_IFADDR, RTNLGRP_IPV6_IFADDR}, .receive_queue = 1 << 20});
    if (opened) opened = address_changes_.borrow(notifications_.fd());
    address_changes_.await_readable([this] { on_address_change(); });
    return opened;
}

// The link does not listen on virtual addresses, and with a witness they are renewed all the time.
void LinkClient::on_address_change() {
    bool has_changed = false;
    const auto reading = notifications_.read(kMaxNotifications, [this, &has_changed](nlmsghdr& message) {
        has_changed |= !settings_.clients->virtual_only.contains(notified_address(message));
    });

    if (has_changed || reading.lost || !reading.is_empty)
        listen_after(std::chrono::milliseconds(200));  // more changes may follow
    else
        address_changes_.await_readable([this] { on_address_change(); });
}

void LinkClient::listen_after(Duration pause) {
    retry_.start(pause, [this] { listen(); });
}

void LinkClient::listen() {
    if (settings_.port == 0) {
        set_failure("");
        return;
    }

    std::string failure;
    if (const auto watched = watch_addresses(); !watched) failure = to_string(watched.error());

    auto former = std::exchange(listeners_, {});
    for (const auto& [prefix, interface] : link_addresses(callbacks_.read_addresses(), *settings_.clients)) {
        const std::pair place{Endpoint{prefix.address, settings_.port}, scope_of(prefix.address, interface)};
        listeners_.insert(former.extract(place));
        if (listeners_.contains(place)) continue;
        if (auto opened = listen_on(place.first, place.second))
            listeners_.emplace(place, *std::move(opened));
        else
            failure = to_string(opened.error());
    }

    send(wire::Accept{settings_.secrets});
    for (const auto& [place, listener] : listeners_) {
        std::vector<Fd> fds;
        fds.push_back(copy_of(listener));
        send(wire::Listen{}, std::move(fds));
    }

    if (!failure.empty()) listen_after(std::chrono::seconds(1));
    set_failure(failure);
}

void LinkClient::send(const wire::ToLink& message, std::vector<Fd> fds) {
    if (process_) process_->send(message, std::move(fds));
}

void LinkClient::carry_out(LinkCommand command) {
    if (auto* dial = std::get_if<Dial>(&command)) {
        const auto scope = scope_of(dial->to.address, dial->interface);
        wire::Connect connect{dial->connection, dial->to, scope, std::move(dial->secret)};
        connections_[dial->connection];
        if (process_ && process_->is_ready()) {
            send(connect);
        } else {
            waiting_.push_back(std::move(connect));
            start();
        }
    } else if (const auto* close = std::get_if<Close>(&command)) {
        connections_.erase(close->connection);
        std::erase_if(waiting_, [close](const auto& each) { return each.connection == close->connection; });
        send(*close);
    } else {
        const auto& [connection, message] = std::get<Send>(command);
        std::vector<std::uint8_t> length;
        WireWriter(length).number(static_cast<std::uint32_t>(message.size()));
        const auto bytes = std::string(length.begin(), length.end()) + message;
        for (std::size_t done = 0; done < bytes.size(); done += wire::kMaxPiece)
            send(Send{connection, bytes.substr(done, wire::kMaxPiece)});
    }
}

Result<void> LinkClient::on_report(wire::FromLink& report) {
    if (auto* opened = std::get_if<Opened>(&report)) {
        if (opened->connection % 2 == 0) connections_[opened->connection];
        callbacks_.on_event(std::move(*opened));
    } else if (auto* closed = std::get_if<Closed>(&report)) {
        const bool was_known = connections_.erase(closed->connection) != 0;
        if (was_known) callbacks_.on_event(std::move(*closed));
    } else {
        on_piece(std::get<Received>(report));
    }
    return {};
}

void LinkClient::on_piece(const Received& piece) {
    const auto found = connections_.find(piece.connection);
    if (found == connections_.end()) return;

    auto& input = found->second;
    input += piece.bytes;
    while (input.size() >= kLengthSize) {
        const auto length = WireReader(bytes_of(input)).number<std::uint32_t>();
        if (length > kMaxMessage) {
            carry_out(Close{piece.connection});
            callbacks_.on_event(Closed{piece.connection, "its message is too long"});
            return;
        }
        if (input.size() < kLengthSize + length) return;

        callbacks_.on_event(Received{piece.connection, input.substr(kLengthSize, length)});
        input = input.substr(kLengthSize + length);
    }
}

void LinkClient::on_lost(const std::string& reason) {
    waiting_.clear();
    for (const auto& [id, input] : std::exchange(connections_, {}))
        callbacks_.on_event(Closed{id, reason});
    set_failure(process_ && process_->is_failing() ? reason : "");
}

void LinkClient::set_failure(const std::string& failure) {
    if (failure_ == failure) return;
    failure_ = failure;
    callbacks_.on_change();
}

}  // namespace lvs::cluster

// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvsd's end of lvsd-link: it runs the process while the link is needed, opens its listening sockets, and cuts the byte
// streams into messages. A message is its length in four bytes and then its bytes. Thread: the loop.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "lvsd/base/io/netlink.hpp"
#include "lvsd/base/io/worker.hpp"
#include "lvsd/cluster/replication/io/link_wire.hpp"

namespace lvs::cluster {

class LinkClient {
public:
    struct Callbacks {
        std::function<void(LinkEvent)> on_event;
        std::function<void()> on_change;  // failure() has changed
        std::function<InterfaceAddresses()> read_addresses;
    };
    LinkClient(asio::io_context& loop, std::string program, Callbacks callbacks);

    // Starts the process, and listens on this director's own addresses; with port 0 it calls stop(). If it cannot
    // listen, it sets failure(), and tries again each second.
    void reconcile(const LinkSettings& settings);

    // Passes the command to the process. A Dial starts the process if necessary, and `on_event` later gets Opened or
    // Closed. A Send on a connection that is not open is silently lost.
    void carry_out(LinkCommand command);

    // Ends the process, and closes the listening sockets. `on_event` gets Closed for each connection.
    void stop();

    [[nodiscard]] const std::string& failure() const { return failure_; }  // why nobody can connect; empty: they can

private:
    void start();
    void listen();
    void listen_after(Duration pause);
    [[nodiscard]] Result<void> watch_addresses();
    void on_address_change();
    void send(const wire::ToLink& message, std::vector<Fd> fds = {});
    [[nodiscard]] Result<void> on_report(wire::FromLink& report);
    void on_piece(const Received& piece);
    void on_lost(const std::string& reason);
    void set_failure(const std::string& failure);

    asio::io_context& loop_;
    std::string program_;
    Callbacks callbacks_;
    LinkSettings settings_;
    std::map<std::pair<Endpoint, std::uint32_t>, Fd> listeners_;  // a link-local address has the index of its interface
    netlink::Socket notifications_;
    FdWatch address_changes_{loop_};
    std::optional<Worker<wire::Protocol>> process_;
    std::vector<wire::Connect> waiting_;               // for the process to start
    std::map<ConnectionId, std::string> connections_;  // with the beginning of the next message
    Timer retry_{loop_};
    std::string failure_;
};

}  // namespace lvs::cluster

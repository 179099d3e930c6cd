// SPDX-License-Identifier: GPL-2.0-or-later
//
// The private socket, with which lvsctl works without a bus daemon. Local users are not trusted, so there are limits on
// the number of clients (in total and per user), the size of a request, the queued answers and the time to read them
// (api.md, "The private socket"). Private to lvs_dbus.
#pragma once

#include <map>

#include "lvsd/api/dbus/io/link.hpp"

namespace lvs::dbus {

class Listener {
public:
    static constexpr std::size_t kClientsMax = 64;
    static constexpr std::size_t kClientsPerUserMax = 8;  // root may have all
    static constexpr std::size_t kClientsReserved = 8;    // the last places are for users who may change the state

    Listener(asio::io_context& loop, Published& published)
        : loop_(loop), published_(published), acceptor_(loop), pause_(loop) {}
    ~Listener() { stop(); }
    Listener(const Listener&) = delete;
    Listener& operator=(const Listener&) = delete;

    // Creates the socket with mode 0666, and accepts clients from now on. It replaces a stale socket. Returns an error
    // if a process listens at `path`, if another kind of file is there, or if the socket cannot be bound.
    [[nodiscard]] Result<void> listen(const std::string& path);

    // Closes the socket and all clients, and removes the socket's file.
    void stop();

    // Queues the signals for these changes, for each client that has subscribed.
    void notify(std::span<const Change> changes);

    // Sends the new events of the stream to each client that has subscribed, in a later turn of the loop.
    void on_event();

    [[nodiscard]] std::size_t client_count() const { return clients_.size(); }

private:
    struct Client {
        std::shared_ptr<Link> link;  // a running handler also holds a reference
        Place place;
    };
    void accept();
    void on_accept(ErrorCode error, asio::local::stream_protocol::socket socket);
    void serve(Fd socket);
    [[nodiscard]] Result<std::shared_ptr<Link>> make_link(Fd socket, std::uint64_t id);

    asio::io_context& loop_;
    Published& published_;
    asio::local::stream_protocol::acceptor acceptor_;
    Timer pause_;  // after a failed accept (no descriptors left), before the next
    std::string path_;
    std::shared_ptr<const bool> alive_;  // null when stopped: handlers in flight do nothing
    Places places_{{.all = kClientsMax, .reserved = kClientsReserved, .per_user = kClientsPerUserMax}};
    std::map<std::uint64_t, Client> clients_;
    std::uint64_t next_id_ = 0;
};

}  // namespace lvs::dbus

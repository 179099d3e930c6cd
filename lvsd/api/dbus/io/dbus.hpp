// SPDX-License-Identifier: GPL-2.0-or-later
//
// lvs_dbus: shows a Snapshot over D-Bus, on the system bus and on a private socket. api.md says what clients
// see.
//
//   main --update(snapshot)--> BusServer --signals, replies--> dbus-daemon
//                                        `--signals, replies--> clients of the private socket
//
//   objects        which objects a snapshot has, and differences between two          pure
//   properties     one table per interface, made from status/fields.hpp                sd-bus vtables from it
//   outbox         signals a receiver has not been sent yet, merged                   pure
//   frame_guard    limits the messages of a private socket's client                   pure
//   call_queue     whose call is served next, and when; call_scheduler runs it        pure
//   link           one sd_bus on the loop, with its outbox
//   accounts       finds out who a sender is
//   polkit         asks whether a sender may change something
//   interface_xml  introspection as files
//   link_events    the event stream on a link: the signal Event, ReadEvents()
//   bus_link       the link to the bus: connect, own the name, reconnect after loss
//   listener       the private socket and its clients
//
// Everything runs on the loop of the given io_context and never blocks it. If a receiver does not read, its signals are
// merged, or its connection is closed. lvsd also works without a bus. Nothing here changes the state of lvsd.
//
// D-Bus Specification 0.38; sd-bus(3).
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "lvsd/api/dbus/command.hpp"
#include "lvsd/base/base.hpp"
#include "lvsd/base/io/asio.hpp"
#include "lvsd/status/cluster_view.hpp"
#include "lvsd/status/events.hpp"
#include "lvsd/status/status.hpp"

namespace lvs::dbus {

inline constexpr const char* kBusName = "org.linuxvirtualserver.Lvsd1";

// The introspection XML of one of our interfaces ("org.linuxvirtualserver.Lvsd1.Manager"); empty: there is no such one.
[[nodiscard]] std::string introspection(std::string_view interface);

class BusServer {
public:
    explicit BusServer(asio::io_context& loop);
    ~BusServer();  // closes everything; the socket file goes too
    BusServer(const BusServer&) = delete;
    BusServer& operator=(const BusServer&) = delete;

    // Keeps a connection to the system bus (DBUS_SYSTEM_BUS_ADDRESS or the usual place) from now on, and owns
    // kBusName there. A missing bus is no error: it is logged once and tried again with back-off.
    void use_system_bus();

    // Serves the same objects on a Unix socket, mode 0666. The directory must exist. A stale socket file is replaced.
    // If another process (a second lvsd) listens on it, that is an error.
    [[nodiscard]] Result<void> listen(const std::string& path);

    // Replaces the snapshot that clients see, and sends signals for the differences. It compares only the services that
    // the two do not share. `snapshot` must not be null.
    void update(std::shared_ptr<const status::Snapshot> snapshot);

    // Sets the source of Manager.Trend(). It must outlive this object.
    void show_trends(const status::ClusterView& view);

    // Sets the event stream for Manager.ReadEvents() and the signal Event. The stream must outlive this object.
    void show_events(const events::Stream& stream);

    // Sets the handler that answers Manager.Timeline(), at once or later. Without one, callers get NotReady.
    void on_timeline(std::function<void(const events::Query&, Reply)> handler);

    // Sends the new events of the stream to the subscribers.
    void on_event();

    // Sets the handler that runs before a call reads the status, so that main can update() it, with new counters for the
    // `wanted` services. Its time counts as part of the call. `is_screen`: the call is Overview(), and asks for a service.
    void on_call(std::function<void(const status::Selection& wanted, bool is_screen)> handler);

    // Sets the handler for authorized calls that plan or change something. Without one, callers get NotReady. It runs
    // on the loop, and may call update().
    void on_command(CommandHandler handler);

    // Closes every connection and cancels pending handlers. Call it before waiting for the io_context to run out of
    // work.
    void stop();

    // Returns whether lvsd owns kBusName on the system bus now.
    [[nodiscard]] bool has_bus_name() const;

    // Returns the number of clients that are connected to the private socket.
    [[nodiscard]] std::size_t client_count() const;

private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace lvs::dbus

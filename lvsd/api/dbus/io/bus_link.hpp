// SPDX-License-Identifier: GPL-2.0-or-later
//
// The connection to the system bus: connects, requests the bus name, and reconnects after a loss. Private to lvs_dbus.
#pragma once

#include "lvsd/api/dbus/io/link.hpp"

namespace lvs::dbus {

class BusLink {
public:
    BusLink(asio::io_context& loop, Published& published) : loop_(loop), published_(published), retry_(loop) {}
    ~BusLink() { stop(); }
    BusLink(const BusLink&) = delete;
    BusLink& operator=(const BusLink&) = delete;

    // Connects and requests the bus name, without waiting for the answer. After a failure it logs one warning, and
    // tries again with a delay that doubles up to kRetryMax.
    void start();

    // Closes the connection and ends the retries. Calls that wait for the bus or for polkit get no answer.
    void stop();

    // Queues the signals for these changes. Without a connection they are dropped.
    void notify(std::span<const Change> changes);

    // Sends the new events of the stream as signals, in a later turn of the loop. Without a connection it does nothing.
    void on_event();

    // Returns whether lvsd owns kBusName on the system bus now.
    [[nodiscard]] bool has_name() const { return has_name_; }

private:
    static constexpr Duration kRetryFirst = std::chrono::milliseconds(100);
    static constexpr Duration kRetryMax = std::chrono::seconds(30);

    [[nodiscard]] Result<void> connect();
    void on_lost(const std::string& why);
    void on_name(bool ours);
    static int on_name_reply(sd_bus_message* m, void* userdata, sd_bus_error* error);
    static int on_name_signal(sd_bus_message* m, void* userdata, sd_bus_error* error);

    asio::io_context& loop_;
    Published& published_;
    Timer retry_;
    Duration retry_delay_ = kRetryFirst;
    std::shared_ptr<Link> link_;         // a running handler also holds a reference
    std::shared_ptr<const bool> alive_;  // null when stopped: a posted handler does nothing
    bool has_name_ = false;
    bool complained_ = false;  // the current outage has been logged
};

}  // namespace lvs::dbus

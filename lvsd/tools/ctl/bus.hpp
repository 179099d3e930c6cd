// SPDX-License-Identifier: GPL-2.0-or-later
//
// A connection to lvsd over its private socket or the system bus. It calls methods of the D-Bus interface Manager and
// waits for its signals. Every function may block. Private to lvsctl.
#pragma once

#include <systemd/sd-bus.h>

#include <expected>
#include <functional>
#include <memory>
#include <string>

#include "lvsd/tools/ctl/ctl.hpp"

namespace lvs::ctl {

using BusPtr = std::unique_ptr<sd_bus, Freer<sd_bus_close_unref>>;
using MessagePtr = std::unique_ptr<sd_bus_message, Freer<sd_bus_message_unref>>;

struct CallFailure {
    Error error;          // names the socket or bus
    std::string refusal;  // lvsd's message if lvsd itself refused the call; else empty
};

class Connection {
public:
    // Connects as the source says. The error names the socket or the bus.
    [[nodiscard]] static Result<Connection> open(const Source& source);

    // Appends the arguments to a call. Returns a negative errno after an error.
    using Fill = std::function<int(sd_bus_message*)>;
    static constexpr std::uint64_t kDeadlineUs = 10'000'000;

    // Calls a method of the Manager, and returns the reply. Without `fill` the call has no arguments. The reply is
    // never null. Fails if lvsd refuses, cannot be reached, or does not answer within `deadline_us` microseconds.
    [[nodiscard]] std::expected<MessagePtr, CallFailure> request(const char* method, const Fill& fill = {},
                                                                 std::uint64_t deadline_us = kDeadlineUs) const;

    // Calls request() with the default deadline, for callers that need not know whether lvsd itself refused.
    [[nodiscard]] Result<MessagePtr> call(const char* method, const Fill& fill = {}) const;

    // Names the connection for errors: "socket /run/lvsd/lvsd.sock".
    [[nodiscard]] const std::string& where() const { return where_; }

    // Makes wait_signal() return the Manager's signals of this name. It replaces an earlier name. Fails if lvsd or the
    // bus refuses, or cannot be reached.
    [[nodiscard]] Result<void> subscribe(const char* signal);

    // Waits without a deadline for the next subscribed signal, and returns it. An error means that lvsd is lost.
    [[nodiscard]] Result<MessagePtr> wait_signal();

private:
    Connection(BusPtr bus, const char* destination, std::string where)
        : bus_(std::move(bus)), destination_(destination), where_(std::move(where)) {}
    [[nodiscard]] static Result<Connection> open_socket(const std::string& path);
    [[nodiscard]] static Result<Connection> open_system();

    BusPtr bus_;
    const char* destination_;  // null on the private socket
    std::string where_;
    std::string signal_;
};

}  // namespace lvs::ctl

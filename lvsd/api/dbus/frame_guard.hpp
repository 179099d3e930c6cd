// SPDX-License-Identifier: GPL-2.0-or-later
//
// Checks the bytes from a client of the private socket before sd-bus reads them. sd-bus would buffer a message of up to
// 128 MiB from any user. The guard finds the message boundaries and rejects messages larger than kRequestMax. It stops
// at the end of each message, so sd-bus gets one request at a time. Pure. Private to lvs_dbus.
//
// D-Bus Specification: "Authentication Protocol" (lines up to BEGIN), "Message Format" (the fixed header).
#pragma once

#include <array>
#include <optional>
#include <span>
#include <string>

#include "lvsd/base/base.hpp"

namespace lvs::dbus {

class FrameGuard {
public:
    static constexpr std::size_t kAuthMax = 4096;         // bytes before BEGIN
    static constexpr std::size_t kRequestMax = 65536;     // bytes of one message
    static constexpr std::size_t kDraftMax = 32U << 20U;  // the same, for a client that may apply a configuration

    // Raises the limit for one message from kRequestMax to kDraftMax.
    void allow_drafts() { request_max_ = kDraftMax; }

    // Returns how many of `bytes` may go to sd-bus now: at most up to the end of the current message. Returns nothing
    // if the client exceeded a limit or does not speak D-Bus; do not use the guard after that.
    [[nodiscard]] std::optional<std::size_t> take(std::span<const std::uint8_t> bytes);

    [[nodiscard]] bool has_begun() const { return phase_ != Phase::auth; }  // the client has sent BEGIN

private:
    static constexpr std::size_t kHeader = 16;
    [[nodiscard]] std::optional<std::size_t> take_auth(std::span<const std::uint8_t> bytes);
    [[nodiscard]] std::optional<std::size_t> take_header(std::span<const std::uint8_t> bytes);
    // The size of the message after the fixed header. Nothing if the header is invalid or the message is too large.
    [[nodiscard]] std::optional<std::size_t> rest_of_message() const;
    [[nodiscard]] std::uint32_t number_at(std::size_t offset) const;

    enum class Phase : std::uint8_t { auth, header, rest };
    std::size_t request_max_ = kRequestMax;
    Phase phase_ = Phase::auth;
    std::size_t auth_bytes_ = 0;
    std::string line_;  // the current line of the authentication
    std::array<std::uint8_t, kHeader> header_{};
    std::size_t header_filled_ = 0;
    std::size_t rest_ = 0;  // bytes of the message still to come
};

}  // namespace lvs::dbus

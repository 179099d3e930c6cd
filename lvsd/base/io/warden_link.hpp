// SPDX-License-Identifier: GPL-2.0-or-later
//
// How others reach the warden of an lvsd that has ended (lvsd/failover/warden/io/handoff.hpp). Header-only, for lvsctl.
//
// The warden accepts connections on a reserved name (reserved_name.hpp), which follows from the path of lvsd's
// private socket. Its first message is a sentence for people. While lvsd runs, nobody accepts.
#pragma once

#include <string>

#include "lvsd/base/hash.hpp"
#include "lvsd/base/io/fd.hpp"
#include "lvsd/base/io/reserved_name.hpp"
#include "lvsd/base/io/socket_address.hpp"

namespace lvs {

// Returns the reserved name of the warden for the lvsd that has its private socket at this path.
[[nodiscard]] inline std::string warden_name(const std::string& private_socket) {
    return "lvsd/failover/warden/" + std::to_string(hash_of(private_socket));
}

struct WardenCall {
    Fd link;  // send and receive time out after `timeout` of call_warden()
    std::string sentence;
};

// Connects to the warden, and returns the link with its first message. It blocks, for at most `timeout` in each step.
// Returns nothing if no warden answers. Anybody can bind an abstract name, so only root and our own user are trusted.
[[nodiscard]] inline std::optional<WardenCall> call_warden(const std::string& private_socket,
                                                           std::chrono::seconds timeout) {
    const auto address = find_holder(warden_name(private_socket));
    if (!address) return std::nullopt;

    Fd link(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
    const timeval limit{.tv_sec = timeout.count(), .tv_usec = 0};
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
        (void)::setsockopt(link.get(), SOL_SOCKET, option, &limit, sizeof limit);
    if (::connect(link.get(), address->get(), address->size) != 0 || !is_own_or_root(link.get())) return std::nullopt;

    std::array<char, 512> text{};
    const auto size = TEMP_FAILURE_RETRY(::recv(link.get(), text.data(), text.size(), 0));
    if (size <= 0) return std::nullopt;
    return WardenCall{std::move(link), {text.data(), static_cast<std::size_t>(size)}};
}

}  // namespace lvs

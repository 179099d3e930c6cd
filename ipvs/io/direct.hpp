// SPDX-License-Identifier: GPL-2.0-or-later
//
// Synchronous requests to our kernel module. They do not use the event loop. The kernel answers before send() returns,
// so no call blocks. Part of lvs_ipvs_io.
#pragma once

#include <linux/netlink.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "ipvs/io/codec.hpp"
#include "lvsd/runtime/fd.hpp"

namespace lvs::ipvs {

// Opens a socket for such requests. NETLINK_EXT_ACK is off, because reading its error texts would allocate memory.
[[nodiscard]] Fd open_plain_socket();
// Our IPVS module is loaded, and not the kernel's own.
[[nodiscard]] bool is_our_module();
// The number of the netlink family LVSD_IPVS; 0: our module is not loaded. This never loads it.
[[nodiscard]] std::uint16_t find_extension();
// Opens a socket on which the module asks for the server of a connection (late binding). Returns an empty Fd if the
// module does not support late binding or is not loaded.
[[nodiscard]] Fd join_late_binding(std::uint16_t extension);

// Sends one request, and passes the first message of the answer to `take` if it has data. Returns 0 or an errno.
template <class Take>
int exchange_now(const Fd& socket, const codec::Bytes& request, Take take) {
    if (::send(socket.get(), request.data(), request.size(), MSG_DONTWAIT) < 0) return errno;
    alignas(nlmsghdr) std::array<std::uint8_t, 2048> buffer;
    const auto size = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size < 0) return errno == EAGAIN ? 0 : errno;  // a request without NLM_F_ACK has no answer if it succeeds
    std::span<const std::uint8_t> rest(buffer.data(), static_cast<std::size_t>(size));
    const auto message = codec::next_message(rest);
    if (message && message->kind == codec::Message::Kind::data) take(*message);
    return message ? message->error : EBADMSG;
}

}  // namespace lvs::ipvs

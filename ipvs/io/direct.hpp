// SPDX-License-Identifier: GPL-2.0-or-later
//
// Synchronous requests to our kernel module. They do not use the event loop. The kernel answers before send() returns,
// so no call blocks. Part of lvs_ipvs_io.
#pragma once

#include <cerrno>

#include "ipvs/io/codec.hpp"
#include "lvsd/base/io/netlink.hpp"

namespace lvs::ipvs {

// Opens a socket for such requests. It has no extended acks, because reading their texts would allocate memory.
// `receive_queue` is in bytes. After an error the socket is closed, and requests on it fail.
[[nodiscard]] netlink::Socket open_plain_socket(int receive_queue = 1 << 20);

// Returns true if our IPVS module is loaded, and not the kernel's own.
[[nodiscard]] bool is_our_module();

// Why the kernel has refused our module, as lvsd-ipvs(8) has noted it. Empty: it has not.
[[nodiscard]] std::string module_refusal();

// The number of the netlink family LVSD_IPVS; 0: our module is not loaded. This never loads it.
[[nodiscard]] std::uint16_t find_extension();

// The version of that family; 0: our module is not loaded, or the request failed.
[[nodiscard]] std::uint32_t extension_version();

// Opens a socket on which the module asks for the server of a connection (late binding). Returns an empty Fd if the
// module does not support late binding or is not loaded.
[[nodiscard]] Fd join_late_binding(std::uint16_t extension);

// Sends one request, and passes the first message of the answer to `take` if it has data. Returns 0 or an errno.
template <class Take>
int exchange_now(netlink::Socket& socket, const codec::Bytes& request, Take take) {
    if (const int error = socket.send(request); error != 0) return error;
    auto datagram = socket.receive();
    // A request without NLM_F_ACK has no answer if it succeeds.
    if (!datagram) return datagram.error() == EAGAIN ? 0 : datagram.error();
    const auto message = codec::next_message(*datagram);
    if (message && message->kind == codec::Message::Kind::data) take(*message);
    return message ? message->error : EBADMSG;
}

}  // namespace lvs::ipvs

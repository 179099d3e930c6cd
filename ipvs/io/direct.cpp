// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/direct.hpp"

#include "ipvs/io/transport.hpp"
#include "ipvs/io/writer.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"
#include "lvsd/runtime/runtime.hpp"

namespace lvs::ipvs {

Fd open_plain_socket() {
    Fd socket(open_generic_netlink().value_or(-1));
    const int off = 0;
    (void)::setsockopt(socket.get(), SOL_NETLINK, NETLINK_EXT_ACK, &off, sizeof off);
    return socket;
}

bool is_our_module() {
    return read_file("/sys/module/ip_vs/version").value_or("").starts_with("lvsd");
}

std::uint16_t find_extension() {
    if (!is_our_module()) return 0;
    codec::Bytes request;
    codec::encode_resolve(1, codec::kExtension, request);
    std::uint16_t id = 0;
    (void)exchange_now(open_plain_socket(), request, [&id](const codec::Message& message) {
        id = codec::parse_family(message).value_or(codec::GenericFamily{}).id;
    });
    return id;
}

Fd join_late_binding(std::uint16_t extension) {
    constexpr int kRoom = 4 << 20;  // bytes; enough for a thousand TLS ClientHellos
    auto socket = open_plain_socket();
    ask_for_room(socket.get(), SO_RCVBUFFORCE, SO_RCVBUF, kRoom);
    codec::Bytes request;
    codec::put_request({.family = extension}, LVSD_IPVS_CMD_LATE_JOIN, LVSD_IPVS_GENL_VERSION, 0, request,
                       [](codec::Bytes&) {});
    return exchange_now(socket, request, [](const codec::Message&) {}) == 0 ? std::move(socket) : Fd();
}

}  // namespace lvs::ipvs

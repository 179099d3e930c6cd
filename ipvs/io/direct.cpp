// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/direct.hpp"

#include "ipvs/io/transport.hpp"
#include "ipvs/io/writer.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"
#include "lvsd/base/io/runtime.hpp"

namespace lvs::ipvs {

netlink::Socket open_plain_socket(int receive_queue) {
    auto options = request_options();
    options.buffer = 2048;
    options.receive_queue = receive_queue;
    options.extended_acks = false;
    netlink::Socket socket;
    (void)socket.open(options);  // requests on a closed socket fail
    return socket;
}

bool is_our_module() {
    return read_file("/sys/module/ip_vs/version").value_or("").starts_with("lvsd");
}

std::string module_refusal() {
    const auto note = read_file("/run/lvsd-ipvs.refused");
    return !note || is_our_module() ? "" : "modprobe ip_vs: " + note->substr(0, note->find('\n'));
}

static codec::GenericFamily resolve_extension() {
    if (!is_our_module()) return {};
    codec::Bytes request;
    codec::encode_resolve(1, codec::kExtension, request);
    codec::GenericFamily out;
    auto socket = open_plain_socket();
    (void)exchange_now(socket, request, [&out](const codec::Message& message) {
        out = codec::parse_family(message).value_or(codec::GenericFamily{});
    });
    return out;
}

std::uint16_t find_extension() {
    return resolve_extension().id;
}

std::uint32_t extension_version() {
    return resolve_extension().version;
}

Fd join_late_binding(std::uint16_t extension) {
    constexpr int kRoom = 4 << 20;  // bytes; enough for a thousand TLS ClientHellos
    auto socket = open_plain_socket(kRoom);
    codec::Bytes request;
    codec::put_request({.family = extension}, LVSD_IPVS_CMD_LATE_JOIN, LVSD_IPVS_GENL_VERSION, 0, request,
                       [](codec::Bytes&) {});
    return exchange_now(socket, request, [](const codec::Message&) {}) == 0 ? socket.release() : Fd();
}

}  // namespace lvs::ipvs

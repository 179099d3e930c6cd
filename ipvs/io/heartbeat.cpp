// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/io/heartbeat.hpp"

#include <algorithm>
#include <cerrno>

#include "ipvs/io/direct.hpp"
#include "ipvs/io/reader.hpp"
#include "ipvs/io/writer.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"

namespace lvs::ipvs {

static_assert(model::kMaxHeartbeatSize == LVSD_IPVS_BEAT_MAX_SIZE);

void Heartbeat::detect(Duration lease) {
    lease_ms_ = static_cast<std::uint32_t>(milliseconds_of(lease));
    const auto family = find_extension();
    if (family != 0 && !socket_.is_open()) {
        socket_ = open_plain_socket();
        request_.reserve(model::kMaxHeartbeatSize + 256);
    }
    family_ = socket_.is_open() ? family : std::uint16_t{0};
}

template <class Write>
Heartbeat::Answer Heartbeat::ask(std::uint8_t command, const model::HeartbeatKey& key, Write write_more) {
    auto family = family_.load();
    if (family == 0) return {};

    request_.clear();
    codec::put_request({.family = family}, command, LVSD_IPVS_GENL_VERSION, 0, request_, [&](codec::Bytes& bytes) {
        codec::Writer out(bytes);
        out.u32(LVSD_IPVS_ATTR_BEAT_IFINDEX, static_cast<std::uint32_t>(key.interface));
        out.u32(LVSD_IPVS_ATTR_BEAT_ROUTER, key.vrid + (key.family == Family::ipv6 ? LVSD_IPVS_BEAT_IPV6 : 0U));
        write_more(out);
    });

    Answer answer;
    answer.error = exchange_now(socket_, request_, [&answer](const codec::Message& message) {
        const codec::Attributes<LVSD_IPVS_ATTR_END - 1> attributes(message.attributes);
        if (const auto age = attributes.number<std::int64_t>(LVSD_IPVS_ATTR_BEAT_AGE)) answer.age = Duration(*age);
    });
    if (answer.error != ENOENT && answer.error != EOPNOTSUPP) return answer;

    family_.compare_exchange_strong(family, 0);  // the module was unloaded, or is too old to have a heartbeat
    return {};
}

int Heartbeat::renew(const model::HeartbeatKey& key, std::span<const std::uint8_t> packets,
                     std::span<const std::uint8_t> mac, Duration interval, Duration at_most) {
    const auto limit = std::chrono::floor<std::chrono::milliseconds>(at_most).count();
    const auto lease_ms = static_cast<std::uint32_t>(std::clamp<std::int64_t>(limit, 0, lease_ms_));
    const auto write = [&](codec::Writer& out) {
        out.bytes(LVSD_IPVS_ATTR_BEAT_PACKETS, packets.data(), packets.size());
        if (!mac.empty()) out.bytes(LVSD_IPVS_ATTR_BEAT_MAC, mac.data(), mac.size());
        out.u32(LVSD_IPVS_ATTR_BEAT_INTERVAL, static_cast<std::uint32_t>(milliseconds_of(interval)));
        out.u32(LVSD_IPVS_ATTR_BEAT_LEASE, lease_ms);
    };
    return ask(LVSD_IPVS_CMD_SET_BEAT, key, write).error;
}

void Heartbeat::end(const model::HeartbeatKey& key) {
    (void)ask(LVSD_IPVS_CMD_DEL_BEAT, key, [](codec::Writer&) {});
}

std::optional<Duration> Heartbeat::silence(const model::HeartbeatKey& key) {
    return ask(LVSD_IPVS_CMD_GET_BEAT, key, [](codec::Writer&) {}).age;
}

}  // namespace lvs::ipvs

// SPDX-License-Identifier: GPL-2.0-or-later
//
// Parses the kernel's replies. The kernel may be older or newer than this code. So every length is checked, unknown
// attributes are skipped, and a message without its key is an error for that message only.
#include <arpa/inet.h>
#include <linux/genetlink.h>
#include <linux/ip_vs.h>

#include <cstring>

#include "ipvs/io/reader.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"

namespace lvs::ipvs::codec {
namespace {

using Top = Attributes<IPVS_CMD_ATTR_MAX>;
using DestNest = Attributes<LVSD_IPVS_DEST_ATTR_END - 1>;
using StatsNest = Attributes<IPVS_STATS_ATTR_MAX>;

// 64-bit statistics where the kernel has them, else the 32-bit ones.
Counters parse_counters(const nlattr* wide, const nlattr* narrow) {
    const StatsNest stats(wide != nullptr ? wide : narrow);
    const auto value = [&stats](int type) -> std::uint64_t {
        if (const auto v = stats.number<std::uint64_t>(type)) return *v;
        return stats.number<std::uint32_t>(type).value_or(0);
    };

    Counters counters;
    counters.connections = value(IPVS_STATS_ATTR_CONNS);
    counters.in_packets = value(IPVS_STATS_ATTR_INPKTS);
    counters.out_packets = value(IPVS_STATS_ATTR_OUTPKTS);
    counters.in_bytes = value(IPVS_STATS_ATTR_INBYTES);
    counters.out_bytes = value(IPVS_STATS_ATTR_OUTBYTES);
    counters.connection_rate = value(IPVS_STATS_ATTR_CPS);
    counters.in_packet_rate = value(IPVS_STATS_ATTR_INPPS);
    counters.out_packet_rate = value(IPVS_STATS_ATTR_OUTPPS);
    counters.in_byte_rate = value(IPVS_STATS_ATTR_INBPS);
    counters.out_byte_rate = value(IPVS_STATS_ATTR_OUTBPS);
    return counters;
}

ServiceSettings parse_settings(const ServiceNest& nest, Family family) {
    ServiceSettings out;
    out.scheduler = nest.text(IPVS_SVC_ATTR_SCHED_NAME);
    out.persistence_engine = nest.text(IPVS_SVC_ATTR_PE_NAME);
    if (const auto flags = nest.number<ip_vs_flags>(IPVS_SVC_ATTR_FLAGS)) out.flags = flags->flags & kSettableFlags;
    out.persistence_seconds = nest.number<std::uint32_t>(IPVS_SVC_ATTR_TIMEOUT).value_or(0);
    const auto netmask = nest.number<std::uint32_t>(IPVS_SVC_ATTR_NETMASK).value_or(0);
    out.netmask = family == Family::ipv4 ? ntohl(netmask) : netmask;

    out.last_port = ntohs(nest.number<std::uint16_t>(LVSD_IPVS_SVC_ATTR_LAST_PORT).value_or(0));
    if (const auto* sessions = nest.get(LVSD_IPVS_SVC_ATTR_SESSIONS))
        if (const auto key = parse_key(ServiceNest(sessions), family); key && std::holds_alternative<AddressKey>(*key))
            out.sessions = std::get<AddressKey>(*key);
    return out;
}

DestSettings parse_dest_settings(const DestNest& nest, Family family) {
    DestSettings settings;
    const auto method = nest.number<std::uint32_t>(IPVS_DEST_ATTR_FWD_METHOD).value_or(0);
    settings.forward = static_cast<Forward>(method & IP_VS_CONN_F_FWD_MASK);
    settings.weight = nest.number<std::int32_t>(IPVS_DEST_ATTR_WEIGHT).value_or(0);
    settings.upper_threshold = nest.number<std::uint32_t>(IPVS_DEST_ATTR_U_THRESH).value_or(0);
    settings.lower_threshold = nest.number<std::uint32_t>(IPVS_DEST_ATTR_L_THRESH).value_or(0);

    settings.tunnel.type =
        static_cast<model::TunnelType>(nest.number<std::uint8_t>(IPVS_DEST_ATTR_TUN_TYPE).value_or(0));
    settings.tunnel.port = ntohs(nest.number<std::uint16_t>(IPVS_DEST_ATTR_TUN_PORT).value_or(0));
    settings.tunnel.checksum =
        static_cast<model::TunnelChecksum>(nest.number<std::uint16_t>(IPVS_DEST_ATTR_TUN_FLAGS).value_or(0));

    if (const auto* sources = nest.get(LVSD_IPVS_DEST_ATTR_SOURCES)) {
        const std::size_t size = family == Family::ipv4 ? 4 : 16;
        std::span rest(static_cast<const std::uint8_t*>(nla_data(sources)), static_cast<std::size_t>(nla_len(sources)));
        for (; rest.size() >= size; rest = rest.subspan(size))
            settings.sources.push_back(IpAddress::from_bytes(rest.first(size)));
    }

    if (const auto version = nest.number<std::uint32_t>(LVSD_IPVS_DEST_ATTR_PROXY); version.value_or(0) != 0)
        settings.proxy_protocol = version == 1U ? model::ProxyProtocol::v1 : model::ProxyProtocol::v2;
    settings.idle_seconds = nest.number<std::uint32_t>(LVSD_IPVS_DEST_ATTR_IDLE_TIMEOUT).value_or(0);
    return settings;
}

// The kernel's error text follows the echoed request. With NLM_F_CAPPED, only the request's header is echoed.
std::string extended_text(const nlmsghdr& header, std::span<const std::uint8_t> payload) {
    if ((header.nlmsg_flags & NLM_F_ACK_TLVS) == 0 || payload.size() < sizeof(nlmsgerr)) return {};
    nlmsgerr report{};
    std::memcpy(&report, payload.data(), sizeof report);
    std::size_t skip = sizeof report;
    if ((header.nlmsg_flags & NLM_F_CAPPED) == 0 && report.msg.nlmsg_len > sizeof(nlmsghdr))
        skip += NLMSG_ALIGN(report.msg.nlmsg_len - sizeof(nlmsghdr));
    if (skip >= payload.size()) return {};
    return Attributes<NLMSGERR_ATTR_MAX>(payload.subspan(skip)).text(NLMSGERR_ATTR_MSG);
}

int parse_errno(std::span<const std::uint8_t> payload) {
    int value = 0;
    if (payload.size() < sizeof value) return 0;
    std::memcpy(&value, payload.data(), sizeof value);
    return value < 0 && value > -4096 ? -value : 0;
}

void fill_data(Message& out, std::span<const std::uint8_t> payload) {
    if (payload.size() < GENL_HDRLEN) return;
    out.command = payload[0];
    out.attributes = payload.subspan(GENL_HDRLEN);
}

}  // namespace

std::optional<Message> next_message(std::span<const std::uint8_t>& rest) {
    nlmsghdr header{};
    const auto bytes = std::exchange(rest, {});
    if (bytes.size() < sizeof header) return std::nullopt;
    std::memcpy(&header, bytes.data(), sizeof header);
    if (header.nlmsg_len < sizeof header || header.nlmsg_len > bytes.size()) return std::nullopt;

    rest = bytes.subspan(std::min<std::size_t>(bytes.size(), NLMSG_ALIGN(header.nlmsg_len)));
    const auto payload = bytes.subspan(sizeof header, header.nlmsg_len - sizeof header);

    Message message;
    message.sequence = header.nlmsg_seq;
    message.family = header.nlmsg_type;
    message.interrupted = (header.nlmsg_flags & NLM_F_DUMP_INTR) != 0;
    if (header.nlmsg_type == NLMSG_ERROR || header.nlmsg_type == NLMSG_DONE) {
        const bool done = header.nlmsg_type == NLMSG_DONE;
        message.kind = done ? Message::Kind::done : Message::Kind::status;
        message.error = parse_errno(payload);
        if (!done) message.text = extended_text(header, payload);
    } else {
        fill_data(message, payload);
    }
    return message;
}

Result<std::pair<ServiceKey, Service>> parse_service(const Message& message) {
    const Top top(message.attributes);
    const ServiceNest nest(top.get(IPVS_CMD_ATTR_SERVICE));
    const auto family = family_from(nest.number<std::uint16_t>(IPVS_SVC_ATTR_AF));
    const auto key = family ? parse_key(nest, *family) : std::nullopt;
    if (!key) return fail(std::errc::bad_message, "ipvs: a service in the kernel's answer has no key");
    Service service;
    service.settings = parse_settings(nest, *family);
    service.counters = parse_counters(nest.get(IPVS_SVC_ATTR_STATS64), nest.get(IPVS_SVC_ATTR_STATS));
    return std::pair{*key, std::move(service)};
}

Result<std::pair<DestKey, Dest>> parse_dest(const Message& message, Family service_family) {
    const Top top(message.attributes);
    const DestNest nest(top.get(IPVS_CMD_ATTR_DEST));
    const auto family = family_from(nest.number<std::uint16_t>(IPVS_DEST_ATTR_ADDR_FAMILY)).value_or(service_family);
    const auto address = nest.address(IPVS_DEST_ATTR_ADDR, family);
    const auto port = nest.number<std::uint16_t>(IPVS_DEST_ATTR_PORT);
    if (!address || !port) return fail(std::errc::bad_message, "ipvs: a server in the kernel's answer has no key");

    Dest dest;
    dest.settings = parse_dest_settings(nest, family);
    dest.source_port_exhausted = nest.number<std::uint64_t>(LVSD_IPVS_DEST_ATTR_NO_PORT).value_or(0);
    dest.ipsec_drops = nest.number<std::uint64_t>(LVSD_IPVS_DEST_ATTR_IPSEC_DROPS).value_or(0);
    dest.active_connections = nest.number<std::uint32_t>(IPVS_DEST_ATTR_ACTIVE_CONNS).value_or(0);
    dest.inactive_connections = nest.number<std::uint32_t>(IPVS_DEST_ATTR_INACT_CONNS).value_or(0);
    dest.persistent_connections = nest.number<std::uint32_t>(IPVS_DEST_ATTR_PERSIST_CONNS).value_or(0);
    dest.counters = parse_counters(nest.get(IPVS_DEST_ATTR_STATS64), nest.get(IPVS_DEST_ATTR_STATS));
    return std::pair{DestKey{{*address, ntohs(*port)}}, dest};
}

Result<Info> parse_info(const Message& message) {
    const Attributes<IPVS_INFO_ATTR_MAX> top(message.attributes);
    const auto version = top.number<std::uint32_t>(IPVS_INFO_ATTR_VERSION);
    if (!version) return fail(std::errc::bad_message, "ipvs: the kernel did not report its IPVS version");
    return Info{*version, top.number<std::uint32_t>(IPVS_INFO_ATTR_CONN_TAB_SIZE).value_or(0)};
}

std::optional<std::pair<SyncRole, SyncDaemon>> parse_sync(const Message& message) {
    const Top top(message.attributes);
    const Attributes<IPVS_DAEMON_ATTR_MAX> nest(top.get(IPVS_CMD_ATTR_DAEMON));
    const auto state = nest.number<std::uint32_t>(IPVS_DAEMON_ATTR_STATE);
    if (state != IP_VS_STATE_MASTER && state != IP_VS_STATE_BACKUP) return std::nullopt;
    return std::pair{state == IP_VS_STATE_MASTER ? SyncRole::master : SyncRole::backup,
                     SyncDaemon{.interface = nest.text(IPVS_DAEMON_ATTR_MCAST_IFN),
                                .id = nest.number<std::uint32_t>(IPVS_DAEMON_ATTR_SYNC_ID).value_or(0),
                                .group = nest.number<std::uint32_t>(IPVS_DAEMON_ATTR_MCAST_GROUP).value_or(0)}};
}

Result<Timeouts> parse_timeouts(const Message& message) {
    const Top top(message.attributes);
    return Timeouts{top.number<std::uint32_t>(IPVS_CMD_ATTR_TIMEOUT_TCP).value_or(0),
                    top.number<std::uint32_t>(IPVS_CMD_ATTR_TIMEOUT_TCP_FIN).value_or(0),
                    top.number<std::uint32_t>(IPVS_CMD_ATTR_TIMEOUT_UDP).value_or(0)};
}

namespace {

std::uint32_t parse_group(const nlattr* groups, std::string_view name) {
    if (groups == nullptr) return 0;
    int rest = 0;
    nlattr* each = nullptr;
    nla_for_each_nested(each, const_cast<nlattr*>(groups), rest) {
        const Attributes<CTRL_ATTR_MCAST_GRP_MAX> group(each);
        if (group.text(CTRL_ATTR_MCAST_GRP_NAME) == name)
            return group.number<std::uint32_t>(CTRL_ATTR_MCAST_GRP_ID).value_or(0);
    }
    return 0;
}

}  // namespace

Result<GenericFamily> parse_family(const Message& message) {
    const Attributes<CTRL_ATTR_MAX> top(message.attributes);
    const auto id = top.number<std::uint16_t>(CTRL_ATTR_FAMILY_ID);
    if (!id) return fail(std::errc::bad_message, "netlink: the kernel did not report the family's number");
    const auto* groups = top.get(CTRL_ATTR_MCAST_GROUPS);
    return GenericFamily{*id, parse_group(groups, LVSD_IPVS_GROUP_EVENTS), parse_group(groups, LVSD_IPVS_GROUP_HEALTH),
                         top.number<std::uint32_t>(CTRL_ATTR_VERSION).value_or(0)};
}

std::optional<std::uint16_t> parse_new_family(const Message& message) {
    if (message.kind != Message::Kind::data || message.family != GENL_ID_CTRL || message.command != CTRL_CMD_NEWFAMILY)
        return std::nullopt;
    const Attributes<CTRL_ATTR_MAX> top(message.attributes);
    const auto name = top.text(CTRL_ATTR_FAMILY_NAME);
    if (name != IPVS_GENL_NAME && name != kExtension) return std::nullopt;
    return top.number<std::uint16_t>(CTRL_ATTR_FAMILY_ID);
}

}  // namespace lvs::ipvs::codec

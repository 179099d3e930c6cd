// SPDX-License-Identifier: GPL-2.0-or-later
//
// The messages of LVSD_IPVS: generation, batches, events.
#include "ipvs/io/reader.hpp"
#include "ipvs/io/writer.hpp"
#include "ipvs/kmod/uapi/lvsd_ipvs.h"

namespace lvs::ipvs::codec {
namespace {

using Extension = Attributes<LVSD_IPVS_ATTR_END - 1>;

void put_server(Writer& writer, const DestKey& key, const DestSettings& settings) {
    const auto nest = writer.begin(LVSD_IPVS_ATTR_SERVER);
    put_dest_key(writer, key);
    put_dest_settings(writer, settings);
    writer.end(nest);
}

void put_replaced(Writer& writer, const ServiceKey& key, const ServiceSettings& settings) {
    const auto nest = writer.begin(LVSD_IPVS_ATTR_SERVICE_REPLACE);
    put_key(writer, key);
    put_service_settings(writer, settings, family_of(key));
    writer.end(nest);
}

std::optional<ServiceKey> service_of(const Extension& top) {
    const ServiceNest nest(top.get(LVSD_IPVS_ATTR_SERVICE));
    const auto family = family_from(nest.number<std::uint16_t>(IPVS_SVC_ATTR_AF));
    return family ? parse_key(nest, *family) : std::nullopt;
}

std::optional<IpAddress> any_address(const Extension& among, int type) {
    const auto six = among.address(type, Family::ipv6);
    return six ? six : among.address(type, Family::ipv4);
}

}  // namespace

void encode_get_generation(const Header& header, Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_GET_GENERATION, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, out, [](Bytes&) {});
}

void encode_get_limits(const Header& header, Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_GET_LIMITS, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, out, [](Bytes&) {});
}

std::optional<Limits> parse_limits(const Message& message) {
    const Extension top(message.attributes);
    const auto connections = top.number<std::uint32_t>(LVSD_IPVS_ATTR_CONNECTIONS);
    const auto max = top.number<std::uint32_t>(LVSD_IPVS_ATTR_CONN_MAX);
    if (!connections || !max) return std::nullopt;
    return Limits{.connections = *connections,
                  .max = *max,
                  .refused = top.number<std::uint64_t>(LVSD_IPVS_ATTR_REFUSED).value_or(0),
                  .displaced = top.number<std::uint64_t>(LVSD_IPVS_ATTR_DISPLACED).value_or(0),
                  .delayed = top.number<std::uint64_t>(LVSD_IPVS_ATTR_DELAYED).value_or(0)};
}

void encode_get_fast(const Header& header, Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_GET_FAST, LVSD_IPVS_GENL_VERSION, NLM_F_DUMP, out, [](Bytes&) {});
}

std::optional<FastPaths> parse_fast(const Message& message) {
    const Extension top(message.attributes);
    const auto key = service_of(top);
    if (!key) return std::nullopt;
    return FastPaths{
        {*key,
         {.is_off = top.number<std::uint32_t>(LVSD_IPVS_ATTR_FAST_MODE) == std::uint32_t{LVSD_IPVS_FAST_NEVER},
          .packets = top.number<std::uint32_t>(LVSD_IPVS_ATTR_FAST_PACKETS).value_or(0),
          .blocker = top.text(LVSD_IPVS_ATTR_FAST_BLOCKER),
          .checksum = top.number<std::uint32_t>(LVSD_IPVS_ATTR_CHECKSUM).value_or(0),
          .cause = FastPath::Cause{top.number<std::uint32_t>(LVSD_IPVS_ATTR_FAST_CAUSE).value_or(0)}}}};
}
static_assert(FastPath::Cause::no_room == FastPath::Cause{LVSD_IPVS_CAUSE_NO_ROOM});

void encode_get_peers(const Header& header, Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_GET_SYNC, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, out, [](Bytes&) {});
}

std::optional<PeersState> parse_peers(const Message& message) {
    const Extension top(message.attributes);
    if (top.get(LVSD_IPVS_ATTR_SYNC_FORGED) == nullptr) return std::nullopt;

    PeersState state{.own = any_address(top, LVSD_IPVS_ATTR_OWN_ADDRESS),
                     .has_key = top.get(LVSD_IPVS_ATTR_HAS_KEY) != nullptr,
                     .multicast = top.get(LVSD_IPVS_ATTR_MULTICAST) != nullptr};

    int rest = static_cast<int>(message.attributes.size());
    for (const auto* each = reinterpret_cast<const nlattr*>(message.attributes.data()); nla_ok(each, rest) != 0;
         each = nla_next(each, &rest)) {
        if (nla_type(each) != LVSD_IPVS_ATTR_PEER) continue;
        const Extension peer(each);
        if (const auto address = any_address(peer, LVSD_IPVS_ATTR_PEER_ADDRESS))
            state.peers[*address] = {.is_up = peer.get(LVSD_IPVS_ATTR_PEER_UP) != nullptr,
                                     .is_whole = peer.get(LVSD_IPVS_ATTR_PEER_WHOLE) != nullptr,
                                     .there = peer.number<std::uint32_t>(LVSD_IPVS_ATTR_PEER_THERE).value_or(0),
                                     .here = peer.number<std::uint32_t>(LVSD_IPVS_ATTR_PEER_HERE).value_or(0)};
    }
    return state;
}

void encode_set_peers(const Header& header, const PeerSettings& settings, Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_SET_PEERS, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, out, [&settings](Bytes& to) {
        if (!settings.own) return;

        Writer writer(to);
        writer.bytes(LVSD_IPVS_ATTR_OWN_ADDRESS, settings.own->bytes().data(), settings.own->bytes().size());
        if (!settings.key.empty()) writer.bytes(LVSD_IPVS_ATTR_KEY, settings.key.data(), settings.key.size());
        if (settings.multicast) writer.bytes(LVSD_IPVS_ATTR_MULTICAST, "", 0);

        const auto& shares = settings.shares;
        if (shares) {
            writer.u32(LVSD_IPVS_ATTR_SHARES, shares->count);
            writer.u32(LVSD_IPVS_ATTR_OWN_RANK, shares->own_rank);
        }
        for (const auto& peer : settings.peers) {
            writer.bytes(LVSD_IPVS_ATTR_PEER_ADDRESS, peer.bytes().data(), peer.bytes().size());
            if (shares && shares->ranks.contains(peer)) writer.u32(LVSD_IPVS_ATTR_PEER_RANK, shares->ranks.at(peer));
        }
    });
}

void append_removal(const ServiceKey& key, Bytes& steps) {
    Writer writer(steps);
    const auto nest = writer.begin(LVSD_IPVS_ATTR_SERVICE_DEL);
    put_key(writer, key);
    writer.end(nest);
}

void append_service(const ServiceKey& key, const Service& service, Bytes& steps) {
    Writer writer(steps);
    put_replaced(writer, key, service.settings);
    for (const auto& [dest, values] : service.dests)
        put_server(writer, dest, values.settings);
}

void append_addition(std::span<const Command> commands, Bytes& steps) {
    Writer writer(steps);
    put_replaced(writer, commands.front().service, commands.front().service_settings);
    for (const auto& command : commands.subspan(1))
        put_server(writer, command.dest, command.dest_settings);
}

void encode_batch(const Header& header, std::optional<Generation> expect, std::span<const std::uint8_t> steps,
                  Bytes& out) {
    put_request(header, LVSD_IPVS_CMD_BATCH, LVSD_IPVS_GENL_VERSION, NLM_F_ACK, out,
                [&expect, steps](Bytes& attributes) {
                    if (expect) Writer(attributes).bytes(LVSD_IPVS_ATTR_EXPECT, &*expect, sizeof *expect);
                    attributes.insert(attributes.end(), steps.begin(), steps.end());
                });
}

ExtensionAnswer parse_extension(const Message& message) {
    const Extension top(message.attributes);
    return {top.number<Generation>(LVSD_IPVS_ATTR_GENERATION), top.number<std::uint32_t>(LVSD_IPVS_ATTR_STEP)};
}

std::optional<Change> parse_change(const Message& message) {
    if (message.kind != Message::Kind::data || message.command != LVSD_IPVS_CMD_EVENT) return std::nullopt;
    const Extension top(message.attributes);
    const auto generation = top.number<Generation>(LVSD_IPVS_ATTR_GENERATION);
    const auto what = top.number<std::uint32_t>(LVSD_IPVS_ATTR_EVENT);
    if (!generation || !what) return std::nullopt;
    Change out{*generation, std::nullopt};
    if (*what >= LVSD_IPVS_EVENT_CONFIG_CHANGED) return out;  // no service changed
    out.key = service_of(top);
    return out;
}

std::optional<FailureReport> parse_failure(const Message& message) {
    if (message.kind != Message::Kind::data || message.command != LVSD_IPVS_CMD_HEALTH) return std::nullopt;

    const Extension top(message.attributes);
    const Attributes<IPVS_DEST_ATTR_MAX> server(top.get(LVSD_IPVS_ATTR_SERVER));
    const auto server_family = family_from(server.number<std::uint16_t>(IPVS_DEST_ATTR_ADDR_FAMILY));
    const auto reason = top.number<std::uint32_t>(LVSD_IPVS_ATTR_REASON).value_or(0);
    if (!server_family || reason < LVSD_IPVS_REASON_REFUSED || reason > LVSD_IPVS_REASON_UNREACHABLE)
        return std::nullopt;

    const auto key = service_of(top);
    const auto address = server.address(IPVS_DEST_ATTR_ADDR, *server_family);
    const auto port = server.number<std::uint16_t>(IPVS_DEST_ATTR_PORT);
    if (!key || !address || !port) return std::nullopt;
    return FailureReport{*key, DestKey{{*address, ntohs(*port)}}, static_cast<Failure>(reason),
                         top.number<std::uint32_t>(LVSD_IPVS_ATTR_STREAK).value_or(1)};
}

}  // namespace lvs::ipvs::codec

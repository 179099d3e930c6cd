// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/late_binding.hpp"

#include <linux/genetlink.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "ipvs/kmod/uapi/lvsd_ipvs.h"
#include "lvsd/base/path.hpp"
#include "lvsd/net/http/http1_parser.hpp"
#include "lvsd/proxy/client_hello.hpp"

namespace lvs::proxy {
namespace {

constexpr std::uint16_t kInet = 2, kInet6 = 10;  // AF_INET, AF_INET6

// The common start of a bind request and a verdict. In a bind request, the attribute DATA follows.
template <class Body>
struct LateMessage {
    nlmsghdr head;
    genlmsghdr generic;
    nlattr attribute;
    Body body;
};

std::uint16_t network_order(std::uint16_t port) {
    return std::endian::native == std::endian::big ? port : std::byteswap(port);
}

Endpoint from_kernel(const lvsd_ipvs_end& end, std::uint16_t af) {
    const std::span bytes(reinterpret_cast<const std::uint8_t*>(end.addr), af == kInet ? 4U : 16U);
    return {IpAddress::from_bytes(bytes), network_order(end.port)};
}

lvsd_ipvs_end for_kernel(const Endpoint& endpoint) {
    lvsd_ipvs_end out{.addr = {}, .port = network_order(endpoint.port), .reason = 0};
    std::memcpy(out.addr, endpoint.address.bytes().data(), endpoint.address.bytes().size());
    return out;
}

struct FirstBytes {
    bool is_whole = true;                  // false: the decision needs more bytes
    std::optional<std::uint32_t> route{};  // absent: the bytes are invalid, or no route matches
};

FirstBytes read_first_hello(const ServiceConfig& config, const BindRequest& bind_request, Access& access) {
    const auto bytes = bind_request.bytes;
    auto hello = read_hello({reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size()});
    if (hello.state == Hello::State::more || hello.state == Hello::State::refused)
        return {.is_whole = hello.state == Hello::State::refused};

    http::Head head;
    head.host = std::move(hello.name);
    access.host = head.host;
    return {.route = config.route_table.find({head, "", bind_request.client.address}).route};
}

FirstBytes read_first_request(const ServiceConfig& config, const BindRequest& bind_request, Access& access) {
    auto bytes = bind_request.bytes;
    const auto message = http::Http1Parser(http::Http1Parser::Reads::requests, config.request_limits()).next(bytes);
    if (!message || http::head_of(*message) == nullptr) return {.is_whole = message.has_value()};

    const auto& request = *http::head_of(*message);
    if (config.settings.access_log != AccessLog::off) {
        access.method = request.method;
        access.host = request.host;
        access.target = request.target;
    }

    if (!is_plain_path(request.path()) && normalise_path(request.path()) != request.path()) return {};
    return {.route = config.route_table.find({request, request.path(), bind_request.client.address}).route};
}

// True if the route only forwards the requests of this client, so that its connections can bypass lvsd-proxy.
bool is_plain(const ServiceConfig& config, const ServiceConfig::PreparedRoute& route, const IpAddress& client) {
    const auto is_idle = [&client](const model::Rules& rules) {
        return rules.admits(client) && rules.request == model::HeaderRules{} && rules.response == model::HeaderRules{};
    };
    const auto* to = std::get_if<model::ToPool>(&route.action);
    return to != nullptr && *to == model::ToPool{to->pool} && route.path == model::PathChange{} &&
           route.settings ==
               model::RouteSettings{.timeout = route.settings.timeout, .retries = route.settings.retries} &&
           is_idle(config.settings.rules) && is_idle(route.rules);
}

}  // namespace

std::optional<BindRequest> read_bind_request(std::string_view message) {
    struct {
        LateMessage<lvsd_ipvs_question> begin;
        nlattr data;
    } in{};
    if (message.size() < sizeof in) return std::nullopt;
    std::memcpy(&in, message.data(), sizeof in);
    message.remove_prefix(sizeof in);

    const auto& body = in.begin.body;
    const std::size_t size = in.data.nla_len - sizeof in.data;
    if (in.begin.head.nlmsg_type < NLMSG_MIN_TYPE || in.begin.generic.cmd != LVSD_IPVS_CMD_LATE_QUESTION ||
        in.data.nla_type != LVSD_IPVS_ATTR_DATA || size > message.size() || body.n_failed > std::size(body.failed))
        return std::nullopt;

    BindRequest request{.family = in.begin.head.nlmsg_type,
                        .serial = body.serial,
                        .client = from_kernel(body.client, body.af),
                        .service = from_kernel(body.service, body.af),
                        .failed = {},
                        .bytes = message.substr(0, size)};
    for (const auto& server : std::span(body.failed).first(body.n_failed))
        request.failed.push_back(from_kernel(server, body.af));
    return request;
}

std::string verdict_message(const BindRequest& bind_request, const std::optional<Endpoint>& server) {
    LateMessage<lvsd_ipvs_verdict> message{};
    message.head.nlmsg_len = sizeof message;
    message.head.nlmsg_type = bind_request.family;
    message.head.nlmsg_flags = NLM_F_REQUEST;
    message.generic.cmd = LVSD_IPVS_CMD_LATE_VERDICT;
    message.generic.version = LVSD_IPVS_GENL_VERSION;
    message.attribute = {.nla_len = sizeof message.attribute + sizeof message.body, .nla_type = LVSD_IPVS_ATTR_VERDICT};

    message.body.serial = bind_request.serial;
    message.body.af = bind_request.client.address.is_v4() ? kInet : kInet6;
    message.body.client = for_kernel(bind_request.client);
    message.body.service = for_kernel(bind_request.service);
    if (server) message.body.server = for_kernel(*server);
    return {reinterpret_cast<const char*>(&message), sizeof message};
}

std::optional<LateBinder::Verdict> LateBinder::decide(SharedMemory& memory, Time now, ServiceConfig& config,
                                                      const BindRequest& bind_request) {
    auto& given = given_[bind_request.serial % given_.size()];
    if (given.server && given.serial == bind_request.serial && given.client == bind_request.client)
        return Verdict{.server = given.server, .is_repeated = true};

    Verdict verdict;
    const auto first =
        (config.mode == Mode::tls ? read_first_hello : read_first_request)(config, bind_request, verdict.access);
    if (!first.is_whole) return std::nullopt;
    if (!first.route || !is_plain(config, config.routes[*first.route], bind_request.client.address)) return verdict;

    auto& route = config.routes[*first.route];
    const auto* server = route.pool->scheduler().choose(memory, bind_request.client, bind_request.failed);
    if (server != nullptr) verdict.server = server->address;
    given = {bind_request.serial, bind_request.client, verdict.server};
    verdict.access.route = route.part;
    verdict.access.since = now;
    return verdict;
}

}  // namespace lvs::proxy

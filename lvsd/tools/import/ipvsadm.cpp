// SPDX-License-Identifier: GPL-2.0-or-later
//
// The output of `ipvsadm -S`: a line for each service and for each server, with the options of ipvsadm(8). It has no
// checks, so every server counts as up. ipvsadm rejects a line with a wrong option as a whole, and so does the
// import.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/config/model/weight_zero.hpp"
#include "lvsd/tools/import/formats.hpp"

namespace lvs::import_from {
namespace {

using model::VirtualService;

// The settings of one line. Options of servers are only valid with -a, and those of services only with -A.
struct TableLine {
    VirtualService service;
    model::RealServer server;
    std::optional<std::uint8_t> mask;
    bool has_match = false, has_server = false;
};

std::optional<std::int64_t> bounded(const std::string& text, std::int64_t least, std::int64_t max) {
    const auto number = parse_integer(text);
    return number && *number >= least && *number <= max ? number : std::nullopt;
}

// These three read the option at word `at`, and move `at` to its argument. False: another option, or a wrong argument.

bool read_match(const Statement& line, std::size_t& at, TableLine& out) {
    const auto& option = line.peek(at);
    auto& service = out.service;
    if (is_among(option, "-6 --ipv6")) {
        service.family = Family::ipv6;
        return true;
    }
    if (is_among(option, "-f --fwmark-service")) {
        const auto mark = Fwmark::make(parse_integer(line.take(++at)).value_or(0));
        service.fwmark = mark;
        out.has_match = mark.has_value();
        return out.has_match;
    }

    const auto endpoint = endpoint_in(line.take(++at));
    if (!endpoint) return false;
    set_addresses(service, {*endpoint});
    service.family = endpoint->address.family();
    set_protocol(service, is_among(option, "-t --tcp-service") ? model::Protocol::tcp : model::Protocol::udp);
    if (option == "--sctp-service") set_protocol(service, model::Protocol::sctp);
    out.has_match = true;
    return true;
}

bool read_service_option(const Statement& line, std::size_t& at, TableLine& out) {
    const auto& option = line.peek(at);
    auto& service = out.service;
    if (is_among(option, "-s --scheduler")) {
        service.scheduler = line.take(++at);
        return !service.scheduler.empty();
    }
    if (is_among(option, "-M --netmask")) {
        out.mask = parse_mask(line.take(++at));
        return out.mask.has_value();
    }
    if (is_among(option, "-o --ops")) {
        service.one_packet = true;
        return true;
    }
    if (option == "--pe") {
        service.persistence_engine = line.take(++at);
        return !service.persistence_engine.empty();
    }
    if (is_among(option, "-b --sched-flags")) {
        service.scheduler_flags = split_flags(line.take(++at));
        return !service.scheduler_flags.empty();
    }

    if (!is_among(option, "-p --persistent")) return false;
    const bool has_time = at + 1 < line.size() && !line.peek(at + 1).starts_with('-');
    const auto seconds = has_time ? bounded(line.take(++at), 1, 31 * 24 * 3600) : 360;  // the manual page says 300
    if (seconds) service.persistence = std::chrono::seconds(*seconds);
    return seconds.has_value();
}

bool read_server_option(const Statement& line, std::size_t& at, TableLine& out) {
    const auto& option = line.peek(at);
    auto& server = out.server;
    if (is_among(option, "-r --real-server")) {
        const auto endpoint = endpoint_in(line.take(++at));
        if (endpoint) server.address = *endpoint;
        out.has_server = endpoint.has_value();
        return out.has_server;
    }

    if (is_among(option, "-w --weight -x --u-threshold -y --l-threshold --tun-port")) {
        const bool is_upper = is_among(option, "-x --u-threshold");
        const bool is_lower = is_among(option, "-y --l-threshold");
        const auto number = bounded(line.take(++at), 0, is_upper || is_lower ? 0x7fffffff : 65535);
        if (!number) return false;
        if (is_upper)
            server.upper_threshold = static_cast<std::uint32_t>(*number);
        else if (is_lower)
            server.lower_threshold = static_cast<std::uint32_t>(*number);
        else if (option == "--tun-port")
            server.tunnel.port = static_cast<std::uint16_t>(*number);
        else
            server.weight = *Weight::make(*number);
    } else if (option == "--tun-type") {
        const auto type =
            std::ranges::find(model::kTunnelTypes, line.take(++at), [](const auto& known) { return known.text; });
        if (type == model::kTunnelTypes.end()) return false;
        server.tunnel.type = type->value;
    } else if (is_among(option, "--tun-nocsum --tun-csum --tun-remcsum")) {
        using enum model::TunnelChecksum;
        server.tunnel.checksum = option == "--tun-csum" ? checksum : none;
        if (option == "--tun-remcsum") server.tunnel.checksum = remote;
    } else if (is_among(option, "-m --masquerading -i --ipip -g --gatewaying")) {
        using enum model::Forward;
        server.forward = is_among(option, "-m --masquerading") ? nat : dr;
        if (is_among(option, "-i --ipip")) server.forward = tun;
    } else {
        return false;
    }
    return true;
}

void add_table_service(const Statement& line, TableLine& read, Draft& draft) {
    auto& service = read.service;
    service.name = draft.service_name(service);
    service.persistence_prefix = service.family == Family::ipv4 ? 32 : 128;
    if (read.mask && service.persistence)
        service.persistence_prefix = *read.mask;
    else if (read.mask)
        draft.note(line.place, {"virtual_service." + service.name, ""}, "-M has no effect without -p");
    settle_fallback(service, draft);
    service.on_failure = model::usual_on_failure(service, draft.config.global.expire_quiescent_template);
    draft.config.services.push_back(std::move(service));
}

void add_table_server(const Statement& line, TableLine& read, Draft& draft) {
    const auto& key = read.service;
    auto& server = read.server;
    const auto service = std::ranges::find_if(draft.config.services, [&key](const VirtualService& other) {
        return other.ports == key.ports && other.fwmark == key.fwmark && other.family == key.family;
    });
    if (service == draft.config.services.end()) {
        Scope(draft).leave_out(line, "its service is not above it");
        return;
    }

    if (service->servers.empty()) service->forward = server.forward;
    const auto* endpoint = service->first_address();
    const std::uint16_t own = endpoint != nullptr ? endpoint->port : std::uint16_t{0};
    if (server.forward != model::Forward::nat && server.address.port != 0 && server.address.port != own)
        draft.note(line.place, {"virtual_service." + service->name, "servers"},
                   "only NAT changes the port of a packet");
    if (server.forward != model::Forward::nat || server.address.port == 0) server.address.port = own;
    service->servers.push_back(std::move(server));
}

void read_table_line(const Statement& line, Draft& draft) {
    const Scope scope(draft);
    const bool is_service = is_among(line.take(0), "-A --add-service");
    if (!is_service && !is_among(line.keyword(), "-a --add-server")) {
        scope.leave_out(line, "expected -A or -a");
        return;
    }

    const auto read_other = is_service ? read_service_option : read_server_option;
    TableLine read;
    read.server.forward = model::Forward::dr;    // the default of ipvsadm
    read.service.forward = read.server.forward;  // until the service has a server
    for (std::size_t at = 1; at < line.size(); ++at) {
        const auto& option = line.take(at);
        const bool is_match =
            is_among(option, "-t --tcp-service -u --udp-service --sctp-service -f --fwmark-service -6 --ipv6");
        const auto read_option = is_match ? read_match : read_other;
        if (!read_option(line, at, read)) {
            scope.leave_out(line,
                            fmt::format("{} is unknown here or has a wrong value; write addresses as numbers", option));
            return;
        }
    }

    if (!read.has_match || (!is_service && !read.has_server))
        scope.leave_out(line, "an address is missing");
    else if (is_service)
        add_table_service(line, read, draft);
    else
        add_table_server(line, read, draft);
}

}  // namespace

Words split_flags(std::string text) {
    std::ranges::replace(text, ',', ' ');
    return split_command(text);
}

void settle_fallback(VirtualService& service, Draft& draft) {
    const auto is_fallback = [](const std::string& flag) { return flag == "flag-1" || flag.ends_with("-fallback"); };
    if (!model::has_fallback_flag(service) || std::ranges::any_of(service.scheduler_flags, is_fallback)) return;
    service.fallback = false;
    draft.note(
        {}, {"virtual_service." + service.name, "fallback"},
        "as before, the clients of a server with weight 0 are refused; without this line they get another server");
}

std::optional<Endpoint> endpoint_in(std::string_view text) {
    if (const auto endpoint = parse_endpoint(text)) return endpoint;
    if (const auto address = IpAddress::parse(text)) return Endpoint{*address, 0};

    const auto colon = text.rfind(':');
    if (colon == std::string_view::npos) return std::nullopt;
    auto host = text.substr(0, colon);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    const auto address = IpAddress::parse(host);
    const auto port = parse_port(text.substr(colon + 1));
    return address && port ? std::optional(Endpoint{*address, *port}) : std::nullopt;
}

std::vector<Statement> import_ipvsadm(const SourceFile& file, Draft& draft) {
    Place place{draft.add_file(file.path), 0};
    std::vector<Statement> statements;
    for (const auto text : lines_of(file.text)) {
        ++place.line;
        if (place.line > kMaxStatements) {
            draft.warn(place, {}, "the file is too long; the rest is left out");
            break;
        }
        if (auto words = split_command(text); !words.empty() && !trim(text).starts_with('#'))
            read_table_line(statements.emplace_back(std::move(words), place), draft);
    }

    draft.is_recognised = statements.empty() || std::ranges::any_of(statements, [](const Statement& line) {
                              return is_among(line.keyword(), "-A --add-service");
                          });
    if (!draft.config.services.empty())
        draft.warn({}, {}, "the table has no checks: every server counts as up; add `check` to each service");
    return statements;
}

}  // namespace lvs::import_from

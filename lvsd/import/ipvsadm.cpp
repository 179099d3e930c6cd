// SPDX-License-Identifier: GPL-2.0-or-later
//
// The output of `ipvsadm -S`: a line for each service and for each server, with the options of ipvsadm(8). It has no
// checks, so every server counts as up.
#include <fmt/core.h>

#include <algorithm>

#include "lvsd/import/formats.hpp"
#include "lvsd/model/weight_zero.hpp"

namespace lvs::import_from {
namespace {

using model::VirtualService;

struct Line {
    Words words;
    Place place;
    std::size_t at = 0;  // the index of the current option

    // The argument of the option.
    std::string next() { return at + 1 < words.size() ? words[++at] : std::string(); }
};

class TableImporter {
public:
    explicit TableImporter(Draft& draft) : draft_(draft) {}

    void take(Line line) {
        if (line.words.empty()) return;
        const auto& command = line.words.front();
        if (command == "-A" || command == "--add-service") return add_service(line);
        if (command == "-a" || command == "--add-server") return add_server(line);
        draft_.warn(line.place, {}, fmt::format("`{}` is left out, expected -A or -a", command));
    }

private:
    // Reads "-t 192.0.2.1:80", "-u ...", "-f 7" or "-6". False: the current option is none of these.
    bool read_match(Line& line, VirtualService& out) {
        const auto& option = line.words[line.at];
        const auto is = [&](std::string_view brief, std::string_view full) {
            return option == brief || option == full;
        };
        if (is("-6", "--ipv6")) {
            out.family = Family::ipv6;
        } else if (is("-f", "--fwmark-service")) {
            const auto mark = Fwmark::make(parse_integer(line.next()).value_or(0));
            if (mark) out.match = *mark;
            is_known_ = mark.has_value();
        } else if (is("-t", "--tcp-service") || is("-u", "--udp-service") || option == "--sctp-service") {
            const auto text = line.next();
            const auto endpoint = endpoint_in(text);
            if (endpoint) {
                out.match = *endpoint;
                out.family = endpoint->address.family();
            }
            is_known_ = endpoint.has_value();
            out.protocol = is("-t", "--tcp-service")   ? model::Protocol::tcp
                           : is("-u", "--udp-service") ? model::Protocol::udp
                                                       : model::Protocol::sctp;
        } else {
            return false;
        }
        return true;
    }

    void add_service(Line& line) {
        VirtualService out;
        is_known_ = false;
        std::optional<std::uint8_t> mask;
        for (line.at = 1; line.at < line.words.size(); ++line.at) {
            if (read_match(line, out)) continue;
            const auto option = line.words[line.at];
            if (option == "-s" || option == "--scheduler") {
                out.scheduler = line.next();
            } else if (option == "-p" || option == "--persistent") {
                const bool has_time = line.at + 1 < line.words.size() && parse_integer(line.words[line.at + 1]);
                const auto seconds = has_time ? parse_integer(line.next()).value_or(300) : 300;
                out.persistence = std::chrono::seconds(std::clamp<std::int64_t>(seconds, 1, 31 * 24 * 3600));
            } else if (option == "-M" || option == "--netmask") {
                mask = parse_mask(line.next());
            } else if (option == "-o" || option == "-O" || option == "--ops") {
                out.one_packet = true;
            } else if (option == "--pe") {
                out.persistence_engine = line.next();
            } else if (option == "-b" || option == "--sched-flags") {
                read_flags(line.next(), out);
            } else {
                draft_.warn(line.place, {}, fmt::format("the option {} is left out", option));
            }
        }
        out.persistence_prefix = out.family == Family::ipv4 ? 32 : 128;
        if (mask && out.persistence) out.persistence_prefix = *mask;
        if (!is_known_)
            return draft_.warn(line.place, {}, "the service is left out: write its address and port as numbers");
        out.name = draft_.service_name(out);
        out.on_failure = model::usual_on_failure(out, draft_.config.global.expire_quiescent_template);
        draft_.config.services.push_back(std::move(out));
    }

    static void read_flags(std::string_view text, VirtualService& out) {
        while (!text.empty()) {
            const auto end = std::min(text.find(','), text.size());
            out.scheduler_flags.emplace_back(text.substr(0, end));
            text.remove_prefix(std::min(end + 1, text.size()));
        }
    }

    void add_server(Line& line) {
        VirtualService key;
        model::RealServer server;
        server.forward = model::Forward::dr;  // the default of ipvsadm
        is_known_ = false;
        bool has_address = false;
        const auto number = [&line](std::uint32_t& into) {
            into = static_cast<std::uint32_t>(std::max<std::int64_t>(parse_integer(line.next()).value_or(0), 0));
        };
        for (line.at = 1; line.at < line.words.size(); ++line.at) {
            if (read_match(line, key)) continue;
            const auto option = line.words[line.at];
            if (option == "-r" || option == "--real-server") {
                const auto endpoint = endpoint_in(line.next());
                if (endpoint) server.address = *endpoint;
                has_address = endpoint.has_value();
            } else if (option == "-g" || option == "--gatewaying") {
                server.forward = model::Forward::dr;
            } else if (option == "-m" || option == "--masquerading") {
                server.forward = model::Forward::nat;
            } else if (option == "-i" || option == "--ipip") {
                server.forward = model::Forward::tun;
            } else if (option == "-w" || option == "--weight") {
                server.weight = Weight::make(parse_integer(line.next()).value_or(1)).value_or(Weight::of(1));
            } else if (option == "-x" || option == "--u-threshold") {
                number(server.upper_threshold);
            } else if (option == "-y" || option == "--l-threshold") {
                number(server.lower_threshold);
            } else if (!read_tunnel(line, server.tunnel)) {
                draft_.warn(line.place, {}, fmt::format("the option {} is left out", option));
            }
        }
        const auto service = std::ranges::find_if(draft_.config.services, [&key](const VirtualService& other) {
            const bool has_mark = std::holds_alternative<Fwmark>(key.match);
            return other.match == key.match && other.family == key.family &&
                   (has_mark || other.protocol == key.protocol);
        });
        if (!is_known_ || !has_address || service == draft_.config.services.end())
            return draft_.warn(line.place, {},
                               "the server is left out: write its address and that of its service as numbers");
        if (service->servers.empty()) service->forward = server.forward;
        const auto* endpoint = std::get_if<Endpoint>(&service->match);
        if (server.forward != model::Forward::nat) server.address.port = endpoint != nullptr ? endpoint->port : 0;
        service->servers.push_back(std::move(server));
    }

    static bool read_tunnel(Line& line, model::Tunnel& tunnel) {
        const auto& option = line.words[line.at];
        if (option == "--tun-type") {
            const auto word = line.next();
            for (const auto& type : model::kTunnelTypes)
                if (type.text == word) tunnel.type = type.value;
        } else if (option == "--tun-port") {
            tunnel.port = parse_port(line.next()).value_or(0);
        } else if (option == "--tun-csum") {
            tunnel.checksum = model::TunnelChecksum::checksum;
        } else if (option == "--tun-remcsum") {
            tunnel.checksum = model::TunnelChecksum::remote;
        } else {
            return option == "--tun-nocsum";
        }
        return true;
    }

    Draft& draft_;
    bool is_known_ = false;  // the current line has a valid service address or mark
};

}  // namespace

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

void import_ipvsadm(const SourceFile& file, Draft& draft) {
    const auto number = draft.add_file(file.path);
    TableImporter importer(draft);
    std::uint32_t line = 0;
    for (const auto text : lines_of(file.text)) {
        ++line;
        if (line > kMaxStatements) return draft.warn({number, line}, {}, "the file is too long; the rest is left out");
        if (!text.starts_with('#')) importer.take({split_command(text), {number, line}});
    }
    if (!draft.config.services.empty())
        draft.warn({}, {}, "the table has no checks: every server counts as up; add `check` to each service");
}

}  // namespace lvs::import_from

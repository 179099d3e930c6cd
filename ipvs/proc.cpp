// SPDX-License-Identifier: GPL-2.0-or-later
#include "ipvs/proc.hpp"

#include <algorithm>
#include <array>

namespace lvs::ipvs::proc {
namespace {

// "0A4D0064" or "[2001:0db8:...]".
std::optional<IpAddress> address_of(std::string_view text) {
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    if (text.find(':') != std::string_view::npos) return IpAddress::parse(text);
    const auto number = text.size() == 8 ? from_hex<std::uint32_t>(text) : std::nullopt;
    return number ? std::optional(IpAddress::from_v4(*number)) : std::nullopt;
}

// Makes an endpoint from an address and a port, both in hexadecimal.
std::optional<Endpoint> joined(std::string_view address, std::string_view port) {
    const auto host = address_of(address);
    const auto number = from_hex<std::uint16_t>(port);
    return host && number ? std::optional(Endpoint{*host, *number}) : std::nullopt;
}

}  // namespace

std::vector<std::string_view> fields_of(std::string_view line) {
    std::vector<std::string_view> out;
    out.reserve(11);
    for (auto at = line.find_first_not_of(' '); at != std::string_view::npos; at = line.find_first_not_of(' ', at)) {
        const auto end = std::min(line.find(' ', at), line.size());
        out.push_back(line.substr(at, end - at));
        at = end;
    }
    return out;
}

std::optional<Endpoint> endpoint_of(std::string_view text) {
    const auto colon = text.rfind(':');
    return colon == std::string_view::npos ? std::nullopt : joined(text.substr(0, colon), text.substr(colon + 1));
}

// The columns are: protocol; address and port of client, service and server; state; seconds until expiry. Further
// columns are the data of a persistence engine.
std::optional<ConnectionRow> parse_connection(std::string_view line) {
    const auto fields = fields_of(line);
    if (fields.size() < 9) return std::nullopt;

    const auto client = joined(fields[1], fields[2]), service = joined(fields[3], fields[4]),
               server = joined(fields[5], fields[6]);
    const auto left = parse_number(fields[8]);
    if (!client || !service || !server || !left) return std::nullopt;

    return ConnectionRow{
        std::string(fields[0]), *client, *service, *server, std::string(fields[7]), static_cast<std::uint32_t>(*left),
        fields.size() > 9};
}

// Both modules write an address with 8 or 39 characters, and a port with 4.
std::optional<ClientRow> parse_client(std::string_view line) {
    const auto protocol = line.substr(0, line.find(' '));
    std::size_t at = std::max<std::size_t>(protocol.size(), 3) + 1;
    std::array<std::string_view, 3> ends;
    for (auto& end : ends) {
        const std::size_t size = at + 4 < line.size() && line[at + 4] == ':' ? 44 : 13;
        if (at + size >= line.size()) return std::nullopt;
        end = line.substr(at, size);
        at += size + 1;
    }

    const auto& [client, service, server] = ends;
    const bool has_server =
        !server.starts_with("00000000") && !server.starts_with("0000:0000:0000:0000:0000:0000:0000:0000");
    if (client.ends_with(" 0000") || !has_server) return std::nullopt;

    const auto address = address_of(client.substr(0, client.size() - 5));
    if (!address) return std::nullopt;
    return ClientRow{protocol, *address, service, line.substr(at).starts_with("ESTABLISHED")};
}

std::optional<Endpoint> service_of(const ClientRow& row) {
    return joined(row.service.substr(0, row.service.size() - 5), row.service.substr(row.service.size() - 4));
}

}  // namespace lvs::ipvs::proc

// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/http/forwarded.hpp"

#include <algorithm>
#include <array>

#include "lvsd/base/mapped_address.hpp"

namespace lvs::proxy {
namespace {

// Removes the last member from a list, and returns it.
std::string_view take_last(std::string_view& list) {
    const auto comma = list.rfind(',');
    const auto out = trimmed(list.substr(comma + 1));  // npos + 1 is 0
    list = list.substr(0, comma == list.npos ? 0 : comma);
    return out;
}

// Some proxies add a port.
std::optional<IpAddress> forwarded_address(std::string_view text) {
    if (const auto endpoint = parse_endpoint(text)) return unmapped(endpoint->address);
    const auto address = IpAddress::parse(text);
    return address ? std::optional(unmapped(*address)) : std::nullopt;
}

}  // namespace

// Each trusted proxy has appended the address of its own client. Anything before that may be made up.
std::optional<Relayed> relayed_by(const model::Networks& trusted, const IpAddress& peer, const http::Fields& fields) {
    if (!trusted.contains(peer)) return std::nullopt;

    Relayed relayed{peer, {}};
    std::string chain;
    fields.each_known([&](const http::Field& field) {
        if (field.known == http::Known::x_forwarded_for) http::append(chain, {chain.empty() ? "" : ",", field.value});
        if (auto schemes = field.value; field.known == http::Known::x_forwarded_proto)
            relayed.is_https = http::is_same(take_last(schemes), "https");
    });

    for (std::string_view rest = chain; !rest.empty() && trusted.contains(relayed.client);) {
        const auto address = forwarded_address(take_last(rest));
        if (!address) break;
        relayed.client = *address;
    }
    return relayed;
}

}  // namespace lvs::proxy

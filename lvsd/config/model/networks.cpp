// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/config/model/networks.hpp"

#include <fmt/core.h>

#include <utility>

namespace lvs::model {

bool Networks::contains(const Networks& other) const {
    return std::ranges::all_of(other.sorted, [this](const Prefix& network) {
        const auto next = std::ranges::upper_bound(sorted, network.address, {}, &Prefix::address);
        return contains(network.address) && std::prev(next)->length <= network.length;
    });
}

void Networks::add(std::vector<Prefix> more) {
    for (auto& network : more)
        network.address = network_of(network.address, network.length);
    std::ranges::move(std::exchange(sorted, {}), std::back_inserter(more));
    std::ranges::sort(more);
    for (const auto& network : more)
        if (sorted.empty() || !lvs::contains(sorted.back(), network.address)) sorted.push_back(network);
}

Result<std::vector<Prefix>> parse_networks(std::string_view text) {
    constexpr std::string_view kBlanks = " \t\r";
    std::vector<Prefix> networks;
    for (std::size_t number = 1; !text.empty(); ++number) {
        auto line = text.substr(0, text.find('\n'));
        text.remove_prefix(std::min(line.size() + 1, text.size()));
        line = line.substr(0, line.find('#'));
        line = line.substr(0, line.find_last_not_of(kBlanks) + 1);
        if (line.empty()) continue;

        const auto network = parse_prefix(line.substr(line.find_first_not_of(kBlanks)));
        if (!network)
            return fail(std::errc::invalid_argument,
                        fmt::format("line {} is no address and no network such as 192.0.2.0/24", number));
        networks.push_back(*network);
    }
    return networks;
}

IpAddress network_of(const IpAddress& address, std::size_t length) {
    std::array<std::uint8_t, 16> bytes{};
    const auto size = address.bytes().size();
    for (std::size_t i = 0; i < size && i * 8 < length; ++i)
        bytes[i] =
            static_cast<std::uint8_t>(address.bytes()[i] & (0xff00U >> std::min<std::size_t>(length - i * 8, 8)));
    return IpAddress::from_bytes(std::span(bytes).first(size));
}

}  // namespace lvs::model

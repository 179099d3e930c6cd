// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/runner/resolver.hpp"

#include <fmt/core.h>
#include <strings.h>

#include <algorithm>
#include <array>

namespace lvs::runner {

namespace {

// Removes the first word from `line` and returns it. Empty: there is none.
std::string_view take_word(std::string_view& line) {
    constexpr std::string_view kBlanks = " \t\r";
    line.remove_prefix(std::min(line.find_first_not_of(kBlanks), line.size()));
    const auto word = line.substr(0, line.find_first_of(kBlanks));
    line.remove_prefix(word.size());
    return word;
}

}  // namespace

bool is_server_address(const IpAddress& address) {
    constexpr std::array<std::uint8_t, 12> kMapped{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};  // RFC 4291 2.5.5.2
    if (address.is_v6() && std::ranges::equal(address.bytes().first(kMapped.size()), kMapped)) return false;
    return !address.is_unspecified() && !address.is_multicast();
}

std::set<IpAddress> addresses_in_hosts(std::string_view hosts, std::string_view name) {
    std::set<IpAddress> out;
    for (auto line : lines_of(hosts)) {
        line = line.substr(0, line.find('#'));
        const auto first = take_word(line);
        for (auto word = take_word(line); !word.empty(); word = take_word(line)) {
            if (word.size() != name.size() || strncasecmp(word.data(), name.data(), name.size()) != 0) continue;
            if (const auto address = IpAddress::parse(first)) out.insert(*address);
        }
    }
    return out;
}

std::optional<AddressChoice> choose_address(std::set<IpAddress> addresses, Family family,
                                            const std::optional<IpAddress>& current) {
    std::erase_if(addresses,
                  [family](const auto& each) { return each.family() != family || !is_server_address(each); });
    if (addresses.empty()) return std::nullopt;
    return AddressChoice{current && addresses.contains(*current) ? *current : *addresses.begin(), addresses.size()};
}

std::string print_choice(const AddressChoice& choice) {
    return fmt::format("{} {}\n", to_string(choice.address), choice.count);
}

std::optional<AddressChoice> parse_choice(std::string_view output, Family family) {
    const auto space = output.find(' ');
    if (space == std::string_view::npos || !output.ends_with('\n')) return std::nullopt;
    const auto address = IpAddress::parse(output.substr(0, space));
    const auto count = parse_number(output.substr(space + 1, output.size() - space - 2)).value_or(0);
    if (!address || address->family() != family || !is_server_address(*address) || count == 0) return std::nullopt;
    return AddressChoice{*address, count};
}

}  // namespace lvs::runner
